// Explains some dead letters: searches a sample for conditions, and then counts the letters that those select.
import { setImmediate } from 'node:timers/promises';
import { withBodies } from '../../db/destination/dead-letters/bodies.ts';
import { type Condition, conditionOf } from '../../db/destination/dead-letters/dead-letters.ts';
import { countUnknownAmong } from '../../db/destination/dead-letters/fates.ts';
import { type Extent, readExtent, sampleDead, type SampledLetter, sampleNewest, sampleRecovered } from './samples.ts';
import { scanLetters } from '../../db/destination/dead-letters/scan.ts';
import type { Pool } from '../../db/pool.ts';
import { greatestOf, leastOf, LONGEST_VALUE } from './candidates.ts';
import { explain, type Group, type Sampled } from './explain.ts';
import { type Fields, fieldsIn, isWithin } from '../../messages/fields/fields.ts';
import { viewOf } from '../../messages/fields/view.ts';
import { matcherOf } from '../../messages/fields/where.ts';
import { parseJson } from '../../messages/json.ts';
import { type Kinds, namesOfForeign } from '../../messages/message-kind.ts';

/** We add the `newest` letters, because an old backlog may fill the sample, and has no recovered letters among it. */
export const SAMPLE = { dead: 3_000, newest: 500, recovered: 2_000 };
/** Each part of the sample ends early if its letters have this many values, or take this many milliseconds. */
const BUDGET = { values: 150_000, time: 5_000 };
/** Recovered letters count from this many milliseconds before the first dead one, until as long after the last. */
const MARGIN = 60_000;
/** With more letters, the counts are estimates unless the caller asks for exact ones. */
export const MAX_COUNTED = 20_000;

export type CountedGroup = Group & { letters: number };

export interface Explanation extends Extent {
  /** The number of recovered letters in the sample. */
  recovered: number;
  /** Largest first. A letter can be in several. */
  groups: CountedGroup[];
  frequent: CountedGroup[];
  unexplained: number;
  /** The letters whose body has no fields that we can read. */
  unread: number;
  /** The letters of unknown fate, which the sample leaves out. */
  unknownFates: number;
  isEstimate: boolean;
  isInRow: boolean;
}

interface Context {
  pool: Pool;
  kinds: Kinds;
  /** Rejects the explanation once it is aborted. */
  signal: AbortSignal;
}

/** A slice would keep the whole string in memory. */
const shortened = (text: string): string => Buffer.from(text.slice(0, LONGEST_VALUE + 1)).toString();

/** Adds the fields that retries have changed to `changed`. */
async function readSample(
  letters: readonly SampledLetter[],
  isRecovered: boolean,
  changed: Set<string>,
  { pool, kinds, signal }: Context,
): Promise<Sampled[]> {
  const sample: Sampled[] = [];
  const until = performance.now() + BUDGET.time;
  let left = BUDGET.values;
  for await (const [letter, body] of withBodies(pool, letters)) {
    signal.throwIfAborted();
    if (!body) continue;
    const view = viewOf(kinds, letter, body, parseJson);
    for (const name of kinds.get(letter.kind)?.sendsBack?.changedFieldsOf(view.envelope) ?? []) changed.add(name);
    const headers = Object.entries(view.headers).filter(([name]) => !changed.has(`header.${name}`));
    const fields = fieldsIn({ ...view, headers: Object.fromEntries(headers) });
    for (const values of fields.values.values()) {
      left -= values.length;
      for (const [n, value] of values.entries())
        if (typeof value === 'string' && value.length > LONGEST_VALUE) values[n] = shortened(value);
    }
    sample.push({ fields, isRecovered, failedAt: letter.failedAt });
    if (left < 0 || performance.now() > until) break;
  }
  return sample;
}

