// Messages from other programs, such as webhooks, come with metadata. It is stored in the envelope's `received` field.
import { BodyError, fieldsOf } from './body.ts';

/** What a handler learns about a webhook, or about a message from an existing RabbitMQ queue. Other jobs have none of these fields. */
export interface Metadata {
  /** The event type, such as `invoice.paid`. */
  type?: string | undefined;
  /** The event's subtype. For example, GitHub sends `issues` events with actions such as `opened`. */
  action?: string | undefined;
  /** The HTTP or AMQP headers. A webhook has them in lowercase, and by default without those that suggest a credential. */
  headers?: Readonly<Record<string, unknown>> | undefined;
  /** The exchange to which the message was published. */
  exchange?: string | undefined;
  /** The routing key with which the message was published. */
  routingKey?: string | undefined;
  /** The queue from which the message was read. */
  queue?: string | undefined;
  /** The AMQP properties other than the headers, such as `messageId` and `correlationId`. */
  properties?: Readonly<Record<string, unknown>> | undefined;
}

export interface Received extends Metadata {
  /** The original payload in Base64. It is only kept if it could not be decoded. */
  bytes?: string | undefined;
  /** Why the payload could not be decoded. */
  error?: string | undefined;
}

export function receivedOf(body: unknown): Received | undefined {
  const { received } = fieldsOf(body);
  return typeof received === 'object' && received !== null ? received : undefined;
}

const METADATA = ['type', 'action', 'headers', 'exchange', 'routingKey', 'queue', 'properties'] as const;

/** Picks the fields of `Metadata` that are set. */
export function metadataOf(received: Metadata): Metadata {
  const metadata: Record<string, unknown> = {};
  for (const name of METADATA) if (received[name] !== undefined) metadata[name] = received[name];
  return metadata;
}

/** The type with its action, such as `issues.opened`. */
export const fullTypeOf = ({ type, action }: Metadata = {}): string | undefined =>
  typeof type !== 'string' ? undefined : typeof action === 'string' ? `${type}.${action}` : type;

/** Throws a `BodyError` if the payload could not be decoded, unless a later edit supplied the data. */
export function requireDecoded(body: unknown): void {
  const { error } = receivedOf(body) ?? {};
  if (typeof error === 'string' && fieldsOf(body).data === undefined) throw new BodyError(error);
}

/** Builds a router that maps event types to the handlers in `on`. Throws a `TypeError` if `on` is invalid. */
export function routerOf<Handler>(kind: string, on: Readonly<Record<string, Handler>>) {
  const handlers = new Map<string | undefined, Handler>(Object.entries(fieldsOf(on) as typeof on));
  if (handlers.size === 0 || [...handlers.values()].some((handler) => typeof handler !== 'function'))
    throw new TypeError(`on of kind "${kind}" needs a function for each type, such as { 'invoice.paid': handler }`);
  const find = (metadata: Metadata = {}): Handler | undefined =>
    handlers.get(fullTypeOf(metadata)) ?? handlers.get(metadata.type) ?? handlers.get('*');
  return {
    types: Object.keys(on),
    handles: (received: Received): boolean =>
      find(received) !== undefined ||
      // If the payload could not be decoded, we may not know the event's subtype. Accept the message if any subtype of its type has a handler.
      (received.error !== undefined && Object.keys(on).some((name) => name.startsWith(`${received.type}.`))),
    /** Throws a `BodyError` if there is no handler. The message has already been accepted, so it is too late to ignore it. */
    handlerOf(metadata: Metadata | undefined): Handler {
      const handler = find(metadata);
      if (handler) return handler;
      const type = fullTypeOf(metadata);
      throw new BodyError(
        type === undefined
          ? `the message has no type, but kind ${kind} chooses its handler by type. Give it a type, or add '*' to on`
          : `kind ${kind} has no handler for the type ${type}. Add one to on and redrive the message, or discard it`,
      );
    },
  };
}
