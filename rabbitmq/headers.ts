export const HEADERS = {
  /** Number of messages that the body names. A consumer uses it to limit the size of its batches. */
  members: 'members',
  /** The kind of each message, as JSON. It is set on lists of mixed kinds for an intake queue. */
  types: 'types',
  /** On a delivery from an outbox to an intake queue: when each message was sent, as a JSON array of milliseconds since 1970. */
  sentAt: 'sent-at',
  /** The version of the source rows in a message or a list. It is trusted only if the broker guarantees who published it, see `userId`. */
  version: 'version',
  /** Marks rows that were published by a snapshot, not because they changed. */
  walk: 'walk',
  /** The version at which an operator last requested a rerun of these rows. */
  rerun: 'rerun',
  /** When a publisher was called, in microseconds since 1970. It tells a new message or command from a repeated one with the same key. */
  issued: 'issued',
  /** Marks a ticket or a copy that replaces a redelivery, so that it counts as redelivered, too. */
  redelivered: 'redelivered',
  /** Releases up to 1.1.0 set this on deliveries that have to run alone because their consumers crashed. */
  suspect: 'suspect',
  /** The original properties of a quarantined delivery, as JSON. */
  original: 'original',
  /** The number of the lease under which the messages of a quarantined ticket may run. It is stored among the ticket's original headers. */
  lease: 'lease',
  /** The message's W3C Trace Context. */
  traceparent: 'traceparent',
  /** These four describe a dead letter: its last attempt and cycle, the reason and the last error. */
  attempt: 'attempt',
  cycle: 'cycle',
  reason: 'dead-letter-reason',
  error: 'dead-letter-error',
  /** The size in bytes of a dead letter's body, if the body was omitted because it is too large for our queues. */
  omitted: 'omitted-bytes',
  /** The tally of successful attempts that are not recorded, as JSON. It is used on the exchange `attempts`. */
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

/** Reads a header as a count. Returns 0 if it is missing or is not a positive integer. */
export function readCount(headers: Record<string, unknown> | undefined, name: string): number {
  const count = headers?.[name];
  return typeof count === 'number' && Number.isSafeInteger(count) && count > 0 ? count : 0;
}
