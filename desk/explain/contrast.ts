// Tests whether a condition is more frequent among dead letters than in a sample of all traffic. The sample includes the messages that go
// on to fail, so a cause may well be frequent in it. What counts is the odds ratio, which estimates how many times more often a message
// fails with the condition than without it.

/** The dead letters and the sampled messages that meet a condition, and those that don't. They are weighted, and so need not be integers. */
export interface Cells {
  dead: number;
  otherDead: number;
  live: number;
  otherLive: number;
}

/** How alike the messages of a burst are. With 1, a burst counts as a single message. */
export interface Likeness {
  /** We assume this where the data does not tell. */
  assumed: number;
  /** A few bursts can seem to differ less than they do, so we never estimate less than this. */
  least: number;
}

/** We rank all conditions with this likeness. */
const USUAL_LIKENESS = 0.25;
/** No burst counts as smaller than this part of the average. Dead letters lie further apart, because most messages succeed. */
const LEAST_SPAN = { dead: 1 / 3, live: 1 };
/** The assumed likeness counts for this much variance. */
const PRIOR_VARIANCE = 1;

/** Applies Stirling's series, after a shift that makes it exact enough for small numbers. */
function logFactorial(n: number): number {
  const x = n + 3;
  return (x + 0.5) * Math.log(x) - x + Math.log(2 * Math.PI) / 2 + 1 / (12 * x) - Math.log(x * (n + 2) * (n + 1));
}

export const logChoose = (n: number, k: number): number => logFactorial(n) - logFactorial(k) - logFactorial(n - k);

/** Returns minus the logarithm of the hypergeometric probability, or 0 unless the condition is more frequent among the dead letters. */
export function surpriseOf({ dead, otherDead, live, otherLive }: Cells): number {
  if (dead * otherLive <= live * otherDead) return 0;
  const all = dead + otherDead + live + otherLive;
  return logChoose(all, dead + live) - logChoose(dead + otherDead, dead) - logChoose(live + otherLive, live);
}

/** What a sample lacks may still occur, so this errs on the low side. */
export const oddsRatioOf = ({ dead, otherDead, live, otherLive }: Cells): number =>
  (dead * otherLive) / (Math.max(live, 0.5) * (otherDead + 1));

/** Compares the messages with the numbers in `rows`. Those below `deadCount` are dead letters. */
export function createContrast(bursts: Int32Array, deadCount: number, rows: Int32Array) {
  const sizes = new Int32Array(bursts.length);
  const present: [dead: number[], live: number[]] = [[], []];
  for (const row of rows) {
    const burst = bursts[row] ?? 0;
    if (sizes[burst] === 0) present[row < deadCount ? 0 : 1].push(burst);
    sizes[burst] = (sizes[burst] ?? 0) + 1;
  }
  const deadRows = rows.filter((row) => row < deadCount);
  const liveRows = rows.subarray(deadRows.length);
  // Small bursts often come in a series, such as the corrections after a stock count, so they count as parts of a larger one.
  const spans = new Float64Array(bursts.length);
  for (const [side, part] of present.entries())
    for (const burst of part)
      spans[burst] = Math.max(
        sizes[burst] ?? 0,
        (side === 0 ? LEAST_SPAN.dead * deadRows.length : LEAST_SPAN.live * liveRows.length) / part.length,
      );
  const weightOf = (burst: number, likeness: number): number => 1 / (1 + ((spans[burst] ?? 1) - 1) * likeness);
  const weights = new Float64Array(bursts.length);
  const totals = { dead: 0, live: 0 };
  for (const row of rows) {
    weights[row] = weightOf(bursts[row] ?? 0, USUAL_LIKENESS);
    totals[row < deadCount ? 'dead' : 'live'] += weights[row] ?? 0;
  }

  const cellsOf = (dead: number, live: number): Cells => ({
    dead,
    otherDead: Math.max(0, totals.dead - dead),
    live,
    otherLive: Math.max(0, totals.live - live),
  });

  function weightIn(part: Int32Array, mask: Uint8Array): number {
    let sum = 0;
    for (const row of part) if (mask[row]) sum += weights[row] ?? 0;
    return sum;
  }

  /** Estimates the intraclass correlation: the part of the condition's variance that lies between bursts. */
  function likenessOf(hits: Int32Array, { assumed, least }: Likeness): number {
    let [total, within] = [0, 0];
    for (const part of present) {
      let [messages, matching] = [0, 0];
      for (const burst of part) {
        const [size = 0, hit = 0] = [sizes[burst], hits[burst]];
        if (size < 2) continue;
        messages += size;
        matching += hit;
        within += (hit * (size - hit)) / (size - 1);
      }
      if (messages > 0) total += (matching * (messages - matching)) / (messages - 1);
    }
    return Math.max(least, (total - within + PRIOR_VARIANCE * assumed) / (total + PRIOR_VARIANCE));
  }

  /** Counts independent observations: a burst counts the less, the more its messages agree on this condition. */
  function observe(mask: Uint8Array, likeness: Likeness) {
    const hits = new Int32Array(bursts.length);
    for (const row of rows) if (mask[row]) hits[bursts[row] ?? 0] = (hits[bursts[row] ?? 0] ?? 0) + 1;
    const sumOf = (part: readonly number[], countOf: (burst: number) => number, alike: number) =>
      part.reduce((sum, burst) => sum + countOf(burst) * weightOf(burst, alike), 0);
    const hitsOf = (burst: number) => hits[burst] ?? 0;
    const missesOf = (burst: number) => (sizes[burst] ?? 0) - hitsOf(burst);
    const [dead, live] = present;
    const cellsAt = (alike: number): Cells => ({
      dead: sumOf(dead, hitsOf, alike),
      otherDead: sumOf(dead, missesOf, alike),
      live: sumOf(live, hitsOf, alike),
      otherLive: sumOf(live, missesOf, alike),
    });
    return {
      independent: cellsAt(likenessOf(hits, likeness)),
      counted: cellsAt(0),
      bursts: dead.filter(hitsOf).length,
      /** How often the sample changes from messages that meet the condition to one that does not. */
      gaps: liveRows.filter((row, n) => !mask[row] && mask[liveRows[n - 1] ?? -1] !== 0).length,
    };
  }

  return {
    rows,
    deadRows,
    liveRows,
    weights,
    cellsOf,
    observe,
    /** Weighs all conditions alike, so that we can rank them. */
    weigh: (mask: Uint8Array): Cells => cellsOf(weightIn(deadRows, mask), weightIn(liveRows, mask)),
  };
}

export type Contrast = ReturnType<typeof createContrast>;
