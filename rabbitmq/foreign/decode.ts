// Extracts a delivery's data, type and key.
import { decodeJson, digitsOf, type Payload } from '../../messages/incoming.ts';
import { fieldsOf, MAX_PAYLOAD_BYTES } from '../../messages/body.ts';
import { textOf } from '../../messages/failure.ts';
import { exactNumber, withSpellings, writeJson } from '../../messages/json.ts';
import { distinctKey } from '../../messages/keys.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import {
  type Attributes,
  attributesInHeaders,
  headersOfEvent,
  isStructured,
  looksLikeEvent,
  missingAttribute,
} from './cloud-events.ts';
import type { FromOptions, QueueDelivery } from '../../messages/from.ts';

export type Decoding = Pick<FromOptions<unknown>, 'decode' | 'key' | 'type'>;

export interface Decoded {
  payload: Payload;
  key: string | undefined;
  metadata: QueueDelivery & { type: string | undefined };
}

/**
 * Decodes a delivery, and never throws. On failure, returns the error in `payload`, with any key and type found so far. The key comes from `exact`, a
 * lossless form of the same delivery. We use `Object.assign` because adding a field with a spread costs microseconds per message.
 */
export function decodeDelivery(
  bytes: Buffer,
  given: QueueDelivery,
  kind: Pick<AnyKind, 'reads' | 'handles'>,
  exact = given,
): Decoded {
  const options = kind.reads?.decoding ?? {};
  let delivery = given;
  let keyed = exact;
  // If the user supplies `key` or `type`, the AMQP property is not trusted, even as a fallback.
  let key = options.key ? undefined : exact.properties.messageId || undefined;
  let type = options.type ? undefined : given.properties.type || undefined;
  let payload: Payload;
  try {
    const { attributes, read } = openBody(bytes, given, options);
    if (attributes) {
      const missing = missingAttribute(attributes);
      if (missing) throw new Error(`the CloudEvent lacks the attribute ${missing}, which must be a text`);
      delivery = { ...given, headers: { ...given.headers, ...headersOfEvent(attributes) } };
      const exactAttributes = (exact !== given && !isStructured(given) && attributesInHeaders(exact)) || attributes;
      keyed =
        exact === given ? delivery : { ...exact, headers: { ...exact.headers, ...headersOfEvent(exactAttributes) } };
      if (!options.key) key = JSON.stringify([exactAttributes.source, exactAttributes.id]);
      if (!options.type) type = String(attributes.type);
    }
    const content = read(delivery);
    const message = Object.assign({ data: content.data }, delivery);
    type = typeOf(message, type, bytes, kind);
    // Fail here, because ignoring untyped messages would silently drain the queue.
    if (type === undefined && kind.handles?.({}) === false)
      throw new Error('the message has no type by which "on" could choose a handler. Set from.type');
    if (options.key) {
      const result = call('key', options.key, Object.assign({ data: content.data }, keyed));
      key = distinctKey(nameOf('key', result, bytes), () => [bytes]);
    }
    payload = content;
  } catch (error) {
    payload = { error: textOf(error) };
  }
  return { payload, key, metadata: Object.assign({ type }, delivery) };
}

/** Determines the message type. `declared` is the type given in the AMQP properties or the CloudEvent. Throws if `from.type` fails. */
export function typeOf(
  message: QueueDelivery & { data: unknown },
  declared: string | undefined,
  bytes: Buffer,
  { reads }: Pick<AnyKind, 'reads'>,
): string | undefined {
  if (reads?.decoding?.type) return nameOf('type', call('type', reads.decoding.type, message), bytes);
  return declared ?? (reads?.queue.binding && (message.routingKey || undefined));
}

type Content = Exclude<Payload, { error: string }>;

/** Decodes a body with the user's function. Throws if that fails. */
export const decodeBody = (bytes: Buffer, delivery: QueueDelivery, decode: NonNullable<Decoding['decode']>): Content =>
  openBody(bytes, delivery, { decode }).read(delivery);

