import type { Channel } from 'amqplib';
import { type BrokerConnection, onChannel, replyCodeOf } from './connection.ts';
import { type Name, NOWHERE, ORDERS_EXCHANGE, realName, type Topology } from './topology.ts';

/**
 * Returns the permissions that the user of a connection lacks for a topology, such as `configure queue primary_queue`. The exchanges and queues may
 * be missing. Only sends requests that change nothing: the broker checks permissions first, and then refuses an invalid argument or finds no binding
 * to remove. Rejects with a `BrokerUnavailableError`.
 */
export async function findMissingPermissions(
  connection: BrokerConnection,
  { exchanges, queues }: Topology,
): Promise<string[]> {
  const requests: Request[] = [
    ...exchanges.flatMap(({ name, type }) => ownExchange(name, type)),
    ...queues.flatMap(({ name }): Request[] => [
      configureQueue(name),
      [`write queue ${name}`, (channel) => channel.unbindQueue(name, realName(connection, ORDERS_EXCHANGE), NOWHERE)],
      readQueue(name),
    ]),
  ];
  return findRefused(connection, requests);
}

/** Returns the missing permissions for reading a queue. With `exchange`, the user also has to declare the queue and bind it to that exchange. */
export function findMissingToRead(connection: BrokerConnection, queue: string, exchange?: string): Promise<string[]> {
  if (exchange === undefined) return findRefused(connection, [readQueue(queue)]);
  return findRefused(connection, [
    configureQueue(queue),
    readQueue(queue),
    [`write queue ${queue} and read exchange ${exchange}`, (channel) => channel.unbindQueue(queue, exchange, NOWHERE)],
  ]);
}

/** Returns the missing permissions for declaring an exchange. The user also has to bind `queue` to it, and to write to its `alternate` exchange. */
export async function findMissingToRoute(
  connection: BrokerConnection,
  exchange: string,
  queue?: string,
  alternate?: string,
): Promise<string[]> {
  const targets: Request[] = [];
  if (queue) targets.push([`write queue ${queue}`, (channel) => channel.unbindQueue(queue, exchange, NOWHERE)]);
  if (alternate)
    targets.push([`write exchange ${alternate}`, (channel) => channel.unbindExchange(alternate, exchange, NOWHERE)]);
  return findRefused(connection, [...ownExchange(exchange, 'topic'), ...targets]);
}

type Request = [permission: string, send: (channel: Channel) => Promise<unknown>];

const ownExchange = (name: string, type: string): Request[] => [
  [
    `configure exchange ${name}`,
    (channel) => channel.assertExchange(name, type, { arguments: { 'alternate-exchange': true } }),
  ],
  [`write and read exchange ${name}`, (channel) => channel.unbindExchange(name, name, NOWHERE)],
];

const configureQueue = (name: string): Request => [
  `configure queue ${name}`,
  (channel) => channel.assertQueue(name, { arguments: { 'x-message-ttl': 'invalid' } }),
];

const readQueue = (name: string): Request => [
  `read queue ${name}`,
  (channel) => channel.consume(name, () => undefined, { arguments: { 'x-priority': 'invalid' } }),
];

async function findRefused(connection: BrokerConnection, requests: readonly Request[]): Promise<string[]> {
  const missing = requests.map(async ([name, request]) => {
    const code = await onChannel(connection, request).then(() => undefined, codeOf);
    return code === 403 ? [name] : [];
  });
  return (await Promise.all(missing)).flat();
}

/** Whether the user may publish to an exchange, which may be missing. No queue receives the message. Does not resolve during an alarm. */
export async function mayPublish(connection: BrokerConnection, exchange: Name = ORDERS_EXCHANGE): Promise<boolean> {
  const publishing = onChannel(connection, (channel) => {
    channel.publish(realName(connection, exchange), NOWHERE, Buffer.alloc(0));
    // This round trip needs no permission, and fails if the broker has closed the channel because of the publication.
    return channel.prefetch(1);
  });
  return (await publishing.then(() => undefined, codeOf)) !== 403;
}

function codeOf(error: unknown): number {
  const code = replyCodeOf(error);
  if (code === undefined) throw error;
  return code;
}
