import { inspect } from 'node:util';
import { isDuration, parseDuration, parseTime } from '../runtime/configuration.ts';

export type FailureKind =
  'transient' | 'invalid_message' | 'refused_by_endput' | 'consumer_crashed' | 'canceled' | 'erased';

export interface Failure {
  kind: FailureKind;
  message: string;
  /** Where a handler's error and its causes were thrown. Only set by the process that ran the handler. */
  stack?: string;
}

/** An error without a stack trace. Collecting one would be the most expensive part of a failed attempt, and it is never read. */
class StacklessError extends Error {
  constructor(message: string, options?: ErrorOptions) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message, options);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** A handler throws this if the message can never be processed. It becomes a dead letter without further attempts. */
export class InvalidMessageError extends StacklessError {
  readonly code = 'INVALID_MESSAGE';
  override readonly name = 'InvalidMessageError';
}

/** A handler throws this if another attempt may succeed. Any other error is treated the same way. */
export class TransientError extends StacklessError {
  readonly code = 'TRANSIENT';
  override readonly name = 'TransientError';
}

/** A handler or step returned something that cannot be stored. Another attempt would only repeat its side effects. */
export class InvalidResultError extends StacklessError {
  readonly code = 'INVALID_RESULT';
  override readonly name = 'InvalidResultError';
}

/** Throws if a user-defined function has returned an error, which would otherwise count as a success. */
export function refuseError(returned: unknown, by: string): void {
  if (returned instanceof Error)
    throw new InvalidResultError(`${by} returned an error instead of throwing it`, { cause: returned });
}

/** The options of `RetryLater` and `Unavailable`. */
export interface HoldOptions extends ErrorOptions {
  /** With `group`, all messages of the same group wait, and no others. It is ignored for a message that has no group. */
  scope?: 'group' | undefined;
}

function scopeOf(options: HoldOptions | undefined): HoldOptions['scope'] {
  const scope: unknown = options?.scope;
  if (scope === undefined || scope === 'group') return scope;
  throw new RangeError(`scope must be 'group' or left out, and not ${inspect(scope)}`);
}

/**
 * A handler throws this to choose when the next attempt runs, for example after a response with status 429. The attempt counts like any
 * other that fails.
 */
export class RetryLater extends StacklessError {
  readonly code = 'RETRY_LATER';
  override readonly name = 'RetryLater';
  /** In milliseconds. */
  readonly delay: number;
  readonly scope: HoldOptions['scope'];

  /**
   * `delay` is a duration such as `30s`, a number of seconds, or a point in time: a `Date`, an HTTP date, ISO 8601 with a time zone, or a Unix
   * time. Throws a `RangeError` for any other string. A delay of more than a year is shortened, and the message says so.
   */
  constructor(delay: string | Date, message?: string, options?: HoldOptions);
  constructor(delay: string | Date, options: HoldOptions);
  constructor(delay: string | Date, second?: string | HoldOptions, third?: HoldOptions) {
    const text = delay instanceof Date ? delay.toISOString() : delay;
    const [message = `the handler asked for another attempt after ${text}`, options] =
      typeof second === 'object' ? [undefined, second] : [second, third];
    const wanted = parseRetryAfter(text);
    if (wanted === undefined)
      throw new RangeError(
        `"${text}" is not a duration or a time: give RetryLater a text such as 30s, 1 hour or 2027-03-01T09:00:00Z, or a Date`,
      );
    super(wanted > MAX_TIME_AHEAD ? `${message} (shortened to a year, the longest delay)` : message, options);
    this.delay = Math.min(MAX_TIME_AHEAD, wanted);
    this.scope = scopeOf(options);
  }
}

/**
 * A handler throws this if a service that its kind of message depends on is unavailable, such as `new Unavailable('the payment provider')`.
 * The attempt does not count. Messages of the same lane wait until one of them, which is tried again at intervals, gets through.
 */
export class Unavailable extends StacklessError {
  readonly code = 'UNAVAILABLE';
  override readonly name = 'Unavailable';
  readonly service: string;
  readonly scope: HoldOptions['scope'];

  constructor(service: string, options?: HoldOptions) {
    super(`${service} is unavailable`, options);
    this.service = service;
    this.scope = scopeOf(options);
  }
}

/** In milliseconds, 49 days: the longest delay that the delayed-message exchange of RabbitMQ supports. */
export const LONGEST_DELAY = 2 ** 32 - 1;

/** How far ahead a message can be due, in milliseconds: a year, with room for a leap day and for clocks that differ. */
export const MAX_TIME_AHEAD = parseDuration('367d');

/** Numbers of at least this size are read as Unix times: as a delay, this many seconds would be 31 years, while as a time it is in 2001. */
const MIN_UNIX_TIME = 1e9;

/** Converts a duration, a number of seconds or a point in time to milliseconds from `now`. Returns undefined for any other string. */
export function parseRetryAfter(text: string, now = Date.now()): number | undefined {
  if (isDuration(text)) return parseDuration(text);
  let time: number;
  if (/^\s*-?\d+(\.\d+)?\s*$/.test(text)) {
    const count = Number(text);
    // Some services give their Unix times in milliseconds.
    time = count >= MIN_UNIX_TIME * 1_000 ? count : count * 1_000 + (count < MIN_UNIX_TIME ? now : 0);
  } else time = /^[A-Z][a-z]{2,8}, /.test(text) ? Date.parse(text) : parseTime(text);
  return Number.isNaN(time) ? undefined : Math.max(0, Math.round(time - now));
}

/** In characters. */
export const LONGEST_MESSAGE = 1000;
export const LONGEST_STACK = 4000;
const MAX_CAUSES = 10;
export const CAUSED_BY = '\nCaused by: ';

