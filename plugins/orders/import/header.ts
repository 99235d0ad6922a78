// Finds the line with the column names among the first rows of a file.
import { parseAmount } from './amounts.ts';
import { type Columns, findColumns, isPosition, type WantedColumns } from './columns.ts';
import { isEmpty, type Row, textOf } from './rows.ts';

/** How many rows to search for the header, which may be preceded by titles, shop names or dates. */
export const HEADER_WITHIN = 100;
/** Limits for a header, so that a binary file is not mistaken for a table. */
const MAX_COLUMNS = 1_000;
const LONGEST_NAME = 200;

interface Header {
  /** The line number. It and `firstLine`, where the data begins, are undefined if the file has no header. */
  header: number | undefined;
  firstLine: number | undefined;
  names: string[];
  columns: Columns;
  /** How many of the columns that we need it has. */
  found: number;
}

interface HeaderHints {
  header?: number | 'none';
  columns: WantedColumns;
}

const isAmount = (cell: unknown): boolean => parseAmount(textOf(cell)) !== undefined;
const widthOf = ({ cells }: Row): number => cells.filter((cell) => textOf(cell) !== '').length;

/** `skippedOrder` is the first line that looks like an order, although it is the header or above it. */
export function findHeader(all: readonly Row[], hints: HeaderHints): Header & { skippedOrder: number | undefined } {
  const rows = all.filter(({ cells }) => cells.length <= MAX_COLUMNS);
  const chosen = chooseHeader(rows, hints);
  const { product = -1, price = -1 } = chosen.columns.positions;
  const skipped = rows.filter(({ line }) => line <= (chosen.header ?? 0));
  const order = skipped.find(({ cells }) => textOf(cells[product]) !== '' && isAmount(cells[price]));
  return { ...chosen, skippedOrder: order?.line };
}

/** Picks the row that contains the most of the column names we need, or the earliest on a tie. */
function chooseHeader(rows: readonly Row[], { header, columns: wanted }: HeaderHints): Header {
  function withNames(names: string[], row?: Row): Header {
    const columns = findColumns(names, wanted);
    const found = Object.keys(columns.positions).length + columns.key.length;
    // Column names may contain line breaks, so the header can span several lines.
    const firstLine = row && (rows[rows.indexOf(row) + 1]?.line ?? row.line + 1);
    return { header: row?.line, firstLine, names, columns, found };
  }
  const describe = (row: Row | undefined) =>
    withNames(row?.cells.map((cell) => textOf(cell).slice(0, LONGEST_NAME)) ?? [], row);
  const mostCells = Math.max(0, ...rows.map(({ cells }) => cells.length));
  const none = withNames(Array.from({ length: mostCells }, (_, index) => `#${index + 1}`));
  if (header === 'none') return none;
  if (header !== undefined) return describe(rows.find(({ line }) => line === header));

  /** A row with an amount is data, even if its product is called "Item". Only a request can say that the name of a column is a number. */
  function isData({ names, columns: { positions } }: Header): boolean {
    if (positions.price === undefined) return names.some(isAmount);
    return isPosition(wanted.price ?? '') && isAmount(names[positions.price]);
  }
  const filled = rows.filter((row) => !isEmpty(row)).slice(0, HEADER_WITHIN);
  // Every row has the columns that are named by position, so only a name can identify the header.
  const byName = Object.fromEntries(Object.entries(wanted).filter(([, name]) => !isPosition(name)));
  const hasName = ({ names }: Header) => {
    const { positions, key } = findColumns(names, byName);
    return Object.keys(positions).length + key.length > 0;
  };
  const [best] = filled
    .map(describe)
    .filter((one) => hasName(one) && !isData(one))
    .sort((one, other) => other.found - one.found);
  if (best) return best;
  // No column name matched. Use the first row with several filled cells, because title rows have only one.
  const widest = Math.max(0, ...filled.map(widthOf));
  const first = describe(filled.find((row) => widthOf(row) >= Math.min(widest, 2)));
  return isData(first) ? none : first;
}
