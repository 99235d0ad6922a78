import type { Duplex } from 'node:stream';
import { type Channel, type ChannelModel, connect, credentials } from 'amqplib';
import { inTime, pause } from '../runtime/abort.ts';
import { splitUrls } from '../runtime/configuration.ts';
import { reasonOf, withoutPassword } from '../runtime/logger.ts';
import { isProgrammingError } from '../runtime/programming-errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { loginIn } from '../runtime/url-login.ts';
import { ORDER_ROUTING_KEY, ORDERS_EXCHANGE, PRIMARY_QUEUE, realName } from './topology.ts';

/** The broker does not respond, or closed a connection or channel. A later attempt may succeed. */
export class BrokerUnavailableError extends Error {
  readonly code = 'BROKER_UNAVAILABLE';
  override readonly name: string = 'BrokerUnavailableError';
}

/** Wraps an error of the AMQP library, such as a connection that closes during a request. */
export const asUnavailable = (error: unknown): Error =>
  error instanceof BrokerUnavailableError || isProgrammingError(error)
    ? (error as Error)
    : new BrokerUnavailableError(`the broker did not respond: ${reasonOf(error)}`, { cause: error });

/** The high-water mark, in bytes, lets a page of messages be written in a few system calls instead of one per 16 KiB. */
const SOCKET = { noDelay: true, writableHighWaterMark: 256 * 1024 };
/** Milliseconds for TCP, TLS and the AMQP handshake together. Shorter if there is another node to try. */
const CONNECT_TIMEOUT = 10_000;
const CONNECT_TIMEOUT_OF_SEVERAL = 4_000;
/** Milliseconds between reads from a paused connection. Must be less than the shortest heartbeat. */
const PAUSED_READ = 400;
/** Milliseconds after a pause during which answers may still be queued behind unread deliveries. */
const CATCH_UP = 10_000;

export interface BrokerConnection {
  model: ChannelModel;
  url: string;
  version: string;
  major: number;
  /** The prefix of our exchanges and queues, see `realName`. */
  prefix: string;
  /** The last error that the library reported for this connection. */
  lastError: () => Error | undefined;
  /** True while a memory or disk alarm blocks publishing. */
  isBlocked: () => boolean;
  /** Stops reading, so that the broker stops sending. Call the returned function to resume. */
  pause: () => () => void;
  /** Never rejects, even if the connection is already closed. */
  close: () => Promise<void>;
}

/** Returns the decoded user name of the first URL in a list. */
export const userOf = (urls: string): string => loginIn(new URL(splitUrls(urls)[0] ?? ''))?.[0] || 'guest';

/** The settings that all connections of a process share. */
export interface BrokerAccess {
  url: string;
  /** Seconds. */
  heartbeat: number;
  prefix: string;
}

interface ConnectionOptions extends Omit<BrokerAccess, 'url'> {
  name: string;
  /** True if the virtual host is not ours. The health check of the node is skipped then, because it uses our queue. */
  isForeign?: boolean;
  /** Called with the reason when the broker blocks publishing, and with undefined when it unblocks it. */
  onBlocked?: (reason: string | undefined) => void;
}

/**
 * Opens one connection. `urls` has one or more URLs, separated by commas, for the nodes of a cluster. They are tried in
 * random order, so that the clients of a failed node spread over the others. A broken connection is not restored: its
 * channels close, and the caller has to start over with everything that was in flight. Rejects with a
 * `BrokerUnavailableError` if no node is available.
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
  const reasons = failures.map((failure, index) => `${withoutPassword(nodes[index] ?? '')}: ${reasonOf(failure)}`);
  throw new BrokerUnavailableError(`no connection to ${reasons.join('; ')}`, { cause: failures[0] });
}

async function openNode(url: string, timeout: number, options: ConnectionOptions): Promise<BrokerConnection> {
  const target = new URL(url);
  target.searchParams.set('heartbeat', String(options.heartbeat));
  const login = loginIn(target);
  const model = await connect(target.toString(), {
    // amqplib would decode the login as Latin-1.
    ...(login && { credentials: credentials.plain(...login) }),
    timeout,
    ...SOCKET,
    clientProperties: { connection_name: options.name },
  });
  joinWrites(socketOf(model));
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
    // Closes the socket if the broker did not respond.
    socketOf(model).destroy(new Error('closed'));
  };
  const { prefix, isForeign } = options;
  const check = () =>
    checkNode({ model, prefix }, responseTimeout(FIRST_TIMEOUT)).catch((error: unknown) => {
      void close();
      throw lastError ?? error;
    });
  let pausedUntil = 0;
  // We do not repeat a check that the user has no permission for: it says nothing about the cluster, and the broker logs each refusal as an error.
  if (!isForeign && (await check()) === 'answered')
    void watchNode({ model, prefix }, () => blocked || performance.now() < pausedUntil);
  const { version = '0' } = model.connection.serverProperties as unknown as { version?: string };
  return {
    model,
    url,
    version,
    major: Number.parseInt(version, 10),
    prefix,
    lastError: () => lastError,
    isBlocked: () => blocked,
    pause: () => {
      pausedUntil = Infinity;
      const resume = stopReading(model);
      return () => {
        pausedUntil = performance.now() + CATCH_UP;
        resume();
      };
    },
    close,
  };
}

/**
 * Removes the library's listener from the socket, so that its buffers fill up. It still reads a few kilobytes at intervals,
 * because the library closes a connection from which it receives nothing.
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

/** Milliseconds between health checks of a node. */
const INTERVAL = 5_000;
/** The timeouts of health checks, in milliseconds. The first check fails sooner, because we can still try another node. */
const FIRST_TIMEOUT = 5_000;
const CHECK_TIMEOUT = 10_000;

