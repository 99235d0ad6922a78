import { inspect } from 'node:util';
import { isDuration, parseDuration, parseTime } from '../runtime/configuration.ts';
import { checkArguments, NAME } from '../runtime/arguments.ts';
import { recognizeAcrossCopies } from '../runtime/copies.ts';
import { CAUSED_BY, describeError, describeStack, isError } from '../runtime/errors.ts';

/**
 * Why an attempt has failed:
 *
 * - `transient`: the handler threw an ordinary error, or timed out. Only these failures are retried.
 * - `invalid_message`: the data is invalid, or your code threw an `InvalidMessageError`.
 * - `refused_by_endput`: the result cannot be stored, for example because the kind's `table` rejects the row.
 * - `consumer_crashed`: the job has repeatedly crashed its consumer.
 * - `canceled` and `erased`: the job was canceled or erased.
 */
export type FailureKind =
  'transient' | 'invalid_message' | 'refused_by_endput' | 'consumer_crashed' | 'canceled' | 'erased';

/** The error of a failed attempt. */
export interface Failure {
  /** Why the attempt has failed. */
  kind: FailureKind;
  /** The text of the error and its causes, cut to 1,000 characters. */
  message: string;
  /** The stack traces of the error and its causes, cut to 4,000 characters. Only set in the process that ran the handler. */
  stack?: string;
}

/** An error that skips stack trace capture. The trace is never used, and capturing it would be the most expensive part of a failed attempt. */
class StacklessError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message, options);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/**
 * Throw this from a handler, a step or `store` if a retry cannot help. The job becomes a dead letter at once.
 *
 * `sendIn`, a handler's `send` and a publisher also fail with this error if the data or the options of a job are invalid.
 *
 * @example
 * ```ts
 * import { defineKind, InvalidMessageError, Type } from 'order-ingestion/client';
 *
 * export const welcome = defineKind({
 *   name: 'welcome',
 *   data: Type.Object({ to: Type.String() }),
 *   handle: async ({ to }) => {
 *     if (to.endsWith('.invalid')) throw new InvalidMessageError('this address cannot get mail');
 *     await mailer.send({ to, subject: 'Welcome' });
 *   },
 * });
 * ```
 */
export class InvalidMessageError extends StacklessError {
  readonly code = 'INVALID_MESSAGE';
  override readonly name = 'InvalidMessageError';
}
recognizeAcrossCopies(InvalidMessageError, 'InvalidMessageError');

/**
 * A failure that may pass. If a handler throws it, the job is retried as after any other error.
 *
 * A publisher rejects with this error after its `timeout`. The message may have been sent, so repeat the call with the same key.
 *
 * @example
 * ```ts
 * import { TransientError } from 'order-ingestion/client';
 *
 * const response = await fetch('https://api.example.com/reports');
 * if (!response.ok) throw new TransientError(`the service answered with ${response.status}`);
 * ```
 */
export class TransientError extends StacklessError {
  readonly code = 'TRANSIENT';
  override readonly name = 'TransientError';
}
recognizeAcrossCopies(TransientError, 'TransientError');

/** Thrown when a handler or step returns a value that cannot be stored. Not retried, because a retry would only repeat the side effects. */
export class InvalidResultError extends StacklessError {
  readonly code = 'INVALID_RESULT';
  override readonly name = 'InvalidResultError';
}

/** Throws if a user callback returned an error instead of throwing it. Otherwise the call would count as a success. */
export function refuseError(returned: unknown, by: string): void {
  if (isError(returned))
    throw new InvalidResultError(`${by} returned an error instead of throwing it`, { cause: returned });
}

/** The options of {@link RetryLater} and {@link Unavailable}. They also take the `cause` of an ordinary error. */
export interface HoldOptions extends ErrorOptions {
  /**
   * With `'group'`, the job's whole group waits, while other groups continue. Use it if only one tenant's service is down. After the wait,
   * one job of the group tries again, and the others follow unless it asks for another hold. A job without a group waits alone.
   *
   * The hold applies to all consumers, survives restarts and takes no slots. Running handlers finish. An operator can end it with
   * `order-ingestion groups release`.
   *
   * @defaultValue `RetryLater` delays only its own job, and `Unavailable` holds the whole lane.
   */
  scope?: 'group' | undefined;
}

function scopeOf(options: HoldOptions | undefined): HoldOptions['scope'] {
  const scope: unknown = options?.scope;
  if (scope === undefined || scope === 'group') return scope;
  throw new RangeError(`scope must be 'group' or left out, and not ${inspect(scope)}`);
}

