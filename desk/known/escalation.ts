// Decides how many new letters a known cause may get before it speaks up again.

export interface Rate {
  letters: number;
  seconds: number;
}

const UNITS = { m: 60, h: 3_600, d: 86_400 };

/** Reads a rate such as `20/h`. Returns undefined for any other text. */
export function readRate(text: string): Rate | undefined {
  const [, letters, unit] = /^([1-9]\d{0,5})\/([mhd])$/.exec(text) ?? [];
  return letters === undefined ? undefined : { letters: Number(letters), seconds: UNITS[unit as keyof typeof UNITS] };
}

export const writeRate = ({ letters, seconds }: Rate): string =>
  `${letters}/${Object.entries(UNITS).find(([, length]) => length === seconds)?.[0] ?? `${seconds}s`}`;

/** A cause escalates when it gets letters this many times faster than its average. */
export const ESCALATION_FACTOR = 10;
/** Up to this many letters are never an escalation, however rare their cause has been. */
export const FEW_LETTERS = 20;
/** Some causes come in bursts. A new burst only escalates if it is more than this many times the largest earlier one. */
const BURST_FACTOR = 2;

/** Returns the largest number of times within `length` milliseconds. The times must be sorted. */
function mostWithin(times: readonly number[], length: number): number {
  let [most, first] = [0, 0];
  for (const [last, time] of times.entries()) {
    while (time - (times[first] ?? time) >= length) first += 1;
    most = Math.max(most, last - first + 1);
  }
  return most;
}

/** `usualRate` is in letters per hour. */
export interface Baseline {
  usualRate: number;
  limits: readonly Rate[];
}

/** The limit for a minute notices a flood early, and that for an hour a slow rise. The times must be sorted. */
const defaultLimits = (usualRate: number, times: readonly number[]): Rate[] =>
  [UNITS.m, UNITS.h].map((seconds) => {
    const tenfold = Math.ceil((ESCALATION_FACTOR * usualRate * seconds) / UNITS.h);
    return { letters: Math.max(FEW_LETTERS, tenfold, BURST_FACTOR * mostWithin(times, seconds * 1_000)), seconds };
  });

/**
 * Derives the default limits from the times at which a cause's letters have died, in epoch milliseconds. The rate so far is their average
 * per hour since the first, over at least an hour.
 */
export function limitsAfter(deaths: readonly number[], now: number): Baseline {
  const times = deaths.toSorted((a, b) => a - b);
  const hours = Math.max(1, (now - (times[0] ?? now)) / 1_000 / UNITS.h);
  const usualRate = times.length / hours;
  return { usualRate, limits: defaultLimits(usualRate, times) };
}

/**
 * Returns the default limits of a cause that is added again. We don't measure its rate again, because a flood would then raise the limits
 * above itself. If an operator has replaced the two default limits with their own one, we derive them from the usual rate alone.
 */
export function limitsOfRenewal({ usualRate, limits }: Baseline): Baseline {
  const areDefault = limits.length > 1;
  return { usualRate, limits: areDefault ? limits : defaultLimits(usualRate, []) };
}
