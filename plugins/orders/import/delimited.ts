// Splits delimited text into rows. We don't use csv-parse, because it cannot resume after a stray quote: it either stops, or silently takes
// the following orders for part of a cell. The tests "loses one line to a quote that breaks the rules" and "keeps rows apart" show that.
import { type Line, LONGEST_ROW } from './lines.ts';
import type { RejectedRow, Row } from './rows.ts';

export interface Dialect {
  delimiter: string;
  /** Whether cells use CSV quoting. If false, quotes are literal characters. */
  quotes: boolean;
}

const withoutEnd = (text: string): string => text.replace(/\r?\n$|\r$/, '');
const opensQuote = (text: string): boolean => text.split('"').length % 2 === 0;

/** Splits a CSV row per RFC 4180, ignoring spaces around quotes. Returns undefined if the quoting is malformed. */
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

/** Row counts used to decide whether a file uses CSV quoting or literal quotes. */
export interface QuoteEvidence {
  /** Rows that only parse with CSV quoting. */
  needed: number;
  /** Rows with quotes that parse either way. */
  possible: number;
  /** Rows that only parse with literal quotes, such as `5" nail`. */
  broken: number;
}

/**
 * Reads a delimited file's rows in constant memory. `isComplete` tests whether the cells form a full row with a price. A stray quote, as in
 * `"Summer hits`, must not swallow the following orders, so a quoted cell cannot enclose a line that is itself a complete row. A line that
 * is invalid CSV is reparsed with literal quotes, and accepted if that gives a complete row.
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

  /** Splits a line with backslash-escaped quotes, as in MySQL exports. Returns undefined for any other line. */
  function splitEscaped(text: string): string[] | undefined {
    if (splitQuoted(text, delimiter, pattern) !== undefined) return undefined;
    const cells = splitQuoted(text.replaceAll('\\"', '""'), delimiter, pattern);
    return cells !== undefined && isComplete(cells) ? cells : undefined;
  }

  /**
   * Joins a row that has line breaks inside quotes. Returns undefined if the quote is not closed properly, or if the first and last lines
   * are both complete rows, which means that their quotes are literal.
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
