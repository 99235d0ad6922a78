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

/** Returns any missing permissions for reading a queue. With a `binding`, also checks that the user can declare and bind the queue. */
export function findMissingToRead(
  connection: BrokerConnection,
  queue: string,
  binding?: { exchange: string; routingKeys: readonly string[] },
): Promise<string[]> {
  if (!binding) return findRefused(connection, [readQueue(queue)]);
  const { exchange, routingKeys } = binding;
  // Permissions only see names, so unbinding an exchange that has the queue's name tests the real keys without removing their bindings.
  const binds = routingKeys.map((key): Request => [
    `write queue ${queue} and read exchange ${exchange}`,
    (channel) => channel.unbindExchange(queue, exchange, key),
  ]);
  return findRefused(connection, [configureQueue(queue), readQueue(queue), ...binds]);
}

/** Returns any missing permissions for declaring an exchange, and binding `queue` to it. */
export function findMissingToRoute(connection: BrokerConnection, exchange: string, queue?: string): Promise<string[]> {
  const bind: Request[] = queue
    ? [[`write queue ${queue}`, (channel) => channel.unbindQueue(queue, exchange, NOWHERE)]]
    : [];
  return findRefused(connection, [...ownExchange(exchange, 'topic'), ...bind]);
}

/** Returns any missing permissions for publishing to other programs' exchanges. Only the default exchange gets a message, which it drops. */
export async function findMissingToWrite(
  connection: BrokerConnection,
  exchanges: readonly string[],
): Promise<string[]> {
  const missing = exchanges.map(async (name) => {
    if (name === '') return (await mayPublish(connection, '')) ? [] : ['write exchange amq.default'];
    // The broker checks the destination first, and its refusal says which of the two it means.
    const unbinding = onChannel(connection, (channel) => channel.unbindExchange(name, NOWHERE, NOWHERE));
    const isRefused = await unbinding.then(
      () => false,
      (error: unknown) => codeOf(error) === 403 && !String(error).includes(NOWHERE),
    );
    return isRefused ? [`write exchange ${name}`] : [];
  });
  return (await Promise.all(missing)).flat();
}

/** Begins the name of a missing topic permission, which `set_permissions` cannot grant. */
export const TOPIC = 'topic';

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
  const missing = requests.map(([name, request]) =>
    onChannel(connection, request).then(
      () => [],
      (error: unknown) => {
        if (codeOf(error) !== 403) return [];
        const [, key, exchange] = /access to topic '(.*)' in exchange '(.*)' in vhost/s.exec(String(error)) ?? [];
        if (key === undefined) return [name];
        // The broker checks topic permissions last, and we never use this key.
        return key === NOWHERE ? [] : [`${TOPIC} ${key} in exchange ${exchange}`];
      },
    ),
  );
  return [...new Set((await Promise.all(missing)).flat())];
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
