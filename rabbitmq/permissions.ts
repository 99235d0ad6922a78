import type { Channel } from 'amqplib';
import { type BrokerConnection, onChannel, replyCodeOf } from './connection.ts';
import { type Name, NOWHERE, ORDERS_EXCHANGE, realName, type Topology } from './topology.ts';

/**
 * Returns the permissions that the user lacks for a topology, such as `configure queue primary_queue`. The exchanges and queues need not
 * exist. We probe with requests that change nothing, such as invalid declarations, which works because the broker checks permissions first.
 * Rejects with a `BrokerUnavailableError` if the broker is unavailable.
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

/** Returns any missing permissions for reading a queue. If `exchange` is given, also checks that the user can declare and bind the queue. */
export function findMissingToRead(connection: BrokerConnection, queue: string, exchange?: string): Promise<string[]> {
  if (exchange === undefined) return findRefused(connection, [readQueue(queue)]);
  return findRefused(connection, [
    configureQueue(queue),
    readQueue(queue),
    [`write queue ${queue} and read exchange ${exchange}`, (channel) => channel.unbindQueue(queue, exchange, NOWHERE)],
  ]);
}

/** Returns any missing permissions for declaring an exchange, binding `queue` to it, and writing to the `alternate` exchange. */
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

/** Tests publish permission by sending an unroutable message. The exchange need not exist. Hangs while the broker has an alarm. */
export async function mayPublish(connection: BrokerConnection, exchange: Name = ORDERS_EXCHANGE): Promise<boolean> {
  const publishing = onChannel(connection, (channel) => {
    channel.publish(realName(connection, exchange), NOWHERE, Buffer.alloc(0));
    // This round trip needs no permission. It fails if the publish caused the broker to close the channel.
    return channel.prefetch(1);
  });
  return (await publishing.then(() => undefined, codeOf)) !== 403;
}

function codeOf(error: unknown): number {
  const code = replyCodeOf(error);
  if (code === undefined) throw error;
  return code;
}