export const isInvalidMessage = (thrown: unknown): thrown is InvalidMessageError =>
  withCode(thrown, 'INVALID_MESSAGE') !== undefined;

/** Returns the error if it has this `code`. Unlike `instanceof`, this also recognizes errors from another copy of this package. */
const withCode = <Thrown extends Error & { code: string }>(
  thrown: unknown,
  code: Thrown['code'],
): Thrown | undefined =>
  thrown instanceof Error && 'code' in thrown && thrown.code === code ? (thrown as Thrown) : undefined;

/** The service that the handler reported as unavailable, in a form that the destination can store. */
export function unavailableService(thrown: unknown): string | undefined {
  const error = withCode<Unavailable>(thrown, 'UNAVAILABLE');
  // Errors of other libraries can have the same code.
  if (!error || !('service' in error)) return undefined;
  const service: unknown = error.service;
  return (typeof service === 'string' && storableText(service)) || 'a service';
}

/** The delay in milliseconds that the handler asked for. */
export const requestedDelay = (thrown: unknown): number | undefined =>
  withCode<RetryLater>(thrown, 'RETRY_LATER')?.delay;

export function failureOf(thrown: unknown): Failure {
  const isRefused = withCode<InvalidResultError>(thrown, 'INVALID_RESULT')?.name === 'InvalidResultError';
  const kind = isInvalidMessage(thrown) ? 'invalid_message' : isRefused ? 'refused_by_endput' : 'transient';
  const message = textOf(thrown);
  const stack = stackOf(thrown);
  return stack === undefined ? { kind, message } : { kind, message, stack };
}

/** The text of an error and its causes, in a form that the destination can store. Never empty. */
export function textOf(thrown: unknown): string {
  try {
    // After a long text or several lines, a colon would not show where the next error begins.
    const text = chainOf(thrown)
      .map(messageOf)
      .reduce(
        (outer, inner) =>
          outer + (outer.includes('\n') || outer.length > LONGEST_MESSAGE / 2 ? CAUSED_BY : ': ') + inner,
      );
    return storableError(text) || 'an error without a message';
  } catch {
    return 'an error without a message';
  }
}

/** A thrown value and its causes. For example, `fetch` reports the real reason in `cause`. */
function chainOf(thrown: unknown): unknown[] {
  const chain = [thrown];
  while (chain.length <= MAX_CAUSES) {
    const { cause, errors } = partsOf(chain.at(-1));
    const next: unknown = cause ?? (chain.at(-1) instanceof AggregateError ? (errors as unknown[])[0] : undefined);
    if (next === undefined || next === null || chain.includes(next)) break;
    chain.push(next);
  }
  return chain;
}

/** Many libraries report errors as plain objects, so no class is required. */
const partsOf = (
  thrown: unknown,
): Partial<Record<'name' | 'code' | 'message' | 'stack' | 'cause' | 'errors', unknown>> =>
  typeof thrown === 'object' && thrown !== null ? thrown : {};

function messageOf(thrown: unknown): string {
  if (typeof thrown !== 'object' || thrown === null) return String(thrown);
  const { message, name, code } = partsOf(thrown);
  if (typeof message === 'string' && message !== '') return message;
  // A refused connection to a host with two addresses is reported with a code and an empty message.
  if (thrown instanceof Error) return textsAmong(code, name)[0] ?? '';
  return Object.keys(thrown).length === 0 ? '' : inspect(thrown, { depth: 1, breakLength: Infinity });
}

const textsAmong = (...values: unknown[]): string[] =>
  values.filter((value) => (typeof value === 'string' && value !== '') || typeof value === 'number').map(String);

const FRAME = /^ +at .*/gm;

/** The type, code, message and frames of an error and each of its causes. Undefined if that adds nothing to its text. */
function stackOf(thrown: unknown): string | undefined {
  if (thrown instanceof StacklessError && thrown.cause === undefined) return undefined;
  try {
    const chain = chainOf(thrown);
    const described = chain.map((error) => {
      const { name, code, stack } = partsOf(error);
      const type = [...textsAmong(name), ...textsAmong(code).map((text) => `[${text}]`)].join(' ');
      // A long message must not push the frames out.
      const head = textsAmong(type, messageOf(error).slice(0, 200)).join(': ');
      return [head, ...((typeof stack === 'string' && stack.match(FRAME)) || [])].join('\n');
    });
    if (described.every((text, n) => text === messageOf(chain[n]).slice(0, 200))) return undefined;
    return storableError(described.join(CAUSED_BY), LONGEST_STACK);
  } catch {
    return undefined;
  }
}

/** True if PostgreSQL can store the text unchanged: it has no NUL and no half of a surrogate pair. */
export const isPlain = (text: string): boolean => !text.includes('\0') && text.isWellFormed();

/** Makes a string safe for the destination and for message headers: well-formed, without NUL, at most `longest` characters. */
export const storableText = (text: string, longest = LONGEST_MESSAGE): string =>
  text.length <= longest && isPlain(text) ? text : text.replaceAll('\0', '').slice(0, longest).toWellFormed();

/** After its omitted middle, a shortened error resumes only at one of these separators. Masks rely on this to find the tail of a hidden value. */
export const RESUMES_AFTER = /: |\n| - /;
/** Stands for the middle of a shortened error. It is ASCII, which a database with any encoding can store. */
export const OMISSION = '...\n';

/** Like `storableText`, but leaves out the middle, because the innermost error comes last. */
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

/** Writes characters beyond ASCII as in JSON, such as `\u20ac`. A database with any encoding can store the result. */
export const escapeUnicode = (text: string): string =>
  text.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
