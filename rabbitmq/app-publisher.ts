import { randomUUID } from 'node:crypto';
import pLimit from 'p-limit';
import { BodyError, fieldsOf, MAX_SYSTEM_LENGTH, parsedOf } from '../messages/body.ts';
import { writeBody } from '../messages/content.ts';
import { InvalidMessageError, TransientError } from '../messages/failure.ts';
import { FOLLOW_UP_SOURCE } from '../messages/follow-ups.ts';
import type { DataMessage } from '../messages/define-kind.ts';
import type { AnyKind, Kind } from '../messages/message-kind.ts';
import { laneNameOf } from '../messages/lanes.ts';
import { timeOf, type When } from '../messages/later.ts';
import { envelopeOf, idOfKey } from '../messages/outgoing.ts';
import { unlessAborted } from '../runtime/abort.ts';
import { ConfigurationError, faultOfPrefix, faultOfUrls } from '../runtime/configuration.ts';
import { retry } from '../runtime/keep-running.ts';
import { warnOfIgnored } from '../runtime/options.ts';
import { type Command, commandPublication } from './commands.ts';
import { DIRECT_REPLY } from './replies.ts';
import { HEADERS } from './headers.ts';
import type { Sending } from './intake-keys.ts';
import type { Publication } from './publisher.ts';
import { laneKey, laneQueue, ORDER_ROUTING_KEY, ORDERS_EXCHANGE } from './topology.ts';
import { isProgrammingError } from '../runtime/programming-errors.ts';

export interface PublisherOptions {
  /** Your application's name, shown as the message source in the desk and the balance. Keys are scoped to this name. Defaults to `application`. */
  system?: string;
  /** The timeout for each call, in milliseconds. Defaults to 30,000. */
  timeout?: number;
  /** Must match the consumers' `RABBITMQ_PREFIX`. Defaults to `process.env.RABBITMQ_PREFIX`, or no prefix if that is unset. */
  prefix?: string;
}

export interface Publisher {
  /**
   * Sends a message and resolves with its ID once the broker has stored it. Reconnects if necessary.
   *
   * `key` identifies the message, like the ID of a row: a message with the same kind and key is processed once, however often it is sent.
   *
   * Messages of an ordered kind take effect in the order of the calls, if you wait for each one, or as long as the connection holds.
   *
   * If you pass the name of a kind instead of the kind itself, the data are not checked before they are sent. If they do not fit, the
   * message becomes a dead letter.
   *
   * With `delay` or `at`, the message waits in the destination database until that time.
   *
   * `traceparent` is the W3C Trace Context of your application. The message continues that trace.
   *
   * Rejects with an `InvalidMessageError` if the data or the time do not fit, and with a `TransientError` after the timeout. The message may have been
   * sent in that case. Send it again with the same key.
   */
  send<Input = object>(
    kind: Kind<DataMessage<unknown, Input>, unknown> | string,
    data: NoInfer<Input>,
    options: { key: string; traceparent?: string } & When,
  ): Promise<string>;
  /**
   * Cancels the waiting message that this `system` sent with the given key. `canceled` means that no further attempt will start and the key can be
   * reused. `too_late` means that the message may be running or has finished. `unknown` means that the destination database has no such message.
   * Rejects with a `TransientError` if no consumer replies within the timeout. In that case, retry the call before reusing the key.
   */
  cancel(kind: AnyKind | string, options: { key: string }): Promise<'canceled' | 'too_late' | 'unknown'>;
  /**
   * Makes the waiting message with this key due immediately. Ordered groups keep their order. `too_late` means that the message has
   * finished. Otherwise behaves like `cancel`.
   */
  runNow(kind: AnyKind | string, options: { key: string }): Promise<'due' | 'too_late' | 'unknown'>;
  /** Waits for pending calls, then closes the connection. An open connection keeps the process alive. */
  close(): Promise<void>;
}

const BACKOFF = { shortest: 100, longest: 2_000 };
/** The maximum number of unconfirmed messages. Further calls wait, because confirms get more expensive as this number grows. */
const MAX_UNCONFIRMED = 500;
const SHARED_WITH_FOLLOW_UPS = `publisher.send: the system "${FOLLOW_UP_SOURCE}" shares its keys and its balance with follow-ups. Use another name, unless you are rescheduling one`;

