import { Readable } from 'node:stream';
import { hasLongNumbers } from '../../../messages/json.ts';
import { type Columns, findColumns, type WantedColumns } from './columns.ts';
import { type Dialect, readDelimited, type QuoteEvidence } from './delimited.ts';
import { checkedEncoding, decode, wrongEncoding } from './encoding.ts';
import { type StoredFile, UnreadableFileError } from './file.ts';
import { findHeader, HEADER_WITHIN } from './header.ts';
import {
  jsonFormOf,
  type JsonForm,
  type JsonObject,
  type ObjectRow,
  parseObject,
  readObjectLines,
  readObjects,
} from './json.ts';
import { type Line, readLines } from './lines.ts';
import { type RejectedRow, type Row, isEmpty } from './rows.ts';
import { recognize } from './signatures.ts';
import { readWorkbook } from './workbook.ts';

export type Format = 'csv' | 'tsv' | 'ndjson' | 'json' | 'xlsx';

/** Optional request parameters that override format detection. */
export interface TableHints {
  columns: WantedColumns;
  delimiter?: string;
  quotes?: boolean;
  encoding?: string;
  /** What the Content-Type header says. Its format is often wrong, so it is only used if the content is ambiguous. */
  announced?: { charset?: string; format?: 'tsv' | 'ndjson' };
  /** The header's line number, or `none`. */
  header?: number | 'none';
}

/** A format-independent view of a file as rows with named columns. */
export interface Table {
  format: Format;
  encoding: string | undefined;
  delimiter: string | undefined;
  /** The header's 1-based line number. Undefined if the file has no header. */
  header: number | undefined;
  /** The first line that looks like an order, but is not read because it is the header or above it. */
  skippedOrder?: number | undefined;
  names: string[];
  columns: Columns;
  /** Streams the data rows in batches. To resolve ambiguous CSV quotes, the parser asks `isComplete` whether cells form a full row with a price. */
  read: (
    isComplete: (cells: readonly unknown[]) => boolean,
    quotes?: boolean,
    evidence?: QuoteEvidence,
  ) => AsyncIterable<(Row | RejectedRow)[]>;
}

const DELIMITERS = [',', ';', '\t', '|'];

