import pg from 'pg';
import { fieldsOf } from '../../messages/body.ts';
import type { AnyKind, Kinds, Row, TableKind } from '../../messages/message-kind.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { RowLeftOutError } from '../../db/errors.ts';
import { withoutOutdated } from '../../db/destination/messages/replaced-keys.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { type Column, describeTables, FIX_SETTINGS, type Table } from './catalog.ts';

/** The changes of one copy, with the table description that their statements need. */
export interface Part {
  kind: TableKind;
  table: Table;
  /** The columns of the source's primary key. */
  key: Column[];
  /** The key and the other copied columns. */
  columns: Column[];
  /** The attempts that store a row, and those that delete one. */
  put: Attempt[];
  gone: Attempt[];
  /** The columns by which a new row is recognized as a deleted one whose primary key has changed. */
  naturalKey?: Column[];
  /** Maps key column names in the messages to the names in the table, where they differ. */
  renamed?: ReadonlyMap<string, string>;
}

export const usesCopySink = (kind: AnyKind): kind is TableKind => kind.sink === 'copy';

export const copiesAmong = (kinds: Kinds): TableKind[] => [...kinds.values()].filter(usesCopySink);

/** Whether an attempt changes the table of a copy. */
export const changesCopy = ({ outcome }: Attempt): boolean =>
  (outcome.state === 'stored' || (outcome.state === 'deleted' && outcome.deletion.isFollowed)) &&
  usesCopySink(outcome.kind);

/** Changes of one copy with the same columns. */
interface Changes extends Pick<Part, 'kind' | 'put' | 'gone'> {
  key: readonly string[];
  /** If the copy has no list of columns, they come from the first stored row, and are undefined until then. */
  columns: readonly string[] | undefined;
  /** The version of one of the changes. */
  version: number;
}

/** Groups the changes of copies by table, in the order in which their source published them, which is parents first. */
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

/** Only the body of a new message is sure to have the original key. Later, an operator may have edited it, so we use the key of the version. */
const keyOf = ({ state, content, version }: Message): object =>
  state === 'new' && content && 'message' in content
    ? fieldsOf(fieldsOf(content.message).key)
    : (JSON.parse(version?.key ?? '{}') as object);

/** Whether an object has exactly these fields in this order. It runs for every row, so it allocates nothing. */
function hasNames(fields: object, names: readonly string[]): boolean {
  let n = 0;
  for (const name in fields) {
    if (name !== names[n]) return false;
    n += 1;
  }
  return n === names.length;
}

/** Groups the changes of copies like `changesOf`, and describes their tables. */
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

/** `tables` has one table for each entry of `changes`. */
export const partsIn = (tables: readonly Table[], changes: readonly Changes[]): Part[] =>
  changes.map(({ kind, key, columns, put, gone }, n) => {
    const table = tables[n] as Table;
    const renamed = kind.copying?.create ? renamesOf(table, key) : undefined;
    if (renamed) {
      const rename = (names: readonly string[]) => names.map((name) => renamed.get(name) ?? name);
      return { ...emptyPart(kind, table, rename(key), rename(columns ?? kind.columns)), put, gone, renamed };
    }
    // Only the source knows the key of a copy, so the consumer could not check its columns at startup.
    if (!hasAll(table.columns, key))
      throw new RowLeftOutError(
        `table ${kind.table} lacks a column of the source's primary key (${key.join(', ')}): add it`,
      );
    return { ...emptyPart(kind, table, key, columns), put, gone };
  });

/** `create` renames a column of the key when the source does, while messages with the previous name may still be on their way. */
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

/** Whether the table cannot have two rows with the same key of the source. */
export const hasUniqueKey = ({ table, key }: Part): boolean => table.uniqueKeys.some((names) => hasAll(key, names));

/** Matches two rows by some columns. */
export const agreeIn = (columns: readonly Column[], a: string, b: string): string =>
  columns.map((column) => `${a}.${quoted(column)} = ${b}.${quoted(column)}`).join(' and ');

/** Matches row `t` of the table with change `s`. */
export const isSameRow = ({ key }: Part): string => agreeIn(key, 't', 's');

/** Whether two rows have the same texts in some columns. */
function spellAlike(columns: readonly Column[], a: string, b: string): string {
  const textOf = (row: string) =>
    `row(${columns.map((column) => `${row}.${quoted(column)}::text`).join(', ')})::text collate "C"`;
  return `${textOf(a)} = ${textOf(b)}`;
}

/** Matches row `t` of the table with deletion `s`. A row that spells the key differently belongs to another message. */
export function isDeletedRow(part: Part): string {
  const loose = part.key.filter(({ hasSpellings }) => hasSpellings);
  return loose.length > 0 ? `${isSameRow(part)} and ${spellAlike(loose, 't', 's')}` : isSameRow(part);
}

/** The column of `put` and `gone` that numbers their rows, starting at 1. */
export const POSITION = '"ingestion.position"';
/** The column of `put` that names a column whose amount of money would be rounded. */
export const ROUNDED = '"ingestion.rounded"';

/**
 * The start of a statement about some parts, and its parameters. It defines the relations `put0` and `gone0` with the changes of the first
 * part, `put1` and `gone1`, and so on. Their columns have the names and types of the table's columns.
 */
export function withChanges(parts: readonly Part[]): { text: string; values: string[] } {
  const relations = parts.flatMap((part, n) => [
    `put${n} as materialized (${rowsFrom(part, part.columns, `$${2 * n + 1}`)})`,
    `gone${n} as materialized (${goneFrom(part, `$${2 * n + 2}`)})`,
  ]);
  const values = parts.flatMap((part) => [JSON.stringify(rowsIn(part, part.put)), JSON.stringify(keysOfGone(part))]);
  return { text: `with ${relations.join(', ')}`, values };
}

/** The rows or keys of some attempts of a part, with the names of the table's columns. */
export const rowsIn = (part: Part, attempts: readonly Attempt[]): Row[] =>
  attempts.map((attempt) => withNamesOf(part, rowOf(attempt) ?? {}));

/** Applies the renames to a row. They overwrite any field with the new name, which belongs to a column that has since been dropped. */
const withNamesOf = ({ renamed }: Part, row: Row): Row =>
  renamed ? { ...row, ...Object.fromEntries([...renamed].map(([from, to]) => [to, row[from] ?? null])) } : row;

const SUCCESSOR: Column = { ...MISSING, name: 'ingestion.successor' };
const successorOf = ({ outcome }: Attempt) => (outcome.state === 'deleted' ? outcome.deletion.successor : undefined);

const keysOfGone = (part: Part): Row[] =>
  part.gone.map((attempt) => {
    const [key, successor] = [withNamesOf(part, rowOf(attempt) ?? {}), successorOf(attempt)];
    return successor ? { ...key, [SUCCESSOR.name]: [withNamesOf(part, successor.key)] } : key;
  });

/** SQL for the deletions, except those that would hit a row whose key has another spelling. A `numeric(10, 2)` column even stores 1 and 1.00 alike. */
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

/** All values arrive as JSON strings, which the input function of their type reads. Unlike a cast, it never truncates a value. */
function rowsFrom({ key }: Part, columns: readonly Column[], json: string): string {
  // The input of `money` depends on `lc_monetary`, so amounts arrive as numbers.
  const amounts = columns.filter((column) => isMoney(column) && !key.includes(column));
  const readAs = (column: Column): string => {
    if (amounts.includes(column)) return column.baseType.replace('money', 'numeric');
    // A JSON type would keep the string as a JSON string.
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
