// Compares destination and source column types.
import type { DataType, Named } from '../../messages/description.ts';
import { TEXT } from '../capture/describe.ts';

type Base = Extract<DataType, { is: 'base' }>;

export const withoutDomains = (type: DataType): DataType => (type.is === 'domain' ? withoutDomains(type.of) : type);

/** The name of a built-in type, such as `int4`, or an empty string for other types. */
export function builtInName(given: DataType): string {
  const type = withoutDomains(given);
  return type.is === 'base' && type.extension === undefined ? type.name : '';
}

const builtIn = (name: string, ...modifiers: number[]): Base => ({
  is: 'base',
  schema: 'pg_catalog',
  name,
  modifiers: modifiers.map(String),
});

/** The length or precision. */
const limitOf = ({ modifiers: [limit] }: Base, otherwise = Infinity): number => Number(limit ?? otherwise);

export const isString = (type: DataType): boolean => ['text', 'varchar', 'bpchar'].includes(builtInName(type));
export const isTime = (type: DataType): boolean => ['date', 'timestamp', 'timestamptz'].includes(builtInName(type));
const isJson = (type: DataType): boolean => ['json', 'jsonb'].includes(builtInName(type));

/** The digits before and after the decimal point. */
type Digits = readonly [before: number, after: number];

const INTEGERS: Readonly<Record<string, number>> = { int2: 5, int4: 10, int8: 19 };
/** Decimal digits of precision for each floating-point type. */
const FLOATS: Readonly<Record<string, number>> = { float4: 6, float8: 15 };

/** A numeric type's maximum digits. Undefined for non-numeric types. */
function digitsOf(type: Base): Digits | undefined {
  const name = builtInName(type);
  const integer = INTEGERS[name];
  if (integer !== undefined) return [integer, 0];
  if (name !== 'numeric' && name !== 'money' && FLOATS[name] === undefined) return undefined;
  const [precision, scale = 0] = type.modifiers.map(Number);
  return precision === undefined ? [Infinity, Infinity] : [precision - scale, scale];
}

function holdsNumber(wide: Base, narrow: Base, [before, after]: Digits): boolean {
  const name = builtInName(wide);
  const [maxBefore, maxAfter] = digitsOf(wide) ?? [0, 0];
  if (name === 'numeric') return maxBefore >= before && maxAfter >= after;
  if (name === builtInName(narrow) || (name === 'float8' && narrow.name === 'float4')) return true;
  if (name in INTEGERS) return after <= 0 && maxBefore > before;
  return (FLOATS[name] ?? 0) >= before + after;
}

/** The fractional seconds precision. */
const precisionOf = (type: Base): number => (type.name === 'date' ? 0 : limitOf(type, 6));

function holdsBase(wide: Base, narrow: Base): boolean {
  const digits = digitsOf(narrow);
  if (digits && digitsOf(wide)) return holdsNumber(wide, narrow, digits);
  if (isJson(wide)) return isJson(narrow);
  if (isTime(wide) && wide.name !== 'date') return isTime(narrow) && precisionOf(wide) >= precisionOf(narrow);
  const name = builtInName(wide);
  const isSame = wide.name === narrow.name && wide.extension === narrow.extension;
  if (name === 'varbit') return (isSame || narrow.name === 'bit') && limitOf(wide) >= limitOf(narrow);
  if (name === 'bpchar') return isSame && limitOf(wide) >= limitOf(narrow);
  if (name === 'time' || name === 'timetz') return isSame && precisionOf(wide) >= precisionOf(narrow);
  return isSame && (wide.modifiers.length === 0 || wide.modifiers.join() === narrow.modifiers.join());
}

function longestTextOf(type: DataType): number {
  if (type.is === 'enum') return Math.max(0, ...type.labels.map(({ length }) => length));
  if (type.is === 'base' && isString(type)) return limitOf(type);
  return builtInName(type) === 'uuid' ? 36 : Infinity;
}

/** Whether `wideType` can represent every `narrowType` value, assuming that missing enum labels and composite fields get added. */
export function holds(wideType: DataType, narrowType: DataType): boolean {
  const [wide, narrow] = [withoutDomains(wideType), withoutDomains(narrowType)];
  if (wide.is === 'base' && isString(wide) && wide.name !== 'bpchar') return limitOf(wide) >= longestTextOf(narrow);
  if (wide.is === 'base') return narrow.is === 'base' && holdsBase(wide, narrow);
  if (wide.is === 'enum') return narrow.is === 'enum';
  if (wide.is !== 'composite') return 'of' in narrow && narrow.is === wide.is && holds(wide.of, narrow.of);
  // Fields are matched by position, because the text form of a composite value has no names.
  const others = narrow.is === 'composite' ? narrow.fields : [];
  return wide.fields.every(({ type }, n) => others[n] !== undefined && holds(type, others[n].type));
}

