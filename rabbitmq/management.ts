import { splitUrls } from '../runtime/configuration.ts';
import { reasonOf } from '../runtime/errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { type TlsParameters, tlsParametersIn, usesExternalLogin } from '../runtime/tls-parameters.ts';
import { basicAuthorization, loginIn } from '../runtime/url-login.ts';
import { type BrokerConnection, onChannel } from './connection.ts';
import { type Answer, type Question, send } from './management-http.ts';
import { BASIC_AUTH_OFF, LAVINMQ, NO_PASSWORD, NOT_RABBITMQ, REDIRECTS } from './management-refusals.ts';
import { asCertificateError } from './tls.ts';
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
  /** True if no setting names the addresses, so that they are derived from the AMQP ports. */
  readonly isGuessed?: boolean;
  /** URL-encoded, for use in API paths. */
  readonly vhost: string;
  /** Fetches a path under `/api`. Resolves with the parsed JSON, or rejects with a `ManagementError`. `timeout` is in milliseconds. */
  readonly get: (path: string, timeout?: number) => Promise<unknown>;
  /** Returns a client for another AMQP URL of the same broker, such as that of another virtual host. */
  readonly forUrl?: (rabbitmqUrl: string) => Management;
}

/** The default request timeout, in milliseconds. */
const TIMEOUT = 5_000;
/** The offset between RabbitMQ's AMQP and management ports: 5672 and 15672, or 5671 and 15671 with TLS. */
const PORT_DISTANCE = 10_000;
const STANDARD_PORTS = ['15672', '15671'];
/** How long a check of who answers on a port is valid, in milliseconds. RabbitMQ 4.3 logs a warning for each check. */
const IDENTITY_LIFETIME = 600_000;

/**
 * Creates a management API client for the broker at `rabbitmqUrl`. If `managementUrl` is empty, uses the hosts of `nodeUrls` and their
 * AMQP ports plus `PORT_DISTANCE`. If `managementUrl` has no credentials or certificates, takes them from `rabbitmqUrl`.
 */
export function managementOf(rabbitmqUrl: string, managementUrl: string, nodeUrls = rabbitmqUrl): Management {
  const given = managementUrl === '' ? [] : parse(managementUrl);
  const brokers = [...parse(rabbitmqUrl), ...parse(nodeUrls)];
  const [user] = brokers;
  const isGuessed = given.length === 0;
  const targets = (isGuessed ? parse(nodeUrls).flatMap(besideBroker) : given).map((url): Target => ({
    base: `${url.origin}${url.pathname.replace(/\/+$/, '')}`,
    authorization: authorizationIn(url.username === '' && user ? user : url),
    tls: tlsParametersFor(url, brokers),
    isDoubtful: isGuessed && !STANDARD_PORTS.includes(url.port),
  }));
  return {
    addresses: targets.map(({ base }) => base),
    isGuessed,
    vhost: user ? virtualHostIn(user.href) : '%2F',
    forUrl(url) {
      // Another user may see other virtual hosts, so it logs in as itself if it has a password.
      const isOtherUser = parse(url).some(({ username, password }) => password !== '' && username !== user?.username);
      return managementOf(url, isOtherUser ? given.map(withoutLogin).join() : managementUrl, nodeUrls);
    },
    async get(path, timeout = TIMEOUT) {
      let failure = new ManagementError('the address of the management API is unknown: set RABBITMQ_MANAGEMENT_URL');
      for (const target of targets) {
        try {
          return await request(target, path, timeout);
        } catch (error) {
          if (!(error instanceof ManagementError)) throw error;
          failure = error;
          // Another program may take over the port, for example after a tunnel has closed.
          if (error.status === undefined) target.identity = undefined;
          // After a 4xx error, don't try other nodes, which would return it too. The exception is 404: a node cut off from the cluster misses new queues.
          const { status } = error;
          if (status !== undefined && status < 500 && status !== 404) break;
        }
      }
      throw failure;
    },
  };
}

const parse = (urls: string): URL[] => splitUrls(urls).map((url) => new URL(url));

const withoutLogin = ({ origin, pathname, search }: URL): string => origin + pathname + search;

function authorizationIn(url: URL): string | undefined {
  if (usesExternalLogin(url) && url.password === '') return undefined;
  return basicAuthorization(loginIn(url) ?? ['guest', 'guest']);
}

