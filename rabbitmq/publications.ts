import { MAX_BODY_BYTES, traceparentOf } from '../messages/body.ts';
import type { KeptMessage } from '../messages/message.ts';
import { HEADERS } from './headers.ts';
import type { Publication } from './publisher.ts';
import { DEAD_LETTER_EXCHANGE } from './topology.ts';

/** Longest error text in a header, in characters. It keeps the header table small. */
const LONGEST_HEADER_TEXT = 200;
/**
 * Longest kind and source, in characters. An AMQP short string holds 255 bytes, and messages published by hand can have any
 * name.
 */
const LONGEST_NAME = 60;

/**
 * A dead letter with its original body, unless that is too large for our queues. Headers give its attempt, its cycle and the reason. `expiration` is
 * in milliseconds.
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
