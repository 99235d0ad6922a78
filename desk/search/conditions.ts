// Turns conditions and searches into SQL on `letter_fields f`. The results must agree with `matcherOf` and `showsWords`, which a test checks.
import pg from 'pg';
import { containing } from '../../db/destination/messages/text-filter.ts';
import { isOfBody } from '../../messages/fields/fields.ts';
import { folded, lowerAscii, type NamedValue, namedValueAt, type Wanted } from '../../messages/fields/search.ts';
import { numberOf, timeOf, type Where } from '../../messages/fields/where.ts';
import { ESCAPES, escapeText, item, MARKS, pathOf, textOfNumber } from '../fields/lines.ts';

const literal = (text: string): string => pg.escapeLiteral(text);
const arrayOf = (texts: readonly string[]): string => `array[${texts.map(literal).join()}]::text[]`;

/** SQL for the values of a field. It is empty if the field is missing, and null if we may not know or cannot know. */
function valuesOf(field: string): string {
  const line = `split_part(split_part(f.lines, ${literal(`\n${pathOf(field)}=`)}, 2), chr(10), 1)`;
  const values = `nullif(${line}, ${literal(item(MARKS.unknown))})`;
  return isOfBody(field) ? `nullif(${values}, case when not f.has_paths then '' end)` : values;
}

/** SQL condition: the letter shows a value of this field. */
export const showsField = (field: string): string => `${valuesOf(field)} <> ''`;

const hasAny = (values: string, parts: readonly string[]): string =>
  `${values} like any (${arrayOf(parts.map(containing))})`;

/** `holds` is a condition on `item`. The added tab gives a missing field an item, so that its result is false instead of null. */
const someItem = (values: string, holds: string): string =>
  `(select bool_or(${holds}) from (select unnest(string_to_array(${values} || chr(9), chr(9))) as item) items)`;

function itemsEqualTo(text: string): string[] {
  const number = numberOf(text);
  return [
    item(MARKS.string, escapeText(text)),
    ...(number === undefined ? [] : [item(MARKS.number, textOfNumber(number))]),
    ...(text === 'true' || text === 'false' ? [item(MARKS.boolean, text)] : []),
    ...(text === 'null' ? [item(MARKS.null)] : []),
  ];
}

function comparison({ operator, value }: Where): string {
  const time = timeOf(value);
  const bound = time ?? numberOf(value);
  if (bound === undefined) return 'false';
  const marks = time === undefined ? [MARKS.number, MARKS.numberInString] : [MARKS.timeInString];
  // A header can be NaN, which PostgreSQL sorts after all numbers.
  return `case when left(item, 1) = any (${arrayOf(marks)}) and substr(item, 2) <> 'NaN'
               then substr(item, 2)::numeric ${operator} ${literal(textOfNumber(bound))}::numeric else false end`;
}

function test(values: string, name: string): string {
  if (name === 'missing') return `${values} = ''`;
  if (name === 'present') return `${values} <> ''`;
  if (name === 'empty') return hasAny(values, [item(MARKS.string), item(MARKS.object), item(MARKS.array)]);
  return hasAny(values, [MARKS[name as keyof typeof MARKS]]);
}

/** Returns SQL that is true, false or null for unknown. It does not know which fields the kind hides. */
export function conditionOnLines(where: Where): string {
  const { field, operator, value } = where;
  const values = valuesOf(field);
  if (operator === '=') return hasAny(values, itemsEqualTo(value));
  if (operator === '!=') return `not (${hasAny(values, itemsEqualTo(value))})`;
  if (operator === ':') return test(values, value);
  if (operator === '~') return someItem(values, `item like ${literal(MARKS.string + containing(escapeText(value)))}`);
  return someItem(values, comparison(where));
}

const START_OF_VALUE = `[${MARKS.string}${MARKS.number}${MARKS.boolean}]`;
/** The range has the digits of escapes. */
const BEFORE_WORD = `([^\t]*([^a-z0-9\t\x10-\x1f]|${ESCAPES.other}....))?`;
const AFTER_WORD = `[^a-z0-9${ESCAPES.letter}]`;

const SEARCHED_LINES = `lower(split_part(f.lines, ${literal('\n\n')}, 2))`;
const EARLIER_ITEMS = `([${Object.values(MARKS).join('')}][^\t]*\t)*`;

const asPattern = (stored: string): string => stored.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&');

/**
 * Each of these tests is several times slower than the one before. The first is for IDs and numbers, whose digits have no case. The
 * regular expression tells values from paths.
 */
function linesMatch(part: string, pattern: string): string {
  const [caseless = ''] = part.split(/[a-z]/).sort((a, b) => b.length - a.length);
  const tests = [
    ...(caseless === '' ? [] : [`strpos(f.lines, ${literal(caseless)}) > 0`]),
    `lower(f.lines) like ${literal(containing(part))}`,
    `${SEARCHED_LINES} ~ ${literal(pattern)}`,
  ];
  return `(${tests.join(' and ')})`;
}

function wordInValues(word: string, isExact = false): string {
  const stored = escapeText(folded(word));
  const pattern = isExact ? BEFORE_WORD + asPattern(stored) + AFTER_WORD : `[^\t]*${asPattern(stored)}`;
  return linesMatch(stored, START_OF_VALUE + pattern);
}

function namedValueInLines({ name, spellings }: NamedValue): string {
  const paths = [name, `header.${name}`].map((field) => asPattern(lowerAscii(pathOf(field))));
  const endOfPath = asPattern(pathOf(`body.${name}`).slice(1));
  const start = `((^|\n)(${paths.join('|')})|${endOfPath})=${EARLIER_ITEMS}`;
  const matches = spellings
    .map(escapeText)
    .map((stored) => linesMatch(stored, start + START_OF_VALUE + BEFORE_WORD + asPattern(stored) + AFTER_WORD));
  if (spellings.includes('null')) matches.push(linesMatch(MARKS.null, start + MARKS.null));
  return matches.join(' or ');
}

/**
 * Returns SQL that says whether a letter has all the words. It is null if the letter has no lines. `inOtherText` returns a further
 * condition by which a word can match.
 */
export function wordsInLines(wanted: Wanted, inOtherText?: (word: string) => string): string {
  const conditions = wanted.words.map((word, index) => {
    const named = namedValueAt(wanted, index);
    const ways = [inOtherText?.(word), named && namedValueInLines(named), wordInValues(word, wanted.isExact)];
    return `(${ways.filter((way) => way !== undefined).join(' or ')})`;
  });
  // The last word is the least likely to be the name of a field, which every letter would have.
  return `(${conditions.reverse().join(' and ') || 'true'})`;
}
