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
import { isError } from '../../runtime/errors.ts';

/** An attached table, plus the rows and columns to publish from it. */
export interface Publishable {
  shape: TableShape;
  targets: readonly Selection[];
  /** An SQL condition checked after each page read. If it does not hold, the read rejects with a `TableChangedError`. */
  isCurrent?: string | undefined;
}

/** The table has changed since it was opened. Reopen it before reading another page. */
export class TableChangedError extends ConfigurationError {}

/** References to change list entries. A failover, restart or table rewrite invalidates them, which the `server` field lets us detect. */
export interface Entries {
  /** `numbers` and `places` are SQL arrays of entry numbers and ctids. A ctid lookup is faster than an index lookup. */
  numbers: string;
  places: string;
  server: string;
}

/** A request to make a kind reprocess a range of rows, even if they are unchanged. Stored in `attached_tables.reruns`. */
export interface Rerun {
  kind: string;
  version: number;
  /** `from` and `to` are inclusive key bounds. A bound may be a key prefix. An empty bound leaves that end of the range open. */
  from: Key;
  to: Key;
  /** The key types at the time of the request. The bounds are ignored once a migration changes these types. */
  types: string;
}

/** Rows read together. If a row appears in two pages, the page with the higher version has the newer state. */
export interface Page {
  version: number;
  /** The rows for the first target. */
  rows: PublishableRow[];
  /** The rows for every target, indexed by target. */
  byTarget: PublishableRow[][];
  /** The change list entries for these rows. Empty during a snapshot. */
  entries: Entries;
  /** Reruns requested for the table before this version, oldest first. */
  reruns: readonly Rerun[];
  /** Whether more rows may follow. */
  isFull: boolean;
}

/** The most change list entries to read per page. A single row can collect a million during an outage. The next run reads the rest. */
const MAX_ENTRIES = 50_000;

interface Read {
  /** Cursor: the page starts after this key, or at the first row if undefined. */
  after: readonly string[] | undefined;
  limit: number;
}

/** SQL for the key columns of table `t`. `orderOf` builds the ORDER BY list, and `keyOf` selects the columns as text. */
const orderOf = (shape: TableShape) => keyOfRow(shape).join(', ');
const keyOf = ({ key }: TableShape, select: Select) => key.map(({ name }) => select(`t.${name}::text`)).join(', ');

/** Formats key values as SQL text literals. */
const keyTexts = (values: readonly string[]) =>
  values.map((value) => (isMarked(value) ? unmarked : String)(`${pg.escapeLiteral(value)}::text`));

const keyValues = ({ key }: TableShape, values: readonly string[]) =>
  key.map(({ type }, n) => `(${keyTexts(values)[n] ?? "''"})::${type}`).join(', ');

/** If any target needs the key values of deleted rows, returns one extra selection that reads them. Append it after the targets' selections. */
const keySelectionOf = (targets: readonly Selection[]): Selection[] =>
  targets.flatMap(({ keyValues: values }) => (values ? { values } : [])).slice(0, 1);

/** Dry-run statements that read no rows but fail for the same reasons as a real page read. */
export const probeOfRows = ({ shape, targets }: Publishable): string =>
  targets
    .map(
      (target) =>
        `select r.text from ${rowText(shape, target, `from ${shape.name} t order by ${orderOf(shape)}`)} r limit 0`,
    )
    .join('; ');

/** SQL that looks up the source row for each key in relation `c`. The `values` expressions give the typed key columns, or null if invalid. */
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

/** Reads changed rows in key order. `last` is the highest change list entry number to include. */
export function readChanges(
  pool: Pool,
  table: Publishable,
  { after, limit, last }: Read & { last: string },
): Promise<Page> {
  const { shape } = table;
  const keys = keyNames(shape);
  const order = keys.join(', ');
  const isLater = after ? `and (${order}) > (${asListed(shape, keyTexts(after)).join(', ')})` : '';
  // Equal keys with different text (1 vs. 1.00) are separate messages. If a page boundary splits them, the next run picks up the rest.
  const spellings = shape.key.flatMap(({ baseType = '', customType }, n) =>
    ONE_SPELLING.test(baseType) || customType ? [] : `k${n + 1}::text`,
  );
  const entries = `
    (select ${order}, string_agg(n::text, ',') as numbers, string_agg(place, '","') as places
       from (select ${order}, n, ctid::text as place from ${changesOf(shape)} where n <= ${BigInt(last)} ${isLater}
              order by ${order}, n limit ${MAX_ENTRIES}) e
      group by ${[order, ...spellings].join(', ')} order by ${order} limit ${limit}) c`;
  const sorted = `order by ${keys.map((key) => `c.${key}`).join(', ')}`;
  return readPage(pool, table, limit, (select) => `${lookUp(table, entries, keyOfEntry(shape), select)} ${sorted}`);
}

/** Selects `RowColumns` for the rows whose keys satisfy `conditions`. */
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

