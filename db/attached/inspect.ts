import { type Compared, digestsOf, forKeys, type Key, lookupOf } from '../compare.ts';
import { type Pool, rowsOf } from '../pool.ts';
import { askSource } from './server.ts';
import { isInSnapshot } from './changes.ts';
import { isEntryOf } from './list.ts';
import { type OfTarget, type Publishable, type PublishableRow, readKeys } from './pages.ts';
import { changesOf, keyNames } from './table.ts';

/** A row as its source would publish it, and whether it still has to. */
export interface InspectedRow {
  row: PublishableRow;
  /** The transaction that has written the row, or null if there is no such row or it is filtered. */
  stamp: string | null;
  isPending: boolean;
  digest: string | null;
  columns: string[] | null;
}

/** Resolves with the rows that a snapshot has published so far, or with null unless one is in progress or has been requested. */
export async function snapshotProgress(pool: Pool, { shape }: Publishable): Promise<number | null> {
  const text = `
    select case when walk is null or walk_requested then 0 else walked_rows::float8 end as rows
      from ingestion.attached_tables where name = $1 and ${isInSnapshot('$1')}`;
  return (await askSource<{ rows: number }>(pool, { text, values: [shape.name] }))[0]?.rows ?? null;
}

/** Resolves with one result of `find` for each key, and with null for a key that the table cannot have. */
export async function forFitting<Found>(
  side: Compared,
  keys: readonly Key[],
  find: (some: Key[]) => Promise<Found[]>,
): Promise<(Found | null)[]> {
  const fits = side.key.map(({ declared }, n) => `k.k${n + 1}::${declared} = k.k${n + 1}`).join(' and ');
  const tried = await forKeys(keys, (some) => {
    const { given, values } = lookupOf(side, some);
    return side.transact((client) =>
      rowsOf<{ fits: boolean }>(client, `select ${fits} as fits from ${given} order by k.n`, values),
    );
  });
  const found = await find(keys.filter((_, n) => tried[n]?.fits));
  return tried.map((one) => (one?.fits ? (found.shift() ?? null) : null));
}

/** Resolves with null for a row that the database refuses to read. The stamp of a row is read after its text. */
export function inspectRows(
  pool: Pool,
  table: OfTarget,
  side: Compared,
  keys: readonly Key[],
): Promise<(InspectedRow | null)[]> {
  const { shape } = table;
  const columns = keyNames(shape).map((name) => `k.${name}`);
  return forKeys(keys, async (some) => {
    const rows = await readKeys(pool, table, some);
    const { given, isSame, values } = lookupOf(side, some);
    const text = `
      select d.digest, d.columns, case when d.digest is not null then (select xmin::text from ${shape.name} t where ${isSame}) end as stamp,
             ${isInSnapshot(`$${values.length + 1}`)}
             or exists (select from ${changesOf(shape)} c where ${isEntryOf(shape, columns)}) as "isPending"
        from ${given}, ${digestsOf(side, isSame, true)} order by k.n`;
    const states = await side.transact((client) =>
      rowsOf<Omit<InspectedRow, 'row'>>(client, text, [...values, shape.name]),
    );
    return states.map((state, n) => (rows[n] ? { ...state, row: rows[n] } : null));
  });
}

/** Counts the entries in the list of changes, up to the entry `last`. */
export async function countEntries(pool: Pool, { shape }: Publishable, last: string): Promise<number> {
  const text = `select count(*)::int as entries from ${changesOf(shape)} where n <= $1`;
  return (await askSource<{ entries: number }>(pool, { text, values: [last] }))[0]?.entries ?? 0;
}
