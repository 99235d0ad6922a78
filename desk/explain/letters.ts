// Explains some dead or retrying letters: searches a sample for conditions, and then counts the letters that those select.
import { setImmediate } from 'node:timers/promises';
import { countUnknownAmong } from '../../db/destination/dead-letters/fates.ts';
import { conditionOf, type Selection } from '../../db/destination/dead-letters/selection.ts';
import type { Fields } from '../../messages/fields/fields.ts';
import { matcherOf, type Where } from '../../messages/fields/where.ts';
import { namesOfForeign } from '../../messages/message-kind.ts';
import { withoutUndefined } from '../../runtime/options.ts';
import { deployBefore } from '../deploys/onset.ts';
import { type Bindings, readBindings } from '../sample/bindings.ts';
import { type Origin, readOrigins, serviceQueueOf } from '../sample/place.ts';
import { type CurrentFields, readCurrentFields, type SearchContext } from '../search/current.ts';
import { readDeploys } from '../store/deploys.ts';
import { greatestOf, leastOf, LONGEST_VALUE } from './candidates.ts';
import { changedSinceArrival, dropFields, readChanges } from './changed-fields.ts';
import { countAmong, countJobs, countLetters, type Counts, sumOf } from './counts.ts';
import { explain, type Findings, type Group, type Sampled } from './explain.ts';
import {
  type Extent,
  readExtent,
  sampleDead,
  type SampledLetter,
  sampleEarlier,
  sampleNewest,
  sampleRecovered,
  withFields,
} from './samples.ts';

/** We add the `newest` letters, because an old backlog may fill the sample, and has no recovered letters among it. */
export const SAMPLE = { dead: 3_000, newest: 500, recovered: 2_000, earlier: 500 };
/** Each part of the sample ends early if its letters have this many values, or take this many milliseconds. */
const BUDGET = { values: 150_000, time: 5_000 };
/** Recovered letters count from this many milliseconds before the first dead one, until as long after the last. */
const MARGIN = 60_000;
/** Jobs have no stored fields. With more of them, their counts are estimates unless the caller asks for exact ones. */
export const MAX_COUNTED = 20_000;

/** `deploy` is the one just after which the group began. */
export type CountedGroup = Group & { letters: number; retrying: number; deploy?: Date | undefined };

export interface Explanation extends Extent, Pick<Findings, 'shared' | 'comparedWith' | 'isInRow'> {
  /** How many of the letters are retrying. The others are dead. */
  retrying: number;
  /** The number of recovered letters in the sample. */
  recovered: number;
  /** The number of earlier letters in the sample. */
  earlier: number;
  /** About how many letters came through the default exchange. */
  direct: number;
  /** Largest first. A letter can be in several. */
  groups: CountedGroup[];
  frequent: CountedGroup[];
  unexplained: number;
  /** The letters whose body has no fields that we can read. */
  unread: number;
  /** The letters of unknown fate, which the sample leaves out. */
  unknownFates: number;
  isEstimate: boolean;
  /** The deploy just after which the letters began. */
  deploy: Date | undefined;
  /** Whether the survey shows that we can sample the traffic from which these letters came. */
  allowsSample: boolean;
}

