/** A row of a file, with its cells in the order of the columns. */
export interface Row {
  /** 1-based line of the file on which the row starts. */
  line: number;
  cells: readonly unknown[];
  /** True if the price is a JSON number that became a string to keep its digits. */
  hasLongPrice?: boolean;
}

/** A row that is not imported, and why. */
export interface RejectedRow {
  line: number;
  reason: string;
}

/** Formats a value for an error message. */
export function shown(value: unknown): string {
  const text = value === undefined ? 'nothing' : JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 60).toWellFormed()}...` : text;
}

/** Returns a cell as text without leading and trailing white space. */
export function textOf(cell: unknown): string {
  if (typeof cell === 'string') {
    const text = cell.trim();
    // Some programs write ="00123" to keep a spreadsheet from reading a number.
    return text.startsWith('="') && text.endsWith('"') && text.length > 2 ? text.slice(2, -1) : text;
  }
  return cell === null || cell === undefined ? '' : JSON.stringify(cell);
}

export const isEmpty = (row: Row | RejectedRow): boolean =>
  'cells' in row && row.cells.every((cell) => textOf(cell) === '');

/**
 * Fits a row to the header: removes extra empty cells, and accepts missing ones in columns without a name. Returns undefined if the number of
 * columns still differs.
 */
export function fitCells(cells: readonly unknown[], names: readonly string[]): readonly unknown[] | undefined {
  if (cells.length === names.length) return cells;
  const extra = cells.length > names.length ? cells.slice(names.length) : names.slice(cells.length);
  return extra.every((cell) => textOf(cell) === '') ? cells.slice(0, names.length) : undefined;
}
