/** Reads and writes JSON without rounding its numbers. */
import { randomUUID } from 'node:crypto';
import { sharedByCopies } from '../runtime/copies.ts';

/** Matches numbers that may not fit in a double: 16 or more digits, or a three-digit exponent. Can also match inside strings. */
const LONG_NUMBER = /[:,[]\s*-?\d(?:[\d.]{15}|[\d.]*[eE][+-]?\d{3})/;
/** Matches the other numbers that JavaScript may write differently, such as 2.0, 1e3, 0.0000001 and -0. Can also match inside strings. */
const UNUSUAL_NUMBER = /[:,[]\s*(?:-0|0\.0{6}|-?\d+(?:\.\d*0\b|(?:\.\d+)?[eE]))/;
const NUMBER = /^-?(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
/** Matches long integers of up to 21 digits. JavaScript writes larger ones with an exponent. */
const LONG_INTEGER = /^-?\d{16,21}$/;

export type Path = readonly (string | number)[];
type Fields = Record<string, unknown>;

/** A number that `parseJson` has turned into a string. */
export interface LongNumber {
  path: Path;
  digits: string;
}

/**
 * Tracks which strings were long numbers in the JSON. Every object or array with such a number at any depth has an entry, which maps its
 * own long-number fields to their digits. `withSpellings` adds the numbers that JavaScript would only write differently.
 * The map is global because a kind may come from another copy of this package.
 */
const marks = sharedByCopies('long numbers', new WeakMap<object, Map<string, string>>());
const marksOf = (value: unknown) => marks.get(value as object);
const isMarked = (holder: unknown, key: string, value: unknown): value is string =>
  typeof value === 'string' && marksOf(holder)?.get(key) === value;

function writtenAs(holder: unknown, key: string, value: unknown): string | undefined {
  const digits = marksOf(holder)?.get(key);
  return digits === value || (digits !== undefined && Number(digits) === value) ? digits : undefined;
}

/** Depth is capped because `JSON.parse` accepts bodies nested thousands of levels deep that `JSON.stringify` cannot serialize. */
export const DEEPEST_NESTING = 500;

/** Like `JSON.parse`, but inside objects and arrays, numbers that would lose precision are returned as strings. */
export function parseJson(text: string): unknown {
  const rounded: unknown = JSON.parse(text);
  const quoted = quoteLongNumbers(text);
  if (quoted === text) return rounded;
  const exact = JSON.parse(quoted) as Fields;
  mark(exact, rounded as Fields, DEEPEST_NESTING);
  return exact;
}

/** Like `parseJson`, but `writeJson` will write all numbers as they were written, such as 2.0 and 149.90. Use it for what people read. */
export const parseAsWritten = (text: string): unknown => withSpellings(parseJson(text), text);

/** Records how the numbers of a value from `parseJson` are spelled in its text. They stay numbers. Returns the value. */
export function withSpellings(parsed: unknown, text: string): unknown {
  if (!UNUSUAL_NUMBER.test(text) && !LONG_NUMBER.test(text)) return parsed;
  const quoted = replaceTokens(text, (number) => (String(Number(number)) === number ? number : `"${number}"`));
  if (quoted !== text) mark(parsed as Fields, JSON.parse(quoted) as Fields, DEEPEST_NESTING);
  return parsed;
}

/** Returns the text of a field that is a number. */
export function spellingOf(holder: object, key: string): string {
  const value = (holder as Fields)[key];
  return writtenAs(holder, key, value) ?? String(value);
}

export const quoteLongNumbers = (json: string): string => replaceRounded(json, (number) => `"${number}"`);

/** Records in `marks` the fields that are a string in one parse of a text, and a number in the other. Returns true if there are any. */
function mark(target: Fields, other: Fields, levels: number): boolean {
  let own: Map<string, string> | undefined;
  for (const key in target) {
    const value = target[key];
    const twin = other[key];
    if (typeof value !== typeof twin)
      (own ??= marksOf(target) ?? new Map<string, string>()).set(key, String(typeof value === 'string' ? value : twin));
    else if (typeof value === 'object' && levels > 0 && mark(value as Fields, twin as Fields, levels - 1))
      own ??= marksOf(target) ?? new Map<string, string>();
  }
  if (own) marks.set(target, own);
  return own !== undefined;
}

/** Whether a field is or contains a long number. Uses `marks`, so no traversal is needed. */
export function hasLongNumbers(holder: unknown, key: string): boolean {
  const value = (holder as Fields | null | undefined)?.[key];
  return marksOf(value) !== undefined || isMarked(holder, key, value);
}

const NONE: readonly LongNumber[] = [];

/** Lists the long numbers in a field. Paths are relative to that field. */
export function longNumbersIn(holder: unknown, key: string): readonly LongNumber[] {
  if (!hasLongNumbers(holder, key)) return NONE;
  const found: LongNumber[] = [];
  const visit = (value: unknown, path: Path) => {
    if (typeof value === 'string') found.push({ path, digits: value });
    else
      for (const [name, field] of Object.entries(value as Fields))
        if (hasLongNumbers(value, name)) visit(field, [...path, Array.isArray(value) ? Number(name) : name]);
  };
  visit((holder as Fields)[key], []);
  return found;
}

/** Long numbers are held as strings, and marked so that `writeJson` writes them as numbers. Passes those marks to a shallow copy, and returns it. */
export function inheritLongNumbers<Copy extends object>(
  copy: Copy,
  original: unknown,
  isTaken: (key: string) => boolean = () => true,
): Copy {
  const inherited = marksOf(original);
  if (inherited)
    marks.set(copy, new Map([...(marksOf(copy) ?? []), ...[...inherited].filter(([key]) => isTaken(key))]));
  return copy;
}

/** Node 20 lacks `JSON.rawJSON`, so a long number passes through `JSON.stringify` as a string with this prefix. */
const RAW = randomUUID();
const RAW_NUMBER = new RegExp(`"${RAW}([^"]+)"`, 'g');

/**
 * Like `JSON.stringify`, but round-trips through `parseJson`. Large doubles use exponent notation. Long numbers that `parseJson` turned
 * into strings become numbers again, provided that the value came from `parseJson` or `inheritLongNumbers`, or that a replacer is given.
 */
export function writeJson(value: unknown, replacer?: (name: string, value: unknown) => unknown): string {
  if (!replacer && !marksOf(value)) return replaceRounded(JSON.stringify(value), withExponent);
  let raw = 0;
  const written = JSON.stringify(value, function (this: unknown, name: string, field: unknown) {
    const digits = writtenAs(this, name, field);
    if (digits === undefined) return replacer ? replacer(name, field) : field;
    raw += 1;
    return RAW + digits;
  });
  const json = replaceRounded(written, withExponent);
  return raw > 0 ? json.replace(RAW_NUMBER, '$1') : json;
}

const withExponent = (number: string): string => Number(number).toExponential();

/** A `writeJson` replacer that serializes bigints losslessly. Throws a `TypeError` for non-finite numbers, which JSON would turn into null. */
export function exactNumber(name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  if (typeof value === 'number' && !Number.isFinite(value))
    throw new UnrepresentableError(`"${name}" is ${value}, which JSON cannot represent`);
  return value;
}

export class UnrepresentableError extends TypeError {}

/** Returns a hint to append to a validation error if the value looks like a stringified long number, or '' otherwise. */
export const noteOnDigits = (value: unknown): string =>
  typeof value === 'string' && value.length <= 100 && isRounded(value)
    ? ` (JavaScript would round ${value}, so it arrives as a string: send fewer digits, or allow strings in the schema)`
    : '';

/** Replaces numbers that would lose precision. */
const replaceRounded = (json: string, replace: (number: string) => string): string =>
  LONG_NUMBER.test(json) ? replaceTokens(json, (number) => (isRounded(number) ? replace(number) : number)) : json;

/** Replaces the numbers outside of strings. */
function replaceTokens(json: string, replace: (number: string) => string): string {
  const quoteOrNumber = /"|-?\d[\d.eE+-]*/g;
  let replaced = '';
  let copied = 0;
  for (let found = quoteOrNumber.exec(json); found; found = quoteOrNumber.exec(json)) {
    const [token] = found;
    const replacement = token === '"' ? token : replace(token);
    if (token === '"') quoteOrNumber.lastIndex = endOfString(json, found.index);
    else if (replacement !== token) {
      replaced += json.slice(copied, found.index) + replacement;
      copied = quoteOrNumber.lastIndex;
    }
  }
  return replaced + json.slice(copied);
}

/**
 * Returns the index just past the string literal that opens at `start`. Assumes valid JSON. A regex would overflow its stack on millions of
 * escapes, and even on plain text once a process has compiled so many regexes that V8 stops optimizing them.
 */
export function endOfString(json: string, start: number): number {
  for (let quote = json.indexOf('"', start + 1); quote >= 0; quote = json.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (json[quote - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return quote + 1;
  }
  return json.length;
}

/** Whether `text` is a number that does not round-trip through a double. */
function isRounded(text: string): boolean {
  if (!NUMBER.test(text)) return false;
  const number = Number(text);
  if (String(number) !== text && canonical(String(number)) !== canonical(text)) return !isPrintedDouble(text, number);
  // Matching text is not enough: JavaScript prints the double 750727362669608960 as 750727362669609000.
  return LONG_INTEGER.test(text) && BigInt(number) !== BigInt(text);
}

/**
 * Whether the extra digits are only noise from printing a double with 16 or 17 digits, such as 21.100000000000001 for 21.1. Large numbers
 * never qualify, because their last digits may be cents.
 */
const isPrintedDouble = (text: string, number: number): boolean =>
  Math.abs(number) < 1e9 && [16, 17].some((digits) => canonical(number.toPrecision(digits)) === canonical(text));

/** Normalizes a number to significant digits and an exponent, so that `1.50` equals `15e-1`. Returns undefined for `Infinity`. */
function canonical(text: string): string | undefined {
  const [, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first < 0) return '0';
  let end = digits.length;
  while (digits[end - 1] === '0') end -= 1;
  return `${digits.slice(first, end)}e${Number(exponent) + whole.length - first}`;
}
