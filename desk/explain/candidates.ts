// Proposes the conditions that some dead letters have in common: a value, a type, a missing field, a range, or a character in a text.
import { isPlain } from '../../messages/failure.ts';
import { type Fields, type FieldValue, isContainer, valuesOf } from '../../messages/fields/fields.ts';
import { isEmpty, numberOf, typeOf, type Where } from '../../messages/fields/where.ts';
import { MIN_GROUP } from './evidence.ts';

/** We propose no value with more characters than this. */
export const LONGEST_VALUE = 200;
/** For each field, we propose this many of the most frequent values, and as many characters. */
const PER_FIELD = 12;
const ROUND_BOUNDS = [10, 100, 1e3, 1e4, 1e5, 1e6, 2 ** 31];
/** We propose no ranges for fields with these names. A range of IDs may happen to cover the failing customers, but explains nothing. */
export const IDENTIFIER = /(^|[._-])(id|no|code|number|sku|zip)$|[a-z](Id|ID|No|Code|Number)$/;
/** We look at this many of the most common fields. */
const MAX_FIELDS = 100;
/** If conditions fit about equally well, the one with the lowest cost is the easiest to read. */
const COSTS = { '=': 1, ':': 1.2, '<': 1.4, '>=': 1.4, '<=': 1.4, '>': 1.4, '~': 2, '!=': 2 };
export const LOG_CHANCE_PER_COST = Math.log(10);

export interface Weighted {
  fields: Fields;
  weight: number;
}

export interface Counted {
  where: Where;
  letters: number;
  weight: number;
}

export const costOf = (where: readonly Where[]): number =>
  where.reduce((sum, { field, operator }) => sum + COSTS[operator] + field.length / 10_000, 0);

export function mostCommonFields(messages: readonly Fields[]): string[] {
  const counts = new Map<string, number>();
  for (const { values } of messages) for (const name of values.keys()) counts.set(name, (counts.get(name) ?? 0) + 1);
  const names = [...counts].filter(([name]) => isPlain(name)).sort(([, a], [, b]) => b - a);
  return names.slice(0, MAX_FIELDS).map(([name]) => name);
}

/** Returns the value as the operator `=` needs it, or undefined if it cannot be passed through a shell or a URL. */
export function textOfValue(value: FieldValue): string | undefined {
  if (isContainer(value) || value === null || value === '') return undefined;
  const text = String(value);
  return text.length <= LONGEST_VALUE && isPlain(text) ? text : undefined;
}

/** Counts the letters by the values of a field, and returns the heaviest first. */
function countBy(
  letters: readonly Weighted[],
  { field, operator }: Omit<Where, 'value'>,
  textsOf: (value: FieldValue) => readonly (string | undefined)[],
): Counted[] {
  const counts = new Map<string, Counted>();
  for (const { fields, weight } of letters)
    for (const value of new Set(valuesOf(fields, field)?.flatMap(textsOf))) {
      if (value === undefined) continue;
      const counted = counts.get(value) ?? { where: { field, operator, value }, letters: 0, weight: 0 };
      counted.letters += 1;
      counted.weight += weight;
      counts.set(value, counted);
    }
  return [...counts.values()].sort((a, b) => b.weight - a.weight);
}

export const testsOf = (value: FieldValue) => [typeOf(value), isEmpty(value) ? 'empty' : undefined];

export const specialCharactersOf = (value: FieldValue): string[] =>
  typeof value === 'string' && numberOf(value) === undefined ? (value.match(/[^a-z\d \0\p{Cs}]/giu) ?? []) : [];

export function numbersIn(letters: readonly Fields[], field: string): number[] {
  const numbers: number[] = [];
  for (const fields of letters)
    for (const value of valuesOf(fields, field) ?? []) {
      const number = Number(numberOf(value));
      if (Number.isFinite(number)) numbers.push(number);
    }
  return numbers;
}

export const leastOf = (numbers: readonly number[]): number => numbers.reduce((a, b) => Math.min(a, b), Infinity);
export const greatestOf = (numbers: readonly number[]): number => numbers.reduce((a, b) => Math.max(a, b), -Infinity);

/** Returns the number with the fewest digits that is greater than `low`, and not greater than `high`. */
export function roundestBetween(low: number, high: number): number {
  if (low < 0 && high >= 0) return 0;
  for (let exponent = Math.ceil(Math.log10(Math.max(Math.abs(low), Math.abs(high)))); exponent > -12; exponent -= 1) {
    const round = Number(`${Math.floor(high / 10 ** exponent)}e${exponent}`);
    if (round > low && round <= high) return round;
  }
  return high;
}

/** Proposes the ranges of a field that contain dead letters, and lie above or below all recovered ones. */
export function rangesBeyond(field: string, dead: readonly Fields[], recovered: readonly Fields[]): Where[] {
  const usual = IDENTIFIER.test(field) ? [] : numbersIn(recovered, field);
  if (usual.length === 0) return [];
  const [least, greatest, numbers] = [leastOf(usual), greatestOf(usual), numbersIn(dead, field)];
  const [above, below] = [numbers.filter((one) => one > greatest), numbers.filter((one) => one < least)];
  const ranges: Where[] = [];
  if (above.length >= MIN_GROUP)
    ranges.push({ field, operator: '>=', value: String(roundestBetween(greatest, leastOf(above))) });
  if (below.length >= MIN_GROUP)
    ranges.push({ field, operator: '<', value: String(roundestBetween(greatestOf(below), least)) });
  return ranges;
}

/**
 * Proposes the conditions on one field. `possible` also counts the frequent values that we have left out, because each of them was a
 * further chance for a coincidence.
 */
export function conditionsOn(
  field: string,
  dead: readonly Weighted[],
  recovered: readonly Fields[],
): { proposed: Where[]; possible: number } {
  const isFrequent = ({ letters }: Counted) => letters >= MIN_GROUP;
  const whereOf = (counts: Counted[]) => counts.slice(0, PER_FIELD).map(({ where }) => where);
  const on = (operator: Where['operator'], value: string | number): Where => ({
    field,
    operator,
    value: String(value),
  });
  const textsOf = (value: FieldValue) => [textOfValue(value)];
  const values = countBy(dead, { field, operator: '=' }, textsOf);
  const frequent = values.filter(isFrequent);
  const deadFields = dead.map(({ fields }) => fields);
  const numbers = numbersIn(deadFields, field);
  const greatest = greatestOf(numbers);
  const usual = countBy(
    recovered.map((fields) => ({ fields, weight: 1 })),
    { field, operator: '!=' },
    textsOf,
  );
  const proposed = [
    ...whereOf(frequent),
    on(':', 'missing'),
    on(':', 'present'),
    ...whereOf(countBy(dead, { field, operator: ':' }, testsOf).filter(isFrequent)),
    ...(leastOf(numbers) < 0 ? [on('<', 0)] : []),
    ...ROUND_BOUNDS.filter((bound) => bound <= greatest).map((bound) => on('>=', bound)),
    ...rangesBeyond(field, deadFields, recovered),
    ...whereOf(countBy(dead, { field, operator: '~' }, specialCharactersOf).filter(isFrequent)),
    // We only propose `!=` if many values fail. Otherwise, a group for each value tells the operator more.
    ...(usual.length === 1 && values.length > MIN_GROUP + 1 ? whereOf(usual) : []),
  ];
  return { proposed, possible: proposed.length + Math.max(0, frequent.length - PER_FIELD) };
}
