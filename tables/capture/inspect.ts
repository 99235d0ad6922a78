import {
  clausesOf,
  type Compared,
  digestsOf,
  forKeys,
  type Key,
  type KeyRange,
  keyTextOf,
  lookupOf,
} from './compare.ts';
import { hasRow, type Pool, rowsOf } from '../../db/pool.ts';
import { askSource } from './server.ts';
import { isInSnapshot } from './changes.ts';
import { formerKeysOf } from './former-keys.ts';
import { isEntryOf } from './list.ts';
import type { Publishable, SpelledKey } from './pages.ts';
import { sizeOf } from './row-texts.ts';
import { changesOf, keyNames, type TableShape } from './table.ts';

/** A row's digests, and whether the row is waiting to be published. */
interface RowState {
  /** The row's `xmin`, or null if the row is missing or filtered out. */
  stamp: string | null;
  isPending: boolean;
  digest: string | null;
  columns: string[] | null;
}

/** Resolves with the number of rows that a snapshot has published so far, or with null if no snapshot is running or requested. */
export async function snapshotProgress(pool: Pool, { shape }: Publishable): Promise<number | null> {
  const text = `
    select case when walk is null or walk_requested then 0 else walked_rows::float8 end as rows
      from ingestion.attached_tables where name = $1 and ${isInSnapshot('$1')}`;
  return (await askSource<{ rows: number }>(pool, text, [shape.name]))[0]?.rows ?? null;
}

/**
 * Resolves with each row's digests and change status, or null if the database refuses to read it. Keys must be spelled exactly as in the
 * table. If you also read the rows' values, do that first, so that the row version (`xmin`) returned here is never older than those values.
 */
export async function inspectRows(
  shape: TableShape,
  side: Compared,
  keys: readonly SpelledKey[],
): Promise<(RowState | null)[]> {
  const columns = keyNames(shape).map((name) => `k.${name}`);
  const possible = keys.flatMap(({ spelled }) => (spelled ? [spelled] : []));
  const states = await forKeys(possible, (some) => {
    const { given, isSame, values } = lookupOf(side, some);
    const text = `
      select d.digest, d.columns, r.stamp, r.key, ${isInSnapshot(`$${values.length + 1}`)}
             or exists (select from ${changesOf(shape)} c where ${isEntryOf(shape, columns)}) as "isPending"
        from ${given} cross join ${digestsOf(side, isSame, true)}
             left join lateral (select xmin::text as stamp, ${keyTextOf(side)} as key from ${shape.name} t
                                 where ${isSame} and d.digest is not null offset 0) r on true
       order by k.n`;
    return side.transact((client) => rowsOf<RowState & { key: Key | null }>(client, text, [...values, shape.name]));
  });
  return keys.map(({ key, spelled }) => {
    if (!spelled) return ABSENT;
    const state = states.shift();
    if (!state) return null;
    return key.every((value, n) => value === state.key?.[n]) ? state : { ...ABSENT, isPending: state.isPending };
  });
}

const ABSENT: RowState = { stamp: null, isPending: false, digest: null, columns: null };

/** Maximum bytes per comparison request. A single large row may exceed this. */
const RANGE_BYTES = 32 * 1024 * 1024;

/** Returns how many rows of the range to compare at once: at most `limit`, and about `RANGE_BYTES`. Tables without TOAST data have no large rows. */
export const rowsThatFit = (shape: TableShape, side: Compared, range: KeyRange, limit: number): Promise<number> =>
  side.transact(async (client) => {
    const toasted = `
      select from pg_class where oid = any ($1::regclass || array(select relid from pg_partition_tree($1))) and pg_relation_size(reltoastrelid) > 0`;
    if (!(await hasRow(client, toasted, [shape.name]))) return limit;
    const { from, values } = clausesOf(side, range);
    const text = `
      select n::int from (select row_number() over w as n, sum(size) over w as bytes
                            from (select ${shape.columns.map(sizeOf).join(' + ')} as size ${from} limit $1) t window w as (rows unbounded preceding)) t
       where bytes > ${RANGE_BYTES} limit 1`;
    return (await rowsOf<{ n: number }>(client, text, [limit, ...values]))[0]?.n ?? limit;
  });

/** Counts a table's unpublished changes: its change list entries up to the given entry number, plus the deletions queued in `former_keys`. */
export async function countEntries(pool: Pool, { shape }: Publishable, last: string): Promise<number> {
  const text = `select (count(*) + (select count(*) from ${formerKeysOf(shape)}))::int as entries from ${changesOf(shape)} where n <= $1`;
  return (await askSource<{ entries: number }>(pool, text, [last]))[0]?.entries ?? 0;
}
