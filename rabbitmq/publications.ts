import { MAX_BODY_BYTES, traceparentOf } from '../messages/body.ts';
import type { KeptMessage } from '../messages/message.ts';
import { HEADERS } from './headers.ts';
import type { Publication } from './publisher.ts';
import { DEAD_LETTER_EXCHANGE } from './topology.ts';

/** The maximum length of the error header, in characters. This keeps the header table small. */
export const LONGEST_HEADER_TEXT = 200;
/** Kind and source names are cut to this length to fit AMQP's 255-byte strings. A manually published message can have names of any length. */
const LONGEST_NAME = 60;

/**
 * Builds a dead letter publication, with the attempt, cycle and reason in its headers. The original body is included unless it is too large
 * for our queues. `expiration` is in milliseconds.
 */
export function deadLetter(message: KeptMessage, expiration?: number): Publication {
  const { messageId, largeBytes } = message;
  const body = message.body();
  const isOmitted = body === undefined || (largeBytes ?? 0) > MAX_BODY_BYTES;
  const omitted = isOmitted ? largeBytes : undefined;
  return {
    exchange: DEAD_LETTER_EXCHANGE,
    routingKey: '',
    mandatory: true,
    messageId,
    type: message.kind.slice(0, LONGEST_NAME),
    appId: message.source.slice(0, LONGEST_NAME),
    ...(expiration !== undefined && { expiration }),
    headers: {
      [HEADERS.attempt]: message.attempt,
      [HEADERS.cycle]: message.cycle,
      [HEADERS.traceparent]: message.traceparent ?? traceparentOf(messageId),
      [HEADERS.reason]: message.reason ?? '',
      [HEADERS.error]: (message.error?.message ?? '').slice(0, LONGEST_HEADER_TEXT).toWellFormed(),
      ...(omitted !== undefined && { [HEADERS.omitted]: omitted }),
    },
    body: isOmitted ? Buffer.alloc(0) : body,
  };
}
