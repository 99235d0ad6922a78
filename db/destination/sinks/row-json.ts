import { isUtf8 } from 'node:buffer';
import type pg from 'pg';
import type { Row } from '../../../messages/message-kind.ts';
import { RowLeftOutError } from '../../errors.ts';
import { rowsOf } from '../../pool.ts';

/** Serializes handler rows to JSON for `json_populate_recordset`. The values have already been validated by `checkRow`. */

/** A row returned by a handler. `messageId` is undefined if the table has no `message_id` column. */
export interface NewRow {
  messageId: string | undefined;
  row: Row;
}

export interface Column {
  /** The name as written in the kind's definition. */
  given: string;
  /** The actual column name, unquoted. */
  name: string;
  /** The column's type (or element type, for arrays), with domains resolved. Undefined if the type needs no special handling. */
  type?: 'json' | 'bytea' | 'composite' | undefined;
  isArray?: boolean;
}

/** Strips SQL-style quoting, which kinds may use in column names. */
export const unquoted = (given: string): string =>
  given.startsWith('"') ? given.slice(1, -1).replaceAll('""', '"') : given;

/** Whether the rows qualify for the fast path, which skips looking up the table's column types. */
export const areSimple = (columns: readonly string[], rows: readonly NewRow[]): boolean =>
  !columns.some((given) => /["A-Z]/.test(given)) &&
  rows.every(({ row }) => columns.every((given) => isSimple(row[given])));

function isSimple(value: unknown): boolean {
  if (typeof value === 'string') return !BEGINS_LIKE_JSON.test(value);
  return typeof value === 'number'
    ? Number.isFinite(value)
    : typeof value === 'boolean' || value === null || value === undefined;
}
const BEGINS_LIKE_JSON = /^[ \t\r\n]*[[{]/;

/** Serializes rows that pass `areSimple`. */
export const simpleJsonOf = (rows: readonly NewRow[]): string => listOf(rows, (row) => JSON.stringify(row));

/**
 * Resolves column names against a table. An unquoted name is matched exactly first, then folded to lowercase as in SQL. Do not cache the
 * result, because the table can change at any time.
 */
export async function describeColumns(
  client: pg.ClientBase,
  table: string,
  columns: readonly string[],
): Promise<Column[]> {
  const all = await rowsOf<Omit<Column, 'given'>>(client, {
    name: 'describe_columns',
    text: `
      with recursive types (name, type, is_array) as (
        select attname, atttypid, false from pg_attribute where attrelid = to_regclass($1) and attnum > 0 and not attisdropped
        union all
        select name, case when typtype = 'd' then typbasetype else typelem end, is_array or typtype <> 'd'
          from types join pg_type t on t.oid = type where typtype = 'd' or typcategory = 'A' and typelem <> 0
      )
      select name::text, is_array as "isArray",
             case when type in ('json'::regtype, 'jsonb'::regtype) then 'json' when type = 'bytea'::regtype then 'bytea'
                  when typtype = 'c' then 'composite' end as type
        from types join pg_type t on t.oid = type where not (typtype = 'd' or typcategory = 'A' and typelem <> 0)`,
    values: [table],
  });
  const find = (name: string) => all.find((column) => column.name === name);
  return columns.map((given) => {
    const name = unquoted(given);
    const folded = given.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
    // If the column does not exist, keep the name and let the write report the error.
    return { name, ...(find(name) ?? find(folded)), given };
  });
}

/** Throws a `RowLeftOutError` if a column cannot hold its value. */
export const jsonOf = (columns: readonly Column[], rows: readonly NewRow[]): string =>
  listOf(rows, (row) => objectOf(columns.map((column) => [column.name, valueOf(row[column.given] ?? null, column)])));

/** Serializes rows as a JSON array. Message IDs are spliced into the text, because cloning a row to add one would cost more than serializing it. */
function listOf(rows: readonly NewRow[], write: (row: Row) => string): string {
  const texts = rows.map(({ messageId, row }) => {
    const text = write(row);
    return messageId === undefined ? text : `{"message_id":"${messageId}"${text === '{}' ? '' : ','}${text.slice(1)}`;
  });
  return `[${texts.join(',')}]`;
}

const objectOf = (fields: readonly (readonly [name: string, json: string])[]): string =>
  `{${fields.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join(',')}}`;

function valueOf(value: unknown, column: Column, isElement = false): string {
  const { type, isArray } = column;
  if (isArray && Array.isArray(value)) return `[${value.map((item) => valueOf(item, column, true)).join(',')}]`;
  if (Buffer.isBuffer(value) && type !== 'bytea') {
    if (!isUtf8(value)) throw refusal(column, 'bytes that are not UTF-8: use the type bytea');
    return valueOf(value.toString(), column, isElement);
  }
  // In a JSON column, store a string that contains JSON verbatim. But a string given for a whole `json[]` column is a PostgreSQL array literal.
  if (typeof value === 'string' && type === 'json' && (isElement || !isArray) && containsJson(value)) return value;
  const isDocument = type === 'json' || (type !== 'composite' && isContainer(value));
  return nestedOf(value, (scalar) => (isDocument ? inDocument(scalar, column) : inColumn(scalar)));
}

/** Whether the string is a valid JSON object or array. Such strings are stored verbatim, so numbers keep their full precision. */
function containsJson(text: string): boolean {
  if (!BEGINS_LIKE_JSON.test(text) || !text.isWellFormed()) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const isContainer = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !(value instanceof Date) && !Buffer.isBuffer(value);

function nestedOf(value: unknown, write: (scalar: unknown) => string): string {
  if (!isContainer(value)) return write(value);
  if (Array.isArray(value)) return `[${value.map((item) => nestedOf(item, write)).join(',')}]`;
  return objectOf(Object.entries(value).map(([name, field]) => [name, nestedOf(field, write)]));
}

/** Serializes a value within a JSON document. */
function inDocument(value: unknown, column: Column): string {
  if (typeof value === 'number' && !Number.isFinite(value))
    throw refusal(column, `${value}, which JSON cannot represent`);
  return typeof value === 'bigint' ? String(value) : JSON.stringify(value);
}

/** Serializes a value for PostgreSQL to parse as the column's type. */
function inColumn(value: unknown): string {
  if (Buffer.isBuffer(value)) return `"\\\\x${value.toString('hex')}"`;
  const text = textOfScalar(value);
  return JSON.stringify(text ?? value);
}

/** Formats a boolean, a number, a bigint or a date for PostgreSQL. Undefined for other values. */
export function textOfScalar(value: unknown): string | undefined {
  if (typeof value === 'number' || typeof value === 'boolean' || typeof value === 'bigint') return String(value);
  if (!(value instanceof Date)) return undefined;
  // Write local time, as `pg` does. The driver reads `date` and `timestamp` back as local time, so writing UTC would shift the values.
  const offset = -Math.round(value.getTimezoneOffset());
  const local = new Date(value.getTime() + offset * 60_000).toJSON() as string | null;
  const zone = new Date(Math.abs(offset) * 60_000).toISOString().slice(11, 16);
  return `${local?.slice(0, -1) ?? 'out of range'}${offset < 0 ? '-' : '+'}${zone}`;
}

const refusal = ({ name }: Column, what: string) => new RowLeftOutError(`column "${name}" cannot hold ${what}`);
