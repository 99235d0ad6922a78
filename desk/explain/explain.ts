// Finds the few conditions that distinguish dead letters from recovered ones, whose retry has succeeded. We never see the healthy traffic
// of a queue, so the recovered letters serve as a sample of it. A letter with faulty content never recovers, so the condition that
// describes the fault is frequent among the dead letters, and absent among the recovered ones.
import { isPlain } from '../../messages/failure.ts';
import type { Fields } from '../../messages/fields/fields.ts';
import { matcherOf, type Where, writeWhere } from '../../messages/fields/where.ts';
import {
  conditionsOn,
  countBy,
  greatestOf,
  leastOf,
  numbersIn,
  rangesBeyond,
  roundestBetween,
  textOfValue,
} from './candidates.ts';
import { createScale, MIN_GROUP, runsOf, type Scale, type Tally } from './evidence.ts';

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

export const MAX_GROUPS = 8;
/** The highest probability that one search reports a coincidence as a cause. */
const RISK = 0.005;
/** We look at this many of the most common fields. */
const MAX_FIELDS = 100;
/** We combine this many of the most promising conditions into pairs, and then extend this many pairs with a third one. */
const COMBINED = { singles: 40, pairs: 8 };
const FREQUENT = { all: 8, perField: 2 };
/** If conditions fit about equally well, the one with the lowest cost is the easiest to read. */
const COSTS = { '=': 1, ':': 1.2, '<': 1.4, '>=': 1.4, '<=': 1.4, '>': 1.4, '~': 2, '!=': 2 };
const LOG_CHANCE_PER_COST = Math.log(10);

interface Candidate extends Tally {
  where: Where[];
  /** The numbers of the letters that match, in ascending order. */
  members: number[];
}

const costOf = ({ where }: Candidate): number =>
  where.reduce((sum, { field, operator }) => sum + COSTS[operator] + field.length / 10_000, 0);
const byEvidence = (a: Candidate, b: Candidate): number =>
  a.logChance - b.logChance + (costOf(a) - costOf(b)) * LOG_CHANCE_PER_COST;

function mostCommonFields(letters: readonly Sampled[]): string[] {
  const counts = new Map<string, number>();
  for (const { fields } of letters)
    for (const name of fields.values.keys()) counts.set(name, (counts.get(name) ?? 0) + 1);
  const names = [...counts].filter(([name]) => isPlain(name)).sort(([, a], [, b]) => b - a);
  return names.slice(0, MAX_FIELDS).map(([name]) => name);
}

function common(a: readonly number[], b: readonly number[]): number[] {
  const both: number[] = [];
  let place = 0;
  for (const letter of a) {
    while ((b[place] ?? Infinity) < letter) place += 1;
    if (b[place] === letter) both.push(letter);
  }
  return both;
}

/** Holds the letters in their order, and remembers which of them match a condition. */
function createTable(sample: readonly Sampled[]) {
  const letters = sample.toSorted((a, b) => a.failedAt - b.failedAt);
  const isRecovered = letters.map((letter) => letter.isRecovered);
  const all = [...letters.keys()];
  const known = new Map<string, number[]>();
  function membersOfOne(where: Where): number[] {
    const [key, matches] = [writeWhere(where), matcherOf([where])];
    const members = known.get(key) ?? all.filter((n) => letters[n] && matches(letters[n].fields));
    known.set(key, members);
    return members;
  }
  return {
    isRecovered,
    all,
    fields: mostCommonFields(letters),
    membersOf: (where: readonly Where[]) => where.map(membersOfOne).reduce(common, all),
    fieldsOf: (members: readonly number[]) => members.flatMap((n) => letters[n]?.fields ?? []),
    recoveredAmong: (members: readonly number[]) => members.filter((n) => isRecovered[n]),
  };
}
type Table = ReturnType<typeof createTable>;

