import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import pLimit from 'p-limit';
import { BodyError, fieldsOf, MAX_SYSTEM_LENGTH, parsedOf } from '../messages/body.ts';
import { writeBody } from '../messages/content.ts';
import { InvalidMessageError, TransientError } from '../messages/failure.ts';
import type { DataMessage } from '../messages/define-kind.ts';
import { type AnyKind, firstNameOf, type Kind, NAMED, needsSendOrder } from '../messages/message-kind.ts';
import { laneNameOf } from '../messages/lanes.ts';
import { timeOf, type When } from '../messages/later.ts';
import { DEFAULT_SYSTEM, envelopeOf, FOLLOW_UP_SOURCE, idsOfKey } from '../messages/outgoing.ts';
import { PUBLISHER_OPTIONS } from '../messages/mistakes.ts';
import { unlessAborted } from '../runtime/abort.ts';
import { activeTraceparent } from '../runtime/active-span.ts';
import { ConfigurationError, faultOfPrefix, faultOfUrls } from '../runtime/configuration.ts';
import { deadlineSignal } from '../runtime/debugger.ts';
import { retry } from '../runtime/keep-running.ts';
import { warnOfIgnored } from '../runtime/options.ts';
import { inParts } from '../runtime/parts.ts';
import type { connect, Route } from './app-session.ts';
import { registerPublisher } from './app-successors.ts';
import { type Command, commandPublication } from './commands.ts';
import { DIRECT_REPLY } from './replies.ts';
import { HEADERS, readTraceparent } from './headers.ts';
import type { Unrouted } from './lists.ts';
import { createSendBatches } from './send-batches.ts';
import { orderedKey, ORDERS_EXCHANGE } from './topology.ts';
import { isProgrammingError } from '../runtime/programming-errors.ts';
import { checkArguments, NAME, optional, OBJECT, rule } from '../runtime/arguments.ts';

/** The options of {@link createPublisher}. */
export interface PublisherOptions {
  /**
   * The name of your application in the dashboard and the balance. It has 1 to 63 characters, and cannot be `storefront`. Each system has
   * its own keys. The default system shares its keys with `sendIn` and handlers.
   *
   * @defaultValue `'application'`
   */
  system?: string;
  /**
   * How long a call keeps trying before it rejects with a `TransientError`, in milliseconds.
   *
   * @defaultValue `30000`
   */
  timeout?: number;
  /**
   * The prefix of the exchanges and queues, which must equal the consumers' `RABBITMQ_PREFIX`. A publisher does not read the config.
   *
   * @defaultValue The environment variable `RABBITMQ_PREFIX`, or no prefix.
   */
  prefix?: string;
}

type SendOptions = {
  /**
   * Messages with the same system, kind and key are processed once. If you send one key with different data or times, either message may
   * run.
   *
   * @defaultValue Each call is a new message.
   */
  key?: string | undefined;
  /**
   * The W3C Trace Context that the message continues.
   *
   * @defaultValue That of the active OpenTelemetry span.
   */
  traceparent?: string;
} & When;

