// Finds the few conditions that distinguish dead letters from recovered ones, whose retry has succeeded. A letter with faulty content never
// recovers, so the condition that describes the fault is frequent among the dead letters, and absent among the recovered ones.
import type { Fields } from '../../messages/fields/fields.ts';
import { type Where, writeWhere } from '../../messages/fields/where.ts';
import {
  conditionsOn,
  costOf,
  LOG_CHANCE_PER_COST,
  mostCommonFields,
  greatestOf,
  leastOf,
  numbersIn,
  rangesBeyond,
  roundestBetween,
} from './candidates.ts';
import { type Contents, contentsOf, maskOf } from './columns.ts';
import { createScale, MAX_GROUPS, MIN_GROUP, type Scale, type Tally } from './evidence.ts';

/** The highest probability that one search reports a coincidence as a cause. */
const RISK = 0.005;
/** We combine this many of the most promising conditions into pairs, and then extend this many pairs with a third one. */
const COMBINED = { singles: 40, pairs: 8 };

interface Letter {
  fields: Fields;
  isRecovered: boolean;
}

interface Candidate extends Tally {
  where: Where[];
  /** The numbers of the letters that match, in ascending order. */
  members: number[];
}

const byEvidence = (a: Candidate, b: Candidate): number =>
  a.logChance - b.logChance + (costOf(a.where) - costOf(b.where)) * LOG_CHANCE_PER_COST;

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
function createTable(letters: readonly Letter[]) {
  const isRecovered = letters.map((letter) => letter.isRecovered);
  const all = [...letters.keys()];
  const messages = letters.map(({ fields }) => fields);
  const known = new Map<string, number[]>();
  const contents = new Map<string, Contents>();
  function findMembers(where: Where): number[] {
    const ofField = contents.get(where.field) ?? contentsOf(where.field, messages);
    contents.set(where.field, ofField);
    const mask = maskOf(ofField, where);
    return all.filter((n) => mask[n] === 1);
  }
  function membersOfOne(where: Where): number[] {
    const key = writeWhere(where);
    const members = known.get(key) ?? findMembers(where);
    known.set(key, members);
    return members;
  }
  return {
    isRecovered,
    all,
    fields: mostCommonFields(messages),
    membersOf: (where: readonly Where[]) => where.map(membersOfOne).reduce(common, all),
    fieldsOf: (members: readonly number[]) => members.map((n) => messages[n]).filter((fields) => fields !== undefined),
    recoveredAmong: (members: readonly number[]) => members.filter((n) => isRecovered[n]),
  };
}
type Table = ReturnType<typeof createTable>;

const weightedOf = (table: Table, members: readonly number[], weightOf: (letter: number) => number) =>
  table.fieldsOf(members).map((fields, n) => ({ fields, weight: weightOf(members[n] ?? 0) }));

/** Keeps the cheapest of the candidates that select the same letters, and returns those with the greatest lift. */
function promising(candidates: readonly Candidate[], limit: number): Candidate[] {
  const distinct = new Map<string, Candidate>();
  for (const one of candidates.toSorted((a, b) => costOf(b.where) - costOf(a.where)))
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
function tidied(table: Table, found: readonly Candidate[]): Where[][] {
  const needed = new Set(found);
  const onlyIn = (group: Candidate) => {
    const others = new Set([...needed].flatMap((one) => (one === group ? [] : one.members)));
    return group.members.filter((letter) => !table.isRecovered[letter] && !others.has(letter));
  };
  for (const group of found) if (onlyIn(group).length === 0) needed.delete(group);
  return [...needed].map((group) => tightened(table, group.where, onlyIn(group)));
}

/** The letters are in the order of their first failure. Resolves with the conditions of each group. */
export async function compareWithRecovered(
  letters: readonly Letter[],
  pause: () => Promise<unknown>,
): Promise<Where[][]> {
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
  return tidied(table, found);
}
