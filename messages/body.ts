import { isAscii } from 'node:buffer';
import { hash } from 'node:crypto';
import { storableText } from './failure.ts';
import { DEEPEST_NESTING, noteOnDigits, parseJson } from './json.ts';

export { DEEPEST_NESTING };

/** Larger bodies are refused: a message above the broker's own limit (16 MiB on 4.3) would block its publisher forever. */
export const MAX_BODY_BYTES = 256 * 1024;
/** The limit for the payload of a received message, such as a webhook. Such bodies do not pass through our queues. */
export const MAX_PAYLOAD_BYTES = 32 * 1024 * 1024;
/** The limit for the stored body of a received message, which may contain the payload a second time, in Base64. */
export const MAX_KEPT_BYTES = 3 * MAX_PAYLOAD_BYTES;
/** The limit for the `text` and `bytea` columns of a source row. It allows a file of 8 MiB plus some smaller columns. */
export const MAX_ROW_BYTES = 8 * 1024 * 1024 + MAX_BODY_BYTES;
/** The limit for a row as JSON, which takes six bytes for a control character. */
export const MAX_ROW_JSON = 50 * 1024 * 1024;
/** The largest number of messages that a source may publish in one body. */
export const MAX_IN_LIST = 50;

export const UUID_TEXT = '[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}';
const UUID = new RegExp(`^${UUID_TEXT}$`);
/** In characters. */
export const MAX_SYSTEM_LENGTH = 63;
const utf8 = new TextDecoder('utf-8', { fatal: true });

export class BodyError extends Error {
  readonly code = 'BODY_INVALID';
  override readonly name = 'BodyError';
}

export class BodyTooLargeError extends BodyError {}

export const isBodyError = (thrown: unknown): thrown is BodyError =>
  thrown instanceof Error && 'code' in thrown && thrown.code === 'BODY_INVALID';

/**
 * Numbers that JavaScript would round become strings. Throws a `BodyError` if the body is too large, not UTF-8, not JSON or nested too deeply. If
 * `body` is a string, `limit` counts its characters, which equal its bytes only in ASCII.
 */
export function parseBody(body: Buffer | string, limit = MAX_BODY_BYTES): unknown {
  if (body.length > limit) throw new BodyTooLargeError(`the body has ${body.length} bytes, the limit is ${limit}`);
  let parsed: unknown;
  try {
    parsed = parseJson(typeof body === 'string' ? body : isAscii(body) ? body.toString('latin1') : utf8.decode(body));
  } catch (error) {
    throw new BodyError(`the body is not JSON: ${error instanceof Error ? error.message : String(error)}`);
  }
  // Each level takes at least two bytes, so most bodies need no check.
  if (body.length > 2 * DEEPEST_NESTING && isDeeperThan(parsed, DEEPEST_NESTING)) {
    throw new BodyError(`the body is nested deeper than ${DEEPEST_NESTING} levels`);
  }
  return parsed;
}

/**
 * The size limit for a stored body. Only received messages and rows may be large, and their bodies begin with their message ID. An oversized
 * delivery cannot pass this test: its ID is the hash of its bytes, so the body cannot contain it.
 */
export function limitOfKept(messageId: string, body: Buffer | string): number {
  if (body.length <= MAX_BODY_BYTES) return MAX_BODY_BYTES;
  const start = `{"message_id":"${messageId}"`;
  const isOwn = typeof body === 'string' ? body.startsWith(start) : body.toString('latin1', 0, start.length) === start;
  return isOwn ? MAX_KEPT_BYTES : MAX_BODY_BYTES;
}

/** The part of TypeBox's compiled schemas that is used here. */
export interface Validator<Message> {
  Check(value: unknown): value is Message;
  Errors(value: unknown): { instancePath: string; message: string }[];
}

/** Throws a `BodyError` that names the first invalid field. */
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

/** The value that the `instancePath` of a validation error refers to. */
export const valueAt = (body: unknown, path = ''): unknown =>
  path
    .split('/')
    .slice(1)
    .reduce((value, name) => fieldsOf(value)[name], body);

export function isDeeperThan(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  if (levels === 0) return true;
  // `Object.values` would make this three times as slow, and every list of messages passes through here.
  for (const key in value) {
    if (isDeeperThan((value as Record<string, unknown>)[key], levels - 1)) return true;
  }
  return false;
}

/** Undefined if the body is unreadable. */
export function parsedOf(body: Buffer | string, limit?: number): unknown {
  try {
    return parseBody(body, limit);
  } catch {
    return undefined;
  }
}

/** Like `parsedOf`, for a body that the destination has stored. */
export const parsedOfKept = (messageId: string, body: Buffer | string): unknown =>
  parsedOf(body, limitOfKept(messageId, body));

/** The `message_id` of an unchecked body, if it is a UUID in canonical lower-case form. */
export function claimedMessageId(body: unknown): string | undefined {
  const id = fieldsOf(body).message_id;
  return typeof id === 'string' && UUID.test(id) ? id : undefined;
}

/** The source system named in an unchecked body, without characters that the destination cannot store. */
export function claimedSource(body: unknown): string | undefined {
  const { system } = fieldsOf(fieldsOf(body).origin);
  return typeof system === 'string' ? storableText(system.slice(0, MAX_SYSTEM_LENGTH)) || undefined : undefined;
}

/** The fields of untrusted JSON. Empty unless the value is an object. */
export const fieldsOf = (value: unknown): Record<string, unknown> =>
  typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};

/**
 * A UUIDv8 (RFC 9562) made of `time` (milliseconds since 1970, 48 bits) and the SHA-256 of `name` (74 bits). Such IDs are
 * appended at the end of an index, which costs a fifth of inserting random ones.
 */
export const timeOrderedId = (time: number, name: string): string =>
  uuidOf(hexOf(Math.max(0, time)) + hash('sha256', name, 'hex'));

/** Returns twelve hex digits. V8 converts two small integers several times faster than one large number. */
const hexOf = (number: number): string =>
  Math.floor(number / 2 ** 24)
    .toString(16)
    .padStart(6, '0') + (number & 0xffffff).toString(16).padStart(6, '0');

/** A UUIDv8 of the SHA-512 of `name`, for messages without a timestamp. It can never equal an `idOfBytes`, which uses SHA-256. */
export const idOfName = (name: string): string => uuidOf(hash('sha512', name, 'hex'));

/** Hashes a string into a UUID, which PostgreSQL stores in 16 bytes. */
export function hashOf(text: string): string {
  const hex = hash('md5', text, 'hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/** The ID under which an unreadable message is stored: a UUIDv8 of the SHA-256 of its bytes. */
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