/** What the broker says about the queue of the letters. */
interface Surroundings {
  bindings: Bindings | undefined;
  live?: readonly Fields[] | undefined;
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

/** Reads the letters to explain, and the recovered and earlier ones. `dead` is the part that represents all selected letters. */
async function readLetters(current: CurrentFields, selection: Selection, letters: number) {
  const { pool, kinds } = current;
  const step = Math.max(1, Math.ceil(letters / SAMPLE.dead));
  const spread = await sampleDead(pool, selection, step);
  const ids = new Set(spread.map(({ messageId }) => messageId));
  const newest = (step > 1 ? await sampleNewest(pool, selection, SAMPLE.newest) : []).filter(
    (one) => !ids.has(one.messageId),
  );
  const selected = [...spread, ...newest];
  const times = selected.map(({ failedAt }) => failedAt);
  const queues = [...new Set(selected.flatMap(({ queue }) => queue ?? []))];
  const period = {
    kinds: namesOfForeign(kinds),
    queues,
    from: leastOf(times) - MARGIN,
    until: greatestOf(times) + MARGIN,
  };
  const others = queues.length > 0 ? await sampleRecovered(pool, period, SAMPLE.recovered) : [];
  const [first] = selected;
  const older =
    first?.queue && queues.length === 1
      ? await sampleEarlier(pool, { kind: first.kind, queue: first.queue, before: period.from }, SAMPLE.earlier)
      : [];
  const dead = await readSample(current, spread, false);
  return {
    dead,
    newest: await readSample(current, newest, false),
    recovered: await readSample(current, others, true),
    earlier: await readSample(current, older, false),
  };
}

const fieldsOfAll = (letters: readonly Sampled[]): Fields[] => letters.map(({ fields }) => fields);

const cameByDefaultExchange = ({ fields }: Sampled): boolean => fields.values.get('exchange')?.[0] === '';

/** Resolves with the groups that a sample of the letters shows. */
async function search(current: CurrentFields, selection: Selection, count: number, { bindings, live }: Surroundings) {
  const { dead, newest, recovered, earlier } = await readLetters(current, selection, count);
  const letters = [...dead, ...newest, ...recovered];
  const changes = await readChanges(current, [...letters, ...earlier]);

  // Neither the bindings nor a sample say anything about the messages that are published straight to the queue.
  const direct = changes.lacksRoute ? [] : dead.filter(cameByDefaultExchange);
  const usesLive = live !== undefined && live.length > 0 && direct.length <= dead.length / 2;
  const compared = usesLive && !changes.lacksRoute ? letters.filter((one) => !cameByDefaultExchange(one)) : letters;
  const changed = [...changes.fields, ...(usesLive ? changedSinceArrival(changes, fieldsOfAll(compared), live) : [])];
  dropFields([...fieldsOfAll([...letters, ...earlier]), ...(live ?? [])], changed);
  const { bound, boundKeys } = (!changes.lacksRoute && direct.length === 0 && bindings) || {};
  const evidence = {
    letters: compared,
    earlier: fieldsOfAll(earlier),
    ...(usesLive && { live }),
    ...withoutUndefined({ bound, boundKeys }),
  };
  const findings = await explain(evidence, () => setImmediate(undefined, { signal: current.signal }));
  return {
    findings,
    dead,
    recovered: recovered.length,
    earlier: earlier.length,
    direct: Math.round((direct.length * count) / Math.max(1, dead.length)),
  };
}

const largestFirst = (groups: readonly Group[], counts: Counts, retrying?: Counts['byGroup']): CountedGroup[] =>
  groups
    .map((group) => ({ ...group, letters: counts.byGroup.get(group) ?? 0, retrying: retrying?.get(group) ?? 0 }))
    .sort((a, b) => b.letters - a.letters);

/** Without `env`, an explanation does not look at the broker. */
type Context = SearchContext & { env?: NodeJS.ProcessEnv | undefined };

async function findBindings(origins: readonly Origin[], { kinds, env }: Context): Promise<Bindings | undefined> {
  const queue = env && serviceQueueOf(origins, kinds, env);
  return queue && !('reason' in queue) ? readBindings(queue) : undefined;
}

/** Resolves with the group that is the largest in a sample. This is quicker than an explanation, because it does not count all letters. */
export async function findLargestGroup(selection: Selection, context: Context): Promise<Group | undefined> {
  const { letters } = await readExtent(context.pool, selection);
  const bindings = await findBindings(await readOrigins(context.pool, selection), context);
  const { findings, dead } = await search(await readCurrentFields(context), selection, letters, { bindings });
  const { groups } = findings;
  return largestFirst(groups, countAmong(dead, { groups, frequent: [] }, dead.length))[0];
}

/** Resolves with a function that returns the deploy just after which the letters with some conditions began. */
async function readOnsets(
  { pool }: SearchContext,
  { filter }: Selection,
  origins: readonly Origin[],
  dead: readonly (Sampled & SampledLetter)[],
): Promise<(where: readonly Where[]) => Date | undefined> {
  const [queue, other] = new Set(origins.map((one) => one.queue));
  const deploys = queue && other === undefined ? await readDeploys(pool, queue) : [];
  const selectedFrom = filter?.died_from === undefined ? undefined : Date.parse(filter.died_from);
  return (where) => {
    if (deploys.length === 0) return undefined;
    const matches = matcherOf(where);
    const failures = dead.flatMap(({ fields, beganAt }) => (matches(fields) ? beganAt : [])).sort((a, b) => a - b);
    const deploy = deployBefore(deploys, failures, selectedFrom);
    return deploy === undefined ? undefined : new Date(deploy);
  };
}

export async function explainLetters(
  selection: Selection,
  isExact: boolean,
  context: Context,
  live?: readonly Fields[],
): Promise<Explanation> {
  const { pool } = context;
  const current = await readCurrentFields(context);
  const [extent, origins] = await Promise.all([readExtent(pool, selection), readOrigins(pool, selection)]);
  const bindings = await findBindings(origins, context);
  const { findings, dead, ...compared } = await search(current, selection, extent.letters, { bindings, live });
  const { jobs, retrying, retryingByGroup, ...ofLetters } = await countLetters(current, selection, findings);
  const isEstimate = !isExact && jobs > MAX_COUNTED;
  const sampledJobs = dead.filter(({ queue }) => queue === null);
  const ofJobs =
    isEstimate || jobs === 0 ? countAmong(sampledJobs, findings, jobs) : await countJobs(context, selection, findings);
  const counts = sumOf(ofLetters, ofJobs);
  const onsetOf = await readOnsets(context, selection, origins, dead);
  const { groups, frequent, shared, comparedWith, isInRow } = findings;
  return {
    ...extent,
    ...compared,
    ...{ retrying, shared, comparedWith, isInRow, isEstimate },
    // Letters may have come and gone since we read the extent.
    letters: counts.letters,
    groups: largestFirst(groups, counts, retryingByGroup).map((group) => ({ ...group, deploy: onsetOf(group.where) })),
    frequent: largestFirst(frequent, counts, retryingByGroup),
    unexplained: counts.letters - counts.explained,
    unread: counts.unread,
    unknownFates: await countUnknownAmong(pool, conditionOf(selection, 1)),
    deploy: onsetOf([]),
    allowsSample: bindings?.allowsSample === true && compared.direct <= counts.letters / 2,
  };
}
