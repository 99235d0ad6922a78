import { isAscii } from 'node:buffer';
import { hash } from 'node:crypto';
import { storableText } from './failure.ts';
import { DEEPEST_NESTING, noteOnDigits, parseAsWritten, parseJson } from './json.ts';
import { isError } from '../runtime/errors.ts';

export { DEEPEST_NESTING };

/** The maximum size of a message body. Without one, a message could exceed the broker's limit (16 MiB on 4.3) and block its publisher forever. */
export const MAX_BODY_BYTES = 256 * 1024;
/** The maximum payload size for received messages, such as webhooks. These payloads bypass our queues. */
export const MAX_PAYLOAD_BYTES = 32 * 1024 * 1024;
/** The maximum size of a received message's stored body, which may include a second, Base64-encoded copy of the payload. */
export const MAX_KEPT_BYTES = 3 * MAX_PAYLOAD_BYTES;
/** The size limit for a source row's `text` and `bytea` columns. Leaves room for an 8 MiB file plus a few smaller columns. */
export const MAX_ROW_BYTES = 8 * 1024 * 1024 + MAX_BODY_BYTES;
/** The size limit for a JSON-encoded row. Allows for escaping, which expands a control character to six bytes. */
export const MAX_ROW_JSON = 50 * 1024 * 1024;
/** The maximum number of messages a source may batch into one body. */
export const MAX_IN_LIST = 50;

export const UUID_TEXT = '[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}';
const UUID = new RegExp(`^${UUID_TEXT}$`);
const UUID_IN_ANY_CASE = new RegExp(UUID, 'i');

/** Checks an ID that a user has given, which may have capital letters. */
export const isUuid = (value: unknown): boolean => typeof value === 'string' && UUID_IN_ANY_CASE.test(value);

/** In characters. */
export const MAX_SYSTEM_LENGTH = 63;
const utf8 = new TextDecoder('utf-8', { fatal: true });

export class BodyError extends Error {
  readonly code = 'BODY_INVALID';
  override readonly name = 'BodyError';
}

export class BodyTooLargeError extends BodyError {}

export const isBodyError = (thrown: unknown): thrown is BodyError =>
  isError(thrown) && 'code' in thrown && thrown.code === 'BODY_INVALID';

/**
 * Parses a JSON body, returning numbers as strings if they would lose precision. Throws a `BodyError` if the body is too large, too deeply
 * nested, or not valid UTF-8 or JSON. For a string body, `limit` counts characters, which only matches the byte count for ASCII.
 */
export function parseBody(body: Buffer | string, limit = MAX_BODY_BYTES, parse = parseJson): unknown {
  if (body.length > limit) throw new BodyTooLargeError(`the body has ${body.length} bytes, the limit is ${limit}`);
  let parsed: unknown;
  try {
    parsed = parse(typeof body === 'string' ? body : isAscii(body) ? body.toString('latin1') : utf8.decode(body));
  } catch (error) {
    throw new BodyError(`the body is not JSON: ${isError(error) ? error.message : String(error)}`);
  }
  // Each nesting level takes at least two bytes, so short bodies can skip the depth check.
  if (body.length > 2 * DEEPEST_NESTING && isDeeperThan(parsed, DEEPEST_NESTING)) {
    throw new BodyError(`the body is nested deeper than ${DEEPEST_NESTING} levels`);
  }
  return parsed;
}

/**
 * Returns the size limit for a stored body. Received messages and source rows get a higher limit, and are recognized by the message ID at the start
 * of their body. A delivery that we rejected as oversized cannot fake this: its ID is a hash of its body, so the body cannot contain it.
 */
export function limitOfKept(messageId: string, body: Buffer | string): number {
  if (body.length <= MAX_BODY_BYTES) return MAX_BODY_BYTES;
  const start = `{"message_id":"${messageId}"`;
  const isOwn = typeof body === 'string' ? body.startsWith(start) : body.toString('latin1', 0, start.length) === start;
  return isOwn ? MAX_KEPT_BYTES : MAX_BODY_BYTES;
}

/** The subset of TypeBox's compiled validator API that we use. */
export interface Validator<Message> {
  Check(value: unknown): value is Message;
  Errors(value: unknown): { instancePath: string; message: string }[];
}

