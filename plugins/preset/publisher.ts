import {
  type AnySendInOptions,
  type SendInArrayOptions,
  type SendInOptions,
  sendThrough,
} from '../../db/destination/send-in.ts';
import type { SqlClient } from '../../db/foreign-client.ts';
import { fieldsOf } from '../../messages/body.ts';
import type { DataMessage } from '../../messages/define-kind.ts';
import { readTraceparent } from '../../rabbitmq/headers.ts';
import { activeTraceparent } from '../../runtime/active-span.ts';
import { type AnyKind, KIND, KIND_OR_NAME, type Kind } from '../../messages/message-kind.ts';
import { ORDER_TYPE, readOrderMessage } from '../orders/message.ts';
import { createPublisher as create, type Publisher, type PublisherOptions } from '../../rabbitmq/app-publisher.ts';
import { checkArguments, objectWith, optional, rule, STRING } from '../../runtime/arguments.ts';

const BROKER_URL = rule(
  'the URL of the broker, such as the value of RABBITMQ_URL (with broker: false, use sendIn instead)',
  STRING.accepts,
);
const OPTIONS = objectWith<PublisherOptions>({
  system: rule(STRING.expected, (value) => value === undefined || STRING.accepts(value)),
  timeout: rule('a whole number of milliseconds', (value = 0) => Number.isInteger(value) && Number(value) >= 0),
  prefix: optional(STRING),
});

/**
 * Creates a publisher, which sends messages through RabbitMQ. Create one for your application. It connects on first use, and reconnects by
 * itself. A consumer must have run once, because consumers create the queues. Without RabbitMQ, use {@link sendIn}.
 *
 * `url` is the URL of the broker, or the URLs of a cluster's nodes, separated by commas. Throws a {@link ConfigurationError} if the URL,
 * `system` or `prefix` is invalid.
 *
 * A new publisher disconnects idle ones with the same URL, `system` and `prefix`, so hot reloads leak no connections. They reconnect if you
 * use them again.
 *
 * @example
 * ```ts
 * import { createPublisher } from 'order-ingestion/client';
 *
 * const publisher = createPublisher('amqp://127.0.0.1:5672');
 * await publisher.send(welcome, { to: user.email }, { key: `welcome:${user.id}` });
 * await publisher.close();
 * ```
 */
export function createPublisher(url: string, options: PublisherOptions = {}): Publisher {
  checkArguments('createPublisher', { url: [url, BROKER_URL], options: [options, OPTIONS] });
  const publisher = create(url, { ...options });
  return {
    ...publisher,
    async send(kind, data, sending) {
      checkArguments('publisher.send', { kind: [kind, KIND_OR_NAME] });
      refuseOrders(kind);
      return publisher.send(kind, data, sending);
    },
    async sendMany(kind, ...rest) {
      checkArguments('publisher.sendMany', { kind: [kind, KIND_OR_NAME] });
      refuseOrders(kind);
      return publisher.sendMany(kind, ...rest);
    },
  };
}

/**
 * With an array, `sendIn` sends one job for each entry, and resolves with their IDs in the same order. If any entry is invalid, no job is
 * sent. To send an array as the data of a single job, wrap it in another array.
 *
 * Validation blocks the event loop, so send a few thousand entries at a time. The limit for one call is 64 MiB, including about 100 bytes
 * of overhead for each entry.
 *
 * @example
 * ```ts
 * import { sendIn } from 'order-ingestion/client';
 *
 * const mails = [{ to: 'ada@example.com' }, { to: 'ben@example.com' }];
 * const ids = await sendIn(tx, welcome, mails, { key: ({ to }) => to });
 * ```
 */
export function sendIn<Input>(
  client: SqlClient,
  kind: Kind<DataMessage<unknown, Input>, unknown>,
  data: readonly NoInfer<Input>[],
  options?: SendInArrayOptions<NoInfer<Input>>,
): Promise<string[]>;
/**
 * Sends a job as part of your transaction, and resolves with the job's ID. If the transaction rolls back, there is no job. Pass the
 * transaction itself as `client`, and await the call before you commit. If you pass a pool, the job commits immediately.
 *
 * The job waits in your database until a consumer with its kind runs it. Use {@link outcome} to read its result.
 *
 * The call rejects with:
 *
 * - an {@link InvalidMessageError} if the data or the options are invalid, or if the job exceeds 256 KiB. Your transaction stays usable.
 * - a {@link ConfigurationError} if the database is not migrated, or if your role lacks the grants of a sender.
 *
 * An open transaction blocks no consumer and no other sender, even with the same key, unless you run `set constraints all immediate` after
 * the call. At repeatable read or serializable, committing jobs with keys can cause a serialization failure, so retry the transaction as
 * usual. Two-phase commit is not supported.
 *
 * If `client` is connected to a source database, the job goes through the outbox, which limits its data to 250,000 bytes.
 *
 * @example
 * ```ts
 * import { sendIn } from 'order-ingestion/client';
 *
 * await tx.query('insert into users (email) values ($1)', [user.email]);
 * await sendIn(tx, welcome, { to: user.email }, { key: user.email, delay: '10m' });
 * await tx.query('commit');
 * ```
 */
export function sendIn<Input>(
  client: SqlClient,
  kind: Kind<DataMessage<unknown, Input>, unknown>,
  data: NoInfer<Exclude<Input, readonly unknown[]>>,
  options?: SendInOptions,
): Promise<string>;
export async function sendIn(
  client: SqlClient,
  kind: AnyKind,
  data: unknown,
  options: AnySendInOptions = {},
): Promise<unknown> {
  checkArguments('sendIn', { kind: [kind, KIND] });
  refuseOrders(kind);
  const { traceparent = activeTraceparent() } = fieldsOf(options);
  const ids = await sendThrough(client, kind, data, options, readTraceparent({ traceparent }));
  return Array.isArray(data) ? ids : ids[0];
}

/** Orders have their own format, so consumers would dead-letter one sent in the standard envelope. */
export function refuseOrders(kind: AnyKind | string): void {
  if (typeof kind === 'string' ? kind === ORDER_TYPE : (kind.read as unknown) === readOrderMessage)
    throw new TypeError('orders have a format of their own: see demo/orders.md');
}