/** Over HTTPS, the URLs of the broker supply the client certificate and the authority, unless the API's own URL names them. */
function tlsParametersFor(api: URL, brokers: readonly URL[]): TlsParameters {
  const own = tlsParametersIn(api);
  if (api.protocol !== 'https:') return own;
  const ofHost = [own, ...brokers.filter(({ hostname }) => hostname === api.hostname).map(tlsParametersIn)];
  const all = [...ofHost, ...brokers.map(tlsParametersIn)];
  return {
    ...(all.find(({ certfile }) => certfile) ?? own),
    cacertfile: all.map(({ cacertfile }) => cacertfile).find(Boolean),
    serverName: ofHost.map(({ serverName }) => serverName).find(Boolean),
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

interface Target {
  base: string;
  /** Undefined if we have no password, because AMQP logs in with a certificate. */
  authorization: string | undefined;
  tls: TlsParameters;
  /** True for a guessed port that RabbitMQ does not define. Any program may listen there. */
  isDoubtful: boolean;
  /** The last check of who answers on a doubtful port. `until` is a value of `performance.now()`. */
  identity?: { check: Promise<void>; until: number } | undefined;
  /** Whether an earlier answer has shown this. */
  isLavinMq?: boolean;
}

async function request(target: Target, path: string, timeout: number): Promise<unknown> {
  const { base, authorization } = target;
  if (authorization === undefined) throw new ManagementError(`${base} cannot be used: ${NO_PASSWORD}`);
  if (target.isDoubtful) {
    const now = performance.now();
    if (!target.identity || now > target.identity.until)
      target.identity = { check: checkIdentity(target, timeout), until: now + IDENTITY_LIFETIME };
    await target.identity.check;
  }
  const answer = await ask(target, path, timeout, { headers: { authorization }, redirect: 'follow' });
  const { status, elsewhere } = answer;
  if (status >= 200 && status < 300) {
    const parsed = jsonIn(answer, base);
    if (fieldsOf(parsed).lavinmq_version !== undefined) target.isLavinMq = true;
    return parsed;
  }
  let reason = status === 401 || status === 403 ? refusalIn(answer, target) : undefined;
  if (elsewhere !== undefined) reason = `${REDIRECTS} (${elsewhere})`;
  throw new ManagementError(`${base} responded with ${status}: ${reason ?? reasonIn(answer.text)}`, { status });
}

async function ask(target: Target, path: string, timeout: number, question: Omit<Question, 'signal'>): Promise<Answer> {
  const { base, tls } = target;
  const signal = AbortSignal.timeout(responseTimeout(timeout));
  try {
    return await send(new URL(`${base}/api${path}`), tls, { ...question, signal });
  } catch (error) {
    const refusal = asCertificateError(error, tls);
    if (refusal) throw new ManagementError(`${base} cannot be used: ${refusal.message}`, { cause: refusal });
    // After a timeout, Node only reports that the request was aborted.
    const cause: unknown = signal.aborted ? signal.reason : error;
    throw new ManagementError(`${base} does not respond: ${reasonOf(cause)}`, { cause });
  }
}

function jsonIn({ text }: Answer, base: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new ManagementError(`${base} does not respond: ${reasonOf(error)}`, { cause: error });
  }
}

/** Asks without credentials, and rejects unless the server demands them as RabbitMQ does. */
async function checkIdentity(target: Target, timeout: number): Promise<void> {
  // A server that only redirects to RabbitMQ must not pass.
  const answer = await ask(target, '/overview', timeout, { headers: {}, redirect: 'manual' });
  const { status, headers } = answer;
  if (status === 401 && headers['www-authenticate']?.includes('realm="RabbitMQ Management"')) return;
  throw new ManagementError(`${target.base} responded with ${status}: ${refusalIn(answer, target) ?? NOT_RABBITMQ}`);
}

function refusalIn({ headers, text }: Answer, target: Target): string | undefined {
  if (target.isLavinMq === true || headers['lavinmq-version'] !== undefined) return LAVINMQ;
  // RabbitMQ 4.3 gives the second reason to a request without credentials. With basic authentication on, it sends a challenge instead.
  return /HTTP access denied: (basic auth disabled|no credentials)/.test(text) ? BASIC_AUTH_OFF : undefined;
}

/** The server properties of AMQP name the product even if the management API refuses every request. */
export const isLavinMq = ({ model }: BrokerConnection): boolean =>
  fieldsOf(model.connection.serverProperties).product === 'LavinMQ';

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
