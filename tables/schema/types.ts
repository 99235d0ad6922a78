// Compares the type that a column has in the destination with the one that it has in the source.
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
/** The decimal digits that a floating-point number keeps. */
const FLOATS: Readonly<Record<string, number>> = { float4: 6, float8: 15 };

/** The digits that the values of a type can have. Undefined if they are not numbers. */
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

/** The number of fractional digits of the seconds. */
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

/** Whether one type can represent all values of another, once it has the `additions` that it lacks. */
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

/** The type that a column needs for its old values and for those of the source. Returns `have` itself if nothing has to change. */
export function widen(have: DataType, want: DataType): DataType {
  const [old, now] = [withoutDomains(have), withoutDomains(want)];
  if (old.is === 'array' && now.is === 'array') {
    const of = widen(old.of, now.of);
    return of === old.of ? have : { is: 'array', of };
  }
  if (old.is !== 'base' || now.is !== 'base') return holds(have, want) ? have : holds(want, have) ? want : TEXT;
  if (isJson(old) && isJson(now)) return old.name === now.name ? have : want;
  if (isTime(old) && isTime(now) && old.name !== 'date') {
    // PostgreSQL would read a time without a zone in the zone of the consumer, so the column has one only if the source has.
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

/** Whether no key of one type can be a key of the other, as with numbers and UUIDs. */
export const areUnrelated = (a: DataType, b: DataType): boolean => widen(a, b) === TEXT && !isString(a) && !isString(b);

/** Appends a suffix to a name, and shortens the name to stay within PostgreSQL's 63 bytes. */
export function withSuffix(name: string, suffix: string): string {
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(63 - suffix.length));
  return name.slice(0, read) + suffix;
}

/** Returns `name`, with a number if it is among the `taken` ones. */
export function freeName(name: string, taken: readonly string[]): string {
  let free = name;
  for (let n = 2; taken.includes(free); n++) free = withSuffix(name, `_${n}`);
  return free;
}

/** The names that PostgreSQL needs for a new type. A range comes with a multirange. */
export function namesNeededBy({ is, schema, name }: Exclude<DataType, { is: 'array' }>): Named[] {
  const multirange = name.includes('range') ? name.replace('range', 'multirange') : withSuffix(name, '_multirange');
  return (is === 'range' ? [name, multirange] : [name]).map((one) => ({ schema, name: one }));
}

/** A label or a field that a type of the destination lacks. */
export type Addition = { type: Named } & (
  { label: string; place?: { side: 'before' | 'after'; label: string } } | { field: string; of: DataType }
);

/** Lists what `have` and the types in it lack, provided that it `holds` the other type. */
export function additions(haveType: DataType, wantType: DataType): Addition[] {
  const [have, want] = [withoutDomains(haveType), withoutDomains(wantType)];
  if ('of' in have && 'of' in want) return additions(have.of, want.of);
  if (have.is === 'composite' && want.is === 'composite')
    return want.fields.flatMap(({ name, type }, n) => {
      const field = have.fields[n];
      if (field) return additions(field.type, type);
      // A field that the source has renamed still has its old name here.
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

/** A type and all the types that it is made of. */
export const partsOf = (type: DataType): DataType[] => [
  type,
  ...('of' in type ? partsOf(type.of) : []),
  ...('fields' in type ? type.fields.flatMap((field) => partsOf(field.type)) : []),
];
