import pg from 'pg';
import { fieldsOf } from '../../messages/body.ts';
import type { AnyKind, Kinds, Row, TableKind } from '../../messages/message-kind.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { RowLeftOutError } from '../../db/errors.ts';
import { withoutOutdated } from '../../db/destination/messages/replaced-keys.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { type Column, describeTables, FIX_SETTINGS, type Table } from './catalog.ts';

/** One copy's changes, plus the table description needed to build their SQL. */
export interface Part {
  kind: TableKind;
  table: Table;
  /** The columns of the source's primary key. */
  key: Column[];
  /** The key and the other copied columns. */
  columns: Column[];
  /** `put` holds the attempts that store a row, and `gone` holds the deletions. */
  put: Attempt[];
  gone: Attempt[];
  /** Columns used to pair an inserted row with a deleted row when the primary key has changed. */
  naturalKey?: Column[];
  /** Maps key column names in the messages to the names in the table, where they differ. */
  renamed?: ReadonlyMap<string, string>;
}

export const usesCopySink = (kind: AnyKind): kind is TableKind => kind.sink === 'copy';

export const copiesAmong = (kinds: Kinds): TableKind[] => [...kinds.values()].filter(usesCopySink);

/** Whether an attempt modifies a copied table. */
export const changesCopy = ({ outcome }: Attempt): boolean =>
  (outcome.state === 'stored' || (outcome.state === 'deleted' && outcome.deletion.isFollowed)) &&
  usesCopySink(outcome.kind);

/** Changes that belong to one copy and share the same columns. */
interface Changes extends Pick<Part, 'kind' | 'put' | 'gone'> {
  key: readonly string[];
  /** The copied columns. If the config lists none, they come from the first row to be stored, and are undefined until then. */
  columns: readonly string[] | undefined;
  /** A representative version, used for sorting. */
  version: number;
}

/** Groups the changes by copied table. The groups are in publishing order, which puts parents first. */
export function changesOf(attempts: readonly Attempt[]): Changes[] {
  const found: Changes[] = [];
  for (const attempt of attempts) {
    const { message, outcome } = attempt;
    if (!('kind' in outcome) || !changesCopy(attempt)) continue;
    const kind = outcome.kind as TableKind;
    const key = outcome.state === 'deleted' ? outcome.deletion.key : keyOf(message);
    const hasAllColumns = kind.copying?.hasAllColumns === true;
    // Rows from before and after a migration have different columns.
    const row = hasAllColumns && outcome.state === 'stored' ? outcome.row : undefined;
    let changes = found.find(
      (one) => one.kind === kind && hasNames(key, one.key) && (!row || !one.columns || hasNames(row, one.columns)),
    );
    if (!changes) {
      const columns = hasAllColumns ? undefined : kind.columns;
      changes = { kind, key: Object.keys(key), columns, put: [], gone: [], version: message.version?.number ?? 0 };
      found.push(changes);
    }
    if (row) changes.columns ??= Object.keys(row);
    (outcome.state === 'deleted' ? changes.gone : changes.put).push(attempt);
  }
  return found.sort((a, b) => a.version - b.version);
}

/** Returns the source row's key. Once a message has been saved, an operator may edit its body, so we use the key recorded with its version. */
const keyOf = ({ state, content, version }: Message): object =>
  state === 'new' && content && 'message' in content
    ? fieldsOf(fieldsOf(content.message).key)
    : (JSON.parse(version?.key ?? '{}') as object);

/** Checks that an object has exactly these fields, in this order. Runs for every row, so it avoids allocations. */
function hasNames(fields: object, names: readonly string[]): boolean {
  let n = 0;
  for (const name in fields) {
    if (name !== names[n]) return false;
    n += 1;
  }
  return n === names.length;
}

/** Groups changes with `changesOf` and attaches each group's table description. */
export async function partsOf(client: pg.ClientBase, attempts: readonly Attempt[]): Promise<Part[]> {
  const changes = changesOf(await withoutOutdated(client, attempts));
  return changes.length === 0 ? [] : partsIn(await describeTablesOf(client, changes), changes);
}

export async function describeTablesOf(client: pg.ClientBase, changes: readonly Changes[]): Promise<Table[]> {
  await client.query(FIX_SETTINGS.text);
  return describeTables(
    client,
    changes.map(({ kind }) => tableOf(kind)),
  );
}

