// Formats message bodies and sender metadata for API responses.
import Type, { type Static } from 'typebox';
import { MAX_SHOWN_BYTES } from '../../../db/destination/dead-letters/dead-letters.ts';
import { withLargeBody } from '../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../db/pool.ts';
import { fieldsOf, limitOfKept, MAX_BODY_BYTES, parsedOf, parsedOfKept } from '../../../messages/body.ts';
import { hasCredentials, hideCredentials } from '../../../messages/credentials.ts';
import { hideInBody } from '../../../messages/hide.ts';
import { inheritLongNumbers, writeJson } from '../../../messages/json.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { fullTypeOf, type Received, receivedOf } from '../../../messages/received.ts';
import { hideOf, mayHide } from '../../../messages/table-patterns.ts';
import { named, nullable } from '../schemas.ts';

/** Original payloads are truncated to this size in responses. */
const MAX_ORIGINAL_BYTES = 65_536;

const bytesSchema = (most: number) =>
  Type.Object({
    encoding: Type.Enum(['utf8', 'base64'], { description: 'base64 if the body is not valid UTF-8.' }),
    text: Type.String(),
    bytes: Type.Integer({ description: 'Size of the complete body.' }),
    cut: Type.Boolean({ description: `True if \`text\` has only the first ${most.toLocaleString('en-US')} bytes.` }),
  });
export const ShownBody = bytesSchema(MAX_SHOWN_BYTES);
export type ShownBody = Static<typeof ShownBody>;

const Text = (description: string) => Type.Optional(Type.String({ description }));
const Fields = (description: string) => Type.Record(Type.String(), Type.Unknown(), { description });

const ReceivedDetails = named('ReceivedDetails', {
  type: Text('The type of the event, with its action if it has one.'),
  exchange: Text('The exchange to which it was published. The default exchange has an empty name.'),
  routing_key: Text('Its routing key.'),
  queue: Text('The queue from which it was read, or in which it died.'),
  original_exchange: Text(
    "The exchange through which another program's dead letter reached the queue in which it died.",
  ),
  original_routing_key: Text('Its routing key at that time.'),
  headers: Fields('The headers of the HTTP request or of the AMQP message.'),
  properties: Fields('The other AMQP properties.'),
  original: Type.Optional(bytesSchema(MAX_ORIGINAL_BYTES)),
});
type ReceivedDetails = Static<typeof ReceivedDetails>;

export const ReceivedField = Type.Optional(
  nullable(
    ReceivedDetails,
    'What the sender of a webhook or the producer of a queue has sent beside the data. `original` is its payload, which is only kept ' +
      'if it could not be decoded or may have to be sent back. Null for other messages, and after the body was deleted.',
  ),
);

export function shownBytes(all: Buffer, most: number, size = all.length): ShownBody {
  const bytes = all.subarray(0, most);
  const cut = size > most;
  try {
    // `stream` drops an incomplete character at the end of a truncated body.
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
    return { encoding: 'utf8', text, bytes: size, cut };
  } catch {
    return { encoding: 'base64', text: bytes.toString('base64'), bytes: size, cut };
  }
}

/** Whether the body came from a webhook or an external queue. Only the first megabyte is needed to tell. */
export const isReceived = (messageId: string, body: Buffer): boolean =>
  limitOfKept(messageId, body) > MAX_BODY_BYTES || receivedOf(parsedOf(body)) !== undefined;

/** Separates the sender metadata (the `received` field) from the rest of a body. */
export function splitBody(messageId: string, body: Buffer): { rest: Buffer; received?: Received } {
  const parsed = parsedOfKept(messageId, body);
  const received = receivedOf(parsed);
  if (!received) return { rest: body };
  // Slice off the trailing field instead of reserializing, to preserve the original formatting and numeric precision.
  const end = Buffer.from(`,"received":${JSON.stringify(received)}}`);
  const rest = body.subarray(-end.length).equals(end)
    ? Buffer.concat([body.subarray(0, -end.length), Buffer.from('}')])
    : Buffer.from(writeJson(inheritLongNumbers({ ...fieldsOf(parsed), received: undefined }, parsed)));
  return { rest, received };
}

