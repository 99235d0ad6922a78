import pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import type { Key } from './compare.ts';
import { isDatabaseError, isTableError } from '../../db/errors.ts';
import { ONE_SPELLING, TEXT_SETTINGS } from '../../db/exact-text.ts';
import type { Database, Pool, PoolClient } from '../../db/pool.ts';
import { copyIn } from './copied-values.ts';
import {
  dropUnread,
  EMPTY_PAGE,
  joinTexts,
  type PublishableRow,
  type RowColumns,
  rowOf,
  rowText,
  type Select,
  type Selection,
  textColumns,
  textOf,
} from './row-texts.ts';
import { FINDS_OPERATORS } from '../../db/search-path.ts';
import { inSourceTransaction, onSource } from './server.ts';
import { type BadBytes, isMarked, keyText, readTexts, unmarked } from './bad-bytes.ts';
import { asListed, isEntryOf, keyOfEntry } from './list.ts';
import { changesOf, keyNames, keyOfRow, type TableShape } from './table.ts';

/** An attached table, and what is published of its rows. */
export interface Publishable {
  shape: TableShape;
  targets: readonly Selection[];
  /** An SQL condition that must hold after a page was read. Otherwise, reading it rejects with a `TableChangedError`. */
  isCurrent?: string | undefined;
}

/** The table has changed since it was opened, so it has to be opened again before a page can be read. */
export class TableChangedError extends ConfigurationError {}

/** Identifies entries of a change list. They are only valid while `serverOf` still returns `server`. */
export interface Entries {
  /** SQL arrays of the entries' numbers and ctids. A lookup by ctid is faster than one in the index. */
  numbers: string;
  places: string;
  server: string;
}

/** An entry of `attached_tables.reruns`. See republish.ts. */
export interface Rerun {
  kind: string;
  version: number;
  /** The first and the last key. A bound may have fewer values than the key has columns, and one without values is open. */
  from: Key;
  to: Key;
  /** The key types at the time of the request. The bounds are ignored once a migration changes these types. */
  types: string;
}

/** Rows that were read together. If two pages contain the same row, the one with the higher version has its later state. */
export interface Page {
  version: number;
  /** The rows as the first target gets them. */
  rows: PublishableRow[];
  /** The same rows for each target. */
  byTarget: PublishableRow[][];
  /** The change list entries of these rows. Empty during a snapshot. */
  entries: Entries;
  /** The reruns of the table that were requested before this version, oldest first. */
  reruns: readonly Rerun[];
  /** Whether more rows may follow. */
  isFull: boolean;
}

/** The maximum number of entries per page. A row may change a million times during an outage, and its remaining entries follow in the next run. */
const MAX_ENTRIES = 50_000;

interface Read {
  /** The key after which the page begins. By default, it begins with the first one. */
  after: readonly string[] | undefined;
  limit: number;
}

/** SQL for the key columns of table `t`. `orderOf` sorts by them, and `keyOf` selects them as text. */
const orderOf = (shape: TableShape) => keyOfRow(shape).join(', ');
const keyOf = ({ key }: TableShape, select: Select) => key.map(({ name }) => select(`t.${name}::text`)).join(', ');

/** The values of a key, as constants of type text. */
const keyTexts = (values: readonly string[]) =>
  values.map((value) => (isMarked(value) ? unmarked : String)(`${pg.escapeLiteral(value)}::text`));

const keyValues = ({ key }: TableShape, values: readonly string[]) =>
  key.map(({ type }, n) => `(${keyTexts(values)[n] ?? "''"})::${type}`).join(', ');

/** Returns an extra selection for the key's values if any target needs them. It follows the selections of the targets. */
const keySelectionOf = (targets: readonly Selection[]): Selection[] =>
  targets.flatMap(({ keyValues: values }) => (values ? { values } : [])).slice(0, 1);

/** Statements that read no row, but fail for the same reasons as reading a page. */
export const probeOfRows = ({ shape, targets }: Publishable): string =>
  targets
    .map(
      (target) =>
        `select r.text from ${rowText(shape, target, `from ${shape.name} t order by ${orderOf(shape)}`)} r limit 0`,
    )
    .join('; ');