/** Resolves with the groups that a sample shows. `dead` is the part of the sample that represents all dead letters. */
async function search(filter: Condition, letters: number, context: Context) {
  const { pool, kinds, signal } = context;
  const step = Math.max(1, Math.ceil(letters / SAMPLE.dead));
  const spread = await sampleDead(pool, filter, step);
  const ids = new Set(spread.map(({ messageId }) => messageId));
  const newest = (step > 1 ? await sampleNewest(pool, filter, SAMPLE.newest) : []).filter(
    (one) => !ids.has(one.messageId),
  );
  const times = [...spread, ...newest].map(({ failedAt }) => failedAt);
  const queues = [...new Set([...spread, ...newest].flatMap(({ queue }) => queue ?? []))];
  const period = {
    kinds: namesOfForeign(kinds),
    queues,
    from: leastOf(times) - MARGIN,
    until: greatestOf(times) + MARGIN,
  };
  const others = queues.length > 0 ? await sampleRecovered(pool, period, SAMPLE.recovered) : [];

  const changed = new Set<string>();
  const dead = await readSample(spread, false, changed, context);
  const recovered = await readSample(others, true, changed, context);
  const sample = [...dead, ...(await readSample(newest, false, changed, context)), ...recovered];
  const names = new Set(sample.flatMap(({ fields }) => [...fields.values.keys()]));
  for (const name of names)
    if (!name.startsWith('body') && [...changed].some((one) => isWithin(name, one)))
      for (const { fields } of sample) fields.values.delete(name);
  const findings = await explain(sample, () => setImmediate(undefined, { signal }));
  return { ...findings, dead, recovered: recovered.length };
}

function createCounter(groups: readonly Group[], frequent: readonly Group[]) {
  const countsOf = (some: readonly Group[]) => some.map((group) => ({ group, matches: matcherOf(group.where), n: 0 }));
  const [ofGroups, ofFrequent] = [countsOf(groups), countsOf(frequent)];
  let [explained, unread] = [0, 0];
  return {
    add(fields: Fields): void {
      const matching = ofGroups.filter(({ matches }) => matches(fields));
      if (matching.length > 0) explained += 1;
      if (!fields.isBodyRead) unread += 1;
      for (const one of [...matching, ...ofFrequent.filter(({ matches }) => matches(fields))]) one.n += 1;
    },
    /** Multiplies each count by `factor`. */
    result(factor: number) {
      const scaled = (n: number) => Math.round(n * factor);
      const counted = (some: typeof ofGroups) =>
        some.map(({ group, n }) => ({ ...group, letters: scaled(n) })).sort((a, b) => b.letters - a.letters);
      return {
        groups: counted(ofGroups),
        frequent: counted(ofFrequent),
        explained: scaled(explained),
        unread: scaled(unread),
      };
    },
  };
}

/** `counts` says whether to read all letters: `always`, `never`, or up to `MAX_COUNTED`. */
export async function explainLetters(
  filter: Condition,
  counts: 'always' | 'if few' | 'never',
  context: Context,
): Promise<Explanation> {
  const { pool, kinds, signal } = context;
  const extent = await readExtent(pool, filter);
  const { groups, frequent, dead, recovered, isInRow } = await search(filter, extent.letters, context);
  const isEstimate = counts === 'never' || (counts === 'if few' && extent.letters > MAX_COUNTED);
  const counter = createCounter(groups, frequent);
  let { letters } = extent;
  if (isEstimate) for (const { fields } of dead) counter.add(fields);
  else {
    const names = [...groups, ...frequent].flatMap(({ where }) => where.map(({ field }) => field));
    // Letters may have come and gone since we counted them.
    letters = 0;
    for await (const scanned of scanLetters(pool, filter, { kinds, where: [], readsData: true })) {
      signal.throwIfAborted();
      if (!scanned) continue;
      const [letter, body] = scanned;
      letters += 1;
      if (body) counter.add(fieldsIn(viewOf(kinds, letter, body, parseJson), names));
    }
  }
  const { explained, ...counted } = counter.result(isEstimate ? letters / Math.max(1, dead.length) : 1);
  const unknownFates = await countUnknownAmong(pool, conditionOf(filter, 1));
  return {
    ...extent,
    ...counted,
    letters,
    recovered,
    unknownFates,
    unexplained: letters - explained,
    isEstimate,
    isInRow,
  };
}
