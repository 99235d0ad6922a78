// Decides which numbers may be rounded. `parseJson` returns a string for any number that does not fit in a double. If the schema rejects
// that string and the number is a long fraction, such as an average, the field falls back to the nearest double.
import { fieldsOf } from './body.ts';
import { inheritLongNumbers, type LongNumber, longNumbersIn, type Path } from './json.ts';

/** We only round numbers below this limit, where a double is still accurate to a tenth of a cent. */
const LARGEST_FRACTION = 1e13;
/** Below this limit, doubles are subnormal and lose precision. */
const SMALLEST_FRACTION = 2 ** -1022;
/**
 * Numbers with up to this many decimals may be money, so we never round them. Division in PostgreSQL gives at least eight decimals for
 * results below a trillion, so averages can still be rounded.
 */
const PLACES_OF_AMOUNTS = 6;

export function isLongFraction({ digits }: LongNumber): boolean {
  const [, fraction = '', exponent = '0'] = /^-?\d+(?:\.(\d+))?(?:e(.+))?$/i.exec(digits) ?? [];
  const size = Math.abs(Number(digits));
  return fraction.length - Number(exponent) > PLACES_OF_AMOUNTS && size >= SMALLEST_FRACTION && size < LARGEST_FRACTION;
}

/** A schema violation. `expected` is the required type, or `union` if no union member matches. */
export interface Refusal {
  path: Path;
  expected: unknown;
}

/** Standard Schema has no introspection, so we probe a schema by seeing what it rejects. These functions never throw. */
export interface Checker {
  accepts: (data: unknown) => boolean;
  /** For a union, includes the violations from every member. */
  refusalsOf: (data: unknown) => Refusal[];
  acceptsUpgraded?: (data: unknown) => boolean;
}

/** Decimals too precise for JavaScript are parsed as strings. Returns `data` with those rounded where the schema needs a number. Does not mutate. */
export function roundFractions(body: unknown, { accepts, refusalsOf, acceptsUpgraded }: Checker): unknown {
  const { data } = fieldsOf(body);
  const numbers = longNumbersIn(body, 'data');
  if (numbers.length === 0) return data;
  const fractions = numbers.filter(isLongFraction);
  if (fractions.length === 0 || accepts(data)) return data;

  const rounded = (chosen: readonly LongNumber[]) => replaceNumbers(data, chosen, Number);
  const paths = new Set(refusalsOf(data).map(({ path }) => keyOf(path)));
  const refused = fractions.filter(({ path }) => paths.has(keyOf(path)));
  // Check if a rejected number is inside a union. A union reports the errors of all its members, so another member may accept the number unrounded.
  const isInUnion = refused.some(({ path }) => path.some((_, n) => paths.has(keyOf(path.slice(0, n)))));
  const likely = rounded(refused);
  if (!isInUnion && accepts(likely)) return likely;

  const fits = (chosen: readonly LongNumber[]) => accepts(rounded(chosen));
  const needed =
    (isInUnion ? fewestOf(refused, fits) : undefined) ??
    // A transform or upgrade may move a field, so the error's path may not lead to the number at fault. Consider every long fraction for rounding.
    (refused.length < fractions.length ? fewestOf(fractions, fits) : undefined) ??
    (acceptsUpgraded &&
      (acceptsUpgraded(data) ? [] : fewestOf(fractions, (chosen) => acceptsUpgraded(rounded(chosen)))));
  // If rounding cannot make the data valid, round the numbers that the schema rejected anyway, so that they don't mask the real validation error.
  return needed ? rounded(needed) : likely;
}

const keyOf = (path: Path): string => path.join('/');

/** We find out which numbers need rounding by trial and error. Without these limits, one message could be validated thousands of times. */
const MAX_COMBINED = 4;
const MAX_RESTORED = 16;

/**
 * Finds a minimal set of long numbers that must be rounded for the data to pass validation. If there are more than `MAX_COMBINED` long
 * numbers, the items of an array are rounded all together or not at all, to limit the search.
 */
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

/** Returns the data with the given numbers replaced. Only objects and arrays that contain one are cloned, and the input is not mutated. */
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

/** Whether the schema requires a number and rejects strings for a top-level field, or for its items if `isList` is set. */
export function needsNumber({ refusalsOf, acceptsUpgraded }: Checker, field: string, isList: boolean): boolean {
  // The kind's upgrade function may accept a string that the schema rejects, so we cannot be sure that a number is required.
  if (acceptsUpgraded) return false;
  const refusals = refusalsOf({ [field]: isList ? ['1'] : '1' });
  if (refusals.some(({ path, expected }) => path.length === 0 && expected === 'union')) return false;
  const types = refusals.filter(({ path, expected }) => path[0] === field && !NEUTRAL.has(expected));
  return types.length > 0 && types.every(({ expected }) => NUMERIC.has(expected));
}
