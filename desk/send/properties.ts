// Builds a redriven letter's properties and body. The failure history is stripped, because brokers and consumers act on it: a broker drops a
// message whose `x-death` looks like a cycle, and a consumer gives up on a message with no retries left.
import { idOfName } from '../../messages/body.ts';
import { headerValueOf, wireNameOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import type { SplitProperties } from '../../rabbitmq/raw-properties.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import type { FailedMessage, Framework } from '../frameworks/framework.ts';
import { annotationsOf, asksForRetry, handmade, parkingHeadersOf, resetCounter } from '../frameworks/handmade.ts';
import { isDeliveryCount, LETTER_HEADER, ORIGINAL_ID, ORIGINAL_USER } from '../read/identity.ts';
import { lastDeathOf } from '../read/death.ts';

export interface Changes {
  message: FailedMessage;
  /** The value for `LETTER_HEADER`. */
  mark: string;
  /** Extra routing keys from the `CC` header. The broker strips these and the expiration when it dead-letters a message, so we restore both. */
  cc: readonly string[] | undefined;
  expiration: string | undefined;
  errorHeader: string | undefined;
  keepsUser: boolean;
  /** An automatic retry keeps the service's counters, so that its retries and ours add up instead of multiplying. */
  keepsCounters?: boolean;
}

export const OF_BROKER = /^(x-(death$|first-death-|last-death-)|B?CC$)/;

/**
 * Returns the broker's reason if it has dead-lettered the message from the queue in which it died. The service has then added no headers.
 * Returns undefined if the service has parked the message, even if it has copied an older `x-death`.
 */
function deadLetteringReasonOf({ headers, diedIn }: FailedMessage): unknown {
  const last = lastDeathOf(headers);
  return last && (diedIn ?? last.queue) === last.queue && !asksForRetry(headers) ? last.reason : undefined;
}

/** Returns the framework that has recorded the failure in a parked message. */
const reporterOf = (message: FailedMessage, frameworks: readonly Framework[]): Framework | undefined =>
  message.wrapper?.framework ??
  firstAnswer(frameworks, (one) => (one.reportOf?.(message)?.error === undefined ? undefined : one));

/**
 * Decides which headers a redrive keeps, and which counters it resets. Names alone are not enough, because a publisher can use the same
 * ones as the service.
 */
function rulesFor(message: FailedMessage, errorHeader = '') {
  const { headers } = message;
  const frameworks = frameworksOf(message);
  const reason = deadLetteringReasonOf(message);
  const isParked = reason === undefined;
  const reporter = isParked ? reporterOf(message, frameworks) : undefined;
  const isParkedByHand = isParked && (reporter ?? handmade) === handmade;
  const removed = [
    errorHeader,
    ...(isParkedByHand ? parkingHeadersOf(headers, errorHeader in headers) : []),
    ...(reason === 'rejected' ? annotationsOf(headers) : []),
  ].flatMap((name) => [name, wireNameOf(name)]);
  const isOfFramework = (name: string) =>
    reporter?.failureHeaders?.test(name) === true || frameworks.some(({ retryHeaders }) => retryHeaders?.test(name));
  const mayHaveCounted = isParkedByHand || !isParked;
  return {
    isKept: (name: string) =>
      !removed.includes(name) && !OF_BROKER.test(name) && !isDeliveryCount(name) && !isOfFramework(name),
    reset: (name: string, value: Buffer) =>
      firstAnswer(frameworks, ({ resetHeader }) => resetHeader?.(name, value)) ??
      (mayHaveCounted ? resetCounter(name, value) : undefined),
    needsNewId:
      isParked && firstAnswer(reporter ? [reporter] : frameworks, (one) => one.needsNewId?.(message)) === true,
  };
}

/** A redrive adds about this many bytes to the properties. */
export const ADDED_BYTES = 100;

/**
 * Returns the headers by which an exchange would route the letter after a redrive. A counter that we reset becomes an object, so that its
 * match with a binding counts as unknown.
 */
export function headersAfterRedrive(message: FailedMessage, errorHeader: string | undefined): Record<string, unknown> {
  const { isKept, reset } = rulesFor(message, errorHeader);
  const remaining = Object.entries(message.headers).filter(([name]) => isKept(name));
  return Object.fromEntries(remaining.map(([name, value]) => [name, reset(name, wireValueOf(null)) ? {} : value]));
}

export function propertiesFor(given: SplitProperties, changes: Changes): SplitProperties {
  const { message, mark, cc = [], expiration, errorHeader, keepsUser } = changes;
  const { isKept, reset, needsNewId } = rulesFor(message, errorHeader);
  const { userId, headers = [], ...others } = given;
  const added: [string, Buffer][] = [[LETTER_HEADER, headerValueOf(mark)]];
  if (cc.length > 0) added.push(['CC', wireValueOf(cc)]);
  if (userId && !keepsUser) added.push([ORIGINAL_USER, headerValueOf(userId)]);
  if (needsNewId && given.messageId && !(ORIGINAL_ID in message.headers))
    added.push([ORIGINAL_ID, headerValueOf(given.messageId)]);
  const replaced = added.map(([name]) => name);
  const remaining = headers
    .filter(([name]) => !replaced.includes(name) && isKept(name))
    .map(([name, value]): [string, Buffer] => [name, changes.keepsCounters ? value : (reset(name, value) ?? value)]);
  return {
    ...(expiration !== undefined && /^\d{1,20}$/.test(expiration) && { expiration: Buffer.from(expiration) }),
    ...others,
    // A send that is repeated after a crash has the same mark, so the service can still recognize that duplicate.
    ...(needsNewId && { messageId: Buffer.from(idOfName(mark)) }),
    ...(userId && keepsUser && { userId }),
    headers: [...remaining, ...added],
  };
}

export function bodyFor({ message, mark, keepsCounters }: Pick<Changes, 'message' | 'mark' | 'keepsCounters'>): Buffer {
  if (keepsCounters) return message.body;
  return firstAnswer(frameworksOf(message), ({ resetBody }) => resetBody?.(message, mark)) ?? message.body;
}
