// Builds the SQL that serializes the rows of a page within a byte budget, and parses the result.
import pg from 'pg';
import { MAX_ROW_BYTES, MAX_ROW_JSON } from '../../messages/body.ts';
import { BadBytes, keyText } from './bad-bytes.ts';
import type { Column, TableShape } from './table.ts';

/** The rows and columns of a table that one kind gets. */
export interface Selection {
  /** SQL expressions on table `t` for the fields of a JSON object, or a single expression for the whole text of a row. */
  values: Readonly<Record<string, string>> | string;
  /** An SQL condition on the columns of the table. Rows for which it is not true have no values. */
  where?: string | undefined;
  /** The same as `values` for the columns of the key. If it is set, rows that are deleted or filtered get `keyData`. */
  keyValues?: Readonly<Record<string, string>> | undefined;
}

/** A row as it was when a page was read. */
export interface PublishableRow {
  /** The values of the primary key as text. */
  key: readonly string[];
  /** The serialized `values` of the selection. Undefined if the row was deleted, is filtered, is too large, or has bad bytes. */
  text: string | undefined;
  /** The size and the largest column of a row that exceeds `MAX_ROW_BYTES` or `MAX_ROW_JSON`. */
  tooLarge: { bytes: number; column: string } | undefined;
  /** Set if the row now spells its key differently, such as 1.00 for 1. The old spelling then counts as deleted. */
  successor?: readonly string[];
  /** The text, or else a value of the key, if it cannot be converted to UTF-8. */
  badBytes?: BadBytes;
  /** The `keyValues` of a row that is deleted or filtered, as JSON text. */
  keyData?: string;
  /** The row exists, but does not meet the condition `where`. */
  isFiltered?: true;
  /** The row was deleted or filtered, and the destination never had it, because its key has bad bytes. */
  hasBadKey?: true;
}

/** Wraps the SQL for a text value, so that `readTexts` can read it as bytes if it is not valid UTF-8. */
export type Select = (text: string) => string;

/** The columns of a page: numbers and ctids of the entries, the text for each target, and the key. */
export type RowColumns = [string | null, string | null, ...(string | BadBytes | null)[]];

/** Markers that replace a row's text. The last two are followed by the JSON of the `PublishableRow` field with the same name. */
const MARKS = { filtered: '', unread: '>', tooLarge: '!', successor: '=' };

/**
 * A transaction-local setting that counts down the page's byte budget. The page ends with the row that exceeds it. SQL cannot stop at a running
 * total, and a window function would serialize all rows first.
 */
const ROOM = 'ingestion.room';
export const EMPTY_PAGE = { [ROOM]: String(8 * 1024 * 1024) };
/** Rows with fewer bytes do not count against the budget, because counting would slow down reading them. */
const SMALL_ROW = 1_000;

/** PostgreSQL knows the length of these values without reading them. */
const hasLength = ({ baseType = '' }: Column): boolean => /^(text|bytea|character( varying)?)$/.test(baseType);

/** SQL for the size of a column of row `t`, in bytes. It does not read the value, so types without `hasLength` count with their stored size. */
export const sizeOf = (column: Column): string =>
  `coalesce(${hasLength(column) ? 'octet_length' : 'pg_column_size'}(t.${column.name}), 0)::int8`;

/** `sizes` is a relation of the names and sizes of columns. */
const tooLargeOf = (sizes: string): string => `
  (select '${MARKS.tooLarge}' || json_build_object('bytes', sum(size) over (), 'column', name)::text
     from ${sizes} s (name, size) order by size desc limit 1)`;

/** SQL for the values of row `t`. */
export function textOf({ values }: Selection): string {
  if (typeof values === 'string') return values;
  const named = Object.entries(values).map(([name, value]) => `${value} as ${pg.escapeIdentifier(name)}`);
  return `(select row_to_json(v.*)::text from (select ${named.join(', ')}) v)`;
}