/** The payload as it arrived, if it was kept. */
export const originalOf = ({ bytes }: Received = {}): Buffer | undefined =>
  typeof bytes === 'string' ? Buffer.from(bytes, 'base64') : undefined;

/** Formats the sender metadata for the API. Any publisher can set this metadata, so we check the type of each field. */
export function shownReceived(received: Received, original = originalOf(received)): ReceivedDetails {
  const { exchange, routingKey, queue, headers, properties } = received;
  const texts = Object.entries({ type: fullTypeOf(received), exchange, routing_key: routingKey, queue });
  return {
    ...Object.fromEntries(texts.filter(([, value]) => typeof value === 'string')),
    headers: { ...fieldsOf(headers) },
    properties: { ...fieldsOf(properties) },
    ...(original && { original: shownBytes(original, MAX_ORIGINAL_BYTES) }),
  };
}

export interface ShownContent {
  /** Excludes the `received` field. */
  body: ShownBody | null;
  received: ReceivedDetails | null;
}

/** A message whose body may be missing or truncated. `size` is the full body size, or null if the body was deleted. */
interface Sized {
  message: KeptMessage;
  size: number | null;
}

export const sizedOf = (message: KeptMessage): Sized => ({
  message,
  size: message.largeBytes ?? message.body()?.length ?? null,
});

/** Resolves with undefined if the body was deleted or replaced, or is too large to be read. */
export async function readWholeBody(pool: Pool, { message, size }: Sized): Promise<Buffer | undefined> {
  if (size === null || message.body()?.length === size) return message.body();
  return (
    await withLargeBody(pool, { ...message, body: (): Buffer | undefined => undefined, largeBytes: size })
  ).body();
}

type Named = Pick<KeptMessage, 'messageId' | 'kind'>;

const RECEIVED = ',"received":{';

/** Redacts hidden fields and credentials from a message body. Every whole body returned by the API passes through here. */
export function withoutHidden(kinds: Kinds, { messageId, kind }: Named, body: Buffer): Buffer {
  if (!mayHide(kinds, kind) && !body.includes(RECEIVED)) return body;
  const parsed = parsedOfKept(messageId, body);
  const hide = hideOf(kinds, kind, fieldsOf(parsed).origin);
  if (hide) return Buffer.from(writeJson(hideInBody(hide, parsed)));
  // The history has only the start of a large body, in which we cannot find the credentials.
  if (parsed === undefined && body.length === MAX_SHOWN_BYTES && body.includes(RECEIVED))
    return body.subarray(0, body.indexOf(RECEIVED));
  return hasCredentials(parsed) ? Buffer.from(writeJson(hideCredentials(parsed))) : body;
}

function contentOf(kinds: Kinds, message: Named, body: Buffer | undefined): ShownContent {
  if (!body) return { body: null, received: null };
  const { rest, received } = splitBody(message.messageId, withoutHidden(kinds, message, body));
  return { body: shownBytes(rest, MAX_SHOWN_BYTES), received: received ? shownReceived(received) : null };
}

/** How many large bodies to cache. The desk polls for the same body every few seconds. */
const CACHE_SIZE = 8;

/** Returns a function that loads and formats a message's content. Database errors propagate to the caller. */
export function createContentReader(pool: Pool, kinds: Kinds): (sized: Sized) => Promise<ShownContent> {
  const remembered = new Map<string, ShownContent>();
  return async ({ message, size }) => {
    const { messageId, cycle } = message;
    const start = message.body();
    if (size === null || start?.length === size) return contentOf(kinds, message, start);
    if (start && !isReceived(messageId, start) && !mayHide(kinds, message.kind))
      return { body: shownBytes(start, MAX_SHOWN_BYTES, size), received: null };
    // This cache key is safe: only an edit can change a received message's body, and an edit starts a new cycle.
    const key = `${messageId} ${cycle} ${size}`;
    const content = remembered.get(key) ?? contentOf(kinds, message, await readWholeBody(pool, { message, size }));
    remembered.set(key, content);
    for (const oldest of [...remembered.keys()].slice(0, -CACHE_SIZE)) remembered.delete(oldest);
    return content;
  };
}
