// Finds the values that a text gives to hidden fields, as in `{"email":"…"}` or `email=…`. An error may quote a response or a row, whose
// values the message itself does not have.
import { HIDDEN } from '../runtime/added-values.ts';
import { createFinder, searchLayers, SHORT, type Span } from './find-values.ts';

/** These follow a name in JSON, forms, log lines, XML, PostgreSQL's details, and the dumps of Python, Ruby, PHP, Java and Go. */
const SEPARATOR = String.raw`(?:["'\x60]?\]?[ \t]*(?:=>|===?|=|:(?!:|//))\s*|\)=|(?<ofTag>(?<=<[\w:.-]+)(?: [^<>]{0,200})?>)| (?=["']))`;
/** Python writes a letter before the quotes of bytes. */
const OPENING_QUOTE = /[bu]?["'`]/y;
/** A value without quotes can have spaces, so it reaches up to a delimiter or the next name. */
const BARE = /(?:\[hidden\]|(?! [\w.-]{1,64}=)[^,;&)\]}"\n\r])*/y;

/** We look for repeats of this many values, because each takes a pass over the text. */
const MAX_REPEATED = 100;

/** Returns the position of the bracket that closes the object or list that begins at `from`. */
function endOfNested(text: string, from: number): number {
  let depth = 0;
  for (const { 0: token, index } of text.slice(from).matchAll(/"(?:\\.|[^"\\])*"|[[\](){}]/gs)) {
    if ('[({'.includes(token)) depth += 1;
    else if (token.length === 1) depth -= 1;
    if (depth === 0) return from + index;
  }
  return text.length;
}

/** Returns the position of the closing quote, which may have been cut off. SQL escapes a quote by doubling it. */
function endOfQuoted(text: string, from: number): number {
  const quote = text.charAt(from - 1);
  for (const { 0: token, index } of text.slice(from).matchAll(/\\.|''(?=\w)|["'`]/gs))
    if (token === quote) return from + index;
  return text.length;
}

function valueAt(text: string, from: number): Span {
  if (/[[({]/.test(text.charAt(from)) && !text.startsWith(HIDDEN, from))
    return { from: from + 1, to: endOfNested(text, from) };
  OPENING_QUOTE.lastIndex = BARE.lastIndex = from;
  if (OPENING_QUOTE.test(text))
    return { from: OPENING_QUOTE.lastIndex, to: endOfQuoted(text, OPENING_QUOTE.lastIndex) };
  const bare = BARE.exec(text)?.[0].trimEnd() ?? '';
  return { from, to: /^(null|nil|None|undefined)$/.test(bare) ? from : from + bare.length };
}

function contentAt(text: string, from: number, name: string): Span {
  const length = text.slice(from).search(new RegExp(`</(?:\\w+:)?${name}>`, 'i'));
  return { from, to: length < 0 ? text.length : from + length };
}

/** The last part of a name such as `card.number` only counts after the text has mentioned the other parts. */
function valuesOfField(text: string, field: string): Span[] {
  const parts = field.split('.').map((part) => part.replace(/[$()*+?[\\\]^{|}]/g, '\\$&'));
  const name = parts.pop() ?? '';
  const mentions = parts.map((part) => text.search(new RegExp(part, 'i')));
  if (mentions.includes(-1)) return [];
  const pattern = new RegExp(String.raw`(?<![\p{L}\p{N}_/\-])${name}${SEPARATOR}`, 'giu');
  pattern.lastIndex = Math.max(0, ...mentions);
  const spans: Span[] = [];
  for (let match = pattern.exec(text); match; match = pattern.exec(text)) {
    const span = match.groups?.ofTag ? contentAt(text, pattern.lastIndex, name) : valueAt(text, pattern.lastIndex);
    if (span.to > span.from) spans.push(span);
    pattern.lastIndex = span.to;
  }
  return spans;
}

/** Also finds the places at which the text repeats such a value. The spans are unordered and may overlap. */
export function findNamedValues(fields: readonly string[], text: string): Span[] {
  if (fields.length === 0) return [];
  const spans = searchLayers(text, (layer) => fields.flatMap((field) => valuesOfField(layer, field)));
  const values = spans
    .map(({ from, to }) => text.slice(from, to))
    .filter((one) => one.length >= SHORT && one !== HIDDEN);
  return values.length === 0
    ? spans
    : [...spans, ...createFinder([...new Set(values)].slice(0, MAX_REPEATED))(text, 'whole')];
}