/** Sends messages through RabbitMQ. {@link createPublisher} returns it. */
export interface Publisher {
  /**
   * Sends a message, and resolves with its ID once RabbitMQ has confirmed it. The options are `key`, `delay` or `at`, and `traceparent`.
   * Concurrent calls are batched, so use `sendMany` instead of awaiting each call in a loop.
   *
   * Rejects with an `InvalidMessageError` if the data or the time is invalid, and with a `TransientError` after the timeout. In that case,
   * the message may have been sent, so repeat the call with the same key. For an ordered kind, repeat it before you send the next message.
   * Calls that you do not await keep their order until one has to be repeated or waits for a cancel. If you send a key with a time, and
   * right afterward without one, the second message may arrive first and run at once.
   *
   * If you pass only the name of a kind, the data is not validated, and invalid data becomes a dead letter with another ID. The kind then
   * only counts as ordered once a consumer has started with it. If its lane has another name, the message passes through the lane
   * `primary`, and waits while that lane is paused.
   */
  send<Input = object>(
    kind: Kind<DataMessage<unknown, Input>, unknown> | string,
    data: NoInfer<Input>,
    options?: SendOptions,
  ): Promise<string>;
  /**
   * Sends messages of one kind, and resolves with their IDs in the same order. Each entry has `data` and the options of `send`.
   *
   * If an entry is invalid, none is sent. The call is not a transaction, so after a `TransientError`, repeat it with the same keys. The
   * timeout applies to the whole call, so pass a few thousand messages at a time. If a policy limits the length of the queue, refused
   * messages are sent again, which can change their order.
   */
  sendMany<Input = object>(
    kind: Kind<DataMessage<unknown, Input>, unknown> | string,
    messages: readonly ({ data: NoInfer<Input> } & SendOptions)[],
  ): Promise<string[]>;
  /**
   * Cancels the waiting message that this `system` has sent with the key. That covers publishers and, for the default system, `sendIn` and
   * handlers, but not HTTP, webhooks or existing queues. It never interrupts a handler, which `cancelIn` can do. The answer is:
   *
   * - `canceled`: no further attempt will start, and you can use the key again. A repeated call gets the same answer.
   * - `too_late`: the message is running or has finished, so its key stays taken. A retry that waits in RabbitMQ cannot be canceled in its
   *   last 5 seconds.
   * - `unknown`: your database has no such message. One that is neither delayed nor ordered may still be in RabbitMQ, and will run.
   *
   * Rejects with a `TransientError` if no consumer answers within the timeout. The command is then still queued, so repeat the call before
   * you use the key again. If one machine cancels a key and another sends it again, their clocks must agree.
   *
   * Anyone who may publish to the exchange can cancel a message whose system, kind and key they know. If you do not trust them, use keys
   * that cannot be guessed.
   */
  cancel(kind: AnyKind | string, options: { key: string }): Promise<'canceled' | 'too_late' | 'unknown'>;
  /**
   * Makes the waiting message with this key due at once. The order of its group and the limits of its lane still apply. If the message
   * waits or sleeps in a step, that wait ends as a timeout. Pass `step` to end only the wait of that step.
   *
   * `too_late` means that the message has finished, or does not wait in `step`. `unknown` and the errors are those of `cancel`.
   */
  runNow(kind: AnyKind | string, options: { key: string; step?: string }): Promise<'due' | 'too_late' | 'unknown'>;
  /** Waits for pending calls, and closes the connection. An open connection keeps your process alive. */
  close(): Promise<void>;
}

const WITH_KEY = rule('an object like { key }', OBJECT.accepts);
const ENTRIES = rule('an array of entries like { data, key }', Array.isArray);
const BACKOFF = { shortest: 100, longest: 2_000 };
/** A publisher does not read the config, so it can only suggest this cause. */
const WITHOUT_BROKER = '. The publisher needs RabbitMQ: if your config has broker: false, use sendIn or HTTP';
/** The maximum number of unconfirmed batches. Further ones wait, because confirms get more expensive as this number grows. */
const MAX_UNCONFIRMED = 100;
/** A large batch is confirmed in parts of this many messages. */
const PART = 200;
const SHARED_WITH_FOLLOW_UPS = `publisher.send: the system "${FOLLOW_UP_SOURCE}" shares its keys and its balance with follow-ups. Use another name, or omit system to reschedule a follow-up`;

