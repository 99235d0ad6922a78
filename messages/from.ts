// Types for the `from` option and `deadLettersOf`. Both are implemented in `plugins/queues/`.
import type { Bytes } from './bytes.ts';
import type { Metadata } from './received.ts';

/** The routing, headers and properties of a delivery. */
export interface QueueDelivery {
  queue: string;
  exchange: string;
  routingKey: string;
  headers: Readonly<Record<string, unknown>>;
  properties: Readonly<
    Partial<
      Record<'messageId' | 'correlationId' | 'type' | 'contentType' | 'contentEncoding', string> &
        Record<'appId' | 'userId' | 'replyTo' | 'expiration', string> &
        Record<'timestamp' | 'priority' | 'deliveryMode', number>
    >
  >;
}

/** Where a kind's messages come from: an existing queue, or an exchange that we bind our own queue to. */
export type From<Data = unknown> = FromOptions<Data> &
  (
    | { queue: string; exchange?: never; routingKey?: never }
    | { exchange: string; routingKey: string | readonly string[]; queue?: never }
  );

export interface FromOptions<Data> {
  /** The broker and virtual host. Defaults to `RABBITMQ_URL`. */
  url?: string | undefined;
  /** The source name shown in the balance. Defaults to the queue name. */
  source?: string;
  /** Decodes the body into JSON-serializable data. Must be synchronous. By default, the body is parsed as JSON. */
  decode?: (body: Bytes, delivery: QueueDelivery) => unknown;
  /** Returns the deduplication key. Defaults to the CloudEvent source and ID, falling back to the AMQP message ID. `data` has not been validated yet. */
  key?: (message: QueueDelivery & { data: Data }) => string | number | bigint | null | undefined;
  /** Selects the handler in `on`. Defaults to the CloudEvent type, then the AMQP type, then the routing key if `exchange` is set. */
  type?: (message: QueueDelivery & { data: Data }) => string | null | undefined;
}

export type ReturnTo = string | ((letter: Metadata & { diedIn: string | undefined }) => string | undefined);

/** The `deadLettersOf` options that apply to each dead letter. */
export interface SendingBack {
  errorHeader?: string;
  returnTo?: ReturnTo;
  /** For how many milliseconds we watch a message that we sent back, in case it fails again. */
  watch: number;
}
