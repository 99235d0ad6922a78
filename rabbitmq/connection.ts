import type { Socket } from 'node:net';
import type { Channel, ChannelModel } from 'amqplib';
import { inTime, pause } from '../runtime/abort.ts';
import { splitUrls } from '../runtime/configuration.ts';
import { isDebugged } from '../runtime/debugger.ts';
import { isError, reasonOf } from '../runtime/errors.ts';
import { isProgrammingError } from '../runtime/programming-errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { faultOfTlsParameters, tlsParametersIn, usesExternalLogin } from '../runtime/tls-parameters.ts';
import { loginIn, withoutPassword } from '../runtime/url-login.ts';
import { acceptAllHeaders } from './frames.ts';
import { asCertificateError, CertificateError, describeCertificateError, readTlsOptions } from './tls.ts';
import { ORDER_ROUTING_KEY, ORDERS_EXCHANGE, PRIMARY_QUEUE, realName } from './topology.ts';

/** The broker is not responding, or has closed a connection or channel. A retry may succeed. */
export class BrokerUnavailableError extends Error {
  readonly code = 'BROKER_UNAVAILABLE';
  override readonly name: string = 'BrokerUnavailableError';
}

/** Wraps an amqplib error, such as the connection closing mid-request. */
export const asUnavailable = (error: unknown): Error =>
  error instanceof BrokerUnavailableError || isProgrammingError(error)
    ? (error as Error)
    : new BrokerUnavailableError(`the broker did not respond: ${reasonOf(error)}`, { cause: error });

/** A larger high-water mark (in bytes) writes a page of messages in a few system calls instead of one per 16 KiB. */
const SOCKET = { noDelay: true, writableHighWaterMark: 256 * 1024 };
/** The combined timeout for the TCP, TLS and AMQP handshakes, in milliseconds. The shorter value applies when there are several nodes to try. */
const CONNECT_TIMEOUT = 10_000;
const CONNECT_TIMEOUT_OF_SEVERAL = 4_000;
/** How often a paused connection still reads from its socket, in ms. Must be below the shortest heartbeat interval, or amqplib disconnects. */
const PAUSED_READ = 400;
/** How long to ignore failed health checks after a paused connection resumes, in ms. Their replies may be stuck behind unread deliveries. */
const CATCH_UP = 10_000;

export interface BrokerConnection {
  model: ChannelModel;
  url: string;
  version: string;
  major: number;
  /** The most channels that the broker allows on this connection. */
  channelMax: number;
  /** The name prefix for our exchanges and queues. See `realName`. */
  prefix: string;
  lastError: () => Error | undefined;
  /** True while a memory or disk alarm blocks publishing. */
  isBlocked: () => boolean;
  /** Stops reading from the socket to apply backpressure to the broker. Call the returned function once to resume. Pauses may overlap. */
  pause: () => () => void;
  bytesReceived: () => number;
  /** Ends the connection without waiting for the broker. `error` becomes its `lastError`. */
  destroy: (error: Error) => void;
  /** Never rejects, even if the connection is already closed. */
  close: () => Promise<void>;
}

/** Returns the decoded username from the first URL in the list. A URL with `auth_mechanism=external` has to name one, too. */
export const userOf = (urls: string): string => loginIn(new URL(splitUrls(urls)[0] ?? ''))?.[0] || 'guest';

/** Settings shared by all connections in a process. */
export interface BrokerAccess {
  url: string;
  /** In seconds. */
  heartbeat: number;
  prefix: string;
}

interface ConnectionOptions extends Omit<BrokerAccess, 'url'> {
  name: string;
  /** True if the virtual host is not ours. This disables the node health check, which relies on our queue. */
  isForeign?: boolean;
  /** Called with the reason when the broker blocks publishing, and with undefined when the block is lifted. */
  onBlocked?: (reason: string | undefined) => void;
}

/**
 * Opens a connection. `urls` is a comma-separated list of cluster nodes. They are tried in random order, so that a failed node's clients
 * spread across the cluster. There is no automatic reconnect: if the connection breaks, its channels close and the caller must retry any
 * work in flight. Rejects with a `BrokerUnavailableError` if no node is available.
 */
export async function openConnection(urls: string, options: ConnectionOptions): Promise<BrokerConnection> {
  const nodes = shuffled(splitUrls(urls));
  const timeout = nodes.length > 1 ? CONNECT_TIMEOUT_OF_SEVERAL : CONNECT_TIMEOUT;
  const failures: unknown[] = [];
  for (const url of nodes) {
    try {
      return await openNode(url, responseTimeout(timeout), options);
    } catch (error) {
      failures.push(error);
    }
  }
  const reasons = failures.map(
    (failure, index) => `${withoutPassword(nodes[index] ?? '')}: ${explainRefusal(failure, nodes[index] ?? '')}`,
  );
  throw new BrokerUnavailableError(`no connection to ${reasons.join('; ')}`, { cause: failures[0] });
}

