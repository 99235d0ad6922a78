// Turns conditions and searches into SQL on `letter_fields f`. The results must agree with `matcherOf` and `hasWords`, which a test checks.
import pg from 'pg';
import { containing } from '../../db/destination/messages/text-filter.ts';
import { isOfBody } from '../../messages/fields/fields.ts';
import { folded, type Wanted } from '../../messages/fields/search.ts';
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

/** Returns SQL that says whether the values of a letter have all the words. It is null if the letter has no lines. */
export function wordsInLines({ words, isExact }: Wanted): string {
  const stored = words.map((word) => escapeText(folded(word)));
  const patterns = stored
    .map((word) => word.replace(/[$()*+.?[\\\]^{|}]/g, '\\$&'))
    .map((word) => START_OF_VALUE + (isExact ? BEFORE_WORD + word + AFTER_WORD : `[^\t]*${word}`));
  // `like` rules out most letters quickly, and the regular expression then tells values from paths.
  return `(lower(f.lines) like all (${arrayOf(stored.map(containing))})
           and lower(split_part(f.lines, ${literal('\n\n')}, 2)) ~ all (${arrayOf(patterns)}))`;
}
