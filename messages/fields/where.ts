// Conditions on fields, such as `body.currency=CHF`. The explanation writes them, and `--where` reads them.
import { type Fields, type FieldValue, isContainer, LONGEST_FIELD, valuesOf } from './fields.ts';

/** These follow a colon, as in `body.email:missing`. */
export const TESTS = ['missing', 'present', 'null', 'empty', 'string', 'number', 'boolean', 'object', 'array'] as const;

export type Operator = '=' | '!=' | '<' | '<=' | '>' | '>=' | '~' | ':';

export interface Where {
  field: string;
  operator: Operator;
  value: string;
}

export class WhereError extends Error {}

const COMPARISON = /^((?:[^\\=!<>~]|\\.)+)(!=|==|<=|>=|[=<>~])(.*)$/s;
const TEST = /^((?:[^\\=!<>~]|\\.)+)(:)([a-z]+)$/s;
const NUMBER = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d{1,3})?$/i;
const TIME = /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?$/;
const FORMS = `Write FIELD=VALUE, or use !=, <, <=, >, >=, ~ for "contains", or FIELD:missing`;

/** These look like the rest of an operator of another language, as in `!==`, `=~` and `=>5`. */
const REST_OF_OPERATOR = /^([=~]|[<>] ?[-\d])/;

/** The conditions of a group are shown side by side, so people paste them as one. */
const NEXT_CONDITION = /\s(key|exchange|type|app_id|(body|header)\.\S+?)(!?=|[<>~]|:[a-z])/;

