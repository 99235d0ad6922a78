// Proposes the conditions on one field that may distinguish dead letters from a sample of the traffic.
import { isPlain } from '../../messages/failure.ts';
import type { FieldValue } from '../../messages/fields/fields.ts';
import { numberOf, type Where } from '../../messages/fields/where.ts';
import { IDENTIFIER, roundestBetween, specialCharactersOf, testsOf, textOfValue } from './candidates.ts';
import { type Column, isTime } from './columns.ts';
import { type Cells, type Contrast, logChoose, surpriseOf } from './contrast.ts';

/** We propose this many conditions of each sort for a field. */
const PER_SORT = 3;
/** A set of failing values has at most this many. */
const LARGEST_SET = 6;
/** A part of a text must occur in this many different values. Otherwise, the values themselves tell the operator more. */
const LEAST_TEXTS = 5;
/** We look for parts in this many of a field's values, and only use this much of a word. */
const PARTS = { texts: 400, tried: 24, length: 24 };
/** Publishers generate these, so their parts say when a message was sent, and not what it contains. */
const GENERATED = /^(message_id|correlation_id|reply_to)$|trace/i;

export interface Proposal {
  /** A message has to meet one of these. Several are the values of a set. */
  anyOf: Where[];
  /** The logarithm of the number of ways in which we could have fitted this proposal to the letters. */
  freedom: number;
}

interface Count {
  dead: number;
  live: number;
  /** The number of different values among the dead letters. */
  texts: number;
}

interface Weighted extends Count {
  values: readonly FieldValue[];
}

function weightedEntries({ entries, codes }: Column, { deadRows, liveRows, weights }: Contrast): Weighted[] {
  const sumsOf = (rows: Int32Array) => {
    const sums = new Float64Array(entries.length);
    for (const row of rows) sums[codes[row] ?? 0] = (sums[codes[row] ?? 0] ?? 0) + (weights[row] ?? 0);
    return sums;
  };
  const [inDead, inLive] = [sumsOf(deadRows), sumsOf(liveRows)];
  const weighted: Weighted[] = [];
  for (const [n, { values }] of entries.entries()) {
    const [dead = 0, live = 0] = [inDead[n], inLive[n]];
    if (values && dead + live > 0) weighted.push({ values, dead, live, texts: dead > 0 ? 1 : 0 });
  }
  return weighted;
}

function tally<Key>(entries: readonly Weighted[], keysOf: (values: readonly FieldValue[]) => (Key | undefined)[]) {
  const counts = new Map<Key, Count>();
  for (const { values, dead, live, texts } of entries) {
    const keys = keysOf(values);
    for (const key of keys.length > 1 ? new Set(keys) : keys) {
      if (key === undefined) continue;
      const count = counts.get(key) ?? { dead: 0, live: 0, texts: 0 };
      count.dead += dead;
      count.live += live;
      count.texts += texts;
      counts.set(key, count);
    }
  }
  return [...counts].map(([key, { dead, live, texts }]) => ({ key, dead, live, texts }));
}

/** Returns the words and letters of a text, and the beginnings of a code. */
function partsOf(value: FieldValue, hasCodes: boolean): string[] {
  if (typeof value !== 'string' || isTime(value)) return [];
  const words = (value.match(/@[\p{L}.-]+|\p{L}{2,}| {2}/gu) ?? []).map((word) => word.slice(0, PARTS.length));
  const beginnings = hasCodes && /^\w+$/.test(value) ? [2, 3, 4].map((length) => value.slice(0, length)) : [];
  return [...words, ...beginnings, ...(value.match(/[a-z]/gi) ?? [])];
}

/** Counts the parts that are most frequent among the dead letters, and those that the most frequent sampled texts lack. */
function countParts(entries: readonly Weighted[], hasCodes: boolean) {
  const heaviest = (side: 'dead' | 'live') =>
    entries
      .filter((entry) => entry[side] > 0)
      .sort((a, b) => b[side] - a[side])
      .slice(0, PARTS.texts);
  const tallyOf = (some: Weighted[]) => tally(some, (values) => values.flatMap((value) => partsOf(value, hasCodes)));
  const ofDead = tallyOf(heaviest('dead')).filter(({ key, texts }) => texts >= LEAST_TEXTS && isPlain(key));
  if (ofDead.length === 0) return [];
  const usual = new Map(tallyOf(heaviest('live')).map(({ key, live }) => [key, live]));
  const promiseOf = ({ key, dead }: (typeof ofDead)[number]) => dead ** 2 / (1 + (usual.get(key) ?? 0));
  const parts = ofDead
    .sort((a, b) => promiseOf(b) - promiseOf(a))
    .slice(0, PARTS.tried)
    .map(({ key }) => key);
  return tally(entries, (values) =>
    parts.filter((part) => values.some((value) => typeof value === 'string' && value.includes(part))),
  );
}