/** Creates a publisher for your application. It connects on first use. `url` can be a comma-separated list of cluster nodes. */
export function createPublisher(
  url: string,
  { system = 'application', timeout = 30_000, prefix = process.env.RABBITMQ_PREFIX ?? '' }: PublisherOptions = {},
): Publisher {
  const fault = faultOfUrls(url, 'amqps?');
  if (fault !== undefined) throw new ConfigurationError(`createPublisher: the URL of the broker ${fault}`);
  if (system === '' || system.length > MAX_SYSTEM_LENGTH || system === 'storefront')
    throw new ConfigurationError(
      `createPublisher: system must have 1 to ${MAX_SYSTEM_LENGTH} characters and must not be "storefront", which stands for HTTP requests`,
    );
  const wrong = faultOfPrefix(prefix);
  if (wrong !== undefined) throw new ConfigurationError(`createPublisher: the prefix ${wrong}`);
  let broker: ReturnType<typeof connect> | undefined;
  /** Maps each message ID to its latest pending call. */
  const latest = new Map<string, Promise<unknown>>();
  const limiter = pLimit(MAX_UNCONFIRMED);
  let isClosed = false;
  let issued = 0;
  let hasSent = false;
  const checkOptions = warnOfIgnored(['key', 'delay', 'at', 'traceparent'], (warning) =>
    process.emitWarning(`publisher.send: ${warning}`),
  );

  /** Resolves once the broker confirms. For a command such as cancel, also returns a promise of the reply (undefined on disconnect or timeout). */
  async function publish(publication: Omit<Publication, 'routingKey'>, route: Route, stop: AbortSignal) {
    const { use } = await (broker ??= connect(url, { name: system, prefix, timeout }));
    const { correlationId } = publication;
    let reason = 'it does not respond';
    const send = async () => {
      const sending = limiter(() => {
        stop.throwIfAborted();
        return use(async ({ publisher, keyFor }) => {
          const routingKey = await keyFor(route);
          if (correlationId !== undefined) await publisher.replies.listen();
          const reply = correlationId === undefined ? undefined : publisher.replies.next(correlationId, stop);
          await publisher.publishAll([{ ...publication, routingKey }], timeout, stop);
          return { reply };
        });
      });
      // Race against the signal, because connecting may outlast the timeout.
      return unlessAborted(sending, stop);
    };
    const onFailure = (error: unknown) => {
      if (isProgrammingError(error)) throw error;
      reason = (error as Error).message;
    };
    return retry(send, { stop, backoff: BACKOFF, onFailure }).catch((error: unknown) => {
      if (isProgrammingError(error)) throw error;
      const hint = reason.includes('no exchange')
        ? '. Start a consumer, which declares it, and make sure that the option prefix equals its RABBITMQ_PREFIX'
        : '';
      const what = correlationId === undefined ? 'message' : 'command';
      throw new TransientError(
        `the broker has not confirmed the ${what} within ${timeout / 1_000} s. Send it again with the same key. Reason: ${reason}${hint}`,
      );
    });
  }

  /** Serializes calls for the same message, even if the application does not await them. */
  function inOrder<T>(
    messageId: string,
    call: (headers: Publication['headers'], stop: AbortSignal) => Promise<T>,
  ): Promise<T> {
    if (isClosed) throw new Error('the publisher is closed');
    issued = Math.max(issued + 1, Date.now() * 1_000);
    const headers = { [HEADERS.issued]: issued };
    const stop = AbortSignal.timeout(timeout);
    const start = () => call(headers, stop);
    const calling = latest.get(messageId)?.then(start, start) ?? start();
    latest.set(messageId, calling);
    return calling.finally(() => latest.get(messageId) === calling && latest.delete(messageId));
  }

  async function ask<Outcome>(
    command: Command['command'],
    kind: AnyKind | string,
    options: { key: string },
  ): Promise<Outcome> {
    const named = { system, kind: firstNameOf(kind), key: keyOf(command === 'cancel' ? command : 'runNow', options) };
    const publication = { ...commandPublication({ command, ...named }), replyTo: DIRECT_REPLY };
    const route = routeOf(kind, true);
    return inOrder(idOfKey(named), async (headers, stop) => {
      // If the connection closes before the reply arrives, we send the command again.
      do {
        const { reply } = await publish({ ...publication, headers, correlationId: randomUUID() }, route, stop);
        const body = await reply;
        if (body) return fieldsOf(parsedOf(body)).outcome as Outcome;
      } while (!stop.aborted);
      throw new TransientError(
        `no consumer has answered within ${timeout / 1_000} s. The command is still queued, and takes effect when a consumer reads it. Repeat the call to learn the result`,
      );
    });
  }

  return {
    async send(kind, data, options) {
      const type = typeof kind === 'string' ? kind : kind.name;
      const messageId = idOfKey({ system, kind: firstNameOf(kind), key: keyOf('send', options) });
      checkOptions(options);
      if (system === FOLLOW_UP_SOURCE && !hasSent) process.emitWarning(SHARED_WITH_FOLLOW_UPS);
      hasSent = true;
      const sendAt = sendAtOf(options);
      const body = bodyOf(kind, envelopeOf({ id: messageId, source: system, data, sendAt }));
      const publication = { exchange: ORDERS_EXCHANGE, mandatory: true, body, messageId, type, appId: system };
      await inOrder(messageId, (headers, stop) => {
        if (options.traceparent !== undefined) headers[HEADERS.traceparent] = options.traceparent;
        return publish({ ...publication, headers }, routeOf(kind, sendAt !== undefined), stop);
      });
      return messageId;
    },
    cancel: (kind, options) => ask('cancel', kind, options),
    runNow: (kind, options) => ask('run_now', kind, options),
    async close() {
      isClosed = true;
      await Promise.allSettled(latest.values());
      await (await broker)?.close();
    },
  };
}

