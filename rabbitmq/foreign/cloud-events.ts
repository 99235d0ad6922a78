// CloudEvents 1.0 support. In binary mode the attributes are headers, and in structured mode the body is the whole event.
import { fieldsOf } from '../../messages/body.ts';
import type { QueueDelivery } from '../../messages/from.ts';

export type Attributes = Record<string, unknown>;

/** The prefixes of CloudEvents headers. The AMQP binding has `cloudEvents:` and `cloudEvents_`, but SDKs also use HTTP's `ce-` and Kafka's `ce_`. */
const PREFIX = /^(cloudEvents[:_]|ce[-_])/i;

/** Returns a binary-mode event's attributes, or undefined for any other message. */
export function attributesInHeaders({ headers }: QueueDelivery): Attributes | undefined {
  const names = Object.keys(headers).filter((name) => PREFIX.test(name));
  const attributes = Object.fromEntries(names.map((name) => [name.replace(PREFIX, '').toLowerCase(), headers[name]]));
  return 'specversion' in attributes ? attributes : undefined;
}

/** Whether the content type marks the body as a whole CloudEvent. Also checks the headers, where the SDKs' HTTP helpers put the content type. */
export const isStructured = ({ properties, headers }: QueueDelivery): boolean =>
  [properties.contentType, headers['content-type'], headers['Content-Type']].some(
    (type) => typeof type === 'string' && /^application\/cloudevents\+json\b/i.test(type),
  );

const REQUIRED = ['specversion', 'id', 'source', 'type'];

export const missingAttribute = (attributes: Attributes): string | undefined =>
  REQUIRED.find((name) => typeof attributes[name] !== 'string' || attributes[name] === '');

/** Detects a structured event by its shape, because many senders label these events as plain JSON. */
export const looksLikeEvent = (body: unknown): boolean => missingAttribute(fieldsOf(body)) === undefined;

/** Normalizes attributes to `ce-*` headers, so that handlers see the same names regardless of the sender's mode and prefix. */
export const headersOfEvent = (attributes: Attributes): Record<string, unknown> =>
  Object.fromEntries(Object.entries(attributes).map(([name, value]) => [`ce-${name}`, value]));
