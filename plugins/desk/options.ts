import type { FromOptions, ReturnTo } from '../../messages/from.ts';
import type { AnyKind, RetryOptions } from '../../messages/message-kind.ts';

/** The options of {@link deadLettersOf}. */
export interface DeadLettersOptions {
  /**
   * The name of the kind. `LANES` and pausing use it as the name of a lane.
   * @defaultValue the queue's name, with `_` for special characters
   */
  name?: string;
  /**
   * Reads all dead-letter queues whose names match one of these patterns, such as `['*.dlq']`, including queues that appear later. `*`
   * matches any text. The first argument of `deadLettersOf` then only names the kind.
   *
   * Patterns need the management API. They skip the same queues as `order-ingestion desk`, which lists those that need their exact name.
   */
  patterns?: readonly string[];
  /**
   * Applies `patterns` in all virtual hosts of the broker whose names match, such as `['*']`, including those that appear later. Each letter
   * returns to its own virtual host. Outside the virtual host of the URL, a queue is shown as `billing@staging`, and its letters have the kind
   * `NAME@staging`.
   *
   * @defaultValue only the virtual host of the URL
   */
  virtualHosts?: readonly string[];
  /**
   * Keeps dead-letter queues out of `patterns`, as in `['legacy.*', 'audit.dlq@staging']`. With `*@staging`, we do not enter that virtual
   * host at all. Letters that we have already taken from there stay with us.
   */
  leave?: readonly string[];
  /** The kind's previous names, oldest first. */
  aliases?: readonly string[];
  /**
   * The broker and virtual host of both the dead-letter queue and the original queues.
   * @defaultValue `RABBITMQ_URL`
   */
  url?: string | undefined;
  /**
   * The name under which the balance shows these messages, after `queue:`. It has up to 57 letters, digits, `.`, `-` and `_`.
   * @defaultValue the queue's name
   */
  source?: string;
  /**
   * The header in which the other program writes its error. You don't need it for common frameworks, or for usual names such as `x-error`.
   * If a message has several, this header wins.
   *
   * The first line of the error becomes the cause, or the error at the end of a Python traceback.
   */
  errorHeader?: string;
  /**
   * Where a redrive sends a message if its headers do not reliably name its queue. If the bindings show that the message came from another
   * queue, it stays dead. Without this option, we use the only queue that its route leads to, or that feeds its dead-letter queue.
   *
   * To choose a queue for each message, pass a function. It is called for every dead letter, and gets the queue that the headers name as
   * `diedIn`. Return undefined to use that queue.
   *
   * A change of this option also applies to existing dead letters.
   */
  returnTo?: ReturnTo;
  /**
   * How long to watch for a message to die again after its queue has delivered it, up to 49 days. It counts as `stored` once we have read
   * the dead-letter queue up to then. We cannot see whether the other program has processed a message, so choose a time that covers its work
   * and its own retries. A message that dies later still becomes a dead letter again.
   *
   * Each step of a canary also waits until the program is idle. If the program never becomes idle, the step ends after twelve times this duration.
   *
   * @defaultValue `'10s'`
   */
  watch?: string;
  /**
   * Sends rejected messages back automatically, as in `{ attempts: 4, delays: ['10s', '1m', '10m'] }`. `attempts` counts all deliveries,
   * including the first. Fields that you omit have the same defaults as for other kinds.
   *
   * A message is not retried if it has expired, overflowed its queue or reached a delivery limit, or if its framework has given up. Neither
   * is one that was imported, rejected over an hour before we read it, or redriven by an operator. A service that publishes a failed
   * message to the dead-letter queue asks for retries with the header `x-ingestion-retry`.
   *
   * @defaultValue no retries
   */
  retries?: RetryOptions;
  /**
   * Replaces `retries` for the letters that died in certain queues, as in `{ 'payments.*': false, mail: { attempts: 10, delays: ['5m'] } }`.
   * The keys are patterns for the services' own queues, and the first match applies. `false` exempts a queue. To limit a pattern to a
   * virtual host, write `'billing@staging'`.
   */
  retriesByQueue?: Readonly<Record<string, RetryOptions | false>>;
  /**
   * How long messages stay in your database: `stored` applies after a redrive, `discarded` after a discard, and `dead` while they are dead.
   *
   * You can resend a redriven message for 7 days, or for the `stored` time if you set it here.
   *
   * @defaultValue the config's `keep`
   */
  keep?: AnyKind['keep'];
  /**
   * The fields and headers to hide, by name, also in the letters that we already have. Bodies other than JSON and forms are hidden entirely.
   * Headers that look like credentials, such as `Authorization`, are always hidden. A redrive still sends the real values.
   */
  hide?: readonly string[];
  /**
   * Turns a body in another format, such as Protobuf, into JSON data for the desk, as `from.decode` does. It gets the bytes as they arrived,
   * and the queue and route of the death. It must be synchronous, and also applies to existing letters. A redrive still sends the original bytes.
   *
   * @defaultValue JSON, forms and text are shown, and gzip, deflate and Brotli are unpacked. That also applies if your function throws.
   */
  decode?: FromOptions<unknown>['decode'];
  /**
   * Links that each letter shows, by name, as in `{ Logs: 'https://logs.example/?q={traceId}' }`. The placeholders are `{traceId}`,
   * `{messageId}`, `{correlationId}`, `{queue}` and `{time}`, which is the time of death in ISO 8601. Their values are encoded. A letter that
   * lacks one of them does not show that link.
   *
   * The trace ID comes from the headers of W3C Trace Context, MassTransit, Zipkin, Jaeger or Datadog.
   */
  links?: Readonly<Record<string, string>>;
}
