// Handles requests to republish rows. They go through snapshots and the change list, so they survive crashes. A "rerun" request also makes
// consumers reprocess unchanged rows. For that, the source records the current version number and includes it in every later message for
// those rows. Consumers reprocess a row whose stored version is lower, so delivery order and duplicates do not matter.
import { castOf, type Key } from './compare.ts';
import { hasRow, type Pool, type PoolClient, rowsOf } from '../../db/pool.ts';
import { FINDS_OPERATORS } from '../../db/search-path.ts';
import { unmarked } from './bad-bytes.ts';
import { type Page, type Publishable, type Rerun, WAITS_BRIEFLY } from './pages.ts';
import { inSourceTransaction } from './server.ts';
import { requestSnapshot } from './snapshots.ts';
import { changesOf, keyNames, keyOfRow, type TableShape } from './table.ts';
import { nextVersion } from './targets.ts';

type Bounds = Pick<Rerun, 'from' | 'to'>;

/** How long we keep a request to rerun a key range, so that requests do not pile up. In microseconds, the same unit as versions. */
const RANGE_KEPT = 30 * 24 * 60 * 60 * 1_000_000;

const typesOf = ({ key }: TableShape): string[] =>
  key.map(({ type, baseType = type }) =>
    castOf({ type: baseType, order: /^(smallint|integer)$/.test(baseType) ? 'integer' : '' }),
  );

const isWhole = ({ from, to }: Bounds): boolean => from.length + to.length === 0;

/** SQL that checks whether the key in `columns` is within the bounds. Appends the query parameters to `values`. */
function isWithin(shape: TableShape, columns: readonly string[], { from, to }: Bounds, values: unknown[]): string {
  const types = typesOf(shape);
  const compare = (operator: string, bound: Key) =>
    bound.length === 0
      ? 'true'
      : `(${columns.slice(0, bound.length).join(', ')}) ${operator} (${bound.map((value, n) => `$${values.push(value)}::text::${types[n] ?? ''}`).join(', ')})`;
  return `${compare('>=', from)} and ${compare('<=', to)}`;
}

/**
 * Queues the rows within the bounds for republishing. If `rerun` names a kind, that kind reprocesses even unchanged rows. Resolves with the
 * row count, or undefined for a whole table. Rejects with the database error if a bound is invalid for the key's types.
 */
export const requestRepublish = (
  pool: Pool,
  { shape }: Pick<Publishable, 'shape'>,
  given: Bounds,
  rerun: string | undefined,
): Promise<number | undefined> =>
  inSourceTransaction(pool, async (client) => {
    await client.query(`select ${FINDS_OPERATORS}`);
    const bounds = { from: await normalize(client, shape, given.from), to: await normalize(client, shape, given.to) };
    const isIdle = !(await hasRow(client, `select from ${changesOf(shape)} limit 1`, []));
    const rows = isWhole(bounds) ? undefined : await listRange(client, shape, bounds);
    if (rerun !== undefined && rows !== 0) await addRerun(client, shape, { kind: rerun, ...bounds }, isIdle);
    if (isWhole(bounds)) await requestSnapshot(client, { shape });
    return rows;
  });

/** Normalizes a bound, so that a relative value such as `today` keeps its current meaning. */
async function normalize(client: PoolClient, shape: TableShape, bound: Key): Promise<Key> {
  const types = typesOf(shape);
  const texts = bound.map((_, n) => `$${n + 1}::text::${types[n] ?? ''}::text`);
  const [row] = await rowsOf<{ key: Key }>(client, `select array[${texts.join(', ')}]::text[] as key`, bound);
  return row?.key ?? [];
}

async function listRange(client: PoolClient, shape: TableShape, bounds: Bounds): Promise<number> {
  const columns = keyOfRow(shape);
  const values: unknown[] = [];
  const { rowCount } = await client.query({
    text: `insert into ${changesOf(shape)} (${keyNames(shape).join(', ')}, rows)
           select ${columns.join(', ')}, 0 from ${shape.name} t where ${isWithin(shape, columns, bounds, values)}`,
    values,
    query_timeout: 30 * 60_000,
  } as { text: string });
  return rowCount ?? 0;
}