/** Pairs each group of changes with the table description at the same index. */
export const partsIn = (tables: readonly Table[], changes: readonly Changes[]): Part[] =>
  changes.map(({ kind, key, columns, put, gone }, n) => {
    const table = tables[n] as Table;
    const renamed = kind.copying?.create ? renamesOf(table, key) : undefined;
    if (renamed) {
      const rename = (names: readonly string[]) => names.map((name) => renamed.get(name) ?? name);
      return { ...emptyPart(kind, table, rename(key), rename(columns ?? kind.columns)), put, gone, renamed };
    }
    // Only the source knows a copy's key, so the consumer could not validate the key columns at startup.
    if (!hasAll(table.columns, key))
      throw new RowLeftOutError(
        `table ${kind.table} lacks a column of the source's primary key (${key.join(', ')}): add it`,
      );
    return { ...emptyPart(kind, table, key, columns), put, gone };
  });

/** Maps old key column names to new ones. An auto-created copy follows the source's renames, but messages in flight may still use the old names. */
function renamesOf({ columns, uniqueKeys }: Table, key: readonly string[]): Map<string, string> | undefined {
  if (uniqueKeys.some((names) => names.every((name) => key.includes(name)))) return undefined;
  const primary = columns.filter(({ isPrimary }) => isPrimary);
  const names = uniqueKeys.find((one) => one.length === primary.length && hasAll(primary, one)) ?? [];
  if (names.length !== key.length) return undefined;
  const found = names.filter((name) => !key.includes(name));
  return new Map(key.filter((name) => !names.includes(name)).map((name, n) => [name, found[n] ?? name]));
}

export function emptyPart(kind: TableKind, table: Table, key: readonly string[], others = kind.columns): Part {
  // A missing column gets a placeholder, so that PostgreSQL reports it when the statement runs.
  const columnOf = (name: string): Column =>
    table.columns.find((column) => column.name === name) ?? { ...MISSING, name };
  const columns = [...new Set([...key, ...others])].map(columnOf);
  return { kind, table, key: columns.slice(0, key.length), columns, put: [], gone: [] };
}
const MISSING = {
  ...{ type: 'text', baseType: 'text', sequence: null },
  ...{ isPrimary: false, isNullable: true, isGenerated: false, hasSpellings: false },
};

export const quoted = ({ name }: Pick<Column, 'name'>): string => pg.escapeIdentifier(name);

export const hasAll = (columns: readonly Column[], names: readonly string[]): boolean =>
  names.every((name) => columns.some((column) => column.name === name));

/** Whether a unique index in the destination enforces uniqueness of the source key. */
export const hasUniqueKey = ({ table, key }: Part): boolean => table.uniqueKeys.some((names) => hasAll(key, names));

/** SQL condition that rows `a` and `b` are equal on `columns`. */
export const agreeIn = (columns: readonly Column[], a: string, b: string): string =>
  columns.map((column) => `${a}.${quoted(column)} = ${b}.${quoted(column)}`).join(' and ');

/** SQL condition that matches table row `t` to change `s`. */
export const isSameRow = ({ key }: Part): string => agreeIn(key, 't', 's');

/** SQL condition that rows `a` and `b` have identical text in `columns`. */
function spellAlike(columns: readonly Column[], a: string, b: string): string {
  const textOf = (row: string) =>
    `row(${columns.map((column) => `${row}.${quoted(column)}::text`).join(', ')})::text collate "C"`;
  return `${textOf(a)} = ${textOf(b)}`;
}

/** SQL that matches table row `t` to deletion `s`. The key text must match too, because equal keys such as 1 and 1.00 are different messages. */
export function isDeletedRow(part: Part): string {
  const loose = part.key.filter(({ hasSpellings }) => hasSpellings);
  return loose.length > 0 ? `${isSameRow(part)} and ${spellAlike(loose, 't', 's')}` : isSameRow(part);
}

/** The name of the 1-based row number column in the CTEs that `withChanges` builds. */
export const POSITION = '"ingestion.position"';
/** The name of an extra column that we add to incoming rows. It names the money column, if any, whose value would be rounded when stored. */
export const ROUNDED = '"ingestion.rounded"';

/**
 * Builds a WITH clause and its parameters. Each part's changes become a pair of CTEs (`put0` and `gone0`, `put1` and `gone1`, etc.), with
 * the same column names and types as the table.
 */