/** RabbitMQ 4.1 and later close the socket if a client asks for frames of less than 8,192 bytes. */
function hasSmallFrames(url: string): boolean {
  const size = Number(/[?&]frameMax=(\w+)/.exec(url)?.[1]);
  return size > 0 && size < 8_192;
}

/** The driver drops the broker's reason for refusing a virtual host, and a node that is full just closes the socket. */
function explainRefusal(error: unknown, url: string): string {
  if (error instanceof CertificateError) return describeCertificateError(error);
  const reason = reasonOf(error);
  if (reason.includes('ConnectionOpenOk'))
    return 'the broker refused the connection. It may have reached a limit on connections, or the virtual host is missing or closed to this user';
  const isDropped = /ECONNRESET|Socket closed abruptly/.test(reason);
  if (isDropped && hasSmallFrames(url)) return 'the broker refuses a frameMax below 8192. Remove it from the URL';
  return isDropped ? `${reason} (the broker may be restarting, or have reached a limit on connections)` : reason;
}

async function logIn(url: string, timeout: number, options: ConnectionOptions): Promise<ChannelModel> {
  // Processes without a broker never load the driver.
  const { connect, credentials } = await import('amqplib');
  const fault = faultOfTlsParameters(url);
  if (fault !== undefined) throw new CertificateError(`the URL ${fault}`);
  const target = new URL(url);
  target.searchParams.set('heartbeat', String(isDebugged() ? 0 : options.heartbeat));
  const tls = tlsParametersIn(target);
  const login = loginIn(target);
  // Pass the credentials explicitly, because amqplib would decode them from the URL as Latin-1.
  const given = usesExternalLogin(target) ? credentials.external() : login && credentials.plain(...login);
  return connect(target.toString(), {
    ...(given && { credentials: given }),
    ...(await readTlsOptions(tls)),
    timeout,
    ...SOCKET,
    clientProperties: { connection_name: options.name },
  }).catch((error: unknown) => {
    throw asCertificateError(error, tls) ?? error;
  });
}

async function openNode(url: string, timeout: number, options: ConnectionOptions): Promise<BrokerConnection> {
  const model = await logIn(url, timeout, options);
  joinWrites(socketOf(model));
  acceptAllHeaders(model);
  let blocked = false;
  let lastError: Error | undefined;
  model.on('error', (error: Error) => (lastError = error));
  model.on('blocked', (reason: string) => {
    blocked = true;
    options.onBlocked?.(`the broker blocks publishing: ${reason}`);
  });
  model.on('unblocked', () => {
    blocked = false;
    options.onBlocked?.(undefined);
  });
  const close = async () => {
    await closeQuietly(model);
    // Destroy the socket in case the broker did not respond.
    socketOf(model).destroy(new Error('closed'));
  };
  const { prefix, isForeign } = options;
  const check = () =>
    checkNode({ model, prefix }, responseTimeout(FIRST_TIMEOUT)).catch((error: unknown) => {
      void close();
      throw lastError ?? error;
    });
  let [pauses, pausedUntil] = [0, 0];
  let resume: (() => void) | undefined;
  // Monitor the node only if our RabbitMQ user may run the health check. Otherwise, each check would just add an error to the broker's log.
  if (!isForeign && (await check()) === 'answered')
    void watchNode({ model, prefix }, () => blocked || performance.now() < pausedUntil);
  const { version = '0' } = model.connection.serverProperties as unknown as { version?: string };
  return {
    model,
    url,
    version,
    major: Number.parseInt(version, 10),
    channelMax: (model.connection as unknown as { channelMax: number }).channelMax,
    prefix,
    lastError: () => lastError,
    isBlocked: () => blocked,
    pause: () => {
      pausedUntil = Infinity;
      if ((pauses += 1) === 1) resume = stopReading(model);
      return () => {
        if ((pauses -= 1) > 0) return;
        pausedUntil = performance.now() + CATCH_UP;
        resume?.();
      };
    },
    bytesReceived: () => socketOf(model).bytesRead,
    destroy: (error) => void socketOf(model).destroy(error),
    close,
  };
}

/**
 * Pauses deliveries by detaching amqplib's socket listener, so that the socket buffers fill up. Still reads a few kilobytes periodically,
 * because amqplib closes a connection that goes silent. Returns a function that resumes reading.
 */
function stopReading(model: ChannelModel): () => void {
  const stream = socketOf(model);
  const listeners = stream.listeners('readable') as (() => void)[];
  for (const read of listeners) stream.off('readable', read);
  const timer = setInterval(() => {
    for (const read of listeners) read();
  }, PAUSED_READ);
  return () => {
    clearInterval(timer);
    for (const read of listeners) stream.on('readable', read);
  };
}

const shuffled = <T>(list: readonly T[]): T[] =>
  list
    .map((item) => ({ item, place: Math.random() }))
    .sort((a, b) => a.place - b.place)
    .map(({ item }) => item);

