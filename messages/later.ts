// Parses and validates the due time of a scheduled message.
import { isDuration, parseDuration, parseTime } from '../runtime/configuration.ts';
import { BodyError } from './body.ts';
import { MAX_TIME_AHEAD } from './failure.ts';

/**
 * When a job is due. Set `delay` or `at`, but not both. Without either, the job is due at once.
 *
 * A job normally starts within a second of its time, by the clock of your database. Sending its key again does not change the time, so
 * cancel the job first. A redrive ignores the time.
 */
export interface When {
  /** How long the job waits, such as `'30s'`, `'2h'` or `'3d'`, up to a year. It counts from the call, by the clock of the sending process. */
  delay?: string | undefined;
  /**
   * The time at which the job is due, up to a year ahead. A string needs a time zone, as in `2027-03-01T09:00:00+01:00`. A time in the past
   * means at once.
   */
  at?: Date | string | undefined;
}

/** Returns the due time, or undefined if neither `delay` nor `at` is set. Throws a `BodyError` if either is invalid. */
export function timeOf({ delay, at }: When, now = Date.now()): Date | undefined {
  if (delay !== undefined && at !== undefined) throw new BodyError('delay and at are both set. Give only one of them');
  const time = delay !== undefined ? now + millisecondsOf(delay) : at !== undefined ? readTime('at', at) : undefined;
  return time === undefined ? undefined : withinAYear(delay === undefined ? 'at' : 'delay', time, now);
}

/** Parses a due time that is at most a year ahead. If it is invalid, throws a `BodyError` that names the given field. */
export const timeIn = (field: string, given: unknown, now = Date.now()): Date =>
  withinAYear(field, readTime(field, given), now);

function withinAYear(field: string, time: number, now: number): Date {
  if (time - now > MAX_TIME_AHEAD) throw new BodyError(`${field} is more than a year ahead. Choose an earlier time`);
  // Clamp to the epoch, because PostgreSQL cannot store JavaScript's earliest dates.
  return new Date(Math.max(0, time));
}

function millisecondsOf(delay: unknown): number {
  if (typeof delay === 'string' && isDuration(delay)) return parseDuration(delay);
  throw new BodyError('delay must be a duration such as 30s, 15m, 2h or 3d');
}

function readTime(field: string, given: unknown): number {
  const time = given instanceof Date ? given.getTime() : typeof given === 'string' ? parseTime(given) : NaN;
  if (!Number.isNaN(time)) return time;
  throw new BodyError(`${field} must be a valid date and time with a time zone, such as 2027-03-01T09:00:00Z`);
}
