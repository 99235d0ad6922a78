// Finds the few conditions that the dead letters have in common, and that other messages lack. The best evidence is traffic: the letters
// whose retry has succeeded, or a live sample. Without either, the bindings and the earlier letters can still rule values in or out.
import type { Fields } from '../../messages/fields/fields.ts';
import { matcherOf, type Where } from '../../messages/fields/where.ts';
import { createScale, MAX_GROUPS, MIN_GROUP, runsOf } from './evidence.ts';
import { valueOfBurst } from './one-burst.ts';
import { compareWithRecovered } from './with-recovered.ts';
import { compareWithSample } from './with-sample.ts';
import { type Hints, hintsOn, shareOf } from './without-traffic.ts';

export interface Sampled {
  fields: Fields;
  isRecovered: boolean;
  /** Orders the letters by their first failure. */
  failedAt: number;
}

export interface Evidence {
  /** The dead or retrying letters, and the recovered ones. */
  letters: readonly Sampled[];
  /** A sample of the queue's live traffic, in the order of arrival. It includes the messages that go on to fail. */
  live?: readonly Fields[];
  /** Letters of the same queue from before these. They have failed, too, and maybe of the same cause. */
  earlier?: readonly Fields[];
  /** The conditions that the bindings force on every message of the queue. */
  bound?: readonly Where[];
  /** The keys or topic patterns of the queue's bindings, if we know all of them. */
  boundKeys?: readonly string[];
}

export type Basis = 'recovered' | 'sample' | 'earlier' | 'bindings';

export interface Group {
  where: Where[];
  /** How many recovered letters match, too. */
  recovered: number;
  /** How many messages of the live sample match. */
  sampled: number;
  /** The evidence that the group rests on. A frequent value has none. */
  basis?: Basis;
}

export interface Findings {
  /** The conditions that are too strong to be a coincidence. */
  groups: Group[];
  /** Notable values of the unexplained letters, the most telling first. We only list them if we have no traffic to compare them with. */
  frequent: Group[];
  /** The values that all letters have, without any evidence that they matter. */
  shared: Where[];
  /** The evidence that we have used. */
  comparedWith: Basis[];
  /** Whether most unexplained letters failed in one run, while others recovered before or after it. That suggests an outage. */
  isInRow: boolean;
}

/** One run counts as an outage if it has at least this many letters, and this share of the unexplained ones. */
const OUTAGE = { letters: 20, share: 0.5 };
/** The shares of a run and of the other messages that may have the value of a single burst. A sample may include that burst again. */
const BURST = { recovered: { least: 0.9, most: 0 }, sample: { least: 1, most: 0.2 } };
const NO_HINTS: Hints = { groups: [], frequent: [], shared: [] };

type Named = Required<Pick<Group, 'where' | 'basis'>>;

const fieldsOf = (letters: readonly Sampled[]): Fields[] => letters.map(({ fields }) => fields);
const recoveredOf = (letters: readonly Sampled[]): Fields[] => fieldsOf(letters.filter((one) => one.isRecovered));
const deadOf = (letters: readonly Sampled[]): Fields[] => fieldsOf(letters.filter((one) => !one.isRecovered));

/** Describes the dead letters that none of the groups selects. */
function restOf(letters: readonly Sampled[], groups: readonly Named[]) {
  const matchers = groups.map(({ where }) => matcherOf(where));
  const isOpen = ({ fields, isRecovered }: Sampled) => !isRecovered && !matchers.some((matches) => matches(fields));
  const open = new Set(letters.flatMap((letter, n) => (isOpen(letter) ? n : [])));
  const isRecovered = letters.map((letter) => letter.isRecovered);
  const [longest = []] = runsOf(isRecovered, (letter) => open.has(letter)).sort((a, b) => b.length - a.length);
  const fieldsAt = (numbers: Iterable<number>) => [...numbers].flatMap((n) => letters[n]?.fields ?? []);
  return {
    open: fieldsAt(open),
    run: fieldsAt(longest),
    isInRow: longest.length >= Math.max(OUTAGE.letters, OUTAGE.share * open.size),
    canCompare: createScale(isRecovered, open).canCompare,
  };
}

