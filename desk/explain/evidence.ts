// Weighs whether some dead letters could have a condition in common by chance. Letters are numbered in the order of their first failure.
//
// An outage kills a row of letters, which share invoice numbers and times. Two rules keep it from looking like a cause. A condition is only
// compared with the letters that recovered between its first and its last dead letter. And a long row of dead letters, with no recovered one
// in it, weighs no more than a few usual rows.

/** A row of dead letters counts for at most this many times the median row. */
const ROW_CAP = 3;
/** With less than this, even a perfect split is not evidence. */
const LEAST = { letters: 5, weight: 3, recovered: 5 };
/** A condition must be this many times more frequent among the dead letters. */
const CONTRAST = 20;

export const MIN_GROUP = LEAST.letters;

export interface Tally {
  /** The weight of the open letters that have the condition. */
  weight: number;
  letters: number;
  /** The recovered letters of the same period that have it. */
  recovered: number;
  /** Its share of the open letters, minus its share of the recovered ones. */
  lift: number;
  /** The natural logarithm of the probability that chance splits the letters like this. It is 0 if the condition is too weak to test. */
  logChance: number;
}

/** Splits the dead letters into rows, which the recovered letters separate. Two recovered letters in succession have an empty row between them. */
export function rowsOf(isRecovered: readonly boolean[], isOpen: (letter: number) => boolean): number[][] {
  const rows: number[][] = [[]];
  for (const [letter, recovered] of isRecovered.entries())
    if (recovered) rows.push([]);
    else if (isOpen(letter)) rows.at(-1)?.push(letter);
  const hasLetters = (row: number[]) => row.length > 0;
  return rows.slice(rows.findIndex(hasLetters), rows.findLastIndex(hasLetters) + 1);
}

function runningTotals(values: Iterable<number>): Float64Array {
  let total = 0;
  return Float64Array.from([0, ...values], (value) => (total += value));
}

/** `open` has the dead letters that no group has explained yet. */
export function createScale(isRecovered: readonly boolean[], open: ReadonlySet<number>) {
  const rows = rowsOf(isRecovered, (letter) => open.has(letter));
  const median = rows.map(({ length }) => length).sort((a, b) => a - b)[Math.floor((rows.length - 1) / 2)] ?? 0;
  const cap = Math.max(1, ROW_CAP * median);
  const weights = new Float64Array(isRecovered.length);
  for (const row of rows) for (const letter of row) weights[letter] = Math.min(1, cap / row.length);
  const weightBefore = runningTotals(weights);
  const recoveredBefore = runningTotals(isRecovered.map(Number));
  const logFactorials = runningTotals(isRecovered.map((_, n) => Math.log(n + 1)));
  const between = (totals: Float64Array, first: number, last: number) => (totals[last + 1] ?? 0) - (totals[first] ?? 0);
  const [allWeight, allRecovered] = [weightBefore.at(-1) ?? 0, recoveredBefore.at(-1) ?? 0];

  const logChoose = (n: number, k: number) =>
    (logFactorials[n] ?? 0) - (logFactorials[k] ?? 0) - (logFactorials[n - k] ?? 0);

  /** Fisher's exact test. The first term of its sum is the largest, because the condition is more frequent among the dead. */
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
    /** Whether enough letters have recovered among the open ones. */
    canCompare: rows.length > LEAST.recovered,
  };
}

export type Scale = ReturnType<typeof createScale>;
