/** What happens to the messages of the soak run, and what counts as growth. */
import { medianBy } from '../result.ts';

/** A prime number, so that every fate occurs in every group. */
export const GROUPS = 997;

export function fateOf(n: number): 'stored' | 'retried' | 'redriven' | 'discarded' {
  if (n % 200 === 1) return 'redriven';
  if (n % 200 === 102) return 'discarded';
  return n % 20 === 3 ? 'retried' : 'stored';
}

export const hasFollowUp = (n: number): boolean => n % 2 === 1;

/** The medians of the three thirds of a series. */
export function thirdsOf(series: readonly number[]): [number, number, number] {
  const median = (n: number) => medianBy(thirdOf(series, n), (value) => value) ?? 0;
  return [median(0), median(1), median(2)];
}

const thirdOf = (series: readonly number[], n: number) =>
  series.slice(Math.round((series.length * n) / 3), Math.round((series.length * (n + 1)) / 3));

/**
 * Compares the last third of a series with the second, because the stores fill up in the first. Without retention, it is two thirds higher.
 * A size that comes and goes, such as that of a queue, does not count as growing. `slack` is a difference that is too small to matter.
 */
export function keepsGrowing(series: readonly number[], slack: number): boolean {
  const [, second, last] = thirdsOf(series);
  return last > second * 1.25 + slack && Math.min(...thirdOf(series, 2)) > second;
}