/** Returns the letters that recovered between the first and the last dead letter of a group. */
function recoveredDuring(letters: readonly Sampled[], where: readonly Where[]): Fields[] {
  const matches = matcherOf(where);
  const isMember = ({ fields, isRecovered }: Sampled) => !isRecovered && matches(fields);
  return recoveredOf(letters.slice(letters.findIndex(isMember), letters.findLastIndex(isMember)));
}

/** Compares with both sorts of traffic, and takes the answer that explains more letters. */
async function compare(letters: readonly Sampled[], live: readonly Fields[], pause: () => Promise<unknown>) {
  const named = (basis: Basis) => (where: Where[]) => ({ where, basis });
  const byRecovered = (await compareWithRecovered(letters, pause)).map(named('recovered'));
  if (live.length < MIN_GROUP) return byRecovered;
  const dead = deadOf(letters);
  // If the letters that recovered meanwhile meet a condition about as often as the dead ones, the traffic has only changed since.
  const isDrift = (where: Where[]) => {
    const recovered = recoveredDuring(letters, where);
    return recovered.length >= MIN_GROUP && shareOf(where, recovered) > shareOf(where, dead) / 2;
  };
  const bySample = (await compareWithSample(dead, live, pause)).filter((where) => !isDrift(where)).map(named('sample'));
  const lead = restOf(letters, byRecovered).open.length - restOf(letters, bySample).open.length;
  if (lead !== 0) return lead > 0 ? bySample : byRecovered;
  // Of two answers that explain as much, the one from more messages is the more precise.
  return live.length > letters.length - dead.length ? bySample : byRecovered;
}

function findBurst(letters: readonly Sampled[], live: readonly Fields[], groups: readonly Named[]): Named[] {
  const { open, run, isInRow } = restOf(letters, groups);
  const isEverything = groups.length === 0 && run.length === open.length && run.length >= MIN_GROUP;
  if (groups.length >= MAX_GROUPS || !(isInRow || isEverything)) return [];
  const recovered = recoveredOf(letters);
  const basis = recovered.length >= OUTAGE.letters ? 'recovered' : 'sample';
  const where = valueOfBurst(run, basis === 'recovered' ? recovered : live, BURST[basis]);
  return where ? [{ where: [where], basis }] : [];
}

/** Awaits `pause` before each round, because a round can block the event loop for a tenth of a second. */
export async function explain(evidence: Evidence, pause: () => Promise<unknown>): Promise<Findings> {
  const { live = [], earlier = [], bound = [], boundKeys = [] } = evidence;
  const letters = evidence.letters.toSorted((a, b) => a.failedAt - b.failedAt);
  const recovered = recoveredOf(letters);
  const compared = await compare(letters, live, pause);
  await pause();
  const found = [...compared, ...findBurst(letters, live, compared)];

  const { open, canCompare } = restOf(letters, found);
  const needsHints = !canCompare && open.length >= (found.length > 0 ? MIN_GROUP : 2);
  const hints = needsHints ? hintsOn(open, { earlier, traffic: [...recovered, ...live], bound, boundKeys }) : NO_HINTS;
  // A hint that only holds for the rest of the letters is too weak for a group.
  const groups = found.length > 0 ? found : hints.groups;
  const counted = (where: Where[]): Group => ({
    where,
    recovered: recoveredDuring(letters, where).filter(matcherOf(where)).length,
    sampled: live.filter(matcherOf(where)).length,
  });
  const isUsed: [Basis, boolean][] = [
    ['recovered', recovered.length > 0],
    ['sample', live.length >= MIN_GROUP],
    ['earlier', needsHints && earlier.length > 0],
    ['bindings', needsHints && bound.length + boundKeys.length > 0],
  ];
  return {
    groups: groups.map(({ where, basis }) => ({ ...counted(where), basis })),
    frequent: hints.frequent.map((where) => counted([where])),
    shared: found.length > 0 ? [] : hints.shared,
    comparedWith: isUsed.flatMap(([basis, isSo]) => (isSo ? basis : [])),
    isInRow: recovered.length > 0 && restOf(letters, groups).isInRow,
  };
}
