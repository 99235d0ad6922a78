import { claimedMessageId } from '../messages/body.ts';

export const HEADERS = {
  /** The number of messages listed in the body. Consumers use it to limit their batch size. */
  members: 'members',
  /** Each message's kind, as JSON. Set on mixed-kind lists sent to an intake queue. */
  types: 'types',
  /** Each message's send time, as a JSON array of Unix milliseconds. Set on deliveries from an outbox to an intake queue. */
  sentAt: 'sent-at',
  /** The version of the source rows in a message or list. Trusted only if the broker has verified the publisher (see `userId`). */
  version: 'version',
  /** Marks rows published by a snapshot rather than by a change. */
  walk: 'walk',
  /** The version at which an operator last requested a rerun of these rows. */
  rerun: 'rerun',
  /** When the application called the publisher, in Unix microseconds. If a key is reused, this distinguishes a new call from a duplicate. */
  issued: 'issued',
  /** The other ID of the message's key. See `idsOfKey`. */
  alias: 'alias',
  /** The name of an option that the publisher has ignored, and that `status` reports. */
  misspelled: 'misspelled',
  /** Marks a ticket or copy that replaces a redelivery, so that the replacement is also treated as redelivered. */
  redelivered: 'redelivered',
  /** Marks a delivery that has to run alone because its consumers crashed. Only those of releases up to 1.1.0 have it, and may still wait in RabbitMQ. */
  suspect: 'suspect',
  /** The original properties of a quarantined delivery, as JSON. */
  original: 'original',
  /** The message's W3C Trace Context. */
  traceparent: 'traceparent',
  /** The next four headers hold a dead letter's last attempt, cycle, reason and last error. */
  attempt: 'attempt',
  cycle: 'cycle',
  reason: 'dead-letter-reason',
  error: 'dead-letter-error',
  /** The size of a dead letter's body, in bytes. Set only if the body was omitted as too large for our queues. */
  omitted: 'omitted-bytes',
  /** How often a consumer has published the message again after it had died for lack of trust. */
  released: 'released',
  /** The tally of unrecorded successful attempts, as JSON. Used on the `attempts` exchange. */
  tally: 'tally',
  /** Delay of a message in the delayed-message exchange, in milliseconds. */
  delay: 'x-delay',
  /** The broker's count of earlier deliveries. It is a hint for the quarantine, not an attempt number. */
  deliveries: 'x-delivery-count',
} as const;

const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/;

export function readTraceparent(headers: Record<string, unknown> | undefined): string | undefined {
  const traceparent = headers?.[HEADERS.traceparent];
  return typeof traceparent === 'string' && TRACEPARENT.test(traceparent) ? traceparent : undefined;
}

export const readAlias = (headers: Record<string, unknown> | undefined): string | undefined =>
  claimedMessageId({ message_id: headers?.[HEADERS.alias] });

/** Reads a header as a count. Returns 0 if it is missing or is not a positive integer. */
export function readCount(headers: Record<string, unknown> | undefined, name: string): number {
  const count = headers?.[name];
  return typeof count === 'number' && Number.isSafeInteger(count) && count > 0 ? count : 0;
}