/** Returns the original name of a kind, so that a key identifies the same message before and after a rename. */
const firstNameOf = (kind: AnyKind | string): string =>
  typeof kind === 'string' ? kind : (kind.aliases?.[0] ?? kind.name);

/** The inputs for choosing a message's routing key. If the caller passed only a kind name, `lane` is a guess. */
type Route = Sending & { lane: string };

const routeOf = (kind: AnyKind | string, needsIntake: boolean): Route =>
  typeof kind === 'string'
    ? { kind, lane: kind, isOrdered: undefined, needsIntake }
    : { kind: kind.name, lane: laneNameOf(kind), isOrdered: kind.ordered === true, needsIntake };

/** How long the publisher caches whether a lane has a queue, in milliseconds. */
const LANE_CACHE_TTL = 60_000;

/** Loads the AMQP library lazily, so that a file that only defines kinds does not pay for it. */
async function connect(url: string, { name, prefix, timeout }: { name: string; prefix: string; timeout: number }) {
  const [{ openConnection }, { createIntakeKeys }, { readQueueDepth }, confirming, { reconnecting }] =
    await Promise.all([
      import('./connection.ts'),
      import('./intake-keys.ts'),
      import('./management.ts'),
      import('./publisher.ts'),
      import('./reconnect.ts'),
    ]);
  return reconnecting(async () => {
    const connection = await openConnection(url, { heartbeat: 10, name, prefix });
    const publisher = await confirming.createPublisher(connection);
    const intakeKeyOf = createIntakeKeys((probes) => publisher.publishAll(probes, timeout));
    const known = new Map<string, { key: Promise<string>; until: number }>();
    /** Returns the lane's routing key, or that of `primary_queue` if the lane has no queue of its own, e.g. before any consumer has started. */
    const laneKeyOf = (lane: string): Promise<string> => {
      const found = known.get(lane);
      if (found && performance.now() < found.until) return found.key;
      const key = readQueueDepth(connection, laneQueue(lane)).then((depth) =>
        depth === undefined ? ORDER_ROUTING_KEY : laneKey(lane),
      );
      known.set(lane, { key, until: performance.now() + LANE_CACHE_TTL });
      return key;
    };
    let latest = Promise.resolve('');
    /** Looks up a routing key. Results resolve in call order, so that a slow lookup cannot reorder messages. */
    const keyFor = (route: Route): Promise<string> =>
      (latest = latest.then(async () => (await intakeKeyOf(route)) ?? laneKeyOf(route.lane)));
    return { connection, publisher, keyFor };
  });
}

/** Checks the key at run time, because JavaScript callers may omit it. */
function keyOf(method: string, options: { key?: unknown } | undefined): string {
  const key = options?.key;
  if (typeof key === 'string' && key !== '') return key;
  throw new TypeError(`${method} needs a key: a string that identifies the message, such as the ID of its row`);
}

function sendAtOf(when: When): Date | undefined {
  try {
    return timeOf(when);
  } catch (error) {
    throw error instanceof BodyError ? new InvalidMessageError(error.message) : error;
  }
}

function bodyOf(kind: AnyKind | string, message: object): Buffer {
  const name = typeof kind === 'string' ? kind : kind.name;
  try {
    return writeBody(typeof kind === 'string' ? { read: (body) => body } : kind, message);
  } catch (error) {
    if (error instanceof BodyError)
      throw new InvalidMessageError(`this is not a message of kind "${name}": ${error.message}`);
    throw error;
  }
}
