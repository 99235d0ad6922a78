import { splitUrls } from '../runtime/configuration.ts';
import { reasonOf } from '../runtime/logger.ts';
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

/** A `catch` handler for requests that we can do without. */
export function ignoreManagementError(error: unknown): undefined {
  if (!(error instanceof ManagementError)) throw error;
}

export interface Management {
  /** Base URLs without credentials. If there are several, they belong to the nodes of one cluster and are tried in turn. */
  readonly addresses: readonly string[];
  /** URL-encoded, for use in a path of the API. */
  readonly vhost: string;
  /** Requests a path below `/api`. Resolves with the parsed JSON, rejects with a `ManagementError`. */
  readonly get: (path: string) => Promise<unknown>;
}

/** The timeout of one request, in milliseconds. */
const TIMEOUT = 5_000;
/** Distance between RabbitMQ's AMQP and management ports: 5672 and 15672, or 5671 and 15671 with TLS. */
const PORT_DISTANCE = 10_000;

/**
 * Creates a client for the management API of the broker at `rabbitmqUrl`. If `managementUrl` is empty, the API is expected on
 * the same host, `PORT_DISTANCE` above the AMQP port. If `managementUrl` has no user, the credentials of `rabbitmqUrl` are
 * used.
 */
export function managementOf(rabbitmqUrl: string, managementUrl: string): Management {
  const brokers = splitUrls(rabbitmqUrl).map((url) => new URL(url));
  const given = managementUrl === '' ? [] : splitUrls(managementUrl).map((url) => new URL(url));
  const user = brokers[0];
  const targets = (given.length > 0 ? given : brokers.flatMap(besideBroker)).map((url) => ({
    base: `${url.origin}${url.pathname.replace(/\/+$/, '')}`,
    authorization: basicAuthorization(loginIn(url.username === '' && user ? user : url) ?? ['guest', 'guest']),
  }));
  const path = user?.pathname.slice(1) ?? '';
  return {
    addresses: targets.map(({ base }) => base),
    vhost: path === '' ? '%2F' : encodeURIComponent(decodeURIComponent(path)),
    async get(path) {
      let failure = new ManagementError('the address of the management API is unknown: set RABBITMQ_MANAGEMENT_URL');
      for (const target of targets) {
        try {
          return await request(target, path);
        } catch (error) {
          if (!(error instanceof ManagementError)) throw error;
          failure = error;
          // Other nodes would reject the request too, except after a 404: a partitioned node does not know new queues.
          const { status } = error;
          if (status !== undefined && status < 500 && status !== 404) break;
        }
      }
      throw failure;
    },
  };
}

function besideBroker(broker: URL): URL[] {
  const isTls = broker.protocol === 'amqps:';
  const port = Number(broker.port || (isTls ? 5671 : 5672)) + PORT_DISTANCE;
  return port > 65_535 ? [] : [new URL(`${isTls ? 'https' : 'http'}://${broker.hostname}:${port}`)];
}

async function request(
  { base, authorization }: { base: string; authorization: string },
  path: string,
): Promise<unknown> {
  let status: number;
  let text: string;
  try {
    const response = await fetch(`${base}/api${path}`, {
      headers: { authorization },
      signal: AbortSignal.timeout(responseTimeout(TIMEOUT)),
    });
    status = response.status;
    text = await response.text();
    if (response.ok) return JSON.parse(text) as unknown;
  } catch (error) {
    throw new ManagementError(`${base} does not respond: ${reasonOf(error)}`, { cause: error });
  }
  throw new ManagementError(`${base} responded with ${status}: ${reasonIn(text)}`, { status });
}

/** Longest part of a response that an error message quotes, in characters. */
const LONGEST_REASON = 300;

function reasonIn(text: string): string {
  // The response may not be JSON, for example if it is the error page of a proxy.
  const { reason } = fieldsOf(parsedOf(text));
  if (typeof reason === 'string') return reason.trim().replaceAll(/\s+/g, ' ').slice(0, LONGEST_REASON);
  return text.slice(0, LONGEST_REASON);
}

/**
 * Reads how many messages of a queue are unacknowledged. The value lags by some seconds. Undefined if the API does not
 * respond.
 */
export async function readInFlight(
  { get, vhost }: Pick<Management, 'get' | 'vhost'>,
  queue: string,
): Promise<number | undefined> {
  const details = await get(`/queues/${vhost}/${queue}`).catch(ignoreManagementError);
  const messages = fieldsOf(details).messages_unacknowledged;
  return typeof messages === 'number' ? messages : undefined;
}

/** With at least this many deliveries in `primary_queue`, an overdue message is probably just waiting in the queue. */
export const BACKLOG_THAT_EXPLAINS = 100;

/** Reads how many messages are ready in a queue, and how many consumers it has. Rejects with the broker's error. */
export async function readQueue(
  connection: BrokerConnection,
  queue: Name,
): Promise<{ ready: number; consumers: number }> {
  const { messageCount, consumerCount } = await onChannel(connection, (channel) =>
    channel.checkQueue(realName(connection, queue)),
  );
  return { ready: messageCount, consumers: consumerCount };
}

/**
 * Reads how many messages are ready in a queue. Undefined if the queue does not exist or the connection closes. Never
 * rejects.
 */
export const readQueueDepth = (connection: BrokerConnection, queue: Name): Promise<number | undefined> =>
  readQueue(connection, queue).then(
    ({ ready }) => ready,
    () => undefined,
  );
