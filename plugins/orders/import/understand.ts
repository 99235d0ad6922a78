import { isPrice } from '../handler.ts';
import { type Amount, parseAmount, toDecimal } from './amounts.ts';
import { parameterOf, requireColumns } from './columns.ts';
import { type StoredFile, UnreadableFileError } from './file.ts';
import { note, type Warning } from './notes.ts';
import { askForDates, askForDecimal, createReadings } from './readings.ts';
import { fitCells, isEmpty, type RejectedRow, type Row, shown, textOf } from './rows.ts';
import { openTable, type Table, type TableHints } from './table.ts';
import { parseTime, toIsoTime } from './times.ts';

/** A file's detected format, with any query parameter overrides applied. */
export interface Understood {
  table: Table;
  /** Undefined for formats without quotes. */
  quotes: boolean | undefined;
  /** Undefined if the decimal mark makes no difference to any price. */
  decimal: 'point' | 'comma' | undefined;
  /** Undefined if the day/month order makes no difference to any date. */
  dates: 'dmy' | 'mdy' | undefined;
  /** Sample values from the first rows, by column. */
  examples: string[][];
  /** `rows` counts the non-empty data rows. `lastLine` is the last row's line number. */
  rows: number;
  lastLine: number;
  /** With `order`, several rows may have the same key. */
  keyOf: 'row' | 'order';
  warnings: Warning[];
}

export interface FormatHints extends TableHints {
  decimal?: 'point' | 'comma';
  dates?: 'dmy' | 'mdy';
  keyOf?: 'row' | 'order';
}

const EXAMPLES = 3;
const EXAMPLES_WITHIN = 100; // rows

/**
 * Reads the whole file once to detect its format. Throws an `UnreadableFileError` if the file is not a table of orders, is ambiguous, or
 * has almost no readable rows. `describe` is called with the partial result, so that an error response can include it.
 */
export async function understand(
  file: StoredFile,
  hints: FormatHints,
  describe: (sofar: Understood) => void = () => undefined,
): Promise<Understood> {
  const table = await openTable(file, hints);
  const understood: Understood = {
    table,
    quotes: undefined,
    decimal: undefined,
    dates: undefined,
    examples: table.names.map(() => []),
    rows: 0,
    lastLine: table.header ?? 0,
    keyOf: hints.keyOf ?? 'row',
    warnings: [],
  };
  describe(understood);
  const { positions } = table.columns;
  const prices = createReadings('point', 'comma');
  const times = createReadings('dmy', 'mdy');
  const faults = new Map<string, { count: number; line: number }>();
  const currencies = new Map<string, number>();
  const thousandths = createThousandthsCheck();
  const quoteEvidence = { needed: 0, possible: 0, broken: 0 };

  function collectExamples(cells: readonly unknown[]): void {
    for (const [index, known] of understood.examples.entries()) {
      const example = textOf(cells[index]);
      if (known.length < EXAMPLES && example !== '') known.push(example.slice(0, 100).toWellFormed());
    }
  }

  /** Notes a row's price and date formats, and returns the reason if the row is invalid. Reasons omit cell values, so that equal ones can be counted. */
  function inspectRow(row: Row): string | undefined {
    const cells = fitCells(row.cells, table.names);
    if (cells === undefined)
      return `the number of columns (${row.cells.length}) differs from that of the header (${table.names.length})`;
    if (understood.rows <= EXAMPLES_WITHIN) collectExamples(cells);
    if (positions.price === undefined || positions.product === undefined) return undefined;
    const price = cells[positions.price];
    // Numeric cells always use a decimal point, so they say nothing about the decimal mark in text cells.
    const isNumber = typeof price === 'number' || row.hasLongPrice;
    const amount = isNumber ? undefined : parseAmount(textOf(price));
    if (amount) {
      prices.add(amount.mark, row.line, textOf(price));
      thousandths.add(amount);
      if (amount.currency !== '' && !currencies.has(amount.currency)) currencies.set(amount.currency, row.line);
    }
    if (positions.created_at !== undefined) {
      const time = parseTime(textOf(cells[positions.created_at]));
      if (time === undefined || toIsoTime(time) === undefined) return 'created_at is not a date';
      times.add(time.order, row.line, textOf(cells[positions.created_at]));
    }
    if (textOf(cells[positions.product]) === '') return 'the product is empty';
    if (isNumber) return undefined;
    if (!amount) return 'the price is not a number';
    const isRefused = amount.mark !== 'either' && !isPrice(toDecimal(amount));
    return isRefused ? 'the price is not a positive number with at most 2 decimals' : undefined;
  }

  let usable = 0;
  for await (const rows of table.read(isCompleteIn(table), hints.quotes, quoteEvidence)) {
    for (const row of rows) {
      if (isEmpty(row)) continue;
      understood.rows += 1;
      understood.lastLine = row.line;
      const fault = 'reason' in row ? row.reason : inspectRow(row);
      if (fault === undefined) usable += 1;
      else if (faults.size < 100 || faults.has(fault)) {
        const known = faults.get(fault) ?? { count: 0, line: row.line };
        faults.set(fault, { ...known, count: known.count + 1 });
      }
    }
  }
  if (table.delimiter !== undefined) {
    const { needed, possible, broken } = quoteEvidence;
    understood.quotes = hints.quotes ?? !(needed === 0 && broken > possible);
  }
  requireColumns(table.names, hints.columns, table.columns);
  understood.decimal = hints.decimal ?? prices.decide();
  understood.dates = hints.dates ?? times.decide();
  const price = hints.decimal === undefined ? prices.undecided(thousandths.areDoubtful(understood.decimal)) : undefined;
  const time = hints.dates === undefined ? times.undecided() : undefined;
  const questions = [...(price ? [askForDecimal(price)] : []), ...(time ? [askForDates(time)] : [])];
  if (questions.length > 0) {
    throw new UnreadableFileError(questions.map(({ reason }) => reason).join('. '), {
      questions: questions.map(({ parameter, choices }) => ({ parameter, choices })),
      notes: questions.map((one) => one.note),
    });
  }
  if (usable * 10 < understood.rows) {
    const [[fault, { line }] = ['', { line: 0 }]] = [...faults].sort((a, b) => b[1].count - a[1].count);
    throw new UnreadableFileError(
      `only ${usable} of ${understood.rows} rows can be read, so nothing was imported. Most often, ${fault}, first in line ${line}. ` +
        'Check the columns and the delimiter with dry_run=true',
      { notes: [note('few_rows', { usable, rows: understood.rows, fault, line })] },
    );
  }
  understood.warnings = warningsOf(understood, hints, [...currencies]);
  return understood;
}