const weightedOf = (table: Table, members: readonly number[], weightOf: (letter: number) => number) =>
  table.fieldsOf(members).map((fields, n) => ({ fields, weight: weightOf(members[n] ?? 0) }));

/** Keeps the cheapest of the candidates that select the same letters, and returns those with the greatest lift. */
function promising(candidates: readonly Candidate[], limit: number): Candidate[] {
  const distinct = new Map<string, Candidate>();
  for (const one of candidates.toSorted((a, b) => costOf(b) - costOf(a)))
    if (one.letters >= MIN_GROUP && one.lift > 0) distinct.set(`${one.letters} ${one.weight} ${one.lift}`, one);
  return [...distinct.values()].sort((a, b) => b.lift - a.lift).slice(0, limit);
}

/** Tries conditions singly, in pairs and in threes, and returns the one that is least likely to be chance. */
function findGroup(table: Table, open: ReadonlySet<number>, scale: Scale): Candidate | undefined {
  const candidateOf = (where: Where[], members: number[]): Candidate => ({ where, members, ...scale.weigh(members) });
  const dead = weightedOf(table, [...open], scale.weightOf);
  const recovered = table.fieldsOf(table.recoveredAmong(table.all));
  const ofFields = table.fields.map((field) => conditionsOn(field, dead, recovered));
  const singles = ofFields.flatMap(({ proposed }) => proposed.map((one) => candidateOf([one], table.membersOf([one]))));
  const parts = promising(singles, COMBINED.singles);

  function extended(base: Candidate, others: readonly Candidate[]): Candidate[] {
    return others.map(({ where, members }) => candidateOf([...base.where, ...where], common(base.members, members)));
  }
  /** Adds a range to a condition, because a limit may only apply to some letters, such as the amounts in one currency. */
  function limited(base: Candidate): Candidate[] {
    const ownDead = table.fieldsOf(base.members.filter((letter) => open.has(letter)));
    const ownRecovered = table.fieldsOf(table.recoveredAmong(base.members));
    const ranges = table.fields.flatMap((field) => rangesBeyond(field, ownDead, ownRecovered));
    return ranges.map((range) => candidateOf([...base.where, range], common(base.members, table.membersOf([range]))));
  }
  const pairs = [
    ...parts.flatMap((base, n) => extended(base, parts.slice(n + 1))),
    ...parts.slice(0, COMBINED.pairs).flatMap(limited),
  ];
  const triples = promising(pairs, COMBINED.pairs).flatMap((base) => extended(base, parts));

  // The more conditions we could have tried, the more evidence each one needs. This is the Bonferroni correction.
  const isTelling = ({ letters, members }: Candidate) => letters >= MIN_GROUP && members.length < table.all.length;
  const untried = ofFields.reduce((sum, { proposed, possible }) => sum + possible - proposed.length, 0);
  const tried = untried + singles.filter(isTelling).length;
  const significant = [singles, pairs, triples].flatMap((candidates, n) => {
    const combinations = Math.max(1, tried ** (n + 1) / ([1, 2, 6][n] ?? 1));
    return candidates.filter(({ logChance }) => logChance < Math.log(RISK / combinations));
  });
  return significant.sort(byEvidence)[0];
}

/** Moves the bound of each range close to the letters that only this group explains, so that it does not also select letters of other groups. */
function tightened(table: Table, where: readonly Where[], own: readonly number[]): Where[] {
  return where.map((one) => {
    if (one.operator !== '>=' && one.operator !== '<') return one;
    const bound = Number(one.value);
    const around = numbersIn(table.fieldsOf(table.membersOf(where.filter((other) => other !== one))), one.field);
    // An array may have several numbers, of which only the most extreme one has to match.
    const extremeOf = one.operator === '>=' ? greatestOf : leastOf;
    const extremes = table.fieldsOf(own).map((fields) => extremeOf(numbersIn([fields], one.field)));
    const edge = one.operator === '>=' ? leastOf(extremes) : greatestOf(extremes);
    const [low, high] =
      one.operator === '>='
        ? [greatestOf(around.filter((number) => number < edge)), edge]
        : [edge, leastOf(around.filter((number) => number > edge))];
    const isInGap = bound > low && bound <= high;
    return isInGap || !Number.isFinite(high - low) ? one : { ...one, value: String(roundestBetween(low, high)) };
  });
}

