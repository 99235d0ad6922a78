// Decides which numbers may be rounded. `parseJson` turns every number that a double cannot hold into a string. If the schema refuses that
// string, and the number is a long fraction such as an average, the field gets the nearest double instead.
import { fieldsOf } from './body.ts';
import { inheritLongNumbers, type LongNumber, longNumbersIn, type Path } from './json.ts';

/** Below this limit, a double is exact to a tenth of a cent. */
const LARGEST_FRACTION = 1e13;
/** Below this limit, doubles are subnormal and lose precision. */
const SMALLEST_FRACTION = 2 ** -1022;
/** Separates amounts of money, which have up to six decimal places, from quotients, to which PostgreSQL gives at least eight (below a trillion). */
const PLACES_OF_AMOUNTS = 6;

export function isLongFraction({ digits }: LongNumber): boolean {
  const [, fraction = '', exponent = '0'] = /^-?\d+(?:\.(\d+))?(?:e(.+))?$/i.exec(digits) ?? [];
  const size = Math.abs(Number(digits));
  return fraction.length - Number(exponent) > PLACES_OF_AMOUNTS && size >= SMALLEST_FRACTION && size < LARGEST_FRACTION;
}

/** A value that a schema refuses. `expected` is the type that it should have, or `union` if no alternative fits. */
export interface Refusal {
  path: Path;
  expected: unknown;
}

/** Standard Schema cannot describe a field, so we learn about a schema from what it refuses. These functions never throw. */
export interface Checker {
  accepts: (data: unknown) => boolean;
  /** Includes the refusals of each alternative of a union. */
  refusalsOf: (data: unknown) => Refusal[];
  acceptsUpgraded?: (data: unknown) => boolean;
}

/** Returns the `data` of a parsed body, with its long fractions rounded where the schema needs a number. It never changes the body. */
export function roundFractions(body: unknown, { accepts, refusalsOf, acceptsUpgraded }: Checker): unknown {
  const { data } = fieldsOf(body);
  const numbers = longNumbersIn(body, 'data');
  if (numbers.length === 0) return data;
  const fractions = numbers.filter(isLongFraction);
  if (fractions.length === 0 || accepts(data)) return data;

  const rounded = (chosen: readonly LongNumber[]) => replaceNumbers(data, chosen, Number);
  const paths = new Set(refusalsOf(data).map(({ path }) => keyOf(path)));
  const refused = fractions.filter(({ path }) => paths.has(keyOf(path)));
  // In a union of objects, a refusal may come from an alternative that the sender did not mean.
  const isInUnion = refused.some(({ path }) => path.some((_, n) => paths.has(keyOf(path.slice(0, n)))));
  const likely = rounded(refused);
  if (!isInUnion && accepts(likely)) return likely;

  const fits = (chosen: readonly LongNumber[]) => accepts(rounded(chosen));
  const needed =
    (isInUnion ? fewestOf(refused, fits) : undefined) ??
    // A transformation or an upgrade may move a field, and its refusal then has another path.
    (refused.length < fractions.length ? fewestOf(fractions, fits) : undefined) ??
    (acceptsUpgraded &&
      (acceptsUpgraded(data) ? [] : fewestOf(fractions, (chosen) => acceptsUpgraded(rounded(chosen)))));
  // Invalid data is rounded too, so that its error names the real fault.
  return needed ? rounded(needed) : likely;
}

const keyOf = (path: Path): string => path.join('/');

/** These limits keep a message from being validated thousands of times. */
const MAX_COMBINED = 4;
const MAX_RESTORED = 16;

/** Finds a set of numbers whose rounding makes the data valid, and then minimizes it. The items of a long list are selected together. */
function fewestOf(numbers: readonly LongNumber[], fits: (chosen: LongNumber[]) => boolean): LongNumber[] | undefined {
  const byField = new Map<string, LongNumber[]>();
  for (const number of numbers) {
    const key = keyOf(number.path.filter((part) => numbers.length <= MAX_COMBINED || typeof part === 'string'));
    const field = byField.get(key) ?? [];
    field.push(number);
    byField.set(key, field);
  }
  const fields = [...byField.values()];
  for (let omitted = 0; omitted < 2 ** Math.min(fields.length, MAX_COMBINED); omitted++) {
    let chosen = fields.filter((_, n) => n >= MAX_COMBINED || (omitted & (1 << n)) === 0);
    if (!fits(chosen.flat())) continue;
    for (const field of chosen.slice(0, MAX_RESTORED)) {
      const fewer = chosen.filter((other) => other !== field);
      if (fits(fewer.flat())) chosen = fewer;
    }
    return chosen.flat();
  }
  return undefined;
}

/** Copies only the objects and arrays that contain one of the numbers. */
export function replaceNumbers(
  data: unknown,
  numbers: readonly LongNumber[],
  replace: (digits: string) => unknown,
): unknown {
  const copies = new Set<unknown>();
  const replaceIn = (value: unknown, number: LongNumber, depth: number): unknown => {
    const key = number.path[depth];
    if (key === undefined) return replace(number.digits);
    const copy = fieldsOf(
      copies.has(value)
        ? value
        : inheritLongNumbers(Array.isArray(value) ? value.slice() : { ...fieldsOf(value) }, value),
    );
    copies.add(copy);
    copy[key] = replaceIn(copy[key], number, depth + 1);
    return copy;
  };
  return numbers.reduce((value, number) => replaceIn(value, number, 0), data);
}

const NUMERIC = new Set<unknown>(['number', 'integer']);
const NEUTRAL = new Set<unknown>(['null', 'undefined', 'union']);

/** Whether a field at the top of the data, or each item in it, is declared as a number and cannot be a string. */
export function needsNumber({ refusalsOf, acceptsUpgraded }: Checker, field: string, isList: boolean): boolean {
  // An upgrade may expect the string.
  if (acceptsUpgraded) return false;
  const refusals = refusalsOf({ [field]: isList ? ['1'] : '1' });
  if (refusals.some(({ path, expected }) => path.length === 0 && expected === 'union')) return false;
  const types = refusals.filter(({ path, expected }) => path[0] === field && !NEUTRAL.has(expected));
  return types.length > 0 && types.every(({ expected }) => NUMERIC.has(expected));
}
