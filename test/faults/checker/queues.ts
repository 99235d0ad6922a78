import { connect } from 'amqplib';
import { CannotLookError, messageOf } from './postgres.ts';

export const DEAD_LETTER_QUEUE = 'dlq_queue';
/** The queues that contain messages until their first attempt is settled. */
const FOR_CONSUMERS = /^(primary_queue|(lane|intake)_.+|quarantine(_.+)?)$/;
/** The other queues of the system. Earlier releases declared `retry_<ms>`. */
const OTHERS = /^(dlq_queue|attempt_log|(wait|retry)_[0-9]+)$/;

/** The URLs of broker and management API, with user and password. For a cluster, several URLs separated by commas. */
export interface Broker {
  url: string;
  managementUrl: string;
}

export interface QueueDepth {
  /** The current number. */
  ready: number;
  /**
   * From the broker's statistics, which are a few seconds old, so it can rise after all work has ended. It is 0 if the queue has no
   * consumer: stop the consumers to get a result that does not change.
   */
  unacknowledged: number;
  /** The largest possible number of unacknowledged messages. */
  prefetched: number;
  consumers: number;
  arguments: Record<string, unknown>;
  /** The effective policy. */
  policy: Record<string, unknown>;
}

/** The queues of the system by name. */
export type QueueDepths = Record<string, QueueDepth>;

/** The largest possible number of messages in a queue. Statistics may be outdated, so the prefetch is the upper limit. */
export const mostIn = (depth: QueueDepth | undefined): number =>
  depth ? depth.ready + Math.max(depth.unacknowledged, depth.prefetched) : 0;

/** The largest possible number of messages that consumers still have to read or settle. */
export const mostForConsumers = (queues: QueueDepths): number =>
  Object.entries(queues).reduce((sum, [name, depth]) => sum + (FOR_CONSUMERS.test(name) ? mostIn(depth) : 0), 0);

interface QueueAnswer {
  name: string;
  messages_unacknowledged?: number;
  arguments?: Record<string, unknown>;
  effective_policy_definition?: Record<string, unknown> | unknown[];
}
interface ConsumerAnswer {
  queue?: { name?: string };
  prefetch_count?: number;
}

/** Reads the depth of all queues. Rejects with a `CannotLookError`. */
export async function readQueues(broker: Broker): Promise<QueueDepths> {
  const vhost = encodeURIComponent(vhostOf(broker.url));
  const [queues, consumers] = await Promise.all([
    askManagement<QueueAnswer[]>(broker, `/queues/${vhost}`),
    askManagement<ConsumerAnswer[]>(broker, `/consumers/${vhost}`),
  ]);
  return onChannel(broker.url, async (channel) => {
    const depths: QueueDepths = {};
    for (const { name, effective_policy_definition: policy = {}, ...queue } of queues) {
      if (!FOR_CONSUMERS.test(name) && !OTHERS.test(name)) continue;
      // The management API only has older numbers.
      const { messageCount, consumerCount } = await channel.checkQueue(name);
      const isRead = consumerCount > 0;
      const own = consumers.filter((consumer) => isRead && consumer.queue?.name === name);
      depths[name] = {
        ready: messageCount,
        unacknowledged: isRead ? (queue.messages_unacknowledged ?? 0) : 0,
        prefetched: own.reduce((sum, { prefetch_count = 0 }) => sum + prefetch_count, 0),
        consumers: consumerCount,
        arguments: queue.arguments ?? {},
        policy: Array.isArray(policy) ? {} : policy,
      };
    }
    return depths;
  });
}

/** The virtual host of an AMQP URL, `/` by default. */
function vhostOf(url: string): string {
  const path = new URL(eachOf(url)[0] ?? '').pathname.slice(1);
  return path === '' ? '/' : decodeURIComponent(path);
}

/** Splits a list of URLs. Passwords may contain commas. */
export const eachOf = (urls: string): string[] => urls.split(/\s*,\s*(?=\w+:\/\/)/);

/** Calls `use` with each URL until it succeeds. Rejects with the last error. */
async function atAny<T>(urls: string, use: (url: string) => Promise<T>): Promise<T> {
  let failure: unknown;
  for (const url of eachOf(urls)) {
    try {
      return await use(url);
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** Calls the management API, in a cluster that of the first available node. Rejects with a `CannotLookError`. */
export const askManagement = <T>({ managementUrl }: Broker, path: string): Promise<T> =>
  atAny(managementUrl, (url) => askOne<T>(url, path));

async function askOne<T>(managementUrl: string, path: string): Promise<T> {
  const { username, password, origin } = new URL(managementUrl);
  const user = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  try {
    const response = await fetch(`${origin}/api${path}`, {
      headers: { authorization: `Basic ${Buffer.from(user).toString('base64')}` },
      signal: AbortSignal.timeout(30_000),
    });
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  } catch (error) {
    const cause = error instanceof Error && error.cause ? `: ${messageOf(error.cause)}` : '';
    throw new CannotLookError(`RabbitMQ's management API at ${origin} is not available: ${messageOf(error)}${cause}`, {
      cause: error,
    });
  }
}

/** Runs `use` with a channel on a new connection. Rejects with a `CannotLookError`. */
export async function onChannel<T>(urls: string, use: (channel: Channel) => Promise<T>): Promise<T> {
  let connection: Awaited<ReturnType<typeof connect>> | undefined;
  try {
    const clientProperties = { connection_name: 'check-books' };
    connection = await atAny(urls, (url) => connect(url, { timeout: 10_000, clientProperties }));
    connection.on('error', () => undefined);
    const channel = await connection.createChannel();
    channel.on('error', () => undefined);
    return await use(channel);
  } catch (error) {
    if (error instanceof CannotLookError) throw error;
    throw new CannotLookError(`RabbitMQ is not available: ${messageOf(error)}`, { cause: error });
  } finally {
    await connection?.close().catch(() => undefined);
  }
}
type Channel = Awaited<ReturnType<Awaited<ReturnType<typeof connect>>['createChannel']>>;
