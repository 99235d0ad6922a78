// The format of `letter_fields.lines`. It is ASCII, so it fits every encoding, and SQL finds a value in it with plain string functions.
//
// Each field has one line: its path, `=`, and its values. A value is a mark for its type, its text, and a tab. The fields that a search
// leaves out come first, and a blank line follows them. The last line has no path, and holds the texts that only a search needs.
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { folded, isSearched, lowerAscii, searchedTextsOf } from '../../messages/fields/search.ts';
import type { View } from '../../messages/fields/view.ts';
import type { Hide } from '../../messages/hide.ts';
import { type Fields, fieldsIn, type FieldValue, isContainer } from '../../messages/fields/fields.ts';
import { numberOf, timeOf } from '../../messages/fields/where.ts';
import { rememberingAll } from '../../runtime/remembering.ts';

/** Raise this whenever the same letter would get other lines, so that the stored ones are rebuilt. */
export const FORMAT = 1;
/** The most bytes that we store for one letter. */
export const MAX_LINES_BYTES = 1024 * 1024;
/** If a letter has more, we first leave out the texts with more characters than this, and then its whole body. */
const LONG_TEXT = 4_096;

export const MARKS = {
  string: '\x03',
  number: '\x04',
  boolean: '\x05',
  null: '\x06',
  object: '\x07',
  array: '\x08',
  /** The field has a value that is hidden or too long. */
  unknown: '\x0b',
  /** One of these follows a string that is a number or a time, so that SQL does not have to parse it. */
  numberInString: '\x0c',
  timeInString: '\x0e',
} as const;

/**
 * An escaped character is one of these, followed by four control characters as its hexadecimal digits. No text has them unescaped, so a
 * search cannot match a part of an escape. A search for whole words needs to know which escapes are letters or digits.
 */
export const ESCAPES = { letter: '\x01', other: '\x02' } as const;
const ZERO = 0x10;
const UNPRINTABLE = /[^ -~]/;
const ESCAPED = new RegExp(`[${ESCAPES.letter}${ESCAPES.other}].{4}`, 'g');

function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0);
  const digits = [12, 8, 4, 0].map((shift) => ZERO + ((code >> shift) & 15));
  return (/[\p{L}\p{N}]/u.test(character) ? ESCAPES.letter : ESCAPES.other) + String.fromCharCode(...digits);
}

export const escapeText = (text: string): string =>
  UNPRINTABLE.test(text) ? text.replace(/[^ -~]/g, escapeCharacter) : text;

const unescapeText = (text: string): string =>
  text.replace(ESCAPED, (escape) =>
    String.fromCharCode([1, 2, 3, 4].reduce((code, place) => code * 16 + escape.charCodeAt(place) - ZERO, 0)),
  );

const OF_DEATH = ['queue', 'reason', 'exchange'];
/**
 * A stored path begins with a letter that stands for the first of these prefixes that it has. Nearly every letter has RabbitMQ's record of
 * its deaths, so each of those paths takes a single byte.
 */
const PREFIXES = [
  'body',
  ...[...OF_DEATH, 'count', 'time', 'routing-keys'].map((name) => `header.x-death.${name}`),
  ...OF_DEATH.flatMap((name) => [`header.x-first-death-${name}`, `header.x-last-death-${name}`]),
  ...['header.x-death', 'header.', 'content_type', 'delivery_mode', 'exchange', 'message_id', ''],
];
const FIRST_LETTER = 'A'.charCodeAt(0);

function encodePath(field: string): string {
  const place = PREFIXES.findIndex((prefix) => field.startsWith(prefix));
  const rest = escapeText(field.slice(PREFIXES[place]?.length));
  return (
    String.fromCharCode(FIRST_LETTER + place) + (rest.includes('=') ? rest.replaceAll('=', escapeCharacter) : rest)
  );
}

/** The letters of a queue have about the same fields, but their senders choose the names. */
const REMEMBERED_FIELDS = 1_000;
export const pathOf = rememberingAll(encodePath, REMEMBERED_FIELDS);

const fieldOfPath = (path: string): string =>
  `${PREFIXES[path.charCodeAt(0) - FIRST_LETTER] ?? ''}${unescapeText(path.slice(1))}`;

/** A longer integer could overflow PostgreSQL's `numeric`. We store this in its place, which is beyond each bound that a condition can have. */
const HUGE = 10n ** 400n;
const isHuge = (value: FieldValue): boolean => typeof value === 'bigint' && (value > HUGE || value < -HUGE);

/** Equal numbers get the same text. A large double gets all its digits, so that it compares correctly with a long integer. */
export function textOfNumber(number: number | bigint): string {
  if (isHuge(number)) return String(number < 0 ? -HUGE : HUGE);
  return String(Number.isInteger(number) && !Number.isSafeInteger(number) ? BigInt(number) : number);
}

