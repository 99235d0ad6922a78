// A stored message as readers see it. The desk, searches, filters, links and the explanation all use this view, so none can find more.
import { fieldsOf, parsedOfKept } from '../body.ts';
import { hasCredentials, hideCredentials } from '../credentials.ts';
import { type Hide, hideInBody } from '../hide.ts';
import { inheritLongNumbers, parseAsWritten, writeJson } from '../json.ts';
import type { Kinds } from '../message-kind.ts';
import { fullTypeOf, receivedOf } from '../received.ts';
import { hideOf } from '../table-patterns.ts';
import { type LetterBody, withBody } from './body.ts';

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
  /** The parsed envelope, which still has its hidden values. */
  envelope: unknown;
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
  const sendsBack = kinds.get(kind)?.sendsBack;
  const foreign = sendsBack?.bodyOf(envelope, parse);
  const isMasked = hide !== undefined || hasCredentials(envelope);
  const decoded = isMasked && foreign ? withBody(envelope, foreign) : envelope;
  const shown = hide ? hideInBody(hide, decoded) : isMasked ? hideCredentials(decoded) : envelope;
  const read = foreign ?? unparsedBodyOf(parsed, stored);
  const own = (): LetterBody => ({ format: 'json', json: dataIn(shown), bytes: stored.length });
  return {
    properties: propertiesOf(shown, sendsBack?.exchangeOf),
    headers: fieldsOf(receivedOf(shown)?.headers),
    body: !read ? own() : hide ? withoutHidden(read, shown) : isMasked ? asShown(read, shown) : read,
    hide: hide ?? [],
    envelope,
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

function asShown(body: LetterBody, shown: unknown): LetterBody {
  if (body.format === 'json') return { ...body, json: dataIn(shown) };
  const { text } = fieldsOf(receivedOf(shown));
  return 'text' in body && typeof text === 'string' ? { ...body, text } : body;
}

function withoutHidden(body: LetterBody, shown: unknown): LetterBody {
  // The error of a decoder may quote the body.
  const decodeError = body.decodeError === undefined ? undefined : 'decode failed';
  const { bytes, compression } = body;
  if (body.format === 'json') return { ...body, json: dataIn(shown), decodeError };
  return { format: 'text' in body ? 'hidden' : body.format, bytes, compression, decodeError };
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

function propertiesOf(shown: unknown, exchangeOf = (name: string) => name): View['properties'] {
  const received = receivedOf(shown);
  if (!received) return {};
  // A dead letter records the route on which it first arrived, and the expiration that the broker has removed.
  const death = fieldsOf(fieldsOf(received).death);
  const given = fieldsOf(received.properties);
  const exchange = death.exchange ?? received.exchange;
  const properties: View['properties'] = {
    key: death.routingKey ?? received.routingKey,
    exchange: typeof exchange === 'string' ? exchangeOf(exchange) : undefined,
    type: fullTypeOf(received),
  };
  for (const [name, field] of PROPERTIES) properties[field] = given[name];
  properties.expiration ??= death.expiration;
  return properties;
}
