// Finds values in text regardless of how they are encoded. Encodings can be nested in too many ways to enumerate, so this decodes the text
// one layer at a time and searches each layer. The depth is capped, which keeps the running time linear in the text length.
import { isUtf8 } from 'node:buffer';
import { decodeHTMLStrict } from 'entities/decode';
import { HIDDEN } from '../runtime/added-values.ts';

export interface Span {
  from: number;
  to: number;
}

/** A full or prefix match of a value. `length` is the number of matching characters after normalization. */
type Match = Span & { length: number; isWhole: boolean };
type Rewrite = readonly [pattern: RegExp, convert: (part: string) => string];

/** Values shorter than this only match as whole words. */
export const SHORT = 4;
/** Matching this many leading characters of a hidden value counts as a leak, even if the rest of the text differs. */
const REVEALING_LENGTH = 16;
const MAX_LAYERS = 5;
const WORD = /[\p{L}\p{N}]/u;
/** Matches a truncation point. We and other libraries truncate errors, so a value may be cut off, even in the middle of an escape sequence. */
const TRUNCATION = /^\ufffd?(?:[%\\&][#\w]{0,6})?(?:$|\n|\.\.\.|…)/;

/** Returns a function that locates `values` in a string, or with `whole`, only complete ones outside other words. The spans are unordered and may overlap. */
export function createFinder(values: Iterable<string>): (text: string, only?: 'whole') => Span[] {
  // A value may contain something that looks like an escape, which gets decoded with the surrounding text. So search for its decoded forms, too.
  const exact = [...values].flatMap((value) => layersOf(value).map((layer) => lowered(plainLetters(layer)))).sort();
  // Also search for each value without its punctuation. Skip single characters and short numbers, which would match by chance.
  const bare = exact
    .map((value) => value.replace(PUNCTUATION[0], ''))
    .filter((value) => !/^(?:.?|\d{0,5})$/.test(value));
  bare.sort();

  const inFolded = (text: string): Match[] => {
    const startsWord = ({ from }: Match) => !WORD.test(text.charAt(from - 1));
    const counts = (match: Match) =>
      match.length >= REVEALING_LENGTH ||
      (match.isWhole && startsWord(match) && !WORD.test(text.charAt(match.to))) ||
      (match.length >= SHORT && TRUNCATION.test(text.slice(match.to, match.to + 12)));
    return [
      ...matchesIn(text, exact).filter((match) => (match.isWhole && match.length >= SHORT) || counts(match)),
      ...through(PUNCTUATION, text, (letters) => matchesIn(letters, bare)).filter(
        (match) => (startsWord(match) || match.length >= REVEALING_LENGTH) && counts(match),
      ),
    ];
  };
  const find = (text: string, layers: number, isBinary: boolean, search: typeof inFolded): Match[] => {
    const below = (rewrite: Rewrite) =>
      through(rewrite, text, (decoded) =>
        decoded === text ? [] : find(decoded, layers - 1, isBinary || rewrite === BINARY, search),
      );
    const here = through(LETTER_FORMS, text, (plain) => search(lowered(plain)));
    if (layers === 0) return here;
    // Ignore short matches in decoded binary data, because they occur by chance.
    return here.concat(below(ESCAPES), isBinary ? [] : below(BINARY).filter(({ length }) => length >= SHORT));
  };
  const wholeIn = (text: string): Match[] =>
    [...occurrencesIn(text, exact), ...through(PUNCTUATION, text, (letters) => occurrencesIn(letters, bare))].filter(
      (match) => standsAlone(text, match),
    );
  return (text, only) => (exact.length === 0 ? [] : find(text, MAX_LAYERS, false, only ? wholeIn : inFolded));
}

/** Runs `search` on the text, and again after decoding each layer of escapes. The spans refer to the given text. */
export function searchLayers(text: string, search: (layer: string) => Span[], layers = MAX_LAYERS): Span[] {
  const below = (decoded: string) =>
    layers === 0 || decoded === text ? [] : searchLayers(decoded, search, layers - 1);
  return [...search(text), ...through(ESCAPES, text, below)];
}

/** Sorts the spans, and joins those that overlap. */
export function mergeSpans(spans: readonly Span[]): Span[] {
  const merged: Span[] = [];
  for (const { from, to } of spans.toSorted((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    if (last && from < last.to) last.to = Math.max(last.to, to);
    else merged.push({ from, to });
  }
  return merged;
}

/** Replaces the spans with the placeholder. It leaves earlier placeholders alone, because a stored text can be masked again. */
export function maskSpans(text: string, spans: readonly Span[]): string {
  const isInPlaceholder = ({ from, to }: Span) =>
    text.slice(Math.max(0, to - HIDDEN.length), from + HIDDEN.length).includes(HIDDEN) && to - from <= HIDDEN.length;
  let masked = '';
  let end = 0;
  for (const { from, to } of mergeSpans(spans.filter((span) => !isInPlaceholder(span)))) {
    masked += text.slice(end, from) + HIDDEN;
    end = to;
  }
  return (masked + text.slice(end)).toWellFormed();
}

function occurrencesIn(text: string, values: readonly string[]): Match[] {
  const matches: Match[] = [];
  for (const value of values) {
    const { length } = value;
    for (let from = text.indexOf(value); from >= 0 && length > 0; from = text.indexOf(value, from + length))
      matches.push({ from, to: from + length, length, isWhole: true });
  }
  return matches;
}

/** Scripts without case, such as Chinese, may have no spaces between words. A number below 100 would match by chance. */
function standsAlone(text: string, { from, to, length }: Match): boolean {
  const isInWord = (at: number) => /^[\p{Ll}\p{N}]{2}$/u.test(text.charAt(at - 1) + text.charAt(at));
  return length >= REVEALING_LENGTH || !(isInWord(from) || isInWord(to) || /^\d\d?$/.test(text.slice(from, to)));
}

/** Rewrites the text, searches the result, and maps the match positions back to the original text. */
function through<Found extends Span>(
  [pattern, convert]: Rewrite,
  text: string,
  search: (rewritten: string) => Found[],
): Found[] {
  const rewritten = text.replace(pattern, convert);
  const matches = search(rewritten);
  if (matches.length === 0 || rewritten === text) return matches;
  let growth = 0;
  const edits: (Span & { start: number; end: number })[] = [];
  for (const { 0: part, index: from } of text.matchAll(pattern)) {
    const converted = convert(part);
    if (converted === part) continue;
    edits.push({ from, to: from + part.length, start: from + growth, end: from + growth + converted.length });
    growth += converted.length - part.length;
  }
  const originOf = (at: number): Span => {
    const edit = edits[countWhile(edits, ({ start }) => start <= at) - 1];
    if (edit && at < edit.end) return edit;
    const from = edit ? edit.to + at - edit.end : at;
    return { from, to: from + 1 };
  };
  return matches.map((match) => ({ ...match, from: originOf(match.from).from, to: originOf(match.to - 1).to }));
}

/** Counts the items that satisfy the predicate, using binary search. All such items must be at the start of the array. */
function countWhile<Item>(items: readonly Item[], holds: (item: Item) => boolean): number {
  let low = 0;
  for (let high = items.length; low < high;) {
    const middle = (low + high) >> 1;
    if (holds(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function matchesIn(text: string, sorted: readonly string[]): Match[] {
  const matches: Match[] = [];
  const placeOf = (part: string) => countWhile(sorted, (value) => value < part);
  for (let from = 0; from < text.length; from += 1) {
    const rest = text.slice(from);
    const place = placeOf(rest);
    const longest = Math.max(sharedLength(rest, sorted[place - 1]), sharedLength(rest, sorted[place]));
    if (longest >= REVEALING_LENGTH) {
      matches.push({ from, to: from + longest, length: longest, isWhole: false });
      from += longest - SHORT;
      continue;
    }
    for (let length = 1; length <= longest; length += 1) {
      const part = rest.slice(0, length);
      const isWhole = sorted[placeOf(part)] === part;
      if (isWhole || length >= SHORT) matches.push({ from, to: from + length, length, isWhole });
    }
  }
  return matches;
}

function sharedLength(text: string, other = ''): number {
  let length = 0;
  while (length < other.length && text[length] === other[length]) length += 1;
  return length;
}

/** Normalizes Unicode and strips accents. Converting to uppercase also folds ß to SS. */
const plainLetters = (text: string): string =>
  text
    .normalize('NFKD')
    .replace(/[\u0300-\u036f]/g, '')
    .toLowerCase()
    .toUpperCase();
const LETTER_FORMS: Rewrite = [/\P{M}\p{M}+|\P{ASCII}/gu, plainLetters];
/** Lowercases without changing offsets. Also maps `+` to a space (form encoding) and ς to σ (the lowercase of Σ depends on its position). */
const lowered = (text: string): string => text.toLowerCase().replace(/[+ς]/g, (one) => (one === '+' ? ' ' : 'σ'));

/** Strips punctuation so that values still match after SQL, CSV or shell quoting, line wrapping or phone number formatting. */
const PUNCTUATION: Rewrite = [/[^\p{L}\p{N}]+/gu, () => ''];

const CONTROLS: Record<string, string> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v' };
const ESCAPES: Rewrite = [
  new RegExp(
    [
      // One character's bytes, escaped for a URL, a string literal or quoted-printable.
      String.raw`(?:%|\\x|=)[c-fC-F]\p{AHex}(?:(?:%|\\x|=(?:\r?\n=)?)[89abAB]\p{AHex}){1,3}|(?:%|\\x)\p{AHex}{2}`,
      String.raw`\\3[0-7]{2}(?:\\2[0-7]{2}){0,3}`,
      String.raw`[%\\]u\p{AHex}{4}|\\U000\p{AHex}{5}|\\u\{\p{AHex}{1,5}\}`,
      String.raw`\\[abfnrtv\\/"']|&#?\w{1,32};`,
    ].join('|'),
    'gu',
  ),
  (escape) => {
    if (escape.startsWith('&')) return decodeHTMLStrict(escape);
    if (escape.length === 2) return CONTROLS[escape.charAt(1)] ?? escape.charAt(1);
    const numbers = (escape.match(/[\da-f]+/gi) ?? []).map((digits) =>
      parseInt(digits, escape.startsWith('\\3') ? 8 : 16),
    );
    const bytes = Buffer.from(numbers);
    return /^.u/i.test(escape) || !isUtf8(bytes) ? String.fromCodePoint(...numbers) : bytes.toString();
  },
];

/** Resolves one layer of escapes, such as `&#252;`, `\u00fc` and `%C3%BC`. */
export const unescaped = (text: string): string => text.replace(...ESCAPES);

function layersOf(text: string, layers = MAX_LAYERS): string[] {
  const decoded = layers === 0 ? text : unescaped(text);
  return decoded === text ? [text] : [text, ...layersOf(decoded, layers - 1)];
}

/** Decodes hex and Base64. Unrelated text, such as a path, may run into the start of the encoded part, so we try every possible alignment. */
const BINARY: Rewrite = [
  /\b[\da-f]{2}(?: [\da-f]{2}\b){3,999}|(?:[\w+/-]{60,76}\r?\n){1,999}[\w+/-]*=*|[\w+/-]{6}[\w+/-]*=*/gi,
  (run) => {
    if (/^.[a-z_/-]*$/.test(run)) return run;
    const digits = run.replace(/\s/g, '');
    const hex = digits.match(/[\da-f]{8}[\da-f]*/gi)?.map((part) => Buffer.from(part.slice(part.length % 2), 'hex'));
    const base64 = [0, 1, 2, 3].map((offset) => Buffer.from(digits.slice(offset), 'base64'));
    // Keep only the runs of valid text in the decoded bytes, so that we don't search binary noise.
    const texts = [...(hex ?? []), ...base64].join('\0').match(/[^\0\ufffd]{2}[^\0\ufffd]*/g) ?? [];
    return `${texts.filter((text) => Buffer.byteLength(text) >= SHORT).join('\n')}\n`;
  },
];
