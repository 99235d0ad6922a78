import { DEEPEST_NESTING, isDeeperThan } from '../../../messages/body.ts';
import { longNumbersIn, parseJson } from '../../../messages/json.ts';
import { isLongFraction, replaceNumbers } from '../../../messages/numbers.ts';
import { UnreadableFileError } from './file.ts';
import type { Line } from './delimited.ts';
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

/** The first pattern finds the next JSON token outside a string. The second finds the next quote or backslash inside one. */
const TOKENS = /["{}[\],\n]|[^\s:"{}[\],]+/g;
const IN_STRING = /["\\]/g;

/**
 * Streams a JSON array's elements in constant memory. The array may be nested in an object, as in `{"count": 2, "orders": [...]}`. If `form` is
 * `objects`, reads concatenated objects instead. Throws an `UnreadableFileError` if the file is truncated or has more than one array of objects.
 */
export async function* readObjects(
  texts: AsyncIterable<string>,
  form: 'array' | 'objects',
): AsyncGenerator<(ObjectRow | RejectedRow)[]> {
  /** The stack of open brackets. */
  const open: string[] = [];
  /** The bracket depth at which the row objects start. Undefined while we are outside the array that holds them. */
  let around = form === 'objects' ? 0 : undefined;
  let hasTable = false;
  let isFirst = false;
  let inString = false;
  let isEscaped = false;
  let line = 1;
  let text = '';
  let start: { at: number; line: number } | undefined;
  let rows: (ObjectRow | RejectedRow)[] = [];

  const finishRow = (end: number) => {
    if (start) rows.push(toRow(start.line, text.slice(start.at, end)));
    start = undefined;
  };
  const startValue = (at: number, sign: string) => {
    if (open.length !== around || start) return;
    if (isFirst && sign !== '{' && open.length > 1) {
      // Skip an array of strings or numbers, which cannot hold the rows.
      around = undefined;
      return;
    }
    if (isFirst && hasTable) {
      throw new UnreadableFileError('the file has more than one array of objects: send only the array with the orders');
    }
    isFirst = false;
    hasTable = true;
    start = { at, line };
  };

  const readToken = (token: string, at: number) => {
    if (token === '}' || token === ']') {
      if (open.length === around && form === 'array') {
        finishRow(at);
        around = undefined;
      }
      if (open.pop() !== (token === '}' ? '{' : '[')) throw new UnreadableFileError(`line ${line} is not valid JSON`);
      if (form === 'objects' && open.length === 0) finishRow(at + 1);
      return;
    }
    if (token === ',') {
      if (open.length === around) finishRow(at);
      return;
    }
    startValue(at, token);
    if (token === '"') inString = true;
    if (token !== '{' && token !== '[') return;
    open.push(token);
    if (token === '[' && around === undefined && open.indexOf('[') === open.length - 1) {
      around = open.length;
      isFirst = true;
    }
  };

  for await (const piece of texts) {
    let at = text.length;
    text += piece;
    while (at < text.length) {
      if (isEscaped) {
        isEscaped = false;
        at += 1;
        continue;
      }
      const next: RegExp = inString ? IN_STRING : TOKENS;
      next.lastIndex = at;
      const token: string = next.exec(text)?.[0] ?? '';
      if (token === '') break;
      at = next.lastIndex - token.length;
      if (token === '\n') line += 1;
      else if (inString) isEscaped = inString = token === '\\';
      else readToken(token, at);
      at += token.length;
    }
    const kept = start as { at: number; line: number } | undefined;
    if (kept && text.length - kept.at > LONGEST_OBJECT * 2) {
      throw new UnreadableFileError(`the JSON value in line ${kept.line} has more than ${LONGEST_OBJECT} characters`);
    }
    text = kept ? text.slice(kept.at) : '';
    if (kept) kept.at = 0;
    yield rows;
    rows = [];
  }
  if (open.length > 0 || inString) {
    throw new UnreadableFileError(
      'the JSON ends in the middle: the file is incomplete. Export it again, or send all of it',
    );
  }
}