/**
 * Records a request to reprocess rows. `nextVersion` holds a lock until we commit, so every page with a higher version sees the request.
 * Old requests can only expire safely if the change list was empty, which the caller reports in `isIdle`.
 */
async function addRerun(
  client: PoolClient,
  shape: TableShape,
  added: Omit<Rerun, 'version' | 'types'>,
  isIdle: boolean,
): Promise<void> {
  const version = await nextVersion(client);
  const text = 'select reruns from ingestion.attached_tables where name = $1';
  const [{ reruns } = { reruns: null }] = await rowsOf<{ reruns: Rerun[] | null }>(client, text, [shape.name]);
  const isReplaced = (one: Rerun) =>
    one.kind === added.kind &&
    (isWhole(added) || JSON.stringify([one.from, one.to]) === JSON.stringify([added.from, added.to]));
  const hasExpired = (one: Rerun) => isIdle && !isWhole(one) && one.version < version - RANGE_KEPT;
  const kept = reruns?.filter((one) => !isReplaced(one) && !hasExpired(one)) ?? [];
  await client.query('update ingestion.attached_tables set reruns = $2 where name = $1', [
    shape.name,
    JSON.stringify([...kept, { ...added, version, types: typesOf(shape).join() }]),
  ]);
}

/** Maps each kind to the latest rerun version for each row in the page. Rows with no rerun get 0. */
export async function findReruns(
  pool: Pool,
  shape: TableShape,
  { rows, reruns: all }: Page,
): Promise<Map<string, number[]>> {
  const reruns = all.filter((one) => isWhole(one) || one.types === typesOf(shape).join());
  const ranges = reruns.filter((one) => !isWhole(one));
  const within = ranges.length === 0 ? [] : await findWithin(pool, shape, ranges, rows);
  const versions = new Map<string, number[]>();
  for (const rerun of reruns) {
    const ofKind = versions.get(rerun.kind) ?? rows.map(() => 0);
    versions.set(rerun.kind, ofKind);
    if (isWhole(rerun)) ofKind.fill(rerun.version);
    else for (const n of within[ranges.indexOf(rerun)] ?? []) ofKind[n] = rerun.version;
  }
  return versions;
}

/** For each range, finds the indexes of the rows inside it. This runs in SQL because only the database knows how the keys sort. */
async function findWithin(
  pool: Pool,
  shape: TableShape,
  ranges: readonly Bounds[],
  rows: Page['rows'],
): Promise<number[][]> {
  const names = keyNames(shape);
  // Skip deleted rows. They need no rerun, and their keys may be invalid for the current types.
  const exists = ({ text, tooLarge, badBytes, isFiltered }: Page['rows'][number]) =>
    text ?? tooLarge ?? badBytes ?? isFiltered;
  const values: unknown[] = names.map((_, n) => rows.map((row) => (exists(row) ? row.key[n] : null)));
  const typed = typesOf(shape).map((type, n) => `(${unmarked(`k${n + 1}`)})::${type}`);
  const lists = ranges.map(
    (range) => `array_to_json(array(select n from keys where ${isWithin(shape, names, range, values)}))`,
  );
  // The empty branch of the union makes the keys inherit the columns' collations.
  const text = `
    with keys (${names.join(', ')}, n) as materialized (
      select ${shape.key.map(({ name }) => name).join(', ')}, 0 from ${shape.name} where false
       union all select ${typed.join(', ')}, n - 1
        from unnest(${names.map((_, n) => `$${n + 1}::text[]`).join(', ')}) with ordinality k (${names.join(', ')}, n))
    select array[${lists.join(', ')}] as lists`;
  const [row] = await inSourceTransaction(pool, async (client) => {
    await client.query(`select ${WAITS_BRIEFLY}, ${FINDS_OPERATORS}`);
    return rowsOf<{ lists: number[][] }>(client, text, values);
  });
  return row?.lists ?? [];
}