/**
 * Throw this from a handler to choose when the job is tried again, for example after an HTTP 429 response. The attempt counts as failed, so
 * the job becomes a dead letter if it was the last one.
 *
 * @example
 * ```ts
 * import { RetryLater } from 'order-ingestion/client';
 *
 * const response = await fetch('https://api.example.com/reports');
 * if (response.status === 429) throw new RetryLater(response.headers.get('retry-after') ?? '30s');
 * ```
 */
export class RetryLater extends StacklessError {
  readonly code = 'RETRY_LATER';
  override readonly name = 'RetryLater';
  /** The time until the next attempt, in milliseconds. */
  readonly delay: number;
  /** `'group'` if the job's whole group waits. */
  readonly scope: HoldOptions['scope'];

  /**
   * `delay` is a duration such as `'30s'`, a number of seconds such as `'120'`, or a time: a `Date`, an HTTP date, ISO 8601 with a time
   * zone, or a Unix timestamp. Any other string causes a `RangeError`. A delay of more than a year is shortened to a year.
   */
  constructor(delay: string | Date, message?: string, options?: HoldOptions);
  /** Takes options without a text for the error, as in `new RetryLater('1m', { scope: 'group' })`. */
  constructor(delay: string | Date, options: HoldOptions);
  constructor(delay: string | Date, second?: string | HoldOptions, third?: HoldOptions) {
    const text = delay instanceof Date ? delay.toISOString() : delay;
    const [message = `the handler asked for another attempt after ${text}`, options] =
      typeof second === 'object' ? [undefined, second] : [second, third];
    const wanted = parseRetryAfter(text);
    if (wanted === undefined)
      throw new RangeError(
        `the delay "${text}" is not a duration or a time: give RetryLater a text such as 30s, 1 hour or 2027-03-01T09:00:00Z, or a Date`,
      );
    super(wanted > MAX_TIME_AHEAD ? `${message} (shortened to a year, the longest delay)` : message, options);
    this.delay = Math.min(MAX_TIME_AHEAD, wanted);
    this.scope = scopeOf(options);
  }
}
recognizeAcrossCopies(RetryLater, 'RetryLater');

/**
 * Throw this from a handler or `store` if a service that all jobs need is down. The attempt does not count, so an outage makes no dead
 * letters.
 *
 * The consumer holds the lane, and one of its jobs probes the service at intervals that grow from 1 to 30 seconds. Once a probe gets
 * through, the other jobs follow gradually. To hold only one group, pass `{ scope: 'group' }`.
 *
 * @example
 * ```ts
 * import { Unavailable } from 'order-ingestion/client';
 *
 * const response = await fetch('https://api.example.com/reports');
 * if (response.status === 503) throw new Unavailable('the report service');
 * ```
 */
export class Unavailable extends StacklessError {
  readonly code = 'UNAVAILABLE';
  override readonly name = 'Unavailable';
  /** The name of the service that is down. */
  readonly service: string;
  /** `'group'` if only the job's group is held. */
  readonly scope: HoldOptions['scope'];

  /** `service` names what is down, such as `'the mail service'`. Operators see this name. */
  constructor(service: string, options?: HoldOptions) {
    super(`${service} is unavailable`, options);
    checkArguments('Unavailable', { service: [service, NAME] });
    this.service = service;
    this.scope = scopeOf(options);
  }
}
recognizeAcrossCopies(Unavailable, 'Unavailable');

/** The longest delay that RabbitMQ's delayed-message exchange supports, in milliseconds (about 49 days). */
export const LONGEST_DELAY = 2 ** 32 - 1;

/** How far ahead a message can be scheduled, in milliseconds: one year, plus a margin for a leap day and clock skew. */
export const MAX_TIME_AHEAD = parseDuration('367d');

/** Numbers at or above this are treated as Unix timestamps. 1e9 seconds is a date in 2001, but would be an implausible 31-year delay. */
const MIN_UNIX_TIME = 1e9;

/** Converts a duration, a number of seconds or a point in time to milliseconds from `now`. Returns undefined for any other string. */
export function parseRetryAfter(text: string, now = Date.now()): number | undefined {
  if (isDuration(text)) return parseDuration(text);
  let time: number;
  if (/^\s*-?\d+(\.\d+)?\s*$/.test(text)) {
    const count = Number(text);
    // Some services send Unix timestamps in milliseconds.
    time = count >= MIN_UNIX_TIME * 1_000 ? count : count * 1_000 + (count < MIN_UNIX_TIME ? now : 0);
  } else time = /^[A-Z][a-z]{2,8}, /.test(text) ? Date.parse(text) : parseTime(text);
  return Number.isNaN(time) ? undefined : Math.max(0, Math.round(time - now));
}

