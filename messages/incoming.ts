// Converts arbitrary bytes from another program into a message that the destination can store.
import { randomUUID } from 'node:crypto';
import {
  BodyError,
  DEEPEST_NESTING,
  fieldsOf,
  MAX_BODY_BYTES,
  isDeeperThan,
  MAX_KEPT_BYTES,
  MAX_PAYLOAD_BYTES,
  timeOrderedId,
} from './body.ts';
import { contentOf, titleOf } from './content.ts';
import { LONGEST_STACK, storableError, storableText, textOf } from './failure.ts';
import { maskOfReceived } from './fields/mask.ts';
import { maskFailure } from './hide.ts';
import { ignoredTypeOf } from './ignored.ts';
import { exactNumber, parseJson, writeJson } from './json.ts';
import { type AnyKind, namesOf } from './message-kind.ts';
import type { Lanes } from './lanes.ts';
import { timeOf } from './later.ts';
import { placementOf, placeUnreadable, usesScheduler } from './placement.ts';
import { type Arrived, type Dead, newMessage } from './message.ts';
import { idOfReceived, writeEnvelope } from './outgoing.ts';
import type { Metadata, Received } from './received.ts';
import { keptTitleOfBody } from './title.ts';

/** `json` is embedded in the envelope verbatim, so it must come from `decodeJson`. */
export type Payload = { json: string; data: unknown } | { data: unknown } | { error: string };

/** A webhook, or a delivery from another program's queue. */
export interface Incoming {
  kind: AnyKind;
  /** The source name shown in the balance. At most `MAX_SYSTEM_LENGTH` characters. */
  source: string;
  /** The deduplication key, scoped to the kind. A message with neither a key nor an ID is always treated as new. */
  key?: string | undefined;
  /** A UUID that overrides the message ID derived from the key. */
  id?: string | undefined;
  payload: Payload;
  /** The raw payload. Stored only if decoding failed. */
  bytes: Buffer;
  metadata: Metadata;
  traceparent?: string | undefined;
  /** If true, an earlier receiver may have crashed between committing the message and publishing its ticket. */
  redelivered?: boolean | undefined;
  /** If set, the message is stored directly as a dead letter and no attempt runs. */
  dead?: (Omit<Dead, 'title'> & Partial<Dead>) | undefined;
}

/** A message that is ready to be stored. Storing is idempotent, so it can be retried after an outage. */
export interface ReceivedMessage extends Arrived {
  /** The IDs this message would have under each of the kind's aliases. */
  formerIds: readonly string[];
  /** True if the kind has no handler for this event type, so the message is only counted. */
  isIgnored: boolean;
  /** The event type used to count an ignored message. */
  ignoredType: string | undefined;
  redelivered: boolean;
  dead: Dead | undefined;
  /** Only set for a request to a kind's own HTTP route. The balance counts these by their rows, so they are not added to the received totals. */
  request?: { owner: string | undefined; hash: string };
}

/** This decoder strips a byte order mark. */
const utf8 = new TextDecoder('utf-8', { fatal: true });
/** The maximum payload depth. One level is reserved for the envelope. */
export const DEEPEST_DATA = DEEPEST_NESTING - 1;
const TOO_DEEP = `the payload is nested deeper than ${DEEPEST_DATA} levels`;
const tooLarge = (bytes: number) => `the payload has ${bytes} bytes, the limit is ${MAX_PAYLOAD_BYTES}`;

/** Numbers that would lose precision become strings in `data`. Never throws. */
export function decodeJson(bytes: Buffer | string): { json: string; data: unknown } | { error: string } {
  if (bytes.length > MAX_PAYLOAD_BYTES) return { error: tooLarge(bytes.length) };
  try {
    // UTF-8 cannot encode lone surrogates, so write them as JSON escapes.
    const json =
      typeof bytes === 'string'
        ? bytes.replace(/\p{Surrogate}/gu, (half) => JSON.stringify(half).slice(1, -1))
        : utf8.decode(bytes);
    const data = parseJson(json);
    return json.length > 2 * DEEPEST_DATA && isDeeperThan(data, DEEPEST_DATA) ? { error: TOO_DEEP } : { json, data };
  } catch (error) {
    return { error: `the payload is not JSON: ${textOf(error)}` };
  }
}

