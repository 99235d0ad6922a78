import {
  type AnySendInOptions,
  type SendInArrayOptions,
  type SendInOptions,
  sendThrough,
} from '../../db/destination/send-in.ts';
import type { SqlClient } from '../../db/foreign-client.ts';
import { fieldsOf } from '../../messages/body.ts';
import type { DataMessage } from '../../messages/define-kind.ts';
import type { When } from '../../messages/later.ts';
import { readTraceparent } from '../../rabbitmq/headers.ts';
import { activeTraceparent } from '../../runtime/active-span.ts';
import { type AnyKind, KIND, KIND_OR_NAME, type Kind } from '../../messages/message-kind.ts';
import { ORDER_TYPE, readOrderMessage } from '../orders/message.ts';
import {
  createPublisher as create,
  type Publisher as Implementation,
  type PublisherOptions,
} from '../../rabbitmq/app-publisher.ts';
import { checkArguments, objectWith, optional, rule, STRING } from '../../runtime/arguments.ts';

/**
 * Makes methods optional to implement, yet callable without an undefined check. This relies on a TypeScript quirk: a mapped type member
 * that inherits its `?` and mentions `void` does not get `undefined` added. The programs in `test/releases` fail if that changes.
 */
// oxlint-disable-next-line typescript/no-invalid-void-type -- see above
type Omissible<Methods> = { [Name in keyof Partial<Methods>]: Methods[Name] | (Methods[Name] & void) };

/** The result of `createPublisher`, or a test double. A double only needs `sendMany`, `cancel` and `runNow` if the code under test calls them. */
export interface Publisher
  extends Pick<Implementation, 'close'>, Omissible<Pick<Implementation, 'sendMany' | 'cancel' | 'runNow'>> {
  /** Requires a key, because doubles rely on it. In `CompletePublisher`, which `createPublisher` returns, the key is optional. */
  send<Input = object>(
    kind: Kind<DataMessage<unknown, Input>, unknown> | string,
    data: NoInfer<Input>,
    options: { key: string; traceparent?: string } & When,
  ): Promise<string>;
}

/**
 * The counterpart of `Omissible`. Unlike a required property, the variable of a namespace accepts an optional one. So a `Publisher` still
 * fits where the result of `createPublisher` is expected, as in 1.3.0.
 */
/* oxlint-disable typescript/no-namespace, no-unused-vars -- see above */
declare namespace laterMethods {
  let sendMany: Implementation['sendMany'];
  let cancel: Implementation['cancel'];
  let runNow: Implementation['runNow'];
}
/* oxlint-enable typescript/no-namespace, no-unused-vars */
type LaterMethods = typeof laterMethods;

/** The result of `createPublisher`. */
export interface CompletePublisher extends Pick<Implementation, 'send' | 'close'>, LaterMethods {}

const BROKER_URL = rule(
  'the URL of the broker, such as the value of RABBITMQ_URL (with broker: false, use sendIn instead)',
  STRING.accepts,
);
const OPTIONS = objectWith<PublisherOptions>({
  system: rule(STRING.expected, (value) => value === undefined || STRING.accepts(value)),
  timeout: rule('a whole number of milliseconds', (value = 0) => Number.isInteger(value) && Number(value) >= 0),
  prefix: optional(STRING),
});

/** Creates a publisher for your application's messages. It connects on the first send. `url` may be a comma-separated list of cluster nodes. */
export function createPublisher(url: string, options: PublisherOptions = {}): CompletePublisher {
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

/** Sends a message for each entry, in order, and resolves with their IDs. If an entry is invalid, none is sent. */
export function sendIn<Input>(
  client: SqlClient,
  kind: Kind<DataMessage<unknown, Input>, unknown>,
  data: readonly NoInfer<Input>[],
  options?: SendInArrayOptions<NoInfer<Input>>,
): Promise<string[]>;
/** The same with one time for all entries. */
export function sendIn<Input>(
  client: SqlClient,
  kind: Kind<DataMessage<unknown, Input>, unknown>,
  data: readonly NoInfer<Input>[],
  // oxlint-disable-next-line typescript/unified-signatures -- Released types include this signature.
  options?: SendInOptions<(data: NoInfer<Input>) => string>,
): Promise<string[]>;
/**
 * Sends a message in the transaction of `client`, and resolves with its ID. The message exists if and only if that transaction commits.
 * The database must be the destination or an attached one. Rejects with an `InvalidMessageError` before it writes anything if the data or
 * the options are invalid.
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
function refuseOrders(kind: AnyKind | string): void {
  if (typeof kind === 'string' ? kind === ORDER_TYPE : (kind.read as unknown) === readOrderMessage)
    throw new TypeError('orders have a format of their own: see demo/orders.md');
}
