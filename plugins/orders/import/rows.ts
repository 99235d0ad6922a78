import type { Note } from './notes.ts';

/** A parsed row, with its cells in column order. */
export interface Row {
  /** The 1-based line number where the row starts. */
  line: number;
  cells: readonly unknown[];
  /** True if the price is a JSON number that was converted to a string to preserve precision. */
  hasLongPrice?: boolean;
}

export interface RejectedRow {
  line: number;
  reason: string;
  note?: Note;
}

/** Formats a value for an error message. */
export function shown(value: unknown): string {
  const text = value === undefined ? 'nothing' : JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 60).toWellFormed()}...` : text;
}

/** Returns a cell's value as a trimmed string. */
export function textOf(cell: unknown): string {
  if (typeof cell === 'string') {
    const text = cell.trim();
    // Some programs write ="00123" to stop spreadsheets from parsing the value as a number.
    return text.startsWith('="') && text.endsWith('"') && text.length > 2 ? text.slice(2, -1) : text;
  }
  return cell === null || cell === undefined ? '' : JSON.stringify(cell);
}

export const isEmpty = (row: Row | RejectedRow): boolean =>
  'cells' in row && row.cells.every((cell) => textOf(cell) === '');

/** Fits a row to the header by dropping extra empty cells and tolerating missing cells in unnamed columns. Returns undefined if the column count still differs. */
export function fitCells(cells: readonly unknown[], names: readonly string[]): readonly unknown[] | undefined {
  if (cells.length === names.length) return cells;
  const extra = cells.length > names.length ? cells.slice(names.length) : names.slice(cells.length);
  return extra.every((cell) => textOf(cell) === '') ? cells.slice(0, names.length) : undefined;
}
