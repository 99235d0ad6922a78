import { getManyValues, none } from 'stream-chain/core';
import { jsonParser, type Token } from 'stream-json/core/parser.js';
import { stringer } from 'stream-json/core/stringer.js';
import { DEEPEST_NESTING, isDeeperThan } from '../../../messages/body.ts';
import { textOf } from '../../../messages/failure.ts';
import { longNumbersIn, parseJson } from '../../../messages/json.ts';
import { isLongFraction, replaceNumbers } from '../../../messages/numbers.ts';
import { UnreadableFileError } from './file.ts';
import type { Line } from './lines.ts';
import type { RejectedRow } from './rows.ts';

/** The maximum object length in characters. */
const LONGEST_OBJECT = 1024 * 1024;

export type JsonObject = Record<string, unknown>;
export interface ObjectRow {
  line: number;
  object: JsonObject;
}

/** A JSON file's layout: one object per line, an array of objects, or concatenated objects. */
export type JsonForm = 'lines' | 'array' | 'objects';

/** Detects the JSON layout from the start of a file. Returns undefined if the file is not JSON. */
export function jsonFormOf(head: string): JsonForm | undefined {
  const text = head.trimStart();
  if (text.startsWith('[')) return /^\[\s*([[{\]]|$)/.test(text) ? 'array' : undefined;
  if (!/^\{\s*(["}]|$)/.test(text)) return undefined;
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  const hasArray = /"\s*:\s*\[\s*\{/.test(text);
  if (lines.length === 1) return hasArray ? 'array' : 'lines';
  if (typeof parseObject((lines[0] ?? '').replace(/,\s*$/, '')) === 'object') return 'lines';
  // The first of the lines may be the one that is broken.
  if (lines[0]?.trimEnd().endsWith('}') && typeof parseObject(lines[1] ?? '') === 'object') return 'lines';
  return hasArray ? 'array' : 'objects';
}

/** Returns the parsed object or an error message. Numbers that would lose precision become strings, except long fractions, which are rounded. */
export function parseObject(json: string): JsonObject | string {
  try {
    const value = parseJson(json);
    if (isDeeperThan(value, DEEPEST_NESTING)) return `this is nested deeper than ${DEEPEST_NESTING} levels`;
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return 'this is not a JSON object';
    // Some programs print all digits of a double, such as 19.98999999999999843681 for 19.99.
    return replaceNumbers(value, longNumbersIn({ value }, 'value').filter(isLongFraction), Number) as JsonObject;
  } catch {
    return 'this is not valid JSON';
  }
}

const toRow = (line: number, json: string): ObjectRow | RejectedRow => {
  if (json.length > LONGEST_OBJECT) return { line, reason: `the object has more than ${LONGEST_OBJECT} characters` };
  const object = parseObject(json);
  return typeof object === 'string' ? { line, reason: object } : { line, object };
};

/** Reads a JSON object from each line (NDJSON). */
export async function* readObjectLines(lines: AsyncIterable<Line[]>): AsyncGenerator<(ObjectRow | RejectedRow)[]> {
  for await (const some of lines) {
    // Lines that were copied out of an array end with a comma.
    yield some.flatMap(({ number, text }) => (text.trim() === '' ? [] : toRow(number, text.replace(/,\s*$/, ''))));
  }
}

/** Yields the tokens of each piece of text, with their lines. Throws an `UnreadableFileError` if the JSON is invalid. */
async function* readTokens(texts: AsyncIterable<string>): AsyncGenerator<{ line: number; tokens: Token[] }[]> {
  const parse = jsonParser({ jsonStreaming: true, streamValues: false, maxPackedLength: 2 * LONGEST_OBJECT });
  let line = 1;
  function tokensIn(text: string | typeof none) {
    try {
      const tokens = parse(text as string);
      return { line, tokens: tokens === none ? [] : getManyValues(tokens) };
    } catch (error) {
      throw new UnreadableFileError(
        text === none
          ? 'the JSON ends in the middle, or is not valid at its end. Export it again, or send all of it'
          : `the JSON is not valid in line ${line}, or just before it (${textOf(error)}). Correct it, or export it again`,
      );
    }
  }
  for await (const piece of texts)
    // The parser does not count lines, so it gets one at a time.
    yield piece.split(/(?<=\n)/).map((text) => {
      const tokens = tokensIn(text);
      if (text.endsWith('\n')) line += 1;
      return tokens;
    });
  yield [tokensIn(none)];
}

/**
 * Streams a JSON array's elements in constant memory. The array may be nested in an object, as in `{"count": 2, "orders": [...]}`. If `form` is
 * `objects`, reads concatenated objects instead. Throws an `UnreadableFileError` if the file is invalid or has more than one array of objects.
 */
export async function* readObjects(
  texts: AsyncIterable<string>,
  form: 'array' | 'objects',
): AsyncGenerator<(ObjectRow | RejectedRow)[]> {
  let depth = 0;
  /** The depth of the outermost open array, and whether it holds the rows. That is undefined until its first element. */
  let list: { depth: number; hasRows?: boolean } | undefined =
    form === 'objects' ? { depth, hasRows: true } : undefined;
  let hasTable = false;
  /** We write each row as text again, so that `parseObject` reads the numbers of all forms. */
  let row: { line: number; json: string; write: ReturnType<typeof stringer> } | undefined;

  function holdsRows(first: Token): boolean {
    // An inner array of strings or numbers cannot hold the rows.
    if (depth > 1 && first.name !== 'startObject') return false;
    if (hasTable)
      throw new UnreadableFileError('the file has more than one array of objects: send only the array with the orders');
    return (hasTable = true);
  }

  function read(token: Token, line: number): ObjectRow | RejectedRow | undefined {
    if (list?.depth === depth) {
      if (token.name === 'endArray') list = undefined;
      else if ((list.hasRows ??= holdsRows(token))) row = { line, json: '', write: stringer({ useValues: true }) };
    }
    if (token.name === 'startObject' || token.name === 'startArray') depth += 1;
    if (token.name === 'endObject' || token.name === 'endArray') depth -= 1;
    if (token.name === 'startArray') list ??= { depth };
    if (row && row.json.length <= LONGEST_OBJECT) row.json += row.write(token) as string;
    if (!row || list?.depth !== depth) return undefined;
    const finished = toRow(row.line, row.json);
    row = undefined;
    return finished;
  }

  for await (const lines of readTokens(texts)) {
    const rows: (ObjectRow | RejectedRow)[] = [];
    for (const { line, tokens } of lines)
      for (const token of tokens) {
        const finished = read(token, line);
        if (finished) rows.push(finished);
      }
    yield rows;
  }
}
