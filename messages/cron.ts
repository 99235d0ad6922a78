// Computes the times of a schedule, in epoch milliseconds.
import { Cron } from 'croner';
import { textOf } from './failure.ts';
import type { Schedule } from './message-kind.ts';

type Times = Omit<Schedule, 'data'>;

export const timesOf = ({ cron, timeZone = 'UTC' }: Times) => ({ cron, timeZone });

/** Returns the first time after `after`, or Infinity if there is none. */
export function nextTime(times: Times, after: number): number {
  // `sloppyRanges` allows steps such as 0/5, which other job queues accept.
  const cron = new Cron(times.cron, { timezone: timesOf(times).timeZone, mode: '5-or-6-parts', sloppyRanges: true });
  return cron.nextRun(new Date(after))?.getTime() ?? Infinity;
}

/** Returns the last time after `after` and up to `until`. It bisects with `nextTime`, so that both agree when the clocks change. */
export function latestTime(times: Times, after: number, until: number): number | undefined {
  let latest: number | undefined;
  for (let from = after, end = until; from < end; from = Math.floor(((latest ?? after) + end) / 2)) {
    const next = nextTime(times, from);
    if (next <= until) latest = next;
    else end = from;
  }
  return latest;
}

/** Where a schedule stands. Its expression applies after `since`, and `nextAt` is the earliest time that has no run. */
export interface Standing {
  cron: string;
  timeZone: string;
  since: number;
  nextAt: number;
}

/** Returns the latest time up to `until` that has no run. */
export const dueTime = (stored: Standing, until: number): number | undefined =>
  stored.nextAt > until
    ? undefined
    : (latestTime(stored, Math.max(stored.nextAt, stored.since), until) ?? stored.nextAt);

/** The longer a time has waited for the previous run, the less often we check whether that has ended. */
export const recheckDelay = (waited: number, longest: number): number => Math.min(longest, 200 + waited / 10);

export function faultOfTimes(
  { cron, timeZone = 'UTC' }: Record<string, unknown>,
  name = 'schedule',
): string | undefined {
  if (!isTimeZone(timeZone))
    return `${name}.timeZone must be a name such as 'Europe/Lisbon', and not "${textOf(timeZone)}"`;
  const expected = `${name}.cron must have five fields, such as '0 3 * * *', or six with the seconds first`;
  // Croner would read a text with a colon as a single date.
  if (typeof cron !== 'string' || cron.includes(':')) return expected;
  try {
    if (nextTime({ cron, timeZone }, Date.now()) < Infinity) return undefined;
    return `${name}.cron "${cron}" is never due. Check its day and month`;
  } catch (error) {
    return `${expected}. "${cron}" is invalid: ${textOf(error).replace(/^.*CronPattern: /, '')}`;
  }
}

function isTimeZone(timeZone: unknown): timeZone is string {
  try {
    return typeof timeZone === 'string' && Boolean(new Intl.DateTimeFormat('en', { timeZone }));
  } catch {
    return false;
  }
}