/** Validates a body. On failure, throws a `BodyError` naming the first invalid field. */
export function checkBody<Message>(validator: Validator<Message>, body: unknown): Message {
  if (validator.Check(body)) return body;
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw new BodyError('the body is not a JSON object');
  const fault = validator.Errors(body)[0];
  const field = fault?.instancePath.slice(1).replaceAll('/', '.') || 'the body';
  throw new BodyError(
    `${field} ${fault?.message ?? 'is not valid'}${noteOnDigits(valueAt(body, fault?.instancePath))}`,
  );
}

/** Looks up the value at a validation error's `instancePath`. */
export const valueAt = (body: unknown, path = ''): unknown =>
  path
    .split('/')
    .slice(1)
    .reduce((value, name) => fieldsOf(value)[name], body);

export function isDeeperThan(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (levels === 0) return true;
  // This is a hot path that runs for every message list, and `Object.values` would be three times slower.
  for (const key in value) {
    if (isDeeperThan((value as Record<string, unknown>)[key], levels - 1)) return true;
  }
  return false;
}

/** Like `parseBody`, but returns undefined instead of throwing. */
export function parsedOf(body: Buffer | string, limit?: number, parse = parseJson): unknown {
  try {
    return parseBody(body, limit, parse);
  } catch {
    return undefined;
  }
}

/** Like `parsedOf`, but uses the size limit for bodies stored in the destination, and keeps the spelling of numbers for `writeJson`. */
export const parsedOfKept = (messageId: string, body: Buffer | string, parse = parseAsWritten): unknown =>
  parsedOf(body, limitOfKept(messageId, body), parse);

/** Returns an unvalidated body's `message_id` if it is a canonical lowercase UUID. */
export function claimedMessageId(body: unknown): string | undefined {
  const id = fieldsOf(body).message_id;
  return typeof id === 'string' && UUID.test(id) ? id : undefined;
}

/** Returns an unvalidated body's source system name, sanitized for storage in the destination. */
export function claimedSource(body: unknown): string | undefined {
  const { system } = fieldsOf(fieldsOf(body).origin);
  return typeof system === 'string' ? storableText(system.slice(0, MAX_SYSTEM_LENGTH)) || undefined : undefined;
}

/** Allows safe property access on untrusted JSON. Returns an empty object for non-objects. */
export const fieldsOf = (value: unknown): Record<string, unknown> =>
  typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};

/**
 * Builds a UUIDv8 (RFC 9562) from `time` (Unix milliseconds, 48 bits) and the SHA-256 of `name` (74 bits). Time-ordered IDs land at the end
 * of an index, which makes inserts five times cheaper than with random IDs.
 */
export const timeOrderedId = (time: number, name: string): string =>
  uuidOf(hexOf(Math.max(0, time)) + hash('sha256', name, 'hex'));

/** Formats a 48-bit number as twelve hex digits. It is split in half because V8 converts two small integers much faster than one large number. */
const hexOf = (number: number): string =>
  Math.floor(number / 2 ** 24)
    .toString(16)
    .padStart(6, '0') + (number & 0xffffff).toString(16).padStart(6, '0');

/** Derives a UUIDv8 from `name`, for messages without a timestamp. Uses SHA-512 so that it cannot collide with `idOfBytes` (SHA-256). */
export const idOfName = (name: string): string => uuidOf(hash('sha512', name, 'hex'));

/** Hashes a string into a UUID, which PostgreSQL stores in 16 bytes. */
export function hashOf(text: string): string {
  const hex = hash('md5', text, 'hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/** Derives an unreadable message's ID, a UUIDv8, from the SHA-256 of its body. */
export const idOfBytes = (body: Buffer): string => uuidOf(hash('sha256', body, 'hex'));

function uuidOf(hex: string): string {
  const variant = '89ab'[parseInt(hex.charAt(15), 16) & 3] ?? '8';
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-8${hex.slice(12, 15)}-${variant}${hex.slice(16, 19)}-${hex.slice(19, 31)}`;
}

/** W3C Trace Context for a message. The trace ID is the message ID, so every attempt belongs to the same trace. */
export function traceparentOf(messageId: string): string {
  const trace = messageId.replaceAll('-', '');
  return `00-${trace}-${trace.slice(16)}-01`;
}
