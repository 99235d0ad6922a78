// Lays out text for a terminal. Long text is wrapped, never truncated.
import { stripVTControlCharacters } from 'node:util';
import widthOf from 'fast-string-width';
import { aligned } from '../../runtime/columns.ts';

/** Matches terminal control characters, line separators and bidirectional controls. */
const CONTROLS = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

/** Strips escape sequences and control characters. Titles and errors are untrusted, because any sender can influence them. */
export const plain = (text: string): string =>
  stripVTControlCharacters(text)
    .replace(/[\t\n\r]+/g, ' ')
    .replace(CONTROLS, '');

/** Escapes the control characters that JSON allows unescaped in strings. The parsed value is unchanged. */
export const escapeControls = (json: string): string =>
  json.replace(CONTROLS, (one) => (one < ' ' ? one : `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`));

export const escapedJson = (value: unknown, indent?: number): string =>
  escapeControls(JSON.stringify(value, undefined, indent));

export const number = (count: number | null | undefined): string => count?.toLocaleString('en-US') ?? '-';

const UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
] as const;

/** Formats a duration such as `90s` or `3h`, rounded down. */
export function duration(seconds: number): string {
  const [unit, size] = UNITS.find(([, of]) => seconds >= 2 * of) ?? ['s', 1];
  return `${Math.floor(Math.max(0, seconds) / size)}${unit}`;
}

export const ago = (time: string, now = Date.now()): string => `${duration((now - Date.parse(time)) / 1_000)} ago`;

/** Strips the fractional seconds from a UTC timestamp. */
export const moment = (time: string): string => time.replace(/\.\d+Z$/, 'Z');

/** Adds a heading and a trailing blank line. Empty sections are omitted. */
export const section = (heading: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [heading, ...lines, ''];

/** Word-wraps text. Overlong words such as URLs are never split, so that they can be copied. */
export function wrap(text: string, width: number, indent = ''): string[] {
  const lines: string[] = [];
  for (const word of plain(text).split(' ')) {
    const last = lines.at(-1);
    if (last !== undefined && (width === Infinity || widthOf(`${last} ${word}`) <= width))
      lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(`${indent}${word}`);
  }
  return lines;
}

/** Wraps text after a prefix, and indents the following lines by the width of that prefix. */
function hanging(start: string, text: string, width: number): string[] {
  const indent = ' '.repeat(widthOf(start));
  return text
    .split('\n')
    .flatMap((line) => wrap(line, width - indent.length))
    .map((line, index) => `${index === 0 ? start : indent}${line}`.trimEnd());
}

const GAP = '  ';

/** Formats label/value pairs, skipping empty values. */
export function fields(pairs: readonly (readonly [string, string | null | undefined])[], width: number): string[] {
  const given = pairs.flatMap(([label, value]) => (value ? [[label, value] as const] : []));
  const labels = aligned(given.map(([label]) => label));
  return given.flatMap(([, value], index) => hanging(`${labels[index]}${GAP}`, value, width));
}

export interface Column<Row> {
  title: string;
  of: (row: Row) => string | number | null | undefined;
  /** Right-aligns the column. Numeric columns are always right-aligned. */
  isRight?: boolean;
  /** Hides the column if every value is empty or 0. */
  isOptional?: boolean;
  /** Hides the column unless it applies to a row. */
  appliesTo?: (row: Row) => boolean;
  /** Marks a trailing column as long text. The text is wrapped, or moved below the row if space is tight. */
  isText?: boolean;
}

/** The minimum width of a wrapped column, in cells. */
const NARROWEST = 40;

/** Renders a table, wrapping free-text columns if needed. If the other columns alone are too wide, prints each row as a list of fields instead. */
export function table<Row>(all: readonly Column<Row>[], rows: readonly Row[], width: number): string[] {
  if (rows.length === 0) return [];
  const columns = all
    .filter(({ appliesTo }) => !appliesTo || rows.some(appliesTo))
    .filter(({ of, isOptional }) => !isOptional || rows.some((row) => of(row)))
    .map(({ title, of, isRight = false, isText = false }) => {
      const values = rows.map(of);
      const cells = [
        title,
        ...values.map((value) => (typeof value === 'string' ? plain(value) : isText ? '' : number(value))),
      ];
      const padded = aligned(cells, isRight || values.some((value) => typeof value === 'number'));
      return { cells, padded, size: widthOf(padded[0] ?? ''), isText };
    });
  type Filled = (typeof columns)[number];
  const sizeOf = (some: Filled[]) => some.reduce((sum, { size }) => sum + size + GAP.length, 0);
  const startOf = (some: Filled[], line: number) => some.map(({ padded }) => `${padded[line]}${GAP}`).join('');
  const eachLine = (show: (line: number) => string[]) =>
    Array.from({ length: rows.length + 1 }, (_, line) => show(line)).flat();

  const [others, last] = [columns.slice(0, -1), columns.at(-1)];
  if (sizeOf(columns) - GAP.length <= width) return eachLine((line) => [startOf(columns, line).trimEnd()]);
  if (last?.isText && sizeOf(others) + NARROWEST <= width)
    return eachLine((line) => hanging(startOf(others, line), last.cells[line] ?? '', width));
  const short = columns.filter(({ isText }) => !isText);
  if (sizeOf(short) - GAP.length <= width)
    return eachLine((line) => [
      startOf(short, line).trimEnd(),
      ...columns.flatMap(({ isText, cells: { [line]: cell } }) =>
        isText && cell && line > 0 ? wrap(cell, width, '    ') : [],
      ),
    ]);
  return rows.flatMap((_, row) => [
    ...(row > 0 ? [''] : []),
    ...fields(
      columns.map(({ cells: [title = '', ...cells] }) => [title, cells[row]]),
      width,
    ),
  ]);
}