/** The interval between node health checks, in milliseconds. */
const INTERVAL = 5_000;
/** Health check timeouts, in milliseconds. The first check times out sooner, because we can still try another node. */
const FIRST_TIMEOUT = 5_000;
const CHECK_TIMEOUT = 10_000;

type Answer = 'answered' | 'forbidden';
type Node = Pick<BrokerConnection, 'model' | 'prefix'>;

/**
 * Checks that a node is part of the cluster majority. A partitioned node still responds to heartbeats and reads, but stops delivering and confirming,
 * so its clients would hang until the partition heals. Resolves on any reply. Rejects if no reply arrives within `limit` ms or the connection closes.
 */
async function checkNode(node: Node, limit: number): Promise<Answer> {
  const asking = askForMajority(node);
  // Split the timeout in two. If our process was suspended, one timer fires as it resumes, and the other leaves time to read a waiting reply.
  const answer = (await inTime(asking, limit / 2)) ?? (await inTime(asking, limit / 2));
  if (answer) return answer;
  throw new Error(
    `the node did not respond for ${limit / 1_000} s: has it lost contact with the majority of its cluster?`,
  );
}

/** Checks a node periodically until the connection closes. Drops the connection if the node does not respond. */
async function watchNode(node: Node, isBlocked: () => boolean): Promise<void> {
  const { model } = node;
  const closed = new AbortController();
  model.once('close', () => closed.abort());
  while (!closed.signal.aborted) {
    await pause(INTERVAL, closed.signal);
    await checkNode(node, responseTimeout(CHECK_TIMEOUT)).catch((error: unknown) => {
      // During an alarm, the broker stops reading from publishing connections, so a timeout is expected.
      if (!closed.signal.aborted && !isBlocked()) socketOf(model).destroy(error as Error);
    });
  }
}

/** Coalesces all writes made in the same tick. amqplib would otherwise make one system call per message. */
function joinWrites(stream: Socket): void {
  const write = stream.write.bind(stream) as (...args: unknown[]) => boolean;
  stream.write = (...args: unknown[]) => {
    if (stream.writableCorked === 0) {
      stream.cork();
      process.nextTick(() => stream.uncork());
    }
    return write(...args);
  };
}

const socketOf = (model: ChannelModel): Socket => (model.connection as unknown as { stream: Socket }).stream;

/** Tests whether the node can reach most of its cluster. Redeclares an existing binding, which changes nothing but requires a majority. */
async function askForMajority(node: Node): Promise<Answer> {
  try {
    await onChannel(node, (channel) =>
      channel.bindQueue(realName(node, PRIMARY_QUEUE), realName(node, ORDERS_EXCHANGE), ORDER_ROUTING_KEY),
    );
  } catch (error) {
    // An error reply, such as a 404 before the queue is declared, still shows that the node is responding.
    if (replyCodeOf(error) === undefined) throw error;
    // A user that may only publish cannot detect an isolated node. Its source leaves the node when the connection closes, or after
    // `PUBLISH_OUTAGE_LIMIT`.
    if (replyCodeOf(error) === 403) return 'forbidden';
  }
  return 'answered';
}

/** Runs `use` on a temporary channel, because any error closes the channel. Rejects with either a broker error (with a reply code) or a `BrokerUnavailableError`. */
export async function onChannel<T>(
  { model, lastError }: Pick<BrokerConnection, 'model'> & Partial<Pick<BrokerConnection, 'lastError'>>,
  use: (channel: Channel) => Promise<T>,
): Promise<T> {
  // If the connection breaks, the driver only says that the channel has ended.
  const unavailable = (error: unknown) => asUnavailable(lastError?.() ?? error);
  const channel = await model.createChannel().catch((error: unknown) => {
    throw unavailable(error);
  });
  let failure: Error | undefined;
  // Without a listener, the channel's `error` event would crash the process.
  channel.on('error', (error: Error) => (failure = error));
  try {
    return await use(channel);
  } catch (error) {
    throw replyCodeOf(error) === undefined ? (failure ?? unavailable(error)) : error;
  } finally {
    await closeQuietly(channel);
  }
}

export const replyCodeOf = (error: unknown): number | undefined =>
  isError(error) && 'code' in error && typeof error.code === 'number' ? error.code : undefined;

/** How long to wait for the broker to confirm a close, in milliseconds. */
const CLOSE_TIMEOUT = 2_000;

/**
 * Closes a connection or channel. Never rejects. amqplib's own `close` does not resolve if the connection is already closed, or breaks
 * before the broker confirms the close.
 */
export async function closeQuietly(thing: {
  close: () => Promise<void>;
  once: (event: 'close', listener: () => void) => unknown;
}): Promise<void> {
  const gone = new Promise<void>((resolve) => thing.once('close', () => resolve()));
  await inTime(Promise.race([thing.close(), gone]), CLOSE_TIMEOUT).catch(() => undefined);
}
