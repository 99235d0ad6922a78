// Holds messages by field, and recognizes the fields that change with time alone. Real traffic comes in bursts, such as the lines of one
// invoice, and it drifts: a later sample has other invoices, customers and times than the dead letters, whatever those have died of.
import { type Fields, type FieldValue, isContainer, valuesOf } from '../../messages/fields/fields.ts';
import { matcherOf, numberOf, type Where } from '../../messages/fields/where.ts';
import { greatestOf, leastOf, textOfValue } from './candidates.ts';

/** A field with this many values in bursts names the burst, even if its values don't look like IDs. */
const LEAST_NAMES = 4;
const ID = /\d{3}|(\d\D{0,3}){5}/;
const TIME = /\d:\d\d|\d{4}-\d\d-\d\d|\d\d?[./]\d\d?[./]\d{4}|^1\d{9}(\d{3})?(\.\d+)?$/;

export interface Entry {
  /** A message that has these values. */
  fields: Fields;
  /** Undefined if the field is hidden, or the body cannot be read. */
  values: readonly FieldValue[] | undefined;
}

export interface Column {
  field: string;
  /** The distinct contents of the field. */
  entries: Entry[];
  /** For each message, its place in `entries`. */
  codes: Int32Array;
  /** Whether messages that arrive together share the value. */
  isSteady: boolean;
  /** Whether the values look like IDs. */
  hasIds: boolean;
  /** Whether the values are the names of bursts, such as invoices or customers. */
  isBurstId: boolean;
  /** Whether the values are counted up, such as times or serial numbers. */
  isSerial: boolean;
}

/** Recognizes dates, times of day, and the seconds or milliseconds since 1970. */
export const isTime = (value: FieldValue): boolean => !isContainer(value) && TIME.test(String(value));

function keyOf(values: readonly FieldValue[] | undefined): unknown {
  const [first] = values ?? [];
  if (values?.length === 1 && first !== undefined && !isContainer(first)) return first;
  const textOf = (value: FieldValue) => (isContainer(value) ? `${value.type} ${value.isEmpty}` : String(value));
  return values && `\0${values.map((value) => `${typeof value} ${textOf(value)}`).join('\0')}`;
}

export function countsOf<Key>(keys: Iterable<Key>): Map<Key, number> {
  const counts = new Map<Key, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts;
}

/** Whether the value changes at most half as often as it would in a random order. */
function changesRarely(codes: Int32Array): boolean {
  const changes = codes.filter((code, n) => n > 0 && code !== codes[n - 1]).length;
  const equalPairs = [...countsOf(codes).values()].reduce((sum, count) => sum + count ** 2, 0);
  return changes <= (codes.length - equalPairs / codes.length) / 2;
}

/** Whether values repeat, but hardly any is in both lists. This finds bursts that are shuffled. */
function turnsOver(dead: Int32Array, others: Int32Array): boolean {
  const [inDead, inOthers] = [countsOf(dead), countsOf(others)];
  const isRare = (codes: Int32Array, among: Map<number, number>) =>
    codes.filter((code) => among.has(code)).length < codes.length / 4;
  const repeats = inOthers.size <= others.length / 5 && Math.min(inDead.size, inOthers.size) > 1;
  return repeats && isRare(dead, inOthers) && isRare(others, inDead);
}

function movesOneWay(numbers: readonly number[]): boolean {
  const steps = numbers.slice(1).map((number, n) => Math.sign(number - (numbers[n] ?? 0)));
  const moves = steps.filter((step) => step !== 0).length;
  const net = Math.abs(steps.reduce((sum, step) => sum + step, 0));
  return net > Math.max(0.6 * moves, 2.5 * Math.sqrt(moves));
}

export type Contents = Pick<Column, 'entries' | 'codes'>;

export function contentsOf(field: string, messages: readonly Fields[]): Contents {
  const places = new Map<unknown, number>();
  const entries: Entry[] = [];
  const codes = Int32Array.from(messages, (fields) => {
    const values = valuesOf(fields, field);
    const key = keyOf(values);
    const place = places.get(key) ?? entries.push({ fields, values }) - 1;
    places.set(key, place);
    return place;
  });
  return { entries, codes };
}

/** The first `deadCount` messages are the dead letters. Both parts are in the order of arrival. */
export function columnOf(field: string, messages: readonly Fields[], deadCount: number): Column {
  const { entries, codes } = contentsOf(field, messages);
  const [dead, others] = [codes.subarray(0, deadCount), codes.subarray(deadCount)];
  const all = entries.flatMap(({ values = [] }) => values.filter((value) => textOfValue(value) !== undefined));
  const isMostly = (test: (value: FieldValue) => boolean) => all.filter(test).length > all.length / 2;
  const isOfTimes = isMostly(isTime);
  const isSteady = !isOfTimes && (changesRarely(others) || turnsOver(dead, others));

  const hasIds = all.length > 1 && isMostly((value) => ID.test(textOfValue(value) ?? ''));

  const numberAt = entries.map(({ values }) => Number(numberOf(values?.[0] ?? null)));
  const numbersOf = (part: Int32Array) => Array.from(part, (code) => numberAt[code] ?? NaN).filter(Number.isFinite);
  const numbers = numberAt.filter(Number.isFinite);
  const isNarrow = leastOf(numbers) > Math.max(1_000, 0.9 * greatestOf(numbers)) && numbers.length > 1;
  return {
    field,
    entries,
    codes,
    isSteady,
    hasIds,
    isBurstId: isSteady && hasIds,
    isSerial: isOfTimes || isNarrow || movesOneWay(numbersOf(others)) || movesOneWay(numbersOf(dead)),
  };
}

/** Returns 1 for each message that meets the condition. */
export function maskOf({ entries, codes }: Contents, where: Where): Uint8Array {
  const matches = matcherOf([where]);
  const results = entries.map(({ fields }) => (matches(fields) ? 1 : 0));
  const mask = new Uint8Array(codes.length);
  for (let n = 0; n < mask.length; n += 1) mask[n] = results[codes[n] ?? 0] ?? 0;
  return mask;
}

/** Numbers the bursts, and returns that of each message. If the traffic has no bursts, each message is one. */
export function burstsOf(columns: readonly Column[], size: number, deadCount: number): Int32Array {
  const naming = columns.filter((one) => one.isBurstId || (one.isSteady && one.entries.length >= LEAST_NAMES));
  const numbers = new Map<string, number>();
  return Int32Array.from({ length: size }, (_, n) => {
    if (naming.length === 0) return n;
    const key = `${n < deadCount} ${naming.map(({ codes }) => codes[n]).join()}`;
    const number = numbers.get(key) ?? numbers.size;
    numbers.set(key, number);
    return number;
  });
}
