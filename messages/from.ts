// The types of the option `from` and of `deadLettersOf`, which the plugin in `plugins/queues/` implements.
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

/** Where the messages of a kind come from: an existing queue, or an exchange to which a queue of ours is bound. */
export type From<Data = unknown> = FromOptions<Data> &
  (
    | { queue: string; exchange?: never; routingKey?: never }
    | { exchange: string; routingKey: string | readonly string[]; queue?: never }
  );

export interface FromOptions<Data> {
  /** The broker and virtual host. By default, `RABBITMQ_URL`. */
  url?: string | undefined;
  /** The source name in the balance. By default, the name of the queue. */
  source?: string;
  /** Turns the body into data that JSON can represent. It has to be synchronous. By default, the body is parsed as JSON. */
  decode?: (body: Bytes, delivery: QueueDelivery) => unknown;
  /**
   * Messages with the same key take effect once. By default, it is the source and ID of a CloudEvent, or else the AMQP message ID. `data`
   * has not been validated yet.
   */
  key?: (message: QueueDelivery & { data: Data }) => string | number | bigint | null | undefined;
  /** Selects the handler in `on`. By default, it is the type of a CloudEvent, the AMQP type, or with `exchange` the routing key. */
  type?: (message: QueueDelivery & { data: Data }) => string | null | undefined;
}

export type ReturnTo = string | ((letter: Metadata & { diedIn: string | undefined }) => string | undefined);

/** The options of `deadLettersOf` that apply to each dead letter. */
export interface SendingBack {
  errorHeader?: string;
  returnTo?: ReturnTo;
  /** In milliseconds. */
  watch: number;
}