export const item = (mark: string, text = ''): string => `${mark}${text}\t`;

function itemsOf(value: FieldValue): string {
  if (value === null) return item(MARKS.null);
  if (isContainer(value)) return item(MARKS[value.type], value.isEmpty ? '' : '+');
  if (typeof value === 'boolean') return item(MARKS.boolean, String(value));
  if (typeof value !== 'string') return item(MARKS.number, textOfNumber(value));
  const string = item(MARKS.string, escapeText(value));
  const number = numberOf(value);
  if (number !== undefined) return string + item(MARKS.numberInString, textOfNumber(number));
  const time = timeOf(value);
  return time === undefined ? string : string + item(MARKS.timeInString, String(time));
}

/** SQL only lowers the case of ASCII letters, so a text with other capitals is stored once more in lowercase. */
function isSearchedAsStored(value: FieldValue): value is string | number | bigint | boolean {
  if (typeof value !== 'string') return typeof value !== 'object' && !isHuge(value);
  return !UNPRINTABLE.test(value) || folded(value) === lowerAscii(value);
}

export interface Lines {
  lines: string | null;
  /** Whether the lines have the paths of the body. */
  hasPaths: boolean;
  /** False if the letter may have values that the lines lack, apart from hidden fields. */
  isComplete: boolean;
}

/** Leaves out the texts that have more than `longest` characters. Returns undefined if the lines are too large. */
function linesWithin(view: View, longest: number): Lines | undefined {
  const { values, masked, isBodyRead } = fieldsIn(view);
  const isTooLong = (value: FieldValue) => typeof value === 'string' && value.length > longest;
  const written = new Set<string>();
  let [unsearched, searched] = ['\n', '\n'];
  for (const [field, own] of values) {
    if (own.some(isTooLong)) masked.add(field);
    if (masked.has(field)) continue;
    let line = `${pathOf(field)}=`;
    for (const value of own) line += itemsOf(value);
    line += '\n';
    if (isSearched(field)) {
      searched += line;
      for (const value of own) if (isSearchedAsStored(value)) written.add(String(value));
    } else unsearched += line;
    if (unsearched.length + searched.length > MAX_LINES_BYTES) return undefined;
  }
  for (const field of masked) unsearched += `${pathOf(field)}=${item(MARKS.unknown)}\n`;

  let isComplete = view.body.format === 'json' || 'text' in view.body;
  let others = '';
  for (const text of searchedTextsOf(view)) {
    if (isTooLong(text)) isComplete = false;
    else if (!written.has(text)) {
      written.add(text);
      others += item(MARKS.string, escapeText(folded(text)));
    }
    if (others.length > MAX_LINES_BYTES) return undefined;
  }
  const lines = unsearched + searched + (others && `=${others}\n`);
  return lines.length > MAX_LINES_BYTES ? undefined : { lines, hasPaths: isBodyRead, isComplete };
}

export function linesOf(view: View): Lines {
  const { bytes } = view.body;
  const withBody = () => linesWithin(view, MAX_LINES_BYTES) ?? linesWithin(view, LONG_TEXT);
  return (
    (bytes > MAX_UNPACKED_BYTES ? undefined : withBody()) ??
    linesWithin({ ...view, body: { format: 'too_large', bytes } }, LONG_TEXT) ?? {
      lines: null,
      hasPaths: false,
      isComplete: false,
    }
  );
}

/** Returns no value for the marks that only SQL needs. */
function valuesOfItem(stored: string): FieldValue[] {
  const [mark, text] = [stored.charAt(0), stored.slice(1)];
  if (mark === MARKS.string) return [unescapeText(text)];
  if (mark === MARKS.number) return [numberOf(text) ?? Number(text)];
  if (mark === MARKS.boolean) return [text === 'true'];
  if (mark === MARKS.null) return [null];
  if (mark !== MARKS.object && mark !== MARKS.array) return [];
  return [{ type: mark === MARKS.object ? 'object' : 'array', isEmpty: text === '' }];
}

/** Reads stored lines. `hide` must be the list with which they were written. */
export function fieldsOfLines(lines: string, hasPaths: boolean, hide: Hide): Fields {
  const fields: Fields = { values: new Map(), masked: new Set(), hide, isBodyRead: hasPaths };
  for (const line of lines.split('\n')) {
    const end = line.indexOf('=');
    if (end <= 0) continue;
    const [field, items] = [fieldOfPath(line.slice(0, end)), line.slice(end + 1)];
    if (items === item(MARKS.unknown)) fields.masked.add(field);
    else fields.values.set(field, items.split('\t').flatMap(valuesOfItem));
  }
  return fields;
}