/** Creates a publisher for your application. It connects on first use. `url` can be a comma-separated list of cluster nodes. */
export function createPublisher(
  url: string,
  {
    system = DEFAULT_SYSTEM,
    timeout = 30_000,
    prefix = process.env.INGESTION_RABBITMQ_PREFIX ?? process.env.RABBITMQ_PREFIX ?? '',
  }: PublisherOptions = {},
): Publisher {
  const fault = faultOfUrls(url, 'amqps?');
  if (fault !== undefined)
    throw new ConfigurationError(`createPublisher: the URL of the broker ${fault}${url === '' ? WITHOUT_BROKER : ''}`);
  if (system === '' || system.length > MAX_SYSTEM_LENGTH || system === 'storefront')
    throw new ConfigurationError(
      `createPublisher: system must have 1 to ${MAX_SYSTEM_LENGTH} characters and must not be "storefront", which stands for HTTP requests`,
    );
  const wrong = faultOfPrefix(prefix);
  if (wrong !== undefined) throw new ConfigurationError(`createPublisher: the prefix ${wrong}`);
  let broker: Promise<ReturnType<typeof connect>> | undefined;
  /** Maps each message ID to its pending calls. */
  const pending = new Map<string, Call[]>();
  const limiter = pLimit(MAX_UNCONFIRMED);
  const batches = createSendBatches<Unrouted>((all, route) => publish(all, route, deadlineSignal(timeout)));
  const registration = registerPublisher(JSON.stringify([url, system, prefix]), () => {
    if (pending.size > 0) return false;
    broker?.then(({ disconnect }) => disconnect()).catch(() => undefined);
    return true;
  });
  let isClosed = false;
  let issued = 0;
  let hasSent = false;
  const checkOptions = warnOfIgnored(PUBLISHER_OPTIONS, (warning) => process.emitWarning(`publisher.send: ${warning}`));

  /** Resolves once the broker confirms. For a command such as cancel, also returns a promise of the reply (undefined on disconnect or timeout). */
  async function publish(messages: readonly Unrouted[], route: Route, stop: AbortSignal) {
    registration.onUse();
    broker ??= import('./app-session.ts').then((session) => session.connect(url, { name: system, prefix, timeout }));
    const { use } = await broker;
    const correlationId = messages[0]?.correlationId;
    /** What is still unconfirmed. If retries began with the first part again, its duplicates could keep a full queue full. */
    const parts = inParts(messages, PART);
    setMaxListeners(0, stop);
    let reason = 'it does not respond';
    const send = async () => {
      const sending = limiter(() => {
        stop.throwIfAborted();
        return use(async ({ publisher, publicationsOf }) => {
          let reply: Promise<Buffer | undefined> | undefined;
          const confirms = parts.map(async (part) => {
            const publications = await publicationsOf(part, route);
            if (correlationId !== undefined) {
              await publisher.replies.listen();
              reply = publisher.replies.next(correlationId, stop);
            }
            await publisher.publishAll(publications, timeout, stop);
            return publications[0]?.routingKey === orderedKey(route.kind);
          });
          // Only the first failure is reported.
          void Promise.allSettled(confirms);
          let isOrdered = false;
          for (const confirm of confirms) {
            isOrdered = await confirm;
            parts.shift();
          }
          return { reply, isOrdered };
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
      const cause = /no exchange|ECONNREFUSED|ENOTFOUND|EAI_AGAIN/.test(reason) ? WITHOUT_BROKER : '';
      const what = correlationId === undefined ? 'message' : 'command';
      throw new TransientError(
        `the broker has not confirmed the ${what} within ${timeout / 1_000} s. Send it again with the same key. Reason: ${reason}${hint}${cause}`,
      );
    });
  }

  /** Returns the headers of a new call. */
  function issue(): Unrouted['headers'] {
    if (isClosed) throw new Error('the publisher is closed');
    issued = Math.max(issued + 1, Date.now() * 1_000);
    return { [HEADERS.issued]: issued };
  }

  function track<T>(messageIds: readonly string[], result: Promise<T>, isBatched = false): Promise<T> {
    for (const id of messageIds) {
      const calls = pending.get(id) ?? [];
      if (calls.at(-1)?.result !== result) pending.set(id, [...calls, { result, isBatched }]);
    }
    const forget = () => {
      for (const id of messageIds) {
        const others = pending.get(id)?.filter((call) => call.result !== result);
        if (others?.length) pending.set(id, others);
        else pending.delete(id);
      }
    };
    result.then(forget, forget);
    return result;
  }

  /** Runs a command, or a send that follows one, after the pending calls for the same messages, even if the application does not await them. */
  function inOrder<T>(messageIds: readonly string[], call: (stop: AbortSignal) => Promise<T>): Promise<T> {
    batches.flush();
    const stop = deadlineSignal(timeout);
    const earlier = messageIds.flatMap((id) => pending.get(id) ?? []).map(({ result }) => result);
    return track(messageIds, earlier.length === 0 ? call(stop) : Promise.allSettled(earlier).then(() => call(stop)));
  }

  /** Validates a message, and builds what is published. */
  function prepare(kind: AnyKind | string, data: unknown, options: SendOptions, method: string) {
    const { id: messageId, alias } =
      options.key === undefined ? { id: randomUUID() } : idsOfKey(firstNameOf(kind), keyOf(method, options), system);
    const misspelled = checkOptions(options);
    if (system === FOLLOW_UP_SOURCE && !hasSent) process.emitWarning(SHARED_WITH_FOLLOW_UPS);
    hasSent = true;
    const sendAt = sendAtOf(options);
    const body = bodyOf(kind, envelopeOf({ id: messageId, source: system, data, sendAt }), options.key);
    const headers = issue();
    if (alias !== undefined) headers[HEADERS.alias] = alias;
    if (misspelled !== undefined) headers[HEADERS.misspelled] = misspelled;
    // Consumers would ignore a malformed value. Publishing it could fail, and the rest of the batch with it.
    const traceparent = readTraceparent({ traceparent: options.traceparent ?? activeTraceparent() });
    if (traceparent !== undefined) headers[HEADERS.traceparent] = traceparent;
    const route = routeOf(kind, sendAt !== undefined);
    const type = route.kind;
    return {
      route,
      message: { exchange: ORDERS_EXCHANGE, mandatory: true, body, messageId, type, appId: system, headers },
    };
  }

  function sendAll(messages: readonly Prepared[], route: Route): Promise<unknown> {
    const ids = messages.map(({ messageId }) => messageId);
    if (ids.some((id) => pending.get(id)?.some(({ isBatched }) => !isBatched)))
      return inOrder(ids, (stop) => publish(messages, route, stop));
    return track(ids, batches.add(messages, route), true);
  }

  async function ask<Outcome>(
    command: Command['command'],
    kind: AnyKind | string,
    options: { key: string; step?: string },
  ): Promise<Outcome> {
    const method = command === 'cancel' ? command : 'runNow';
    checkArguments(`publisher.${method}`, { kind: [kind, NAMED], options: [options, WITH_KEY] });
    const named = { system, kind: firstNameOf(kind), key: keyOf(method, options) };
    const { step } = options;
    checkArguments(`publisher.${method}`, { 'options.step': [step, optional(NAME)] });
    const publication = { ...commandPublication({ command, ...named, ...(step && { step }) }), replyTo: DIRECT_REPLY };
    const route = routeOf(kind, true);
    const headers = issue();
    return inOrder([idsOfKey(named.kind, named.key, system).id], async (stop) => {
      // If the connection closes before the reply arrives, we send the command again.
      do {
        const { reply } = await publish([{ ...publication, headers, correlationId: randomUUID() }], route, stop);
        const body = await reply;
        if (body) return fieldsOf(parsedOf(body)).outcome as Outcome;
      } while (!stop.aborted);
      throw new TransientError(
        `no consumer has answered within ${timeout / 1_000} s. The command is still queued, and takes effect when a consumer reads it. Repeat the call to learn the result`,
      );
    });
  }

  return {
    async send(kind, data, options = {}) {
      checkArguments('publisher.send', { options: [options, WITH_KEY] });
      const { message, route } = prepare(kind, data, options, 'send');
      await sendAll([message], route);
      return message.messageId;
    },
    async sendMany(kind, entries, shared?: unknown) {
      if (shared !== undefined)
        throw new TypeError('sendMany has no third argument. Put options such as delay into each entry');
      checkArguments('publisher.sendMany', { messages: [entries, ENTRIES] });
      const all = Array.from(entries, (entry, n) => {
        const { data, ...options } = { ...entry };
        if (data === undefined && options.key === undefined)
          throw new TypeError(`entry ${n} of sendMany must be like { data, key }`);
        return namingEntry(n, () => prepare(kind, data, options, `entry ${n} of sendMany`));
      });
      const sending = [false, true].flatMap((needsIntake) => {
        const messages = all.flatMap(({ message, route }) => (route.needsIntake === needsIntake ? message : []));
        return messages.length > 0 ? sendAll(messages, routeOf(kind, needsIntake)) : [];
      });
      await Promise.all(sending);
      return all.map(({ message }) => message.messageId);
    },
    cancel: (kind, options) => ask('cancel', kind, options),
    runNow: (kind, options) => ask('run_now', kind, options),
    async close() {
      isClosed = true;
      batches.flush();
      await Promise.allSettled([...pending.values()].flat().map(({ result }) => result));
      registration.onClose();
      await (await broker)?.close();
    },
  };
}

interface Call {
  result: Promise<unknown>;
  isBatched: boolean;
}

type Prepared = Unrouted & { messageId: string };

function routeOf(kind: AnyKind | string, needsIntake: boolean): Route {
  if (typeof kind === 'string') return { kind, lane: kind, isOrdered: undefined, needsIntake };
  const isOrdered = needsSendOrder(kind);
  return { kind: kind.name, lane: laneNameOf(kind), isOrdered, needsIntake: needsIntake || isOrdered };
}

/** Adds the index of an entry to its validation error. */
function namingEntry<T>(index: number, validate: () => T): T {
  try {
    return validate();
  } catch (error) {
    if (!(error instanceof InvalidMessageError)) throw error;
    throw new InvalidMessageError(`nothing was sent, because entry ${index} is invalid: ${error.message}`);
  }
}

/** Checks the key at run time, because JavaScript callers may pass anything. */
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

function bodyOf(kind: AnyKind | string, message: object, key: string | undefined): Buffer {
  const name = typeof kind === 'string' ? kind : kind.name;
  try {
    return writeBody(typeof kind === 'string' ? { read: (body) => body } : kind, message, key);
  } catch (error) {
    if (error instanceof BodyError)
      throw new InvalidMessageError(`this is not a message of kind "${name}": ${error.message}`);
    throw error;
  }
}
