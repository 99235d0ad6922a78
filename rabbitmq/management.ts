import { splitUrls } from '../runtime/configuration.ts';
import { reasonOf } from '../runtime/errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { basicAuthorization, loginIn } from '../runtime/url-login.ts';
import { type BrokerConnection, onChannel } from './connection.ts';
import { type Name, realName } from './topology.ts';
import { fieldsOf, parsedOf } from '../messages/body.ts';

/** The management API did not respond, or responded with an error. `status` is the HTTP status, if there was a response. */
export class ManagementError extends Error {
  readonly code = 'MANAGEMENT_UNAVAILABLE';
  override readonly name = 'ManagementError';
  readonly status: number | undefined;
  constructor(message: string, options: { status?: number; cause?: unknown } = {}) {
    super(message, { cause: options.cause });
    this.status = options.status;
  }
}

/** A `catch` handler for best-effort requests. */
export function ignoreManagementError(error: unknown): undefined {
  if (!(error instanceof ManagementError)) throw error;
}

export interface Management {
  /** The base URLs of the cluster's nodes, without credentials. They are tried in order. */
  readonly addresses: readonly string[];
  /** URL-encoded, for use in API paths. */
  readonly vhost: string;
  /** Fetches a path under `/api`. Resolves with the parsed JSON, or rejects with a `ManagementError`. `timeout` is in milliseconds. */
  readonly get: (path: string, timeout?: number) => Promise<unknown>;
}

/** The default request timeout, in milliseconds. */
const TIMEOUT = 5_000;
/** The offset between RabbitMQ's AMQP and management ports: 5672 and 15672, or 5671 and 15671 with TLS. */
const PORT_DISTANCE = 10_000;

/**
 * Creates a management API client for the broker at `rabbitmqUrl`. If `managementUrl` is empty, uses the broker's host and the AMQP port
 * plus `PORT_DISTANCE`. If `managementUrl` has no credentials, takes them from `rabbitmqUrl`.
 */
export function managementOf(rabbitmqUrl: string, managementUrl: string): Management {
  const brokers = splitUrls(rabbitmqUrl).map((url) => new URL(url));
  const given = managementUrl === '' ? [] : splitUrls(managementUrl).map((url) => new URL(url));
  const user = brokers[0];
  const targets = (given.length > 0 ? given : brokers.flatMap(besideBroker)).map((url) => ({
    base: `${url.origin}${url.pathname.replace(/\/+$/, '')}`,
    authorization: basicAuthorization(loginIn(url.username === '' && user ? user : url) ?? ['guest', 'guest']),
  }));
  return {
    addresses: targets.map(({ base }) => base),
    vhost: user ? virtualHostIn(user.href) : '%2F',
    async get(path, timeout = TIMEOUT) {
      let failure = new ManagementError('the address of the management API is unknown: set RABBITMQ_MANAGEMENT_URL');
      for (const target of targets) {
        try {
          return await request(target, path, timeout);
        } catch (error) {
          if (!(error instanceof ManagementError)) throw error;
          failure = error;
          // After a 4xx error, don't try other nodes, which would return it too. The exception is 404: a node cut off from the cluster misses new queues.
          const { status } = error;
          if (status !== undefined && status < 500 && status !== 404) break;
        }
      }
      throw failure;
    },
  };
}

/** Returns the URL-encoded name of the virtual host in a broker's URL. */
export function virtualHostIn(url: string): string {
  const path = new URL(url).pathname.slice(1);
  return path === '' ? '%2F' : encodeURIComponent(decodeURIComponent(path));
}

function besideBroker(broker: URL): URL[] {
  const isTls = broker.protocol === 'amqps:';
  const port = Number(broker.port || (isTls ? 5671 : 5672)) + PORT_DISTANCE;
  return port > 65_535 ? [] : [new URL(`${isTls ? 'https' : 'http'}://${broker.hostname}:${port}`)];
}

async function request(
  { base, authorization }: { base: string; authorization: string },
  path: string,
  timeout: number,
): Promise<unknown> {
  let status: number;
  let text: string;
  try {
    const response = await fetch(`${base}/api${path}`, {
      headers: { authorization },
      signal: AbortSignal.timeout(responseTimeout(timeout)),
    });
    status = response.status;
    text = await response.text();
    if (response.ok) return JSON.parse(text) as unknown;
  } catch (error) {
    throw new ManagementError(`${base} does not respond: ${reasonOf(error)}`, { cause: error });
  }
  throw new ManagementError(`${base} responded with ${status}: ${reasonIn(text)}`, { status });
}

/** The maximum number of response characters to quote in an error message. */
const LONGEST_REASON = 300;

function reasonIn(text: string): string {
  // The response may not be JSON. It could be a proxy's error page, for example.
  const { reason } = fieldsOf(parsedOf(text));
  if (typeof reason === 'string') return reason.trim().replaceAll(/\s+/g, ' ').slice(0, LONGEST_REASON);
  return text.slice(0, LONGEST_REASON);
}

/** Returns the queue's unacknowledged message count, which lags by a few seconds. Returns undefined if the API does not respond. */
export async function readInFlight(
  { get, vhost }: Pick<Management, 'get' | 'vhost'>,
  queue: string,
): Promise<number | undefined> {
  const details = await get(`/queues/${vhost}/${queue}`).catch(ignoreManagementError);
  const messages = fieldsOf(details).messages_unacknowledged;
  return typeof messages === 'number' ? messages : undefined;
}

/** Lists the queues whose names match a regular expression, with statistics that lag. The list is empty if the API does not respond. */
export async function listQueues({ get, vhost }: Management, pattern: string) {
  const columns = 'name,messages_unacknowledged,message_stats.ack';
  const query = new URLSearchParams({ page: '1', page_size: '500', use_regex: 'true', name: pattern, columns });
  const { items } = fieldsOf(await get(`/queues/${vhost}?${query.toString()}`).catch(ignoreManagementError));
  return (Array.isArray(items) ? items : [])
    .map(fieldsOf)
    .map((queue) => ({
      name: String(queue.name),
      unacknowledged: Number(queue.messages_unacknowledged) || 0,
      acknowledged: Number(fieldsOf(queue.message_stats).ack) || 0,
    }));
}

/** With at least this many deliveries in `primary_queue`, an overdue message is probably just waiting in the queue. */
export const BACKLOG_THAT_EXPLAINS = 100;

/** Returns the queue's ready message count and consumer count. Rejects with the broker's error. Two zeros prove nothing: see `readConfirmed`. */
export async function readQueue(
  connection: BrokerConnection,
  queue: Name,
): Promise<{ ready: number; consumers: number }> {
  const { messageCount, consumerCount } = await onChannel(connection, (channel) =>
    channel.checkQueue(realName(connection, queue)),
  );
  return { ready: messageCount, consumers: consumerCount };
}

/** Returns the queue's ready message count, or undefined if the queue does not exist or the connection closes. Never rejects. */
export const readQueueDepth = (connection: BrokerConnection, queue: Name): Promise<number | undefined> =>
  readQueue(connection, queue).then(
    ({ ready }) => ready,
    () => undefined,
  );