/** Drops the groups that later ones have made unnecessary, and tightens the others. */
function tidied(table: Table, found: readonly Candidate[]): Group[] {
  const needed = new Set(found);
  const onlyIn = (group: Candidate) => {
    const others = new Set([...needed].flatMap((one) => (one === group ? [] : one.members)));
    return group.members.filter((letter) => !table.isRecovered[letter] && !others.has(letter));
  };
  for (const group of found) if (onlyIn(group).length === 0) needed.delete(group);
  const isDead = (letter: number) => !table.isRecovered[letter];
  return [...needed].map((group) => {
    const where = tightened(table, group.where, onlyIn(group));
    const members = table.membersOf(where);
    const period = members.slice(members.findIndex(isDead), members.findLastIndex(isDead));
    return { where, recovered: table.recoveredAmong(period).length, sampled: 0, basis: 'recovered' };
  });
}

/** These properties describe the transport, and are the same for most messages. */
const OF_TRANSPORT = ['delivery_mode', 'content_type', 'content_encoding', 'exchange'];

function frequentValues(table: Table, open: ReadonlySet<number>): Group[] {
  const dead = weightedOf(table, [...open], () => 1);
  const counts = table.fields.flatMap((field) =>
    countBy(dead, { field, operator: '=' }, (value) => [textOfValue(value)])
      .filter(({ letters }) => letters > 1 && !(letters === open.size && OF_TRANSPORT.includes(field)))
      .slice(0, FREQUENT.perField)
      .map(({ where, letters }) => ({ where: [where], letters })),
  );
  const allRecovered = Math.max(1, table.recoveredAmong(table.all).length);
  return counts
    .map(({ where, letters }) => {
      const recovered = table.recoveredAmong(table.membersOf(where)).length;
      return { where, recovered, lift: letters / open.size - recovered / allRecovered };
    })
    .filter(({ lift }) => lift > 0)
    .sort((a, b) => b.lift - a.lift)
    .slice(0, FREQUENT.all)
    .map(({ where, recovered }) => ({ where, recovered, sampled: 0 }));
}

/** One run counts as an outage if it has at least this many letters, and this share of the unexplained ones. */
const OUTAGE = { letters: 20, share: 0.5 };

/** Awaits `pause` before each round, because a round can block the event loop for a tenth of a second. */
export async function explain({ letters }: Evidence, pause: () => Promise<unknown>): Promise<Findings> {
  const table = createTable(letters);
  const open = new Set(table.all.filter((letter) => !table.isRecovered[letter]));
  const found: Candidate[] = [];
  let scale = createScale(table.isRecovered, open);
  while (found.length < MAX_GROUPS && open.size >= MIN_GROUP && scale.canCompare) {
    await pause();
    const group = findGroup(table, open, scale);
    if (!group) break;
    found.push(group);
    for (const letter of group.members) open.delete(letter);
    scale = createScale(table.isRecovered, open);
  }
  const runs = runsOf(table.isRecovered, (letter) => open.has(letter));
  const longest = greatestOf(runs.map(({ length }) => length));
  const hasRecovered = table.isRecovered.includes(true);
  return {
    groups: tidied(table, found),
    frequent: scale.canCompare || (found.length > 0 && open.size < MIN_GROUP) ? [] : frequentValues(table, open),
    shared: [],
    comparedWith: hasRecovered ? ['recovered'] : [],
    isInRow: hasRecovered && longest >= Math.max(OUTAGE.letters, OUTAGE.share * open.size),
  };
}
