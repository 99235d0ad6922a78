// Messages that other programs have written, such as webhooks, carry more than data. The envelope keeps the rest in its field `received`.
import { BodyError, fieldsOf } from './body.ts';

/** The metadata of a webhook or of a message from a queue. Other messages have none of these fields. */
export interface Metadata {
  /** The type of the event, such as `invoice.paid`. */
  type?: string | undefined;
  /** Narrows the type. GitHub sends the type `issues` with actions such as `opened`. */
  action?: string | undefined;
  /** The headers of the HTTP request or of the AMQP message. */
  headers?: Readonly<Record<string, unknown>> | undefined;
  exchange?: string | undefined;
  routingKey?: string | undefined;
  /** The queue from which the message was read. */
  queue?: string | undefined;
  /** The AMQP properties other than the headers, such as `messageId` and `correlationId`. */
  properties?: Readonly<Record<string, unknown>> | undefined;
}

export interface Received extends Metadata {
  /** The original payload in Base64. It is only kept if it could not be decoded, or may have to be sent back. */
  bytes?: string | undefined;
  /** Why the payload could not be decoded. */
  error?: string | undefined;
}

/** The field `received` of a parsed body. */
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

/** Throws a `BodyError` if the payload could not be decoded, and no edit has supplied data since. */
export function requireDecoded(body: unknown): void {
  const { error } = receivedOf(body) ?? {};
  if (typeof error === 'string' && fieldsOf(body).data === undefined) throw new BodyError(error);
}

/** Finds the handlers of the option `on`. Throws a `TypeError` if the option is invalid. */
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
      // The action may be inside the payload that could not be decoded.
      (received.error !== undefined && Object.keys(on).some((name) => name.startsWith(`${received.type}.`))),
    /** Throws a `BodyError` if there is no handler. The message was accepted, so it must not be ignored anymore. */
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