/**
 * Guards against misreading `1,200` as 1.2 just because a single `3,5` suggests a decimal comma. If ambiguous prices outnumber unambiguous
 * ones, the client must specify the format, unless a price such as `0,125` proves that the file uses three decimals.
 */
function createThousandthsCheck() {
  const counts = { either: { point: 0, comma: 0 }, decided: { point: 0, comma: 0 } };
  let areUsual = false;
  return {
    add({ mark, digits }: Amount): void {
      if (mark === 'none') return;
      if (mark === 'either') counts.either[digits.includes(',') ? 'comma' : 'point'] += 1;
      else counts.decided[mark] += 1;
      areUsual ||= mark !== 'either' && /^\d*[.,]\d{3}$/.test(digits);
    },
    areDoubtful: (decimal: 'point' | 'comma' | undefined): boolean =>
      decimal !== undefined && !areUsual && counts.either[decimal] > counts.decided[decimal],
  };
}

/** Returns warnings about guesses that the user should check. */
function warningsOf({ table }: Understood, hints: TableHints, currencies: [string, number][]): Warning[] {
  const warnings: Warning[] = [];
  const { header, skippedOrder: line, format } = table;
  if (header === undefined && hints.header === undefined && format !== 'json' && format !== 'ndjson') {
    const text = 'No line has column names, so the first row is read as an order. If it has them, add header=1.';
    warnings.push({ text, note: note('no_header') });
  }
  if (line !== undefined) {
    const text = `Line ${line} looks like an order, but only rows below the header are imported. To import it, add header=none.`;
    warnings.push({ text, note: note('skipped_order', { line }) });
  }
  const [first, second] = currencies;
  if (first && second) {
    const [[one, lineOfOne], [other, lineOfOther]] = [first, second];
    warnings.push({
      text: `Prices are in more than one currency: ${one} in line ${lineOfOne}, ${other} in line ${lineOfOther}. Only the numbers are imported.`,
      note: note('currencies', { one, first: lineOfOne, other, second: lineOfOther }),
    });
  }
  for (const role of ['product', 'price'] as const) {
    const position = table.columns.positions[role] ?? 0;
    if (hints.columns[role] !== undefined || table.names[position]?.toLowerCase() === role) continue;
    const name = shown(parameterOf(table.names, position));
    warnings.push({ text: `Column ${name} was taken for the ${role}.`, note: note(`guessed_${role}`, { name }) });
  }
  return warnings;
}

/** Returns a function that checks whether cells are a complete row with a price. Such a row does not continue on the next line. */
const isCompleteIn =
  ({ names, columns: { positions } }: Table) =>
  (cells: readonly unknown[]): boolean =>
    fitCells(cells, names) !== undefined &&
    (positions.price === undefined || parseAmount(textOf(cells[positions.price])) !== undefined);

/** Yields the non-empty data rows in batches. */
export async function* readRows({ table, quotes }: Understood): AsyncGenerator<(Row | RejectedRow)[]> {
  for await (const rows of table.read(isCompleteIn(table), quotes)) yield rows.filter((row) => !isEmpty(row));
}
