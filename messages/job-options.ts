// Validates the options that decide when a kind's messages run, for how long, and what happens if they die.
import { faultOfDuration, isDuration, parseDuration } from '../runtime/configuration.ts';
import { faultOfOptions, isSynchronous } from '../runtime/options.ts';
import { fieldsOf } from './body.ts';
import { faultOfTimes } from './cron.ts';
import type { AnyKind } from './message-kind.ts';

/** JavaScript callers can pass anything. */
type Unchecked = Partial<Record<keyof AnyKind, unknown>>;

/** Returns the first error. */
export const faultOfJobOptions = (kind: Unchecked): string | undefined =>
  [faultOfSchedule, faultOfPriority, faultOfDebounce, faultOfUnique, faultOfStoreDead, faultOfTimeout]
    .map((check) => check(kind))
    .find((fault) => fault !== undefined);

function faultOfSchedule(kind: Unchecked): string | undefined {
  const { schedule } = kind;
  if (schedule === undefined) return undefined;
  const other = (['ordered', 'group', 'priority', 'debounce', 'unique'] as const).find((name) => kind[name]);
  if (other)
    return `the runs of a schedule form their own group and run one at a time. Remove ${other}, or move schedule to a kind that sends this one as a follow-up`;
  return faultOfOptions('schedule', schedule, ['cron', 'timeZone', 'data']) ?? faultOfTimes(fieldsOf(schedule));
}

function faultOfPriority({ priority, ordered }: Unchecked): string | undefined {
  if (priority === undefined) return undefined;
  if (!isSynchronous(priority))
    return 'priority must be a synchronous function, such as priority: (job) => (job.isUrgent ? 1 : 0)';
  return ordered ? 'priority would let messages overtake each other. Remove priority, or ordered' : undefined;
}

function faultOfDebounce({ debounce, ordered }: Unchecked): string | undefined {
  if (debounce === undefined) return undefined;
  const { key, wait, maxWait = wait } = fieldsOf(debounce);
  const fault =
    faultOfOptions('debounce', debounce, ['key', 'wait', 'maxWait']) ??
    faultOfTime('debounce.wait', wait, '0s', '1y') ??
    faultOfTime('debounce.maxWait', maxWait, '0s', '1y');
  if (fault !== undefined) return fault;
  if (!isSynchronous(key)) return 'debounce.key must be a synchronous function, such as key: (page) => page.id';
  if (parseDuration(String(maxWait)) < parseDuration(String(wait)))
    return 'debounce.maxWait must be at least as long as debounce.wait';
  return ordered ? 'debounce would let messages overtake each other. Remove debounce, or ordered' : undefined;
}

function faultOfUnique({ unique, debounce, ordered }: Unchecked): string | undefined {
  if (unique === undefined) return undefined;
  if (!isSynchronous(unique)) return 'unique must be a synchronous function, such as unique: (job) => job.tenant';
  if (debounce !== undefined)
    return 'unique keeps the first message of a key, and debounce the last. Remove one of them';
  return ordered ? 'unique would drop messages of an ordered group. Remove unique, or ordered' : undefined;
}

const faultOfStoreDead = ({ storeDead }: Unchecked): string | undefined =>
  storeDead === undefined || typeof storeDead === 'function' ? undefined : 'storeDead must be a function';

function faultOfTimeout({ timeout }: Unchecked): string | undefined {
  return timeout === undefined ? undefined : faultOfTime('timeout', timeout, '1ms', '48h');
}

/** Returns a kind's own timeout in milliseconds. */
export const timeoutOf = (kind: AnyKind | undefined): number | undefined =>
  kind?.timeout === undefined ? undefined : parseDuration(kind.timeout);

function faultOfTime(path: string, given: unknown, shortest: string, longest: string): string | undefined {
  if (typeof given !== 'string' || !isDuration(given)) return `${path} must be a duration such as '5s', '10m' or '2h'`;
  const fault = faultOfDuration(given, shortest, longest);
  return fault && `${path} ${fault}`;
}
