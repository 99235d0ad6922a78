// Explains some dead letters: searches a sample for conditions, and then counts the letters that those select.
import { setImmediate } from 'node:timers/promises';
import { countUnknownAmong } from '../../db/destination/dead-letters/fates.ts';
import { conditionOf, type Selection } from '../../db/destination/dead-letters/selection.ts';
import { namesOfForeign } from '../../messages/message-kind.ts';
import { type CurrentFields, readCurrentFields, type SearchContext } from '../search/current.ts';
import { greatestOf, leastOf, LONGEST_VALUE } from './candidates.ts';
import { dropChangedFields } from './changed-fields.ts';
import { countAmong, countJobs, countLetters, type Counts, sumOf } from './counts.ts';
import { explain, type Group, type Sampled } from './explain.ts';
import {
  type Extent,
  readExtent,
  sampleDead,
  type SampledLetter,
  sampleNewest,
  sampleRecovered,
  withFields,
} from './samples.ts';

/** We add the `newest` letters, because an old backlog may fill the sample, and has no recovered letters among it. */
export const SAMPLE = { dead: 3_000, newest: 500, recovered: 2_000 };
/** Each part of the sample ends early if its letters have this many values, or take this many milliseconds. */
const BUDGET = { values: 150_000, time: 5_000 };
/** Recovered letters count from this many milliseconds before the first dead one, until as long after the last. */
const MARGIN = 60_000;
/** Jobs have no stored fields. With more of them, their counts are estimates unless the caller asks for exact ones. */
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

/** A slice would keep the whole string in memory. */
const shortened = (text: string): string => Buffer.from(text.slice(0, LONGEST_VALUE + 1)).toString();

async function readSample(
  current: CurrentFields,
  letters: readonly SampledLetter[],
  isRecovered: boolean,
): Promise<(Sampled & SampledLetter)[]> {
  const sample: (Sampled & SampledLetter)[] = [];
  let until: number | undefined;
  let left = BUDGET.values;
  for await (const [letter, fields] of withFields(current, letters)) {
    // The time for rebuilding outdated fields does not count.
    until ??= performance.now() + BUDGET.time;
    for (const values of fields.values.values()) {
      left -= values.length;
      for (const [n, value] of values.entries())
        if (typeof value === 'string' && value.length > LONGEST_VALUE) values[n] = shortened(value);
    }
    sample.push({ ...letter, fields, isRecovered });
    if (left < 0 || performance.now() > until) break;
  }
  return sample;
}

/** Resolves with the groups that a sample shows. `dead` is the part of the sample that represents all dead letters. */
async function search(current: CurrentFields, selection: Selection, letters: number) {
  const { pool, kinds, signal } = current;
  const step = Math.max(1, Math.ceil(letters / SAMPLE.dead));
  const spread = await sampleDead(pool, selection, step);
  const ids = new Set(spread.map(({ messageId }) => messageId));
  const newest = (step > 1 ? await sampleNewest(pool, selection, SAMPLE.newest) : []).filter(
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

  const dead = await readSample(current, spread, false);
  const recovered = await readSample(current, others, true);
  const sample = [...dead, ...(await readSample(current, newest, false)), ...recovered];
  await dropChangedFields(current, sample);
  const findings = await explain({ letters: sample }, () => setImmediate(undefined, { signal }));
  return { ...findings, dead, recovered: recovered.length };
}

const largestFirst = (groups: readonly Group[], counts: Counts): CountedGroup[] =>
  groups.map((group) => ({ ...group, letters: counts.byGroup.get(group) ?? 0 })).sort((a, b) => b.letters - a.letters);

/** Resolves with the group that is the largest in a sample. This is quicker than an explanation, because it does not count all letters. */
export async function findLargestGroup(selection: Selection, context: SearchContext): Promise<Group | undefined> {
  const { letters } = await readExtent(context.pool, selection);
  const { groups, dead } = await search(await readCurrentFields(context), selection, letters);
  return largestFirst(groups, countAmong(dead, { groups, frequent: [] }, dead.length))[0];
}

export async function explainLetters(
  selection: Selection,
  isExact: boolean,
  context: SearchContext,
): Promise<Explanation> {
  const { pool } = context;
  const current = await readCurrentFields(context);
  const extent = await readExtent(pool, selection);
  const { dead, recovered, ...findings } = await search(current, selection, extent.letters);
  const { jobs, ...ofLetters } = await countLetters(current, selection, findings);
  const isEstimate = !isExact && jobs > MAX_COUNTED;
  const sampledJobs = dead.filter(({ queue }) => queue === null);
  const ofJobs =
    isEstimate || jobs === 0 ? countAmong(sampledJobs, findings, jobs) : await countJobs(context, selection, findings);
  const counts = sumOf(ofLetters, ofJobs);
  return {
    ...extent,
    // Letters may have come and gone since we read the extent.
    letters: counts.letters,
    recovered,
    groups: largestFirst(findings.groups, counts),
    frequent: largestFirst(findings.frequent, counts),
    unexplained: counts.letters - counts.explained,
    unread: counts.unread,
    unknownFates: await countUnknownAmong(pool, conditionOf(selection, 1)),
    isEstimate,
    isInRow: findings.isInRow,
  };
}