/** Selects `RowColumns` for the relation `c` of keys. `values` are their columns with the types of the table, or null. */
function lookUp({ shape, targets }: Publishable, c: string, values: readonly string[], select: Select): string {
  const texts = keyNames(shape).map((key) => `c.${key}::text`);
  const names = shape.key.map(({ name }) => name).join(', ');
  const isSame = shape.key.map(({ name }) => `t.${name} = typed.${name}`).join(' and ');
  const ofKey = keySelectionOf(targets);
  const keyData = ofKey.map(
    (one) =>
      `left join lateral (select ${textOf(one)} as text from (select typed.*) t where num_nulls(${names}) = 0) r${targets.length} on true`,
  );
  return `
    select c.numbers, c.places, ${textColumns([...targets, ...ofKey], select)}, ${texts.map(select).join(', ')}
      from ${c} cross join lateral (select ${values.join(', ')}) typed (${names})
           ${joinTexts(shape, targets, `from ${shape.name} t where ${isSame}`, texts)} ${keyData.join('')}`;
}

/** Reads rows that have changed, in the order of their keys, up to the entry `last` of the list. */
export function readChanges(
  pool: Pool,
  table: Publishable,
  { after, limit, last }: Read & { last: string },
): Promise<Page> {
  const { shape } = table;
  const keys = keyNames(shape);
  const order = keys.join(', ');
  const isLater = after ? `and (${order}) > (${asListed(shape, keyTexts(after)).join(', ')})` : '';
  // Equal keys with different spellings have different messages. If a page ends between them, the others follow in the next run.
  const spellings = shape.key.flatMap(({ baseType = '', customType }, n) =>
    ONE_SPELLING.test(baseType) || (customType && shape.isSchemaCurrent) ? [] : `k${n + 1}::text`,
  );
  const entries = `
    (select ${order}, string_agg(n::text, ',') as numbers, string_agg(place, '","') as places
       from (select ${order}, n, ctid::text as place from ${changesOf(shape)} where n <= ${BigInt(last)} ${isLater}
              order by ${order}, n limit ${MAX_ENTRIES}) e
      group by ${[order, ...spellings].join(', ')} order by ${order} limit ${limit}) c`;
  const sorted = `order by ${keys.map((key) => `c.${key}`).join(', ')}`;
  return readPage(pool, table, limit, (select) => `${lookUp(table, entries, keyOfEntry(shape), select)} ${sorted}`);
}

/** Selects `RowColumns` of the rows that meet the `conditions` on their key. */
function rangeOf({ shape, targets }: Publishable, conditions: string[], limit: number, select: Select): string {
  const order = orderOf(shape);
  return `
    select null, null, ${textColumns(targets, select)}, ${keyOf(shape, select)}
      from (select * from ${shape.name} t where ${conditions.join(' and ') || 'true'} order by ${order} limit ${limit}) t
           ${joinTexts(shape, targets, 'from (select t.*) t')}
     order by ${order}`;
}

export const comparedKey = (
  shape: TableShape,
  operator: string,
  key: readonly string[] | null | undefined,
): string[] => (key ? [`(${orderOf(shape)}) ${operator} (${keyValues(shape, key)})`] : []);

/** Reads all rows in the order of their keys. */
export function readRows(pool: Pool, table: Publishable, { after, limit }: Read): Promise<Page> {
  const { shape, targets } = table;
  const selected = { shape, targets: [...targets, ...keySelectionOf(targets)] };
  return readPage(pool, table, limit, (select) => rangeOf(selected, comparedKey(shape, '>', after), limit, select));
}

/** One target of a table. */
export type OfTarget = Selection & { shape: TableShape };

/** A key as a message or the destination spells it, and its spelling under the table's current types. `spelled` is null if they reject the key. */
export interface SpelledKey {
  key: Key;
  spelled: Key | null;
}

function lookUpKeys(table: Publishable, keys: readonly SpelledKey[], select: Select): string {
  const { key } = table.shape;
  const texts = key.map((_, n) => `${unmarked(`(e -> 'key' ->> ${n})`)} as k${n + 1}`);
  const given = `
    (select null as numbers, null as places, n, e, ${texts.join(', ')}
       from json_array_elements(${pg.escapeLiteral(JSON.stringify(keys))}) with ordinality k (e, n) offset 0) c`;
  // A domain may reject null, so we do not cast it.
  const values = key.map(({ type }, n) => {
    const text = `(c.e -> 'spelled' ->> ${n})`;
    return `case when ${text} is not null then (${unmarked(text)})::${type} end`;
  });
  return `${lookUp(table, given, values, select)} order by c.n`;
}