/** A time is no cause, unless its year is far from the usual one, as 1970 is. */
function countOddYears(entries: readonly Weighted[]) {
  const yearOf = (value: FieldValue) =>
    typeof value === 'string' ? /^\d{4}-(?=\d\d-\d\d)/.exec(value)?.[0] : undefined;
  const years = tally(entries, (values) => values.map(yearOf));
  const [usual] = years.toSorted((a, b) => b.live - a.live);
  return years.filter(({ key }) => usual && Math.abs(parseInt(key, 10) - parseInt(usual.key, 10)) > 1);
}

/** Finds the bound that separates best. Of the numbers in an array, only the most extreme one has to be beyond it. */
function bestBound(entries: readonly Weighted[], sign: 1 | -1, cellsOf: Contrast['cellsOf']): number | undefined {
  const steps = tally(entries, (values) => {
    const numbers = values.map((value) => sign * Number(numberOf(value))).filter(Number.isFinite);
    return numbers.length > 0 ? [numbers.reduce((a, b) => Math.max(a, b))] : [];
  }).sort((a, b) => b.key - a.key);
  let [dead, live, most] = [0, 0, 0];
  let best: [inside: number, outside: number] | undefined;
  for (const [n, step] of steps.entries()) {
    dead += step.dead;
    live += step.live;
    const next = steps[n + 1];
    const surprise = next && step.dead > 0 ? surpriseOf(cellsOf(dead, live)) : 0;
    if (next && surprise > most) [most, best] = [surprise, [sign * step.key, sign * next.key]];
  }
  return best && roundestBetween(Math.min(...best), Math.max(...best));
}

/** Proposes the sets of the two, three or more values that are most in excess among the dead letters. */
function setsOf(ranked: readonly (Count & { key: string })[], all: number, field: string): Proposal[] {
  const values = ranked.slice(0, LARGEST_SET).map(({ key }): Where => ({ field, operator: '=', value: key }));
  return values.slice(1).map((_, n) => ({ anyOf: values.slice(0, n + 2), freedom: logChoose(all, n + 2) }));
}

/** `possible` has the weight of the dead letters for each condition that could have stood out, whether we propose it or not. */
export function proposalsOn(column: Column, contrast: Contrast): { proposals: Proposal[]; possible: number[] } {
  const { field, isBurstId, isSerial } = column;
  const entries = weightedEntries(column, contrast);
  const proposals: Proposal[] = [];
  const possible: number[] = [];
  const propose = (operator: Where['operator'], value: string, freedom = 0) =>
    proposals.push({ anyOf: [{ field, operator, value }], freedom });
  const varies = ({ otherDead, otherLive }: Cells) => otherDead + otherLive > 1e-6;

  /** Proposes the most surprising keys, and returns all that are in excess among the dead letters. */
  function proposeBest(operator: Where['operator'], counts: readonly (Count & { key: string })[]) {
    const weighed = counts
      .filter(({ dead }) => dead > 0)
      .map((count) => ({ count, cells: contrast.cellsOf(count.dead, count.live) }))
      .filter(({ cells }) => varies(cells));
    for (const { count } of weighed) possible.push(count.dead);
    const ranked = weighed
      .map(({ count, cells }) => ({ count, surprise: surpriseOf(cells) }))
      .filter(({ surprise }) => surprise > 0)
      .sort((a, b) => b.surprise - a.surprise)
      .map(({ count }) => count);
    for (const { key } of ranked.slice(0, PER_SORT)) propose(operator, key);
    return ranked;
  }

  proposeBest(
    ':',
    tally(entries, (values) => (values.length > 0 ? ['present', ...values.flatMap(testsOf)] : ['missing'])),
  );
  const texts = tally(entries, (values) => values.map(textOfValue));
  const inExcess = proposeBest(
    '=',
    texts.filter(({ key }) => !isTime(key)),
  );
  proposeBest('~', countOddYears(entries));
  if (GENERATED.test(field)) return { proposals, possible };

  const isCategory = !isBurstId && !isSerial;
  proposeBest(
    '~',
    tally(entries, (values) => values.flatMap(specialCharactersOf)),
  );
  proposeBest('~', countParts(entries, isCategory));
  if (!isCategory) return { proposals, possible };

  const [usual] = texts.toSorted((a, b) => b.live - a.live);
  const hasUsual = usual !== undefined && usual.live > contrast.cellsOf(0, usual.live).otherLive;
  if (hasUsual && inExcess.length > 2) propose('!=', usual.key);
  // If many values fail and the usual one never does, the others would probably fail, too.
  const isSpread =
    inExcess.length >= LARGEST_SET && inExcess.every(({ dead }) => dead < contrast.cellsOf(dead, 0).otherDead);
  const failsUnlessUsual = hasUsual && usual.dead === 0 && isSpread;
  if (!failsUnlessUsual) proposals.push(...setsOf(inExcess, texts.length, field));
  if (IDENTIFIER.test(field)) return { proposals, possible };
  for (const [operator, sign] of [
    ['>=', 1],
    ['<', -1],
  ] as const) {
    const bound = bestBound(entries, sign, contrast.cellsOf);
    if (bound !== undefined) propose(operator, String(bound), bound === 0 ? 0 : Math.log(4));
  }
  return { proposals, possible };
}