/** Splits a CloudEvent into attributes and data. Other messages have only data. */
function openBody(
  bytes: Buffer,
  delivery: QueueDelivery,
  { decode }: Decoding,
): { attributes?: Attributes; read: (delivery: QueueDelivery) => Content } {
  const readerOf = (data: Buffer) => (completed: QueueDelivery) =>
    decode ? decodeWith(decode, data, completed) : parse(data, completed);
  const noData = () => ({ data: {} });

  const isDeclared = isStructured(delivery);
  const inHeaders = isDeclared ? undefined : attributesInHeaders(delivery);
  if (inHeaders) return { attributes: inHeaders, read: bytes.length === 0 && !decode ? noData : readerOf(bytes) };
  if (decode && !isDeclared) return { read: readerOf(bytes) };

  const body = isDeclared ? parse(bytes) : readerOf(bytes)(delivery);
  if (!isDeclared && !looksLikeEvent(body.data)) return { read: () => body };
  // We serialize the data again, and must keep its numbers as they were written, because the desk shows them.
  if ('json' in body) withSpellings(body.data, body.json);
  const { data, data_base64: base64, ...attributes } = fieldsOf(body.data);
  if (typeof base64 === 'string') return { attributes, read: readerOf(Buffer.from(base64, 'base64')) };
  if (!decode) return { attributes, read: data === undefined || data === null ? noData : () => ({ data }) };
  // Give the user's decoder the bytes it would get in CloudEvents binary mode, where the body contains only the data.
  return { attributes, read: readerOf(Buffer.from(typeof data === 'string' ? data : writeJson(data ?? {}))) };
}

function adviceOn({ properties: { contentType, contentEncoding } }: QueueDelivery): string {
  const declared = [contentType, contentEncoding].filter(Boolean).join(', ');
  return `. ${declared && `Its properties say ${declared}. `}For other formats, set from.decode`;
}

/** If `delivery` is given, a parse error includes a hint about decoding other formats. */
function parse(json: Buffer | string, delivery?: QueueDelivery): Content {
  const payload = decodeJson(json);
  if (!('error' in payload)) return payload;
  throw new Error(payload.error + (delivery && json.length <= MAX_PAYLOAD_BYTES ? adviceOn(delivery) : ''));
}

function decodeWith(decode: NonNullable<Decoding['decode']>, bytes: Buffer, delivery: QueueDelivery): Content {
  if (bytes.length > MAX_PAYLOAD_BYTES)
    throw new Error(`the payload has ${bytes.length} bytes, the limit is ${MAX_PAYLOAD_BYTES}`);
  // Pass a copy, so that an in-place decoder cannot corrupt the bytes saved with a dead letter.
  const data = call('decode', (copy: Buffer) => decode(copy, delivery), Buffer.from(bytes));
  if (data === undefined) throw new Error('from.decode returned nothing');
  // Round-trip through JSON, as storage does, so that `from.key` and the handler see the same data before and after a redrive.
  return parse(writeJson(data, exactNumber));
}

/** Calls a user callback. Any error includes the option's name. */
function call<Argument>(option: string, run: (argument: Argument) => unknown, argument: Argument): unknown {
  let result: unknown;
  try {
    result = run(argument);
  } catch (error) {
    throw new Error(`from.${option} failed`, { cause: error });
  }
  if (!(result instanceof Promise)) return result;
  // An unhandled rejection would crash the process.
  result.catch(() => undefined);
  throw new Error(`from.${option} returned a promise, but it has to be synchronous`);
}

/** Converts the result of `from.key` or `from.type` to a string. Throws for objects and rounded numbers, whose strings may not be unique. */
function nameOf(option: string, value: unknown, bytes: Buffer): string | undefined {
  if (value === undefined || value === null || value === '') return undefined;
  if (typeof value === 'string') return value;
  if (typeof value === 'bigint') return String(value);
  const digits = typeof value === 'number' ? digitsOf(value, bytes) : undefined;
  if (digits !== undefined) return digits;
  const what = typeof value === 'number' ? String(value) : `a value of type ${typeof value}`;
  throw new Error(`from.${option} must return a text or an integer that was not rounded, but returned ${what}`);
}
