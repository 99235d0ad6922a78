import type { Channel } from 'amqplib';
import pLimit from 'p-limit';
import { reasonOf } from '../runtime/errors.ts';
import type { Logger } from '../runtime/logger.ts';
import {
  type BrokerAccess,
  type BrokerConnection,
  BrokerUnavailableError,
  onChannel,
  openConnection,
  replyCodeOf,
} from './connection.ts';
import { type Management, ManagementError, managementOf } from './management.ts';
import { createPolicyCheck } from './policies.ts';
import { delayedExchange, type Exchange, type Queue, TIMEOUT_ARGUMENT, type Topology } from './topology.ts';

/**
 * Declares a topology. If an exchange or queue already exists with different arguments, uses it as is
 * and logs how to replace it. A new queue is declared only once the cluster has enough nodes for all its members. Also warns about
 * under-replicated queues and policies that drop messages. Rejects with a `BrokerUnavailableError`.
 */
export async function declareTopology(
  connection: BrokerConnection,
  topology: Topology,
  logger: Logger,
  replication?: Replication,
): Promise<void> {
  try {
    await mapParts(connection, topology, async (part) => {
      const { isMissing, difference } = await compare(connection, part);
      if (isMissing) {
        if (part.queue !== undefined && replication) await requireNodes(part.queue, replication);
        await onChannel(connection, part.declare);
        logger.info(`declared ${part.name}`);
      } else if (difference !== undefined) logger.warn({ difference }, explainDifference(part.name));
    });
    await declareBindings(connection, topology);
    const queues = topology.queues.map(({ name }) => name);
    if (replication) await warnOfMissingMembers(queues, replication, logger);
    // Not awaited, because the management API is optional.
    void replication?.checkPolicies?.(topology, logger);
  } catch (error) {
    if (!topology.isOptional || replyCodeOf(error) !== 403) throw error;
    logger.debug({ err: error }, 'this user may not declare exchanges and queues, and relies on the consumers');
  }
}

/** Rejects like `onChannel`, with reply code 404 if a queue or an exchange is missing. */
export const declareBindings = (connection: BrokerConnection, { bindings }: Topology): Promise<void> =>
  onChannel(connection, async (channel) => {
    for (const { queue, exchange, routingKey, arguments: headers } of bindings)
      await channel.bindQueue(queue, exchange, routingKey, headers);
  });

export const explainDifference = (name: string): string =>
  `${name} exists with other arguments and is used as it is. If it belongs to another program, set RABBITMQ_PREFIX, which ` +
  'gives our exchanges and queues other names. To replace it, stop the publishers, wait until it is empty, ' +
  'delete it and start again. If only x-delivery-limit is missing, a policy with "delivery-limit": 1000000 is enough';

type Declare = (channel: Channel) => Promise<unknown>;

/** An exchange or a queue. */
interface Part {
  /** For example, `queue primary_queue`. */
  name: string;
  queue?: string;
  /** Fails with 404 if the exchange or queue does not exist. */
  check: Declare;
  declare: Declare;
  /** Declares the queue without its timeout. An existing queue that lacks only this argument needs no warning. */
  declareWithoutTimeout?: Declare;
}

const partsOf = ({ exchanges, queues }: Topology): Part[] => [
  ...exchanges.map((exchange) => ({
    name: `exchange ${exchange.name}`,
    check: (channel: Channel) => channel.checkExchange(exchange.name),
    declare: (channel: Channel) => assertExchange(channel, exchange),
  })),
  ...queues.map(({ name, arguments: shape }) => {
    const assert = (given: Queue['arguments']) => (channel: Channel) =>
      channel.assertQueue(name, { durable: true, arguments: given });
    const { [TIMEOUT_ARGUMENT]: timeout, ...others } = shape;
    return {
      ...{ name: `queue ${name}`, queue: name, check: (channel: Channel) => channel.checkQueue(name) },
      declare: assert(shape),
      ...(timeout !== undefined && { declareWithoutTimeout: assert(others) }),
    };
  }),
];

/** Declaring a queue mostly waits for the broker's disk, so several are declared at once. Each needs a channel. */
const PARTS_AT_ONCE = 8;

/** Begins with the exchanges, which queues may refer to, and stops at the first error. */
async function mapParts<T>({ channelMax }: BrokerConnection, topology: Topology, work: (part: Part) => Promise<T>) {
  const inTurn = pLimit(Math.min(PARTS_AT_ONCE, Math.ceil(channelMax / 4)));
  const map = (some: Topology) => Promise.all(partsOf(some).map((part) => inTurn(work, part)));
  try {
    return [...(await map({ ...topology, queues: [] })), ...(await map({ ...topology, exchanges: [] }))];
  } finally {
    inTurn.clearQueue();
  }
}

interface Comparison {
  name: string;
  isMissing: boolean;
  /** The broker's description of the argument mismatch. */
  difference?: string;
}

/** Compares existing exchanges and queues with their declarations, without modifying them. Rejects if the broker fails or is unavailable. */
export const compareTopology = (connection: BrokerConnection, topology: Topology): Promise<Comparison[]> =>
  mapParts(connection, topology, (part) => compare(connection, part));

async function compare(
  connection: BrokerConnection,
  { name, check, declare, declareWithoutTimeout }: Part,
): Promise<Comparison> {
  if ((await refusalOf(connection, 404, check)) !== undefined) return { name, isMissing: true };
  if (declareWithoutTimeout && (await refusalOf(connection, 406, declareWithoutTimeout)) === undefined)
    return { name, isMissing: false };
  // Redeclaring an existing exchange or queue only checks that the arguments match.
  const difference = await refusalOf(connection, 406, declare);
  return { name, isMissing: false, ...(difference !== undefined && { difference }) };
}

