import { parseDuration } from '../runtime/configuration.ts';

export type FailureKind = 'transient' | 'invalid_message' | 'refused_by_endput' | 'consumer_crashed';

export interface Failure {
  kind: FailureKind;
  message: string;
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

/**
 * A handler throws this to choose when the next attempt runs, for example after a response with status 429. The attempt counts like any
 * other that fails.
 */
export class RetryLater extends StacklessError {
  readonly code = 'RETRY_LATER';
  override readonly name = 'RetryLater';
  /** In milliseconds. */
  readonly delay: number;

  /** `delay` is a duration such as `30s`, or the value of a `Retry-After` header: seconds or a date. Throws a `RangeError` for other texts. */
  constructor(delay: string, message = `the handler asked for another attempt after ${delay}`, options?: ErrorOptions) {
    super(message, options);
    this.delay = Math.min(LONGEST_DELAY, millisecondsOf(delay));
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

  constructor(service: string, options?: ErrorOptions) {
    super(`${service} is unavailable`, options);
    this.service = service;
  }
}

/** In milliseconds, 49 days: the longest delay that the delayed-message exchange of RabbitMQ supports. */
export const LONGEST_DELAY = 2 ** 32 - 1;

function millisecondsOf(delay: string): number {
  if (/^\s*\d+(\.\d+)?\s*$/.test(delay)) return Math.round(Number(delay) * 1_000);
  const time = /^[A-Z][a-z]{2,8}, /.test(delay) ? Date.parse(delay) : NaN;
  return Number.isNaN(time) ? parseDuration(delay) : Math.max(0, time - Date.now());
}

/** In characters. */
const LONGEST_MESSAGE = 1000;

/** Compares the code, because a kind may come from another copy of this package. */
export const isInvalidMessage = (thrown: unknown): thrown is InvalidMessageError =>
  thrown instanceof Error && 'code' in thrown && thrown.code === 'INVALID_MESSAGE';

/** The error if a handler threw `code`, also from another copy of this package. */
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

export const failureOf = (thrown: unknown): Failure => ({
  kind: isInvalidMessage(thrown) ? 'invalid_message' : 'transient',
  message: textOf(thrown),
});

/** The text of an error and its causes, in a form that the destination can store. Never empty. */
export function textOf(thrown: unknown): string {
  try {
    return storableText(messageOf(thrown)) || 'an error without a message';
  } catch {
    return 'an error without a message';
  }
}

/** Includes up to three causes: errors of `fetch` nest the interesting one. */
function messageOf(thrown: unknown, causes = 3): string {
  if (!(thrown instanceof Error)) return String(thrown);
  const { message, name, cause } = thrown;
  // A refused connection to a host with two addresses is reported with a code and an empty message.
  const text = message || ('code' in thrown ? String(thrown.code) : name);
  return cause instanceof Error && causes > 0 ? `${text}: ${messageOf(cause, causes - 1)}` : text;
}

/** True if PostgreSQL can store the text unchanged: it has no NUL and no half of a surrogate pair. */
export const isPlain = (text: string): boolean => !text.includes('\0') && text.isWellFormed();

/** Makes a text fit for the destination and for message headers: well-formed, without NUL, at most 1,000 characters. */
export const storableText = (text: string): string =>
  text.length <= LONGEST_MESSAGE && isPlain(text)
    ? text
    : text.replaceAll('\0', '').slice(0, LONGEST_MESSAGE).toWellFormed();