/** Detects a file's format and finds its header. Throws an `UnreadableFileError` if the file is not tabular. */
export async function openTable(file: StoredFile, hints: TableHints): Promise<Table> {
  if (recognize(file) === 'xlsx') return openWorkbook(file, hints);
  const encoding = await checkedEncoding(file, hints.encoding, hints.announced?.charset);
  const texts = () => decode(file, encoding);
  const head = await readHead(texts());
  if (head.some(({ text }) => text.includes('\0')) && !/[a-z]{3}/i.test(head[0]?.text ?? ''))
    throw wrongEncoding('the file is UTF-16 without a byte order mark, or it is not CSV, TSV, JSON or XLSX');
  const start = head.map(({ text }) => text).join('');
  const remarks = /^(?:\s*(?:\/\/|\/\*|#|```).*)+/.exec(start)?.[0];
  if (remarks !== undefined && jsonFormOf(start.slice(remarks.length)))
    throw new UnreadableFileError('the JSON begins with a comment or a Markdown fence: remove those lines');
  const form = jsonFormOf(start) ?? (hints.announced?.format === 'ndjson' ? 'lines' : undefined);
  if (form === undefined) return openDelimited(texts, head, encoding, hints);
  return openJson(texts, form === 'array' && isOrder(start, hints) ? 'objects' : form, encoding, hints);
}

/** Whether the file is a single order object. If so, an array inside it must not be mistaken for the order list. */
function isOrder(json: string, { columns }: TableHints): boolean {
  const object = parseObject(json);
  const { positions } = findColumns(typeof object === 'string' ? [] : Object.keys(object), columns);
  return positions.product !== undefined && positions.price !== undefined;
}

async function readHead(texts: AsyncIterable<string>): Promise<Line[]> {
  const head: Line[] = [];
  let length = 0;
  for await (const lines of readLines(texts)) {
    head.push(...lines);
    length += lines.reduce((sum, { text }) => sum + text.length, 0);
    if (length > 64 * 1024) break;
  }
  return head.slice(0, 1_000);
}

async function openDelimited(
  texts: () => AsyncIterable<string>,
  head: Line[],
  encoding: string,
  hints: TableHints,
): Promise<Table> {
  // Excel allows a first line such as `sep=;` that declares the delimiter.
  const named = /^"?sep=(.)"?\s*$/i.exec(head[0]?.text ?? '')?.[1];
  const lines = named === undefined ? head : head.slice(1);
  if (lines.every(({ text }) => text.trim() === '')) {
    throw new UnreadableFileError('the file is empty: it needs a line with column names, and a line for each order');
  }
  const asked = hints.delimiter ?? named;
  const usual = hints.announced?.format === 'tsv' ? ['\t', ',', ';', '|'] : DELIMITERS;
  let best: (ReturnType<typeof findHeader> & { delimiter: string; regular: number }) | undefined;
  for (const delimiter of asked === undefined ? usual : [asked]) {
    const rows = await splitHead(lines, { delimiter, quotes: hints.quotes ?? true });
    const one = { delimiter, ...findHeader(rows, hints), regular: regularity(rows) };
    if (!best || one.found > best.found || (one.found === best.found && one.regular > best.regular)) best = one;
  }
  if (!best) throw new Error('no delimiter was tried');
  const { delimiter, header, skippedOrder, names, columns, firstLine = lines[0]?.number ?? 1 } = best;
  return {
    format: delimiter === '\t' ? 'tsv' : 'csv',
    encoding,
    delimiter,
    header,
    skippedOrder,
    names,
    columns,
    read: (isComplete, quotes = true, evidence) =>
      readDelimited(from(readLines(texts()), firstLine), { delimiter, quotes }, isComplete, evidence),
  };
}

/** Splits the first lines into rows. Lines with misplaced quotes are split at every delimiter. */
async function splitHead(lines: Line[], dialect: Dialect): Promise<Row[]> {
  const all: Row[] = [];
  for await (const rows of readDelimited(Readable.from([lines]), dialect, () => false)) {
    for (const row of rows) {
      const text = lines.find(({ number }) => number === row.line)?.text.trimEnd() ?? '';
      all.push('cells' in row ? row : { line: row.line, cells: text.split(dialect.delimiter) });
    }
  }
  return all;
}

async function* from(lines: AsyncIterable<Line[]>, first: number): AsyncGenerator<Line[]> {
  for await (const some of lines)
    yield (some[0]?.number ?? first) >= first ? some : some.filter((one) => one.number >= first);
}

/** Scores how well a delimiter splits the rows: the largest number of rows with the same column count, ignoring single-column rows. */
function regularity(rows: readonly Row[]): number {
  const counts = new Map<number, number>();
  for (const { cells } of rows) if (cells.length > 1) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1);
  return Math.max(0, ...counts.values());
}

async function openWorkbook(file: StoredFile, hints: TableHints): Promise<Table> {
  const sheet = await readWorkbook(file);
  // The header can follow any number of empty rows.
  const head: Row[] = [];
  for (const rows of sheet.read()) {
    head.push(...rows.filter((row) => !isEmpty(row) || row.line === hints.header));
    if (head.length > HEADER_WITHIN && (typeof hints.header !== 'number' || (rows.at(-1)?.line ?? 0) >= hints.header))
      break;
  }
  const { header, skippedOrder, names, columns } = findHeader(head, hints);
  /** A date cell without date formatting holds a day count. Some workbooks count from 1904, so convert it to days since 1900. */
  const withDay = ({ line, cells }: Row): Row => ({
    line,
    cells: cells.map((cell, at) =>
      at === columns.positions.created_at && typeof cell === 'number' && cell < 100_000 ? cell + sheet.dayOffset : cell,
    ),
  });
  return {
    format: 'xlsx',
    encoding: undefined,
    delimiter: undefined,
    header,
    skippedOrder,
    names,
    columns,
    // oxlint-disable-next-line typescript/require-await -- the other formats are read from a stream
    read: async function* () {
      for (const rows of sheet.read()) yield rows.filter(({ line }) => line > (header ?? 0)).map(withDay);
    },
  };
}

async function openJson(
  texts: () => AsyncIterable<string>,
  form: JsonForm,
  encoding: string,
  hints: TableHints,
): Promise<Table> {
  const objects = () => (form === 'lines' ? readObjectLines(readLines(texts())) : readObjects(texts(), form));
  const fields = new Map<string, string[]>();
  let seen = 0;
  for await (const rows of objects()) {
    for (const row of rows) if ('object' in row && (seen += 1) <= 100) collectFields(row.object, [], fields);
    if (seen >= 100) break;
  }
  if (seen === 0) throw new UnreadableFileError('the file has no JSON object: it needs one for each order');
  const names = [...fields.keys()];
  const paths = [...fields.values()];
  const columns = findColumns(names, hints.columns);
  const pricePath = paths[columns.positions.price ?? -1] ?? [];
  const toRow = (row: ObjectRow | RejectedRow): Row | RejectedRow => {
    if ('reason' in row) return row;
    const hasLongPrice = hasLongNumbers(valueAt(row.object, pricePath.slice(0, -1)), pricePath.at(-1) ?? '');
    return { line: row.line, cells: paths.map((path) => valueAt(row.object, path)), hasLongPrice };
  };
  return {
    format: form === 'lines' ? 'ndjson' : 'json',
    encoding,
    delimiter: undefined,
    header: undefined,
    names,
    columns,
    read: async function* () {
      for await (const rows of objects()) yield rows.map(toRow);
    },
  };
}

/** Flattens nested objects into dotted column names, such as `price.amount`. */
function collectFields(object: JsonObject, path: string[], fields: Map<string, string[]>): void {
  for (const [name, value] of Object.entries(object)) {
    const own = [...path, name];
    if (typeof value === 'object' && value !== null && !Array.isArray(value) && path.length < 3) {
      collectFields(value as JsonObject, own, fields);
    } else if (fields.size < 1_000) fields.set(own.join('.'), own);
  }
}

function valueAt(object: JsonObject, path: readonly string[]): unknown {
  let value: unknown = object;
  for (const name of path) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name)) return undefined;
    value = (value as JsonObject)[name];
  }
  return value;
}