/** Reads one page of the full table, in key order. */
export function readRows(pool: Pool, table: Publishable, { after, limit }: Read): Promise<Page> {
  const { shape, targets } = table;
  const selected = { shape, targets: [...targets, ...keySelectionOf(targets)] };
  return readPage(pool, table, limit, (select) => rangeOf(selected, comparedKey(shape, '>', after), limit, select));
}

export type OfTarget = Selection & { shape: TableShape };

/** `key` is the key text from a message or the destination. `spelled` is its text under the table's current types, or null if the cast fails. */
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
  // Skip the cast for nulls, because a domain may reject them.
  const values = key.map(({ type }, n) => {
    const text = `(c.e -> 'spelled' ->> ${n})`;
    return `case when ${text} is not null then (${unmarked(text)})::${type} end`;
  });
  return `${lookUp(table, given, values, select)} order by c.n`;
}

/** Reads the rows with these keys, in order, until the page is full. */
export const readPageOfKeys = (pool: Pool, table: Publishable, keys: readonly SpelledKey[]): Promise<Page> =>
  readPage(pool, table, Infinity, (select) => lookUpKeys(table, keys, select));

/** Yields the rows for these keys in the given order, serialized as in a page. Does not assign a version. */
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

/** A target's `where` filter is invalid or fails at runtime. */
export class FilterError extends ConfigurationError {}

/** Converts a read error to a `FilterError` if a filter may have caused it. Drops the original message, which could leak any column's value. */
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

/**
 * Skips waiting for the disk at commit. This is safe even if a database crash loses our last commits: version numbers resume from the
 * server's clock, and change list entries that reappear only cause their rows to be published again.
 */
export const WITHOUT_SYNC = { synchronous_commit: 'off' };

/**
 * Settings for transactions that read or confirm pages. Index scans are forced because a fast-growing change list has no statistics, so PostgreSQL
 * would sort the whole list for every page. JIT is off because the cost penalty for disabled plans triggers it before PostgreSQL 18.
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

/**
 * SQL for a value that changes after a restart, a failover or a rewrite of the change list. After any of these, the entry numbers and ctids
 * that we read earlier may refer to different entries.
 */
export const serverOf = (shape: TableShape): string =>
  `concat_ws(' ', extract(epoch from pg_postmaster_start_time()), pg_relation_filenode('${changesOf(shape)}'))`;

/** Sets a short lock timeout for this transaction, so one locked table cannot stall the other tables. In a deadlock, we time out first. */
export const WAITS_BRIEFLY = setLocally({ lock_timeout: '200ms' });

/** True if the error was caused by a lock timeout. */
export const isLocked = (error: unknown): boolean =>
  isError(error) && isDatabaseError(error.cause, 'lock_not_available');

/**
 * Runs unparameterized statements in one transaction and one round trip, and resolves with the last statement's rows. Uses a short lock
 * timeout, which callers can detect with `isLocked`.
 */
export const askBriefly = <Row extends pg.QueryResultRow>(client: Database, text: string): Promise<Row[]> =>
  onSource(async () => {
    const settings = setLocally({ lock_timeout: '200ms', row_security: 'off' });
    // A multi-statement query returns an array of results, which the driver's typings do not reflect.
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
      // Set the lock timeout after `next_version`, so that it does not apply to the version lock. Read-only mode stops user filters from writing.
      `select ingestion.next_version()::float8, ${serverOf(shape)}, ${WAITS_BRIEFLY}, ${setLocally({ transaction_read_only: 'on' })}`,
      // This is a separate statement, so that it sees all rows that were committed before the version was assigned.
      queryOf(select),
      // Check that the table's definition is unchanged. The read above holds a lock that blocks migrations, so this check cannot race with one.
      `select ${isCurrent}, (select reruns from ingestion.attached_tables where name = ${pg.escapeLiteral(shape.name)})`,
    ];
    const query = { text: statements.join(';'), rowMode: 'array' as const };
    // A multi-statement query returns an array of results, which the driver's typings do not reflect.
    const [, first, page, last] = (await onSource(() => pool.query(query))) as unknown as { rows: unknown[][] }[];
    // Move the rows out of the result object, which stays in memory until the next full GC (see `runTogether`).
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
    // A page that hits `MAX_ENTRIES` is full even if it has fewer than `limit` rows.
    isFull: isCut || rows.length === limit || (numbers.match(/,/g)?.length ?? 0) + 1 >= MAX_ENTRIES,
    rows: byTarget[0] ?? [],
    byTarget,
    reruns: (tail[1] as Rerun[] | null) ?? [],
    entries: { numbers: `{${numbers}}`, places: `{${places}}`, server },
  };
}

interface ListedRow {
  key: string[];
  /** Whether any version of the row has been published. */
  published: boolean;
}

/** Lists a table's rows in key order. If `after` is empty, starts at the first row. */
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