export function withChanges(parts: readonly Part[]): { text: string; values: string[] } {
  const relations = parts.flatMap((part, n) => [
    `put${n} as materialized (${rowsFrom(part, part.columns, `$${2 * n + 1}`)})`,
    `gone${n} as materialized (${goneFrom(part, `$${2 * n + 2}`)})`,
  ]);
  const values = parts.flatMap((part) => [JSON.stringify(rowsIn(part, part.put)), JSON.stringify(keysOfGone(part))]);
  return { text: `with ${relations.join(', ')}`, values };
}

/** Returns the attempts' rows (or keys, for deletions), using the destination's column names. */
export const rowsIn = (part: Part, attempts: readonly Attempt[]): Row[] =>
  attempts.map((attempt) => withNamesOf(part, rowOf(attempt) ?? {}));

/** Copies a row's values from old to new column names. If a new name is already in use, it belonged to a dropped column, so we overwrite it. */
const withNamesOf = ({ renamed }: Part, row: Row): Row =>
  renamed ? { ...row, ...Object.fromEntries([...renamed].map(([from, to]) => [to, row[from] ?? null])) } : row;

const SUCCESSOR: Column = { ...MISSING, name: 'ingestion.successor' };
const successorOf = ({ outcome }: Attempt) => (outcome.state === 'deleted' ? outcome.deletion.successor : undefined);

const keysOfGone = (part: Part): Row[] =>
  part.gone.map((attempt) => {
    const [key, successor] = [withNamesOf(part, rowOf(attempt) ?? {}), successorOf(attempt)];
    return successor ? { ...key, [SUCCESSOR.name]: [withNamesOf(part, successor.key)] } : key;
  });

/**
 * SQL for the keys to delete. When only the text of a key changes (1 to 1.00), deleting the old key must not remove the updated row. So we
 * only delete a row whose key text matches, and skip the deletion if the destination stores the old and new keys identically.
 */
function goneFrom(part: Part, json: string): string {
  const { key, gone, kind } = part;
  if (gone.length === 0 || !(gone.some(successorOf) || key.some(({ hasSpellings }) => hasSpellings)))
    return rowsFrom(part, key, json);
  return `
    select * from (${rowsFrom(part, [...key, SUCCESSOR], json)}) s
     where exists (select from ${tableOf(kind)} t where ${isDeletedRow(part)})
       and not exists (select from (${rowsFrom(part, key, `${quoted(SUCCESSOR)}::json`)}) n where ${spellAlike(key, 'n', 's')})`;
}

const rowOf = ({ outcome }: Attempt): Row | undefined =>
  outcome.state === 'stored' ? outcome.row : outcome.state === 'deleted' ? outcome.deletion.key : undefined;

export const isMoney = ({ baseType }: Column): boolean => baseType === 'money' || baseType === 'money[]';

/** SQL that turns JSON into typed rows. Values are parsed by each type's input function, because a cast could silently truncate them. */
function rowsFrom({ key }: Part, columns: readonly Column[], json: string): string {
  // Parsing `money` depends on `lc_monetary`, so amounts are sent as plain numbers.
  const amounts = columns.filter((column) => isMoney(column) && !key.includes(column));
  const readAs = (column: Column): string => {
    if (amounts.includes(column)) return column.baseType.replace('money', 'numeric');
    // Read JSON columns as text. Otherwise the value would stay a JSON string instead of being parsed.
    return column.baseType === 'json' || column.baseType === 'jsonb' ? 'text' : column.type;
  };
  const values = columns.map((column) => {
    const cast = readAs(column) === column.type ? '' : `::${column.baseType}::${column.type}`;
    return `${quoted(column)}${cast} as ${quoted(column)}`;
  });
  const rounded = amounts.map(
    (column) =>
      `when ${quoted(column)}::${column.baseType}::${readAs(column)} <> ${quoted(column)} then ${pg.escapeLiteral(column.name)}`,
  );
  const definitions = columns.map((column) => `${quoted(column)} ${readAs(column)}`);
  return `
    select ${values.join(', ')}, ${POSITION}, ${amounts.length > 0 ? `case ${rounded.join(' ')} end` : 'null::text'} as ${ROUNDED}
      from rows from (json_to_recordset(${json}) as (${definitions.join(', ')}))
           with ordinality s (${columns.map(quoted).join(', ')}, ${POSITION})`;
}