/** The maximum lengths of an error message and a stack trace, in characters. */
export const LONGEST_MESSAGE = 1000;
export const LONGEST_STACK = 4000;

export const isInvalidMessage = (thrown: unknown): thrown is InvalidMessageError =>
  withCode(thrown, 'INVALID_MESSAGE') !== undefined;

/** Returns the error if it has this `code`. Unlike `instanceof`, this also recognizes errors from another copy of this package. */
const withCode = <Thrown extends Error & { code: string }>(
  thrown: unknown,
  code: Thrown['code'],
): Thrown | undefined => (isError(thrown) && 'code' in thrown && thrown.code === code ? (thrown as Thrown) : undefined);

/** Returns the service name from an `Unavailable` error, sanitized for storage. Returns undefined for other errors. */
export function unavailableService(thrown: unknown): string | undefined {
  const error = withCode<Unavailable>(thrown, 'UNAVAILABLE');
  // Check for `service` too, because other libraries may use the same error code.
  if (!error || !('service' in error)) return undefined;
  const service: unknown = error.service;
  return (typeof service === 'string' && storableText(service)) || 'a service';
}

/** Returns the delay in milliseconds if the handler threw `RetryLater`. */
export const requestedDelay = (thrown: unknown): number | undefined =>
  withCode<RetryLater>(thrown, 'RETRY_LATER')?.delay;

export function failureOf(thrown: unknown): Failure {
  const isRefused = withCode<InvalidResultError>(thrown, 'INVALID_RESULT')?.name === 'InvalidResultError';
  const kind = isInvalidMessage(thrown) ? 'invalid_message' : isRefused ? 'refused_by_endput' : 'transient';
  const message = textOf(thrown);
  const stack = stackOf(thrown);
  return stack === undefined ? { kind, message } : { kind, message, stack };
}

/** Formats an error and its causes as a non-empty string that is safe to store in the destination. */
export function textOf(thrown: unknown): string {
  try {
    return storableError(describeError(thrown)) || 'an error without a message';
  } catch {
    return 'an error without a message';
  }
}

function stackOf(thrown: unknown): string | undefined {
  if (thrown instanceof StacklessError && thrown.cause === undefined) return undefined;
  try {
    const stack = describeStack(thrown);
    return stack && storableError(stack, LONGEST_STACK);
  } catch {
    return undefined;
  }
}

/** True if PostgreSQL can store the string unchanged, meaning it contains no NULs or lone surrogates. */
export const isPlain = (text: string): boolean => !text.includes('\0') && text.isWellFormed();

/** Sanitizes a string for the destination and message headers: strips NULs, replaces lone surrogates and truncates to `longest` characters. */
export const storableText = (text: string, longest = LONGEST_MESSAGE): string =>
  text.length <= longest && isPlain(text) ? text : text.replaceAll('\0', '').slice(0, longest).toWellFormed();

/**
 * When we cut the middle out of a long error, the text resumes after one of these separators. Redaction relies on this to recognize hidden
 * values whose beginning was cut off.
 */
export const RESUMES_AFTER = /: |\n| - /;
/** Marks where text was cut from an error. Plain ASCII, so that any database encoding can store it. */
export const OMISSION = '...\n';

/** Like `storableText`, but truncates in the middle to preserve the innermost error, which comes last. */
export function storableError(text: string, longest = LONGEST_MESSAGE): string {
  if (text.length <= longest) return storableText(text, longest);
  const head = Math.floor(longest * 0.4);
  const room = longest - head - OMISSION.length;
  const innermost = text.lastIndexOf(CAUSED_BY);
  const end = text.slice(-room);
  const resumption = RESUMES_AFTER.exec(end);
  const rest =
    innermost > head / 2
      ? storableError(text.slice(innermost + 1), room)
      : resumption && end.slice(resumption.index + resumption[0].length);
  if (!rest) return storableText(text, longest);
  const start =
    innermost > head / 2 && innermost <= head ? text.slice(0, innermost + 1) : text.slice(0, head) + OMISSION;
  return storableText(start + rest, longest);
}

/** Replaces non-ASCII characters with JSON-style escapes such as `\u20ac`, so that any database encoding can store the result. */
export const escapeUnicode = (text: string): string =>
  text.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