/** Returns a type wide enough for both the existing values and the source's values. If no change is needed, this is the first argument itself. */
export function widen(have: DataType, want: DataType): DataType {
  const [old, now] = [withoutDomains(have), withoutDomains(want)];
  if (old.is === 'array' && now.is === 'array') {
    const of = widen(old.of, now.of);
    return of === old.of ? have : { is: 'array', of };
  }
  if (old.is !== 'base' || now.is !== 'base') return holds(have, want) ? have : holds(want, have) ? want : TEXT;
  if (isJson(old) && isJson(now)) return old.name === now.name ? have : want;
  if (isTime(old) && isTime(now) && old.name !== 'date') {
    // Only use `timestamptz` if the source does. Otherwise PostgreSQL would interpret zoneless values in the consumer's time zone.
    const name = now.name === 'date' ? 'timestamp' : now.name;
    if (precisionOf(now) > precisionOf(old)) return want;
    return name === old.name ? have : { ...old, name };
  }
  if (holds(have, want)) return have;
  if (holds(want, have)) return want;
  const [a, b] = [digitsOf(old), digitsOf(now)];
  if (!a || !b) return old.name === now.name && old.extension !== undefined ? { ...old, modifiers: [] } : TEXT;
  const scale = Math.max(a[1], b[1]);
  const precision = Math.max(a[0], b[0]) + scale;
  return precision <= 1000 ? builtIn('numeric', precision, scale) : builtIn('numeric');
}

/** True if the two key types have no values in common, e.g. numbers and UUIDs. */
export const areUnrelated = (a: DataType, b: DataType): boolean => widen(a, b) === TEXT && !isString(a) && !isString(b);

/** Appends a suffix, truncating the name to fit PostgreSQL's 63-byte identifier limit. */
export function withSuffix(name: string, suffix: string): string {
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(63 - suffix.length));
  return name.slice(0, read) + suffix;
}

/** Returns `name`, adding a numeric suffix if it is already taken. */
export function freeName(name: string, taken: readonly string[]): string {
  let free = name;
  for (let n = 2; taken.includes(free); n++) free = withSuffix(name, `_${n}`);
  return free;
}

/** The names that a new type will occupy. Creating a range type also creates a multirange type. */
export function namesNeededBy({ is, schema, name }: Exclude<DataType, { is: 'array' }>): Named[] {
  const multirange = name.includes('range') ? name.replace('range', 'multirange') : withSuffix(name, '_multirange');
  return (is === 'range' ? [name, multirange] : [name]).map((one) => ({ schema, name: one }));
}

/** An enum label or composite field that is missing from a destination type. */
export type Addition = { type: Named } & (
  { label: string; place?: { side: 'before' | 'after'; label: string } } | { field: string; of: DataType }
);

/** Recursively lists the labels and fields missing from `haveType`. Assumes `holds(haveType, wantType)`. */
export function additions(haveType: DataType, wantType: DataType): Addition[] {
  const [have, want] = [withoutDomains(haveType), withoutDomains(wantType)];
  if ('of' in have && 'of' in want) return additions(have.of, want.of);
  if (have.is === 'composite' && want.is === 'composite')
    return want.fields.flatMap(({ name, type }, n) => {
      const field = have.fields[n];
      if (field) return additions(field.type, type);
      // The name may be taken, because fields renamed in the source keep their old names in the destination.
      const taken = have.fields.map((one) => one.name);
      return { type: have, field: freeName(name, taken), of: type };
    });
  if (have.is !== 'enum' || want.is !== 'enum') return [];
  const firstShared = want.labels.find((label) => have.labels.includes(label));
  return want.labels.flatMap((label, n): Addition[] => {
    if (have.labels.includes(label)) return [];
    const neighbor = want.labels[n - 1] ?? firstShared;
    if (neighbor === undefined) return [{ type: have, label }];
    return [{ type: have, label, place: { side: n > 0 ? 'after' : 'before', label: neighbor } }];
  });
}

/** Returns a type and all of its nested types. */
export const partsOf = (type: DataType): DataType[] => [
  type,
  ...('of' in type ? partsOf(type.of) : []),
  ...('fields' in type ? type.fields.flatMap((field) => partsOf(field.type)) : []),
];