/** Builds the message to store. Validating its data is left to a consumer, so that an invalid message becomes a dead letter like any other. */
export function receivedMessageOf(incoming: Incoming): ReceivedMessage {
  const { kind, source, key, id, payload, metadata, traceparent, redelivered = false, dead } = incoming;
  const [messageId = timeOrderedId(Date.now(), randomUUID()), ...formerIds] =
    id !== undefined ? [id] : key === undefined ? [] : namesOf(kind).map((name) => idOfReceived(name, key));
  const described = 'error' in payload ? { ...metadata, error: payload.error } : metadata;
  // Never ignore an untyped message, because the kind might need it. It becomes a dead letter instead.
  const isIgnored = !dead && metadata.type !== undefined && kind.handles?.(described) === false;
  const body = isIgnored ? undefined : envelopeOf(messageId, incoming);
  const isTooLarge = body !== undefined && body.length > MAX_KEPT_BYTES;
  const death = dead ?? (isTooLarge ? invalid(tooLarge(incoming.bytes.length)) : undefined);
  // Computing a title may run the kind's schema, so for large payloads it is deferred to the first attempt.
  const hasTitle = body !== undefined && body.length <= MAX_BODY_BYTES && !death && 'data' in payload;
  return {
    messageId,
    kind: kind.name,
    source,
    traceparent,
    body: () => body,
    keptTitle: hasTitle ? keptTitleOfBody(kind, { data: payload.data, received: metadata }) : undefined,
    formerIds,
    isIgnored,
    ignoredType: isIgnored ? ignoredTypeOf(kind, { data: fieldsOf(payload).data, received: metadata }) : undefined,
    redelivered,
    dead: death && storableDeath(death, incoming),
  };
}

/**
 * Like `receivedMessageOf`, but if the kind uses the scheduler, also validates the data and determines the message's group and due time.
 * Invalid messages get no group, so they cannot block one.
 */
export function placedMessageOf(incoming: Incoming, lanes: Lanes): ReceivedMessage {
  const { kind } = incoming;
  const received = receivedMessageOf(incoming);
  if (received.isIgnored || received.dead || !(kind.later !== undefined || usesScheduler(kind, lanes))) return received;
  const content = contentOf(newMessage(received), new Map([[kind.name, kind]]));
  if (!('message' in content)) return { ...received, placement: placeUnreadable(kind.name, lanes) };
  try {
    return { ...received, placement: placementOf(content, lanes, timeByKind(kind, content.message)) };
  } catch (error) {
    const death = invalid(`the function later has failed: ${textOf(error)}`);
    return { ...received, dead: storableDeath(death, incoming) };
  }
}

function timeByKind(kind: AnyKind, message: unknown): Date | undefined {
  const when: unknown = kind.later?.(message);
  if (when === undefined || when === null) return undefined;
  const time = timeOf(fieldsOf(when));
  // Reject a result without a time. Otherwise, misspelling `delay` or `at` would make the message run immediately.
  if (!time) throw new BodyError('it must return { delay } or { at } with a value, or undefined for at once');
  return time;
}

const invalid = (message: string): Omit<Dead, 'title'> => ({
  reason: 'invalid_message',
  error: { kind: 'invalid_message', message },
});

function envelopeOf(id: string, incoming: Incoming): Buffer {
  const { kind, source, payload, bytes, metadata } = incoming;
  const { json, error } = jsonOf(payload);
  const received: Received = error !== undefined ? { ...metadata, bytes: bytes.toString('base64'), error } : metadata;
  return Buffer.from(writeEnvelope({ kind: kind.name, id, source, json, received }));
}

function jsonOf(payload: Payload): { json?: string; error?: string } {
  if ('error' in payload) return { error: storableText(payload.error) };
  if ('json' in payload) return payload;
  if (payload.data === undefined) return {};
  try {
    const json = writeJson(payload.data, exactNumber);
    if (json.length > MAX_PAYLOAD_BYTES) return { error: tooLarge(json.length) };
    return isDeeperThan(payload.data, DEEPEST_DATA) ? { error: TOO_DEEP } : { json };
  } catch (error) {
    return { error: `the decoded payload cannot be stored as JSON: ${textOf(error)}` };
  }
}

function storableDeath(dead: NonNullable<Incoming['dead']>, incoming: Incoming): Dead {
  const { reason, error: given, title, at } = dead;
  const { kind, payload, metadata } = incoming;
  const body = { data: 'data' in payload ? payload.data : undefined, received: metadata };
  const mask = maskOfReceived(kind, body);
  const error = mask ? maskFailure(given, mask) : given;
  const titled = title === undefined ? kind : { ...kind, title: () => title };
  return {
    reason,
    at,
    error: {
      kind: error.kind,
      message: storableError(error.message) || 'an error without a message',
      ...(error.stack !== undefined && { stack: storableError(error.stack, LONGEST_STACK) }),
    },
    title: titleOf(kind.name, body, new Map([[kind.name, titled]])),
  };
}

/**
 * Formats an integer key as a string. Returns undefined for non-integers and for possibly rounded values, which could give distinct
 * messages the same key. An integer above 2^53 counts as exact if its digits appear in the payload.
 */
export function digitsOf(number: number, payload: Buffer): string | undefined {
  if (!Number.isInteger(number)) return undefined;
  const digits = String(BigInt(number));
  return Number.isSafeInteger(number) || payload.includes(digits) ? digits : undefined;
}