/**
 * Selects the `text` of row `t`, or one of the `MARKS`. `spelling` has SQL for the texts that its key must have. Without `offset 0`, PostgreSQL
 * may scan the whole table for each page.
 */
export function rowText(shape: TableShape, target: Selection, from: string, spelling?: readonly string[]): string {
  const { values, where = 'true' } = target;
  // The condition needs the row in the innermost scope, where no other column has the same name. It may end with a comment.
  const isWanted = `(${where}\n)`;
  const key = shape.key.map(({ name }) => `t.${name}::text collate "C"`).join(', ');
  const successor = `case when ${isWanted} then '${MARKS.successor}' || json_build_array(${key})::text collate "default" end`;
  const measured = shape.columns.filter(
    (column) => typeof values !== 'string' && Object.hasOwn(values, column.plainName) && hasLength(column),
  );
  const sizes = measured.map((column) => `(${pg.escapeLiteral(column.plainName)}, ${sizeOf(column)})`);
  return `lateral (
    select case when current_setting('${ROOM}')::int8 < 0 then '${MARKS.unread}'
                ${spelling ? `when (${key}) <> (${spelling.join(', ')}) then ${successor}` : ''}
                when ${isWanted} is not true then '${MARKS.filtered}'
                ${sizes.length > 0 ? `when ${measured.map(sizeOf).join(' + ')} > ${MAX_ROW_BYTES} then ${tooLargeOf(`(values ${sizes.join(', ')})`)}` : ''}
                else ${textOf(target)} end as text ${from} offset 0)`;
}

/** Joins the texts of a row as `r0`, `r1` and so on, and counts their bytes. */
export function joinTexts(
  shape: TableShape,
  targets: readonly Selection[],
  from: string,
  spelling?: readonly string[],
): string {
  const bytes = targets.map((_, n) => `coalesce(octet_length(r${n}.text), 0)::int8`).join(' + ');
  return `${targets.map((target, n) => `left join ${rowText(shape, target, from, spelling)} r${n} on true`).join(' ')}
    left join lateral (select set_config('${ROOM}', (current_setting('${ROOM}')::int8 - (${bytes}))::text, true)
                        where ${bytes} > ${SMALL_ROW} offset 0) counted on true`;
}

export const textColumns = (targets: readonly Selection[], select: Select): string =>
  targets
    .map((_, n) => {
      const sizes = `(select key, octet_length(value::text) from json_each(r${n}.text::json))`;
      return select(
        `case when octet_length(r${n}.text) > ${MAX_ROW_JSON} then ${tooLargeOf(sizes)} else r${n}.text end`,
      );
    })
    .join(', ');

/** Removes the rows for which the page had no room, and returns whether there were any. */
export function dropUnread(rows: RowColumns[], targets: number): boolean {
  const end = rows.findIndex((row) => row.lastIndexOf(MARKS.unread, 1 + targets) >= 0);
  if (end >= 0) rows.length = end;
  return end >= 0;
}

const hasBadBytes = (value: unknown): value is BadBytes => value instanceof BadBytes;

/** Parses a result row for the target at `index`. `targets` is the number of targets. */
export function rowOf(columns: RowColumns, index: number, targets: number): PublishableRow {
  const text = columns[2 + index];
  const key = columns.slice(2 + targets) as (string | BadBytes)[];
  const badBytes = hasBadBytes(text) ? text : key.find(hasBadBytes);
  const row: PublishableRow = {
    key: badBytes ? key.map(keyText) : (key as string[]),
    text: undefined,
    tooLarge: undefined,
  };
  if (text === MARKS.filtered) row.isFiltered = true;
  if (badBytes) return text ? { ...row, badBytes } : { ...row, hasBadKey: true };
  if (typeof text !== 'string' || row.isFiltered) return row;
  if (text.startsWith(MARKS.tooLarge)) row.tooLarge = JSON.parse(text.slice(1)) as PublishableRow['tooLarge'];
  else if (text.startsWith(MARKS.successor)) row.successor = JSON.parse(text.slice(1)) as string[];
  else row.text = text;
  return row;
}