/** Reads the rows with these keys, in order, until the page is full. */
export const readPageOfKeys = (pool: Pool, table: Publishable, keys: readonly SpelledKey[]): Promise<Page> =>
  readPage(pool, table, Infinity, (select) => lookUpKeys(table, keys, select));

/** Yields the rows with these keys, in the same order, as pages would contain them. It assigns no version. */
export async function* readKeys(
  pool: Pool,
  target: OfTarget,
  keys: readonly SpelledKey[],
): AsyncGenerator<PublishableRow[]> {
  const table = { shape: target.shape, targets: [{ ...target, keyValues: undefined }] };
  for (const left = [...keys]; left.length > 0;) {
    const { rows } = await readTexts(pool, (select) =>
      withSettings(pool, (client) =>
        client.query<RowColumns>({ text: lookUpKeys(table, left, select), rowMode: 'array' }),
      ),
    ).catch((error: unknown) => {
      throw blameFilters(error, target.shape.name, [target]);
    });
    dropUnread(rows, 1);
    left.splice(0, rows.length);
    yield rows.splice(0).map((row) => rowOf(row, 0, 1));
  }
}

/** The condition `where` of a target cannot be used. */
export class FilterError extends ConfigurationError {}

/** Replaces an error that a filter may have caused while rows were read. Its text is dropped, because it can quote the value of any column. */
export function blameFilters(error: unknown, table: string, targets: readonly Pick<Selection, 'where'>[]): unknown {
  const counts = targets.flatMap(({ where }) => (where === undefined ? [] : `count(*) filter (where ${where})`));
  if (counts.length === 0 || copyIn(error) || isTableError(error) || !isDatabaseError(error)) return error;
  return new FilterError(
    `The option where fails for a row of ${table} with SQLSTATE ${error.code ?? ''}. Correct the row, or the condition in the config. ` +
      `To see the error, run: select ${counts.join(', ')} from ${table}`,
  );
}

export const setLocally = (settings: Readonly<Record<string, string>>): string =>
  Object.entries(settings)
    .map(([name, value]) => `set_config('${name}', '${value}', true)`)
    .join(', ');

/** Asynchronous commits are safe here. After a server crash, versions continue from its clock, and a lost confirmation only publishes rows again. */
export const WITHOUT_SYNC = { synchronous_commit: 'off' };

/**
 * The settings for transactions that read or confirm pages. They force index scans: a fast-growing list has no statistics, so PostgreSQL would sort
 * all of it for each page. JIT is off because before PostgreSQL 18, the high cost of a disabled plan would trigger it.
 */
const PAGE_SETTINGS = `${FINDS_OPERATORS}, ${setLocally({
  ...TEXT_SETTINGS,
  ...{ enable_seqscan: 'off', enable_bitmapscan: 'off', enable_sort: 'off', jit: 'off' },
  ...WITHOUT_SYNC,
  ...EMPTY_PAGE,
})}`;

export const withSettings = <T>(pool: Pool, work: (client: PoolClient) => Promise<T>): Promise<T> =>
  inSourceTransaction(pool, async (client) => {
    await client.query(`select ${PAGE_SETTINGS}`);
    return work(client);
  });

/** Identifies a server and the file of a list. After a failover or a rewrite, another entry may have the same number and ctid. */
export const serverOf = (shape: TableShape): string =>
  `concat_ws(' ', extract(epoch from pg_postmaster_start_time()), pg_relation_filenode('${changesOf(shape)}'))`;

/** Limits how long the rest of a transaction waits for a locked table, which would hold up all others. In a deadlock, we give up first. */
export const WAITS_BRIEFLY = setLocally({ lock_timeout: '200ms' });

/** Whether a statement has given up on a locked table. */
export const isLocked = (error: unknown): boolean =>
  error instanceof Error && isDatabaseError(error.cause, 'lock_not_available');

/**
 * Runs statements without parameters in one transaction and one round trip, and resolves with the rows of the last one. It waits only briefly for a
 * locked table, and then rejects with an error that `isLocked` recognizes.
 */
