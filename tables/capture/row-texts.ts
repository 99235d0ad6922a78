// Builds the SQL that serializes the rows of a page within a byte budget, and parses the result.
import pg from 'pg';
import { MAX_ROW_BYTES, MAX_ROW_JSON } from '../../messages/body.ts';
import { BadBytes, keyText } from './bad-bytes.ts';
import type { Column, TableShape } from './table.ts';

/** The rows and columns that one kind receives from a table. */
export interface Selection {
  /** Maps JSON field names to SQL expressions on table `t`. Alternatively, a single expression for the row's entire text. */
  values: Readonly<Record<string, string>> | string;
  /** An SQL filter on the table's columns. Rows that do not match are returned without values. */
  where?: string | undefined;
  /** Like `values`, but for the key columns. If set, deleted and filtered rows include `keyData`. */
  keyValues?: Readonly<Record<string, string>> | undefined;
}

/** A row as it was when a page was read. */
export interface PublishableRow {
  /** The primary key values as text. */
  key: readonly string[];
  /** The row's selected column values, serialized. Undefined if the row is deleted, filtered out, too large, or not convertible to UTF-8. */
  text: string | undefined;
  /** If the row exceeds `MAX_ROW_BYTES` or `MAX_ROW_JSON`, its size and largest column. */
  tooLarge: { bytes: number; column: string } | undefined;
  /** The new key text, if it has changed (e.g. from 1 to 1.00). The old key text is then treated as deleted. */
  successor?: readonly string[];
  /** The first value that cannot be converted to UTF-8. The row's text is checked before its key values. */
  badBytes?: BadBytes;
  /** For a deleted or filtered row, its `keyValues` as JSON. */
  keyData?: string;
  /** The row exists but does not match the `where` filter. */
  isFiltered?: true;
  /** Set on a deleted or filtered row whose key cannot be converted to UTF-8. Such a row was never stored, so there is nothing to delete. */
  hasBadKey?: true;
}

/** Wraps the SQL for a text value, so that `readTexts` can read it as bytes if it is not valid UTF-8. */
export type Select = (text: string) => string;

/** One result row of a page query: entry numbers, ctids, one text column per target, then the key values. */
export type RowColumns = [string | null, string | null, ...(string | BadBytes | null)[]];

/** Markers that the query returns instead of a row's text. The last two are followed by JSON for the `PublishableRow` field of the same name. */
const MARKS = { filtered: '', unread: '>', tooLarge: '!', successor: '=' };

/**
 * A transaction-local setting that tracks the page's remaining byte budget. The row that exceeds the budget is the last one. We need a
 * setting because plain SQL cannot stop at a running total, and a window function would serialize all rows first.
 */
const ROOM = 'ingestion.room';
export const EMPTY_PAGE = { [ROOM]: String(8 * 1024 * 1024) };
/** Rows up to this many bytes are not charged to the budget, because the bookkeeping would slow down reads. */
const SMALL_ROW = 1_000;

/** True for types whose length PostgreSQL can report without reading the value. */
const hasLength = ({ baseType = '' }: Column): boolean => /^(text|bytea|character( varying)?)$/.test(baseType);

/** SQL for a column's byte size in row `t`, without reading the value. For types other than strings and bytea, this is the size on disk. */
export const sizeOf = (column: Column): string =>
  `coalesce(${hasLength(column) ? 'octet_length' : 'pg_column_size'}(t.${column.name}), 0)::int8`;

/** SQL for the marker that replaces an oversized row: its total size and largest column. `sizes` is a relation of (column name, size) pairs. */
const tooLargeOf = (sizes: string): string => `
  (select '${MARKS.tooLarge}' || json_build_object('bytes', sum(size) over (), 'column', name)::text
     from ${sizes} s (name, size) order by size desc limit 1)`;

/** SQL that serializes the selected values of row `t`. */
export function textOf({ values }: Selection): string {
  if (typeof values === 'string') return values;
  const named = Object.entries(values).map(([name, value]) => `${value} as ${pg.escapeIdentifier(name)}`);
  return `(select row_to_json(v.*)::text from (select ${named.join(', ')}) v)`;
}

/**
 * SQL that serializes row `t` into a column named `text`, or puts one of the `MARKS` there instead. The last argument is SQL for the
 * expected key text, to detect a change such as 1 to 1.00. Without `offset 0`, PostgreSQL may scan the whole table for each page.
 */
export function rowText(shape: TableShape, target: Selection, from: string, spelling?: readonly string[]): string {
  const { values, where = 'true' } = target;
  // Use this filter only where the source row is the innermost scope, so our aliases can't shadow its columns. The newline ends any `--` comment.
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

/** Joins each target's row text as `r0`, `r1`, etc., and charges the bytes to the page budget. */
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

/** Drops the rows that did not fit in the page. Returns true if any were dropped. */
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
