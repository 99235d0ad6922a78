// A job as readers see it. Pages, searches, filters and the explanation all use this view, so none of them can reveal more than another.
import { fieldsOf, parsedOfKept } from '../body.ts';
import { hasCredentials, hideCredentials } from '../credentials.ts';
import { type Hide, hideInBody } from '../hide.ts';
import { inheritLongNumbers, parseAsWritten, writeJson } from '../json.ts';
import type { Kinds } from '../message-kind.ts';
import { fullTypeOf, type Metadata, receivedOf } from '../received.ts';
import { hideOf } from '../table-patterns.ts';
import type { LetterBody } from './body.ts';

export interface Named {
  messageId: string;
  kind: string;
}

export interface View {
  /** The routing key, the exchange and the properties, by their names as fields. */
  properties: Record<string, unknown>;
  headers: Record<string, unknown>;
  body: LetterBody;
  hide: Hide;
}

const ENVELOPE = new Set([
  'schema_version',
  'message_id',
  'origin',
  'processing',
  'received',
  'send_at',
  'scheduled_at',
]);

/** `parseJson` is faster than the default, if the spelling of numbers does not matter. */
export function viewOf(kinds: Kinds, { messageId, kind }: Named, stored: Buffer, parse = parseAsWritten): View {
  const parsed = parsedOfKept(messageId, stored, parse);
  const envelope = parsed ?? stored.toString();
  const hide = hideOf(kinds, kind, fieldsOf(envelope).origin);
  const shown = hide ? hideInBody(hide, envelope) : hasCredentials(envelope) ? hideCredentials(envelope) : envelope;
  const received = receivedOf(shown);
  const unparsed = unparsedBodyOf(parsed, stored);
  const body: LetterBody = unparsed ?? { format: 'json', json: dataIn(shown), bytes: stored.length };
  return {
    properties: received ? propertiesOf(received) : {},
    headers: fieldsOf(received?.headers),
    body: unparsed && hide ? { format: 'hidden', bytes: unparsed.bytes } : body,
    hide: hide ?? [],
  };
}

/** Returns undefined unless the kind has failed to parse the message, or the payload that it has received. */
function unparsedBodyOf(parsed: unknown, stored: Buffer): LetterBody | undefined {
  const received = receivedOf(parsed);
  if (parsed !== undefined && (!received || 'data' in fieldsOf(parsed))) return undefined;
  const payload = typeof received?.bytes === 'string' ? received.bytes : '';
  const bytes = received ? Buffer.from(payload, 'base64') : stored;
  return { format: 'text', text: bytes.toString(), bytes: bytes.length };
}

/** Removes the envelope. */
function dataIn(shown: unknown): { data: unknown } {
  const fields = fieldsOf(shown);
  if (fields !== shown || Array.isArray(shown)) return inheritLongNumbers({ data: shown }, shown);
  // Kinds that don't come from `defineKind` have their fields beside the envelope.
  const own = () => Object.fromEntries(Object.entries(fields).filter(([name]) => !ENVELOPE.has(name)));
  return inheritLongNumbers({ data: 'data' in fields ? fields.data : inheritLongNumbers(own(), shown) }, shown);
}

export const jsonTextOf = (json: { data: unknown }): string => writeJson(json).slice('{"data":'.length, -1);

/** Maps the names of amqplib to those of RabbitMQ. */
const PROPERTIES = Object.entries({
  messageId: 'message_id',
  correlationId: 'correlation_id',
  appId: 'app_id',
  userId: 'user_id',
  replyTo: 'reply_to',
  contentType: 'content_type',
  contentEncoding: 'content_encoding',
  deliveryMode: 'delivery_mode',
  priority: 'priority',
  timestamp: 'timestamp',
  expiration: 'expiration',
});

export const PROPERTY_FIELDS = ['key', 'exchange', 'type', ...PROPERTIES.map(([, field]) => field)];

export function propertiesOf(received: Metadata): View['properties'] {
  const given = fieldsOf(received.properties);
  const properties: View['properties'] = {
    key: received.routingKey,
    exchange: typeof received.exchange === 'string' ? received.exchange : undefined,
    type: fullTypeOf(received),
  };
  for (const [name, field] of PROPERTIES) properties[field] = given[name];
  return properties;
}