const assertExchange = (channel: Channel, exchange: Exchange) =>
  channel.assertExchange(exchange.name, exchange.type, { durable: true, arguments: exchange.arguments });

/** If the broker refuses the request with `code`, resolves with the reason. */
const refusalOf = (connection: BrokerConnection, code: 404 | 406, request: Declare): Promise<string | undefined> =>
  onChannel(connection, request).then(
    () => undefined,
    (error: unknown) => {
      if (replyCodeOf(error) === code) return reasonOf(error);
      throw error;
    },
  );

/**
 * Checks whether the broker supports the delayed-message exchange by declaring `orders_delayed`. Rejects with a `BrokerUnavailableError` if
 * the broker is unavailable.
 */
export const offersDelayedExchange = async (access: BrokerAccess): Promise<boolean> =>
  (await refusalOfExchange(access, delayedExchange(access), [503, 406])) === undefined;

/**
 * Like `offersDelayedExchange`, but without side effects. Redeclares `amq.fanout` with the delayed type, which always fails. Checks the
 * error text to see whether the type is known, because the reply code varies between broker versions.
 */
export const knowsDelayedExchange = async (access: BrokerAccess): Promise<boolean> => {
  const existing = { ...delayedExchange(access), name: 'amq.fanout' };
  const refusal = await refusalOfExchange(access, existing, [503, 406, 403]);
  return !/unknown exchange type/.test(refusal ?? '');
};

/** Declares an exchange on a separate connection, because an unknown type can close the whole connection (503). */
async function refusalOfExchange(
  { url, heartbeat, prefix }: BrokerAccess,
  exchange: Exchange,
  expected: readonly number[],
): Promise<string | undefined> {
  const connection = await openConnection(url, { heartbeat, prefix, name: 'probe for the delayed-message exchange' });
  try {
    await onChannel(connection, (channel) => assertExchange(channel, exchange));
    return undefined;
  } catch (error) {
    const refusal = replyCodeOf(error) === undefined ? connection.lastError() : error;
    if (!expected.includes(replyCodeOf(refusal) ?? 0)) throw error;
    return reasonOf(refusal);
  } finally {
    await connection.close();
  }
}

/**
 * Queue replication settings. A quorum queue's members are chosen from the nodes in the cluster when the queue is declared. A queue declared before the other
 * nodes have joined keeps a single member, and is lost if that node is lost. The checks use the management API, because AMQP does not expose nodes or members.
 */
interface Replication {
  /** The desired number of replicas per queue. A value of 1 disables the checks. */
  members: number;
  management: Management;
  /** Logs policies that let the queues drop messages. Never rejects. */
  checkPolicies?: (topology: Topology, logger: Logger) => Promise<void>;
}

export interface BrokerSettings extends BrokerAccess {
  replication: Replication;
}

export function brokerOf(settings: {
  RABBITMQ_URL: string;
  RABBITMQ_HEARTBEAT: number;
  RABBITMQ_MANAGEMENT_URL: string;
  RABBITMQ_PREFIX: string;
  QUEUE_MEMBERS: number;
}): BrokerSettings {
  const management = managementOf(settings.RABBITMQ_URL, settings.RABBITMQ_MANAGEMENT_URL);
  return {
    url: settings.RABBITMQ_URL,
    heartbeat: settings.RABBITMQ_HEARTBEAT,
    prefix: settings.RABBITMQ_PREFIX,
    replication: { members: settings.QUEUE_MEMBERS, management, checkPolicies: createPolicyCheck(management) },
  };
}

/**
 * Rejects with a `BrokerUnavailableError` if the cluster has too few nodes for the queue's replicas. Nodes that are down still count,
 * because they receive their replica when they recover.
 */
export async function requireNodes(queue: string, { members, management }: Replication): Promise<void> {
  if (members === 1) return;
  const why = `queue ${queue} needs ${members} members and has not been declared yet`;
  const nodes = await management.get('/nodes').catch((error: unknown) => {
    if (!(error instanceof ManagementError)) throw error;
    const message = `${why}, because the nodes of the cluster could not be listed: ${error.message}`;
    throw new BrokerUnavailableError(message, { cause: error });
  });
  const names = (nodes as { name: string }[]).map(({ name }) => name);
  if (names.length < members) {
    throw new BrokerUnavailableError(
      `${why}: the cluster has ${names.length} of ${members} nodes (${names.join(', ')}). It is declared once the others have joined`,
    );
  }
}

/** Logs a warning if a queue is under-replicated or the management API is unavailable. */
export async function warnOfMissingMembers(
  queues: readonly string[],
  replication: Replication,
  logger: Logger,
): Promise<void> {
  try {
    for (const { advice, ...queue } of await findMissingMembers(queues, replication)) logger.warn(queue, advice);
  } catch (error) {
    if (!(error instanceof ManagementError)) throw error;
    logger.warn({ err: error }, `could not check whether every queue has its ${replication.members} members`);
  }
}

/** Finds under-replicated queues. Rejects with a `ManagementError`. */
export async function findMissingMembers(
  queues: readonly string[],
  { members, management }: Replication,
): Promise<{ queue: string; members: string[]; advice: string }[]> {
  if (members === 1) return [];
  const found = [];
  for (const queue of queues) {
    const path = `/queues/${management.vhost}/${encodeURIComponent(queue)}`;
    // A manually declared classic queue has no members.
    const { members: nodes = [] } = (await management.get(path)) as { members?: string[] };
    const advice =
      `queue ${queue} has ${nodes.length} of ${members} members and tolerates fewer node failures than it should. For each ` +
      `missing node, run: rabbitmq-queues grow NODE all --queue-pattern "^${queue.replaceAll('.', '[.]')}$"`;
    if (nodes.length < members) found.push({ queue, members: nodes, advice });
  }
  return found;
}
