// Types for the `from` option and `deadLettersOf`. They are implemented in `plugins/queues/` and `desk/`.
import type { Bytes } from './bytes.ts';
import type { Metadata } from './received.ts';

/** What the functions in `from` learn about a RabbitMQ message, apart from its body. */
export interface QueueDelivery {
  /** The queue from which the message was read. */
  queue: string;
  /** The exchange to which the message was published. It is empty for the default exchange. */
  exchange: string;
  /** The routing key with which the message was published. */
  routingKey: string;
  /**
   * The AMQP headers. Times become ISO 8601 strings, and numbers that JavaScript would round become strings. So do byte arrays, in Base64
   * unless they are UTF-8. The attributes of a CloudEvent appear as `ce-id`, `ce-source` and so on.
   */
  headers: Readonly<Record<string, unknown>>;
  /** The other AMQP properties. */
  properties: Readonly<
    Partial<
      Record<'messageId' | 'correlationId' | 'type' | 'contentType' | 'contentEncoding', string> &
        Record<'appId' | 'userId' | 'replyTo' | 'expiration', string> &
        Record<'timestamp' | 'priority' | 'deliveryMode', number>
    >
  >;
}

/**
 * The `from` option of a kind: an existing RabbitMQ `queue`, or an `exchange` with a `routingKey`. A message is acknowledged once it is in
 * your database, so a crash loses nothing, but can repeat a message that has no key.
 *
 * If the kind has `ordered`, `debounce` or `unique`, one consumer reads the queue at a time, and only while no other program consumes it.
 * Another consumer takes over within 10 seconds after RabbitMQ notices the loss of the first. At a stop or a pause, the reader returns up
 * to 400 deliveries, and each return counts toward the delivery limit of a quorum queue. Give the messages keys, or those that a crash
 * repeats run again behind later ones.
 *
 * A backlog stays in RabbitMQ, apart from a few thousand messages. It moves to your database if the kind's jobs wait there, as with
 * `group`, `priority`, `debounce`, `unique`, `timeout`, `later` or `lane.total`. Pausing the lane stops that. A consumer with the setting
 * `LANES` reads only the queues of those lanes.
 *
 * A message counts as a CloudEvent if it has the header `specversion` with the prefix `cloudEvents:`, `cloudEvents_`, `ce-` or `ce_`, or the
 * content type `application/cloudevents+json`. Without `decode`, so does a body with `specversion`, `id`, `source` and `type`.
 */
export type From<Data = unknown> = FromOptions<Data> &
  (
    | {
        /**
         * An existing classic or quorum queue, which is never declared or changed. Streams are refused. Without the management API, the
         * check for streams leaves a harmless error about `x-stream-offset` in the log of RabbitMQ.
         */
        queue: string;
        exchange?: never;
        routingKey?: never;
      }
    | {
        /**
         * An existing exchange. Use it if another program needs the messages, too. Consumers declare
         * and bind the quorum queue `from_<kind>`, which gets the messages that are published from then on. They never remove that queue or
         * a binding, and a kind that is renamed with `aliases` keeps the queue.
         */
        exchange: string;
        /** The keys with which the queue is bound to `exchange`. Use `'#'` for all of a topic exchange, and `''` for a fanout. */
        routingKey: string | readonly string[];
        queue?: never;
      }
  );

/** The options of `from` that apply to both a queue and an exchange. */
export interface FromOptions<Data> {
  /**
   * The URL of another broker or virtual host. If the option is present, it must have a value.
   *
   * @defaultValue The setting `RABBITMQ_URL`.
   */
  url?: string | undefined;
  /**
   * The name under which the balance counts these messages, after the prefix `queue:`. Set it if two brokers have queues with the same
   * name. It has 1 to 57 letters, digits, dots, hyphens and underscores.
   *
   * @defaultValue The name of the queue.
   */
  source?: string;
  /**
   * Turns a body in another format, such as Protobuf, into JSON data. It must be synchronous. For a CloudEvent, it gets the event's `data`.
   *
   * A body that cannot be decoded becomes a dead letter with its bytes. A redrive decodes it again, but a key that only the redrive finds
   * does not identify duplicates.
   *
   * @defaultValue The body is parsed as JSON, whatever its content type.
   */
  decode?: (body: Bytes, delivery: QueueDelivery) => unknown;
  /**
   * Returns the key that identifies duplicates. Messages with the same key take effect once, even if their bodies differ.
   *
   * Return a string or an integer, or undefined, null or `''` for no key. Anything else makes a dead letter. The function must be
   * synchronous, and `data` has not been validated yet.
   *
   * Bytes that are not UTF-8 reach the function escaped, so binary IDs stay distinct. If your `decode` has replaced such bytes in a key, a
   * duplicate also needs the same body.
   *
   * @defaultValue The `source` and `id` of a CloudEvent, or else the AMQP property `message_id`.
   */
  key?: (message: QueueDelivery & { data: Data }) => string | number | bigint | null | undefined;
  /**
   * Returns the event type, which selects the handler in `on`. The function must be synchronous, and `data` has not been validated yet.
   *
   * @defaultValue The type of a CloudEvent, or else the AMQP property `type`, or else the routing key if `exchange` is set.
   */
  type?: (message: QueueDelivery & { data: Data }) => string | null | undefined;
}

/** The name of a queue, or a function that chooses one for a dead letter. */
export type ReturnTo = string | ((letter: Metadata & { diedIn: string | undefined }) => string | undefined);

/** The `deadLettersOf` options that apply to each dead letter. */
export interface SendingBack {
  errorHeader?: string;
  returnTo?: ReturnTo;
  decode?: FromOptions<unknown>['decode'];
  links?: Readonly<Record<string, string>>;
  /** For how many milliseconds we watch a message that we sent back, in case it fails again. */
  watch: number;
}