type Answer = 'answered' | 'forbidden';
type Node = Pick<BrokerConnection, 'model' | 'prefix'>;

/**
 * Checks that a node belongs to the majority of its cluster. A node that is partitioned from the others still answers
 * heartbeats and read requests, but it delivers and confirms nothing, so its clients would wait until the partition ends.
 * Resolves with any answer. Rejects if there is none within `limit` ms or the connection closes.
 */
async function checkNode(node: Node, limit: number): Promise<Answer> {
  const asking = askForMajority(node);
  // Waits in two halves: after a suspended process resumes, the first timeout is already over, although the answer may have arrived.
  const answer = (await inTime(asking, limit / 2)) ?? (await inTime(asking, limit / 2));
  if (answer) return answer;
  throw new Error(
    `the node did not respond for ${limit / 1_000} s: has it lost contact with the majority of its cluster?`,
  );
}

/** Checks a node at intervals until the connection closes. Drops the connection if the node does not respond. */
async function watchNode(node: Node, isBlocked: () => boolean): Promise<void> {
  const { model } = node;
  const closed = new AbortController();
  model.once('close', () => closed.abort());
  while (!closed.signal.aborted) {
    await pause(INTERVAL, closed.signal);
    await checkNode(node, responseTimeout(CHECK_TIMEOUT)).catch((error: unknown) => {
      // During an alarm the broker reads nothing from connections that publish, so a timeout is expected.
      if (!closed.signal.aborted && !isBlocked()) socketOf(model).destroy(error as Error);
    });
  }
}

/** amqplib writes each message with a separate system call. This joins the writes of one turn of the event loop. */
function joinWrites(stream: Duplex): void {
  const write = stream.write.bind(stream) as (...args: unknown[]) => boolean;
  stream.write = (...args: unknown[]) => {
    if (stream.writableCorked === 0) {
      stream.cork();
      process.nextTick(() => stream.uncork());
    }
    return write(...args);
  };
}

const socketOf = (model: ChannelModel): Duplex => (model.connection as unknown as { stream: Duplex }).stream;

/** Declares the existing binding of `primary_queue` again, which needs a majority of the cluster. */
async function askForMajority(node: Node): Promise<Answer> {
  try {
    await onChannel(node, (channel) =>
      channel.bindQueue(realName(node, PRIMARY_QUEUE), realName(node, ORDERS_EXCHANGE), ORDER_ROUTING_KEY),
    );
  } catch (error) {
    // An error reply is an answer too, such as 404 before the queue has been declared.
    if (replyCodeOf(error) === undefined) throw error;
    if (replyCodeOf(error) === 403) return 'forbidden';
  }
  return 'answered';
}

/**
 * Runs `use` on a separate channel, because any error closes the channel. Rejects with the broker's error, which has a reply
 * code, or with a `BrokerUnavailableError`.
 */
export async function onChannel<T>(
  { model }: Pick<BrokerConnection, 'model'>,
  use: (channel: Channel) => Promise<T>,
): Promise<T> {
  const channel = await model.createChannel().catch((error: unknown) => {
    throw asUnavailable(error);
  });
  let failure: Error | undefined;
  // Without a listener, the error event of a closed channel would end the process.
  channel.on('error', (error: Error) => (failure = error));
  try {
    return await use(channel);
  } catch (error) {
    throw replyCodeOf(error) === undefined ? (failure ?? asUnavailable(error)) : error;
  } finally {
    await closeQuietly(channel);
  }
}

export const replyCodeOf = (error: unknown): number | undefined =>
  error instanceof Error && 'code' in error && typeof error.code === 'number' ? error.code : undefined;

/** Milliseconds that the broker may take to confirm a close. */
const CLOSE_TIMEOUT = 2_000;

/**
 * Closes a connection or channel and resolves when it is closed. Never rejects. The library's own `close` does not resolve if
 * the connection breaks before the broker confirms the close, or if it is already closed.
 */
export async function closeQuietly(thing: {
  close: () => Promise<void>;
  once: (event: 'close', listener: () => void) => unknown;
}): Promise<void> {
  const gone = new Promise<void>((resolve) => thing.once('close', () => resolve()));
  await inTime(Promise.race([thing.close(), gone]), CLOSE_TIMEOUT).catch(() => undefined);
}