export const askBriefly = <Row extends pg.QueryResultRow>(client: Database, text: string): Promise<Row[]> =>
  onSource(async () => {
    const settings = setLocally({ lock_timeout: '200ms', row_security: 'off' });
    // The driver's types do not say that several statements have a list of results.
    const results = (await client.query(
      `select ${settings}, ${FINDS_OPERATORS}; ${text}`,
    )) as unknown as pg.QueryResult<Row>[];
    return results.at(-1)?.rows ?? [];
  });

/** Reads a page in one transaction and one round trip, which is why the statements have no parameters. */
async function readPage(
  pool: Pool,
  table: Publishable,
  limit: number,
  queryOf: (select: Select) => string,
): Promise<Page> {
  const { shape, targets, isCurrent = 'true' } = table;
  const { head, tail, rows } = await readTexts(pool, async (select) => {
    const statements = [
      `select ${PAGE_SETTINGS}`,
      // The lock timeout is set after `next_version`, whose lock it must not affect. Read-only mode keeps functions in filters from writing.
      `select ingestion.next_version()::float8, ${serverOf(shape)}, ${WAITS_BRIEFLY}, ${setLocally({ transaction_read_only: 'on' })}`,
      // This is a separate statement, so that it sees all rows that were committed before the version was assigned.
      queryOf(select),
      // Our read has locked the table against migrations, so `isCurrent` is reliable. `to_jsonb` copes with release 1.2.0, which lacks `reruns`.
      `select ${isCurrent}, (select to_jsonb(a) -> 'reruns' from ingestion.attached_tables a where name = ${pg.escapeLiteral(shape.name)})`,
    ];
    const query = { text: statements.join(';'), rowMode: 'array' as const };
    // The driver's types do not say that several statements have a list of results.
    const [, first, page, last] = (await onSource(() => pool.query(query))) as unknown as { rows: unknown[][] }[];
    // The result stays in memory until the next full garbage collection (see `runTogether`), so it must not keep the rows.
    return { head: first?.rows[0], tail: last?.rows[0], rows: (page?.rows.splice(0) ?? []) as RowColumns[] };
  }).catch((error: unknown) => {
    throw blameFilters(error, shape.name, targets);
  });
  if (tail?.[0] !== true)
    throw new TableChangedError(
      `${shape.name} keeps changing while it is read. If another process of this source has another config, stop that one`,
    );
  const [version, server] = head as [number, string];
  const selections = targets.length + keySelectionOf(targets).length;
  const isCut = dropUnread(rows, selections);
  const listed = rows.filter((row) => row[0] !== null);
  const numbers = listed.map((row) => row[0]).join(',');
  const places = listed.map((row) => `"${row[1] ?? ''}"`).join(',');
  const byTarget = targets.map((target, n) =>
    rows.map((row) => {
      const read = rowOf(row, n, selections);
      const keyData = target.keyValues && read.text === undefined && rowOf(row, targets.length, selections).text;
      return keyData ? { ...read, keyData } : read;
    }),
  );
  return {
    version,
    // A page ends early at `MAX_ENTRIES`, and then has fewer rows.
    isFull: isCut || rows.length === limit || (numbers.match(/,/g)?.length ?? 0) + 1 >= MAX_ENTRIES,
    rows: byTarget[0] ?? [],
    byTarget,
    reruns: (tail[1] as Rerun[] | null) ?? [],
    entries: { numbers: `{${numbers}}`, places: `{${places}}`, server },
  };
}

interface ListedRow {
  key: string[];
  /** Whether a version of it has ever been published. */
  published: boolean;
}

/** Lists the rows of a table in the order of their keys. An empty `after` means the first one. */
export async function listRows(pool: Pool, { shape }: Publishable, { after = [], limit }: Read): Promise<ListedRow[]> {
  const order = orderOf(shape);
  const isSame = isEntryOf(shape, keyOfRow(shape));
  const { rows } = await readTexts(pool, (select) =>
    withSettings(pool, (client) =>
      client.query<[boolean, ...(string | BadBytes)[]]>({
        text: `
          select not exists (select from ${changesOf(shape)} c where ${isSame} and c.rows = 1), ${keyOf(shape, select)}
            from ${shape.name} t ${after.length > 0 ? `where (${order}) > (${keyValues(shape, after)})` : ''}
           order by ${order} limit $1`,
        values: [limit],
        rowMode: 'array',
      }),
    ),
  );
  return rows.map(([published, ...key]) => ({ key: key.map(keyText), published }));
}
