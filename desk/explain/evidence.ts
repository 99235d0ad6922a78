// Tests whether some dead letters could share a condition by chance. The letters are numbered in the order of their first failure, and a
// run is a sequence of dead letters without a recovered one between them. During an outage, all letters in a long run die, and they share
// invoice numbers and times. Two rules keep such values from looking like a cause. We only compare a condition with the letters that
// recovered between its first and its last dead letter, and a long run weighs no more than a few usual runs.

/** A run of dead letters counts for at most this many times the median run. */
const RUN_CAP = 3;
/** A condition needs at least this many dead letters, this weight, and this many recovered letters to compare them with. */
const LEAST = { letters: 5, weight: 3, recovered: 5 };
/** A condition must be this many times more frequent among the dead letters. */
const CONTRAST = 20;

export const MIN_GROUP = LEAST.letters;
export const MAX_GROUPS = 8;

export interface Tally {
  /** The total weight of the unexplained dead letters that meet the condition. */
  weight: number;
  letters: number;
  /** The number of recovered letters from the same period that meet the condition. */
  recovered: number;
  /** The condition's share of the unexplained dead letters, minus its share of the recovered letters. */
  lift: number;
  /** The natural logarithm of the probability that chance splits the letters like this. It is 0 if the condition is too weak to test. */
  logChance: number;
}

/** Splits the dead letters into runs, which the recovered letters separate. Two recovered letters in succession have an empty run between them. */
export function runsOf(isRecovered: readonly boolean[], isOpen: (letter: number) => boolean): number[][] {
  const runs: number[][] = [[]];
  for (const [letter, recovered] of isRecovered.entries())
    if (recovered) runs.push([]);
    else if (isOpen(letter)) runs.at(-1)?.push(letter);
  const hasLetters = (run: number[]) => run.length > 0;
  return runs.slice(runs.findIndex(hasLetters), runs.findLastIndex(hasLetters) + 1);
}

function runningTotals(values: Iterable<number>): Float64Array {
  let total = 0;
  return Float64Array.from([0, ...values], (value) => (total += value));
}

/** A scale weighs conditions against the recovered letters. `open` has the dead letters that no group has explained yet. */
export function createScale(isRecovered: readonly boolean[], open: ReadonlySet<number>) {
  const runs = runsOf(isRecovered, (letter) => open.has(letter));
  const median = runs.map(({ length }) => length).sort((a, b) => a - b)[Math.floor((runs.length - 1) / 2)] ?? 0;
  const cap = Math.max(1, RUN_CAP * median);
  const weights = new Float64Array(isRecovered.length);
  for (const run of runs) for (const letter of run) weights[letter] = Math.min(1, cap / run.length);
  const weightBefore = runningTotals(weights);
  const recoveredBefore = runningTotals(isRecovered.map(Number));
  const logFactorials = runningTotals(isRecovered.map((_, n) => Math.log(n + 1)));
  const between = (totals: Float64Array, first: number, last: number) => (totals[last + 1] ?? 0) - (totals[first] ?? 0);
  const [allWeight, allRecovered] = [weightBefore.at(-1) ?? 0, recoveredBefore.at(-1) ?? 0];

  const logChoose = (n: number, k: number) =>
    (logFactorials[n] ?? 0) - (logFactorials[k] ?? 0) - (logFactorials[n - k] ?? 0);

  /** Applies Fisher's exact test. The first term of its sum is the largest, because the condition is more frequent among the dead letters. */
  function logChanceOf(dead: number, ofDead: number, recovered: number, ofRecovered: number): number {
    const matching = dead + recovered;
    const termOf = (k: number) => logChoose(ofDead, k) + logChoose(ofRecovered, matching - k);
    let sum = 0;
    for (let k = dead; k <= Math.min(ofDead, matching); k += 1) sum += Math.exp(termOf(k) - termOf(dead));
    return termOf(dead) + Math.log(sum) - logChoose(ofDead + ofRecovered, matching);
  }

  /** `members` are the letters that have a condition, in ascending order. */
  function weigh(members: readonly number[]): Tally {
    let [weight, letters, first, last] = [0, 0, -1, -1];
    let [recovered, recoveredSinceFirst, recoveredEver] = [0, 0, 0];
    for (const letter of members) {
      const own = weights[letter] ?? 0;
      if (own > 0) {
        weight += own;
        letters += 1;
        if (first < 0) first = letter;
        last = letter;
        recovered = recoveredSinceFirst;
      } else if (isRecovered[letter]) {
        recoveredEver += 1;
        if (first >= 0) recoveredSinceFirst += 1;
      }
    }
    const tally = { weight, letters, recovered, lift: weight / allWeight - recoveredEver / allRecovered, logChance: 0 };
    if (letters < LEAST.letters || Math.round(weight) < LEAST.weight) return tally;
    const [ofDead, ofRecovered] = [between(weightBefore, first, last), between(recoveredBefore, first, last)];
    if (ofRecovered < LEAST.recovered || (recovered / ofRecovered) * CONTRAST > weight / ofDead) return tally;
    const dead = Math.round(weight);
    return { ...tally, logChance: logChanceOf(dead, Math.max(dead, Math.round(ofDead)), recovered, ofRecovered) };
  }

  return {
    weigh,
    weightOf: (letter: number): number => weights[letter] ?? 0,
    /** Whether enough letters have recovered in the period of the unexplained ones. */
    canCompare: runs.length > LEAST.recovered,
  };
}

export type Scale = ReturnType<typeof createScale>;
