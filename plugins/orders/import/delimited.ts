import type { RejectedRow, Row } from './rows.ts';

/** How a text file separates the cells of a row. */
export interface Dialect {
  delimiter: string;
  /** Whether quotes surround cells, as in CSV. If not, they are part of the text. */
  quotes: boolean;
}

/** Largest number of characters in a row. Otherwise, an unclosed quote would turn the rest of the file into one row. */
const LONGEST_ROW = 1024 * 1024;

/** A line, including its line break. Its number is 1-based. */
export interface Line {
  number: number;
  text: string;
}

/** A line ends with LF, CR LF or CR alone. */
const LINES = /[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g;

/** Splits text that arrives in chunks into lines. Lines that are too long are truncated, but stay longer than `LONGEST_ROW`. */
export async function* readLines(texts: AsyncIterable<string>): AsyncGenerator<Line[]> {
  let number = 0;
  let rest = '';
  /** Whether `rest` belongs to a truncated line that was already returned. */
  let isCut = false;
  const toLine = (text: string): Line => ({ number: (number += 1), text });
  for await (const text of texts) {
    const lines: string[] = (rest + text).match(LINES) ?? [];
    // The last line may be incomplete, even if it ends with CR: a LF can follow.
    rest = lines.pop() ?? '';
    if (isCut && lines.length > 0) {
      lines.shift();
      isCut = false;
    }
    if (!isCut && rest.length > LONGEST_ROW) {
      lines.push(rest);
      isCut = true;
    }
    if (isCut) rest = rest.slice(-1);
    yield lines.map(toLine);
  }
  if (rest !== '' && !isCut) yield [toLine(rest)];
}

const withoutEnd = (text: string): string => text.replace(/\r?\n$|\r$/, '');
const opensQuote = (text: string): boolean => text.split('"').length % 2 === 0;

/** Splits a row by the rules of CSV (RFC 4180). Spaces around quotes are ignored. Undefined if a quote breaks the rules. */
function splitQuoted(text: string, delimiter: string, cell: RegExp): string[] | undefined {
  if (!text.includes('"')) return text.split(delimiter);
  cell.lastIndex = 0;
  const cells: string[] = [];
  const ended = text + delimiter;
  for (let found = cell.exec(ended); found; found = cell.exec(ended)) {
    cells.push(found[1]?.replaceAll('""', '"') ?? found[2] ?? '');
    if (cell.lastIndex > text.length) return cells;
  }
  return undefined;
}

const cellPattern = (delimiter: string) =>
  new RegExp(`(?: *"([^"]*(?:""[^"]*)*)" *|([^"${delimiter}]*))[${delimiter}]`, 'y');

/** Counts rows that show whether quotes surround cells or belong to the text. */
export interface QuoteEvidence {
  /** Rows that only make sense if quotes surround cells. */
  needed: number;
  /** Rows with cells in quotes that could also belong to the text. */
  possible: number;
  /** Rows that only make sense if quotes belong to the text, such as `5" nail`. */
  broken: number;
}

/**
 * Reads the rows of a delimited file in constant memory. `isComplete` says whether cells are a whole row with a price.
 *
 * A misplaced quote affects only its own line. If a line violates the CSV rules, but is a complete row when its quotes are text, it is
 * read that way. Quotes can only enclose a line break if none of the lines that follow is a complete row. Otherwise, a title such as
 * `"Summer hits` would swallow the next orders.
 */
export async function* readDelimited(
  lines: AsyncIterable<Line[]>,
  { delimiter, quotes }: Dialect,
  isComplete: (cells: readonly string[]) => boolean,
  evidence: QuoteEvidence = { needed: 0, possible: 0, broken: 0 },
): AsyncGenerator<(Row | RejectedRow)[]> {
  const pattern = cellPattern(delimiter);
  let unread: Line[] = [];

  function read(atEnd: boolean): (Row | RejectedRow)[] {
    const rows: (Row | RejectedRow)[] = [];
    let at = 0;
    for (let first = unread[at]; first !== undefined; first = unread[at]) {
      const line = first.number;
      const text = withoutEnd(first.text);
      if (text.length > LONGEST_ROW) {
        rows.push({ line, reason: `the row has more than ${LONGEST_ROW} characters` });
        at += 1;
        continue;
      }
      if (!quotes || !text.includes('"')) {
        if (text !== '') rows.push({ line, cells: text.split(delimiter) });
        at += 1;
        continue;
      }
      const unquoted = text.split(delimiter);
      const isWhole = isComplete(unquoted);
      const escaped = text.includes('\\"') ? splitEscaped(text) : undefined;
      if (escaped !== undefined) {
        evidence.needed += 1;
        rows.push({ line, cells: escaped });
        at += 1;
        continue;
      }
      const record = opensQuote(text) ? joinLines(at, isWhole) : { text, lines: 1 };
      if (record === 'unfinished' && !atEnd) break;
      const cells = typeof record === 'object' ? splitQuoted(record.text, delimiter, pattern) : undefined;
      if (typeof record === 'object' && cells !== undefined && (!isWhole || isComplete(cells))) {
        const hasQuote = cells.some((cell) => cell.includes('"'));
        evidence[isWhole && !hasQuote && record.lines === 1 ? 'possible' : 'needed'] += 1;
        rows.push({ line, cells });
        at += record.lines;
        continue;
      }
      if (isWhole) evidence.broken += 1;
      rows.push(isWhole ? { line, cells: unquoted } : { line, reason: BROKEN_QUOTE });
      at += 1;
    }
    unread = unread.slice(at);
    return rows;
  }

  /** Splits a line in which quotes are escaped with a backslash, as in exports of MySQL. Returns undefined for any other line. */
  function splitEscaped(text: string): string[] | undefined {
    if (splitQuoted(text, delimiter, pattern) !== undefined) return undefined;
    const cells = splitQuoted(text.replaceAll('\\"', '""'), delimiter, pattern);
    return cells !== undefined && isComplete(cells) ? cells : undefined;
  }

  /**
   * Joins the lines of a row that has line breaks inside quotes. Returns undefined if the quote is not closed properly, or if the first
   * and the last line are complete rows: then each has a quote in its text.
   */
  function joinLines(from: number, isWhole: boolean): { text: string; lines: number } | 'unfinished' | undefined {
    let text = unread[from]?.text ?? '';
    for (let lines = 1; text.length <= LONGEST_ROW; lines += 1) {
      const next = unread[from + lines];
      if (next === undefined) return 'unfinished';
      text += next.text;
      const closes = opensQuote(next.text);
      if ((isWhole || !closes) && isComplete(withoutEnd(next.text).split(delimiter))) return undefined;
      if (closes) return { text: withoutEnd(text), lines: lines + 1 };
    }
    return undefined;
  }

  for await (const some of lines) {
    unread = unread.length === 0 ? some : [...unread, ...some];
    yield read(false);
  }
  yield read(true);
}

const BROKEN_QUOTE =
  'a quote is not closed, or is followed by more text (inside quotes, write a quote twice; if quotes are part of the text, add quotes=none)';
