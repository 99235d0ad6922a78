// Builds a redriven dead letter's properties. The failure history is stripped, because brokers and consumers act on it: a broker drops a
// message whose `x-death` looks like a cycle, and a consumer gives up on a message with no retries left.
import { headerValueOf, wireNameOf, wireValueOf } from '../../../../rabbitmq/field-tables.ts';
import type { SplitProperties } from '../../../../rabbitmq/raw-properties.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import type { FailedMessage } from '../frameworks/framework.ts';
import { describesFailure } from '../frameworks/handmade.ts';
import { isDeliveryCount, LETTER_HEADER, ORIGINAL_USER } from '../letter.ts';
import { lastDeathOf } from '../reading/death.ts';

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

const OF_BROKER = /^(x-(death$|first-death-|last-death-)|B?CC$)/;

/** Says which headers go back with a message, and which of them start again. */
function rulesFor(message: FailedMessage, errorHeader = '') {
  const frameworks = frameworksOf(message);
  // A rejection cannot add a header, so such an error was a part of the delivery. The annotations of AMQP 1.0 are the exception.
  const isRejected = lastDeathOf(message.headers)?.reason === 'rejected';
  const isFailure = (name: string) =>
    frameworks.some(({ failureHeaders }) => failureHeaders?.test(name)) ||
    (describesFailure(name) && (!isRejected || name.startsWith('x-opt-')));
  const configured = [errorHeader, wireNameOf(errorHeader)];
  return {
    isKept: (name: string) =>
      !configured.includes(name) && !OF_BROKER.test(name) && !isDeliveryCount(name) && !isFailure(name),
    reset: (name: string, value: Buffer) => firstAnswer(frameworks, ({ resetHeader }) => resetHeader?.(name, value)),
  };
}

/** A redrive adds at most this many bytes to the properties. */
export const ADDED_BYTES = 100;

/** The headers by which an exchange would route the letter. A value that we change becomes an object, which no binding can be compared with. */
export function headersAfterRedrive(message: FailedMessage, errorHeader: string | undefined): Record<string, unknown> {
  const { isKept, reset } = rulesFor(message, errorHeader);
  const kept = Object.entries(message.headers).filter(([name]) => isKept(name));
  return Object.fromEntries(kept.map(([name, value]) => [name, reset(name, wireValueOf(null)) ? {} : value]));
}

export function propertiesFor(given: SplitProperties, changes: Changes): SplitProperties {
  const { message, mark, cc = [], expiration, errorHeader, keepsUser } = changes;
  const { isKept, reset } = rulesFor(message, errorHeader);
  const { userId, headers = [], ...others } = given;
  const added: [string, Buffer][] = [[LETTER_HEADER, headerValueOf(mark)]];
  if (cc.length > 0) added.push(['CC', wireValueOf(cc)]);
  if (userId && !keepsUser) added.push([ORIGINAL_USER, headerValueOf(userId)]);
  const replaced = added.map(([name]) => name);
  const kept = headers
    .filter(([name]) => !replaced.includes(name) && isKept(name))
    .map(([name, value]): [string, Buffer] => [name, changes.keepsCounters ? value : (reset(name, value) ?? value)]);
  return {
    ...(expiration !== undefined && /^\d{1,20}$/.test(expiration) && { expiration: Buffer.from(expiration) }),
    ...others,
    ...(userId && keepsUser && { userId }),
    headers: [...kept, ...added],
  };
}
