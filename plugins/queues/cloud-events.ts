// CloudEvents 1.0 in both modes. In binary mode the attributes are headers, and in structured mode the body is the whole event.
import { fieldsOf } from '../../messages/body.ts';
import type { QueueDelivery } from '../../messages/from.ts';

export type Attributes = Record<string, unknown>;

/** The AMQP binding has used the first two prefixes, and SDKs for RabbitMQ use those of HTTP and Kafka. */
const PREFIX = /^(cloudEvents[:_]|ce[-_])/i;

/** The attributes of an event in binary mode. Undefined for any other message. */
export function attributesInHeaders({ headers }: QueueDelivery): Attributes | undefined {
  const names = Object.keys(headers).filter((name) => PREFIX.test(name));
  const attributes = Object.fromEntries(names.map((name) => [name.replace(PREFIX, '').toLowerCase(), headers[name]]));
  return 'specversion' in attributes ? attributes : undefined;
}

/** Senders that use the HTTP functions of an SDK put the content type into the headers. */
export const isStructured = ({ properties, headers }: QueueDelivery): boolean =>
  [properties.contentType, headers['content-type'], headers['Content-Type']].some(
    (type) => typeof type === 'string' && /^application\/cloudevents\+json\b/i.test(type),
  );

const REQUIRED = ['specversion', 'id', 'source', 'type'];

export const missingAttribute = (attributes: Attributes): string | undefined =>
  REQUIRED.find((name) => typeof attributes[name] !== 'string' || attributes[name] === '');

/** Many senders declare a structured event as plain JSON. */
export const looksLikeEvent = (body: unknown): boolean => missingAttribute(fieldsOf(body)) === undefined;

/** Handlers find the attributes under the same names, whichever mode and prefix the sender has used. */
export const headersOfEvent = (attributes: Attributes): Record<string, unknown> =>
  Object.fromEntries(Object.entries(attributes).map(([name, value]) => [`ce-${name}`, value]));