/** Returns the text between the quotes of a value, or undefined if it has none. Double quotes allow the escapes of JSON. */
function unquoted(value: string): string | undefined {
  if (/^"([^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"$/u.test(value)) return JSON.parse(value) as string;
  return /^(["'])(.*)\1$/s.exec(value)?.[2];
}

/** Splits a condition at its operator. If a space precedes the operator, the spaces on both sides are only layout. */
function partsOf(text: string): { field: string; operator: Operator; written: string } | undefined {
  const [, escaped, operator, value = ''] = COMPARISON.exec(text) ?? TEST.exec(text) ?? [];
  if (escaped === undefined) return undefined;
  const trimmed = escaped.replace(/(\\.)| +$/gs, '$1');
  return {
    field: trimmed.replace(/\\(.)/gs, '$1'),
    operator: operator === '==' ? '=' : (operator as Operator),
    written: trimmed === escaped ? value : value.trimStart(),
  };
}

/** Throws a `WhereError`. */
export function readWhere(text: string): Where {
  const refuse = (why: string) => new WhereError(`The condition ${JSON.stringify(text)} ${why}.`);
  const parts = partsOf(text);
  if (!parts?.field) throw refuse(`is incomplete. ${FORMS}`);
  const { field, operator, written } = parts;
  const value = unquoted(written) ?? written;
  const where = { field, operator, value };
  if (where.field.length > LONGEST_FIELD) throw refuse(`has a field of more than ${LONGEST_FIELD} characters`);
  if (operator === ':' && !TESTS.some((test) => test === value))
    throw refuse(`has an unknown test. To compare a value, use =. The tests are ${TESTS.join(', ')}`);
  if (/^[<>]/.test(operator) && !NUMBER.test(value) && timeOf(value) === undefined)
    throw refuse('must compare with a number, or with a time such as 2026-01-31T12:00Z');
  // An unset shell variable would otherwise select nearly all letters.
  if (value === '' && operator !== '=') throw refuse('lacks a value. To find an empty one, use FIELD:empty');
  // This would be taken as a value that no letter has, so the condition would select nothing, or with `!=` everything.
  if (REST_OF_OPERATOR.test(written) && operator.endsWith('='))
    throw refuse(`has an unknown operator. ${FORMS}. If the value begins with ${written.charAt(0)}, put it in quotes`);
  if (NEXT_CONDITION.test(written) && value === written)
    throw refuse('has several conditions. Give each one separately. If this is one value, put it in quotes');
  return where;
}

/** Quotes the value only if `readWhere` would otherwise misread it. */
export function writeWhere({ field, operator, value }: Where): string {
  const needsQuotes = REST_OF_OPERATOR.test(value) || NEXT_CONDITION.test(value) || unquoted(value) !== undefined;
  return `${field.replace(/[\\=!<>~]| $/g, '\\$&')}${operator}${needsQuotes ? JSON.stringify(value) : value}`;
}

/** Amounts often travel as strings, so those count as numbers, too. */
export function numberOf(value: FieldValue): number | bigint | undefined {
  if (typeof value === 'number' || typeof value === 'bigint') return value;
  if (typeof value !== 'string' || value.length > 100 || !NUMBER.test(value)) return undefined;
  return /^-?\d{16,}$/.test(value) ? BigInt(value) : Number(value);
}

/** A time without an offset is in UTC. */
export function timeOf(value: FieldValue): number | undefined {
  if (typeof value !== 'string' || !TIME.test(value)) return undefined;
  const time = Date.parse(/^.{10}[T ][\d:.]+$/.test(value) ? `${value.replace(' ', 'T')}Z` : value);
  return Number.isNaN(time) ? undefined : time;
}

export function typeOf(value: FieldValue): string {
  if (isContainer(value)) return value.type;
  return value === null ? 'null' : typeof value === 'bigint' ? 'number' : typeof value;
}

export const isEmpty = (value: FieldValue): boolean => value === '' || (isContainer(value) && value.isEmpty);

type Predicate = (value: FieldValue) => boolean;

/** A string must have exactly this text. A number may be spelled differently, as in 2.50 for 2.5. */
function equalTo(text: string): Predicate {
  const number = numberOf(text);
  return (value) => {
    if (typeof value !== 'number' && typeof value !== 'bigint') return !isContainer(value) && String(value) === text;
    return number !== undefined && value >= number && value <= number;
  };
}

function comparedWith(text: string, operator: Operator): Predicate {
  const read = NUMBER.test(text) ? numberOf : timeOf;
  const bound = read(text) ?? NaN;
  return (value) => {
    const own = read(value) ?? NaN;
    if (operator === '<') return own < bound;
    if (operator === '<=') return own <= bound;
    return operator === '>' ? own > bound : own >= bound;
  };
}

function holdsFor({ operator, value: text }: Where): (values: readonly FieldValue[]) => boolean {
  const some = (predicate: Predicate) => (values: readonly FieldValue[]) => values.some(predicate);
  if (operator === '=') return some(equalTo(text));
  if (operator === '!=') {
    const isEqual = equalTo(text);
    return (values) => !values.some(isEqual);
  }
  if (operator === '~') return some((value) => typeof value === 'string' && value.includes(text));
  if (operator !== ':') return some(comparedWith(text, operator));
  if (text === 'missing') return (values) => values.length === 0;
  if (text === 'present') return (values) => values.length > 0;
  return some(text === 'empty' ? isEmpty : (value) => typeOf(value) === text);
}

/** The result is undefined if no condition is false, but one is about a field that we cannot see. */
export function matcherOf(conditions: readonly Where[]): (fields: Fields) => boolean | undefined {
  const tests = conditions.map((where) => ({ field: where.field, holds: holdsFor(where) }));
  return (fields) => {
    let result: true | undefined = true;
    for (const { field, holds } of tests) {
      const values = valuesOf(fields, field);
      if (values === undefined) result = undefined;
      else if (!holds(values)) return false;
    }
    return result;
  };
}

/** Lists words that the stored JSON of each matching letter contains. A number can be spelled in many ways, so it adds none. */
export const wordsOf = (conditions: readonly Where[]): string[] =>
  conditions.flatMap(({ operator, value }) =>
    (operator === '=' && !NUMBER.test(value)) || operator === '~' ? (value.match(/[a-z\d]+/gi) ?? []) : [],
  );
