import { randomUUID } from 'node:crypto';
import type { Channel, ConsumeMessage } from 'amqplib';
import { reasonOf } from '../runtime/logger.ts';
import { type BrokerConnection, BrokerUnavailableError, closeQuietly, onChannel } from './connection.ts';
import { explainCancel, explainClose } from './consumer-timeout.ts';
import { createOverflow } from './overflow.ts';
import { ATTEMPTS_EXCHANGE, type Name, ownName, realName } from './topology.ts';

/** Largest size of a batch in bytes. Only messages published by hand come near it. */
const BATCH_BYTES = 8 * 1024 * 1024;
/** Reading from the broker pauses while unacknowledged bodies exceed this many bytes. */
const UNACKNOWLEDGED_BYTES = 32 * 1024 * 1024;
/** How long a pause may last, in milliseconds. The broker closes a connection if it cannot finish writing a message within 30 s. */
const MAX_PAUSE = 10_000;
/** Smallest prefetch limit, regardless of how many messages each delivery names. */
const MIN_PREFETCH = 3;
/** A prefetch limit that is too high by this factor is lowered at once, because waiting until it is reached would take too much memory. */
const FAR_TOO_HIGH = 16;
/** After this many milliseconds without a delivery, we check whether slow messages have used up the prefetch limit. */
const STALL = 50;

interface SubscriptionOptions {
  /** Returns how many messages a delivery names. */
  weigh?: (delivery: ConsumeMessage) => number;
  /** Returns true if the sender of a delivery had nothing more to send, so that a batch need not wait. */
  isLast?: (delivery: ConsumeMessage) => boolean;
  stop?: AbortSignal;
  /** See `subscribeInOrder`. */
  keepsOrder?: boolean;
}

/**
 * Consumes a queue in small batches. Up to about `maxInFlight` messages are unacknowledged at a time, fewer if their bodies are large. AMQP can only
 * limit the number of deliveries, so the prefetch limit adapts to their weight, and the connection is paused while too many bytes are unacknowledged.
 * When the channel closes, all unacknowledged deliveries return to the queue. After `stop` is aborted, `next` resolves with an empty list, and
 * deliveries that were already taken can still be acknowledged.
 */
export async function createSubscription(
  connection: BrokerConnection,
  name: Name,
  maxInFlight: number,
  { weigh, isLast, stop, keepsOrder }: SubscriptionOptions = {},
) {
  const queue = realName(connection, name);
  const channel: Channel = await connection.model.createChannel();
  const weightOf = weigh ?? (() => 1);
  const waiting: ConsumeMessage[] = [];
  /** Totals of `waiting`. */
  const ready = { messages: 0, bytes: 0 };
  /** The oldest delivery comes first. A `Set` would keep acknowledged bodies in memory until the next full garbage collection. */
  let unacknowledged: ConsumeMessage[] = [];
  let bytes = 0;
  let unpause: (() => void) | undefined;
  // Only other programs' queues overflow to disk. Our own messages are small enough to trickle through a paused connection.
  const overflow = typeof name === 'string' ? createOverflow() : undefined;
  let pauseTimer: NodeJS.Timeout | undefined;
  let noRoom = '';
  let isClosed = false;
  /** The broker has confirmed that it sends nothing more. */
  let isDrained = false;
  let ended: Error | undefined;
  let wake: (() => void) | undefined;

  const end = (error: Error) => {
    ended ??= error;
    wake?.();
  };
  const endBecause = (reason: string) => end(new BrokerUnavailableError(reason));
  channel.on('error', (error: Error) => endBecause(`the channel of ${queue} closed: ${explainClose(error.message)}`));
  channel.on('close', () => {
    const cause = connection.lastError();
    endBecause(`the channel of ${queue} closed${cause ? `: ${cause.message}` : ''}${noRoom}`);
  });

  const resume = () => {
    clearInterval(pauseTimer);
    unpause?.();
    unpause = undefined;
    noRoom = '';
  };
  const makeRoom = () => {
    try {
      bytes -= overflow?.moveOut(waiting) ?? 0;
      resume();
    } catch (error) {
      // The pause continues, because a lost connection does less harm than running out of memory.
      noRoom = `. It was paused, because large deliveries could not wait on disk: ${reasonOf(error)}`;
    }
  };
  const countBytes = (change: number) => {
    bytes += change;
    if (bytes <= UNACKNOWLEDGED_BYTES || isClosed) resume();
    else if (!unpause) {
      unpause = connection.pause();
      if (overflow) pauseTimer = setInterval(makeRoom, MAX_PAUSE).unref();
    }
  };

  const take = (delivery: ConsumeMessage | null): void => {
    if (delivery === null) {
      endBecause(explainCancel(queue));
      // After a timeout, RabbitMQ 4.3 takes back only the oldest deliveries, and newer messages would overtake the others.
      if (keepsOrder) void closeQuietly(channel);
      return;
    }
    // An ignored delivery returns to the queue when the channel closes.
    if (isClosed) return;
    unacknowledged.push(delivery);
    waiting.push(delivery);
    ready.messages += weightOf(delivery);
    ready.bytes += delivery.content.length;
    countBytes(delivery.content.length);
    wake?.();
  };
  /** A prefetch limit applies to consumers that start after it, so changing it needs a new consumer. */
  const consume = async (prefetch: number) => {
    await channel.prefetch(prefetch);
    return { prefetch, tag: (await channel.consume(queue, take)).consumerTag };
  };
  // The prefetch limit starts low, because we do not know yet how many messages a delivery holds.
  let consumer = await consume(weigh ? Math.min(maxInFlight, 10 * MIN_PREFETCH) : maxInFlight);
  let isChanging = false;
  /** Moving average of messages per delivery. It keeps the prefetch limit stable when lists and single messages alternate. */
  let average: number | undefined;
  const fittingPrefetch = () =>
    Math.min(maxInFlight, Math.max(MIN_PREFETCH, Math.ceil(maxInFlight / Math.max(1, average ?? 1))));
  /**
   * Whether the consumer has reached its prefetch limit, so that nothing is in transit. That is the best time to replace it: a quorum queue requeues
   * deliveries that are in transit to a canceled consumer, and counts them as delivered.
   */
  const isAtLimit = () =>
    unacknowledged.filter(({ fields }) => fields.consumerTag === consumer.tag).length >= consumer.prefetch;
  /** True if most of the prefetch limit is unused, or used by messages that are done. A consumer that is merely busy must not fetch more. */
  const hasRoom = (inProgress: number): boolean => {
    const delivered = unacknowledged.reduce((sum, delivery) => sum + weightOf(delivery), 0);
    return inProgress < maxInFlight && 2 * inProgress < Math.max(maxInFlight, delivered);
  };
  const adaptPrefetch = (weight: number): void => {
    average ??= weight;
    average += (weight - average) / 8;
    const wanted = fittingPrefetch();
    const isOff = 2 * wanted <= consumer.prefetch || wanted >= 2 * consumer.prefetch;
    if (FAR_TOO_HIGH * wanted <= consumer.prefetch || (isOff && isAtLimit())) replaceConsumer();
  };
  /** Deliveries to earlier consumers stay unacknowledged, but do not count toward the limit of the new one. */
  const replaceConsumer = (): void => {
    if (isChanging || isClosed || ended) return;
    isChanging = true;
    channel
      .cancel(consumer.tag)
      .then(async () => {
        consumer = await consume(fittingPrefetch());
        if (isClosed) await channel.cancel(consumer.tag);
      })
      // The channel is closing. Its event listeners handle that.
      .catch(() => undefined)
      .finally(() => (isChanging = false));
  };

  /** Resolves when `isDone` returns true, after `milliseconds`, or when the subscription closes or fails. */
  const until = (isDone: () => boolean, milliseconds?: number) =>
    new Promise<void>((resolve) => {
      const timer = milliseconds === undefined ? undefined : setTimeout(() => finish(), milliseconds);
      const finish = () => {
        clearTimeout(timer);
        wake = undefined;
        resolve();
      };
      wake = () => {
        if (isDone() || isClosed || isDrained || ended) finish();
      };
      wake();
    });

  const stopTaking = () => {
    isClosed = true;
    countBytes(0);
    wake?.();
  };
  const stopFetching = () => {
    stopTaking();
    if (!ended && !keepsOrder) channel.cancel(consumer.tag).catch(() => undefined);
  };
  stop?.addEventListener('abort', stopFetching, { once: true });
  if (stop?.aborted) stopFetching();

  return {
    /**
     * Returns at least one delivery, and up to about `limit` messages. Resolves as soon as there are that many, or `timeout` ms after the first one.
     * Returns fewer if their bodies are large, and an empty list once the subscription is closed. Rejects with a `BrokerUnavailableError` if its
     * channel closed.
     *
     * `inProgress` returns how many of the messages that were taken count toward `maxInFlight`. One slow message keeps its whole delivery
     * unacknowledged, so a few of them can use up the prefetch limit. In that case, more deliveries are fetched.
     */
    async next(limit: number, timeout: number, inProgress = () => maxInFlight): Promise<ConsumeMessage[]> {
      const isEmpty = () => waiting.length === 0;
      while (isEmpty() && !isClosed && !isDrained && !ended) {
        await until(() => !isEmpty(), unacknowledged.length > 0 ? STALL : undefined);
        if (isEmpty() && hasRoom(inProgress()) && isAtLimit()) replaceConsumer();
      }
      const isFull = () => {
        const last = waiting.at(-1);
        return ready.messages >= limit || ready.bytes > BATCH_BYTES || (last !== undefined && isLast?.(last) === true);
      };
      if (!isFull()) await until(isFull, timeout);
      if (isClosed) return [];
      if (ended) throw ended;
      let [count, messages, size] = [0, 0, 0];
      for (const delivery of waiting) {
        const weight = weightOf(delivery);
        const length = overflow?.sizeOf(delivery) ?? delivery.content.length;
        if (count > 0 && (messages + weight > limit || size + length > BATCH_BYTES)) break;
        count += 1;
        messages += weight;
        size += length;
      }
      ready.messages -= messages;
      ready.bytes -= size;
      if (weigh) adaptPrefetch(messages / count);
      const batch = waiting.splice(0, count);
      if (overflow) countBytes(batch.reduce((sum, delivery) => sum + overflow.moveIn(delivery), 0));
      return batch;
    },
    /** Acknowledges deliveries. The oldest consecutive ones, usually most of a batch, share a single frame. The rest are acknowledged one by one. */
    acknowledge(deliveries: readonly ConsumeMessage[]): void {
      if (deliveries.length === 0) return;
      const given = new Set(deliveries);
      const done: ConsumeMessage[] = [];
      const left: ConsumeMessage[] = [];
      let together = 0;
      for (const delivery of unacknowledged) {
        (given.has(delivery) ? done : left).push(delivery);
        if (left.length === 0) together += 1;
      }
      unacknowledged = left;
      countBytes(-done.reduce((sum, { content }) => sum + content.length, 0));
      const last = done[together - 1];
      if (last) channel.ack(last, true);
      for (const delivery of done.slice(together)) channel.ack(delivery);
    },
    /** The deliveries that have arrived and are not acknowledged. */
    held: (): readonly ConsumeMessage[] => unacknowledged,
    /** Returns a function that tells whether all deliveries that have arrived until now are acknowledged. */
    checkpoint(): () => boolean {
      const held = new WeakSet(unacknowledged);
      return () => !unacknowledged.some((delivery) => held.has(delivery));
    },
    /**
     * Stops fetching without returning deliveries to the queue, where they would count toward its delivery limit. `next` returns those that
     * the broker has already sent, and then an empty list.
     */
    drain(): void {
      channel.cancel(consumer.tag).then(() => {
        isDrained = true;
        wake?.();
      }, end);
    },
    /** Returns the error with which the subscription has ended. The broker takes its deliveries back then. */
    failure: (): Error | undefined => ended,
    /** Makes `next` reject with this error. Deliveries that were already taken can still be acknowledged. */
    fail: end,
    /** Stops fetching, and returns the deliveries that `close` would return to the queue. They can still be acknowledged. */
    cancel(): ConsumeMessage[] {
      if (!isClosed) stopFetching();
      return [...unacknowledged];
    },
    /** Returns all unacknowledged deliveries to the queue. Never rejects. */
    async close(): Promise<void> {
      stop?.removeEventListener('abort', stopFetching);
      stopTaking();
      overflow?.close();
      await closeQuietly(channel);
    },
  };
}
export type Subscription = Awaited<ReturnType<typeof createSubscription>>;

/** All consumers of an ordered queue need the same prefetch limit, in every release, so it must never change. */
const ORDERED_PREFETCH = 400;

/**
 * Consumes a queue so that the next consumer continues in the same order. A quorum queue puts returned deliveries behind those that were returned
 * earlier, so a consumer has to fetch all returned deliveries, and to return everything that it holds at once. It therefore has a constant prefetch
 * limit, and never rejects a delivery or cancels itself. It closes its channel instead.
 */
export async function subscribeInOrder(connection: BrokerConnection, name: Name, stop: AbortSignal) {
  const subscription = await createSubscription(connection, name, ORDERED_PREFETCH, { stop, keepsOrder: true });
  return {
    /** Resolves with an empty list after `stop` or `leave`. Each batch has to be acknowledged before the next one is taken. */
    next: () => subscription.next(ORDERED_PREFETCH / 2, 0),
    acknowledge: (deliveries: readonly ConsumeMessage[]) => subscription.acknowledge(deliveries),
    failure: subscription.failure,
    leave: (): void => void subscription.cancel(),
    close: () => subscription.close(),
  };
}
export type OrderedSubscription = Awaited<ReturnType<typeof subscribeInOrder>>;

/** Limits of a listener's queue. Beyond them, the broker drops the oldest messages. A message has up to 256 KiB. */
const MAX_MESSAGES = 200;
const MAX_BYTES = 16 * 1024 * 1024;
const PREFETCH = 10;

/**
 * Subscribes to all attempt records from now on, on an exclusive queue. A listener that cannot keep up misses the oldest
 * records and does not delay other subscribers. The exchange must exist. Rejects with the broker's error.
 */
export async function subscribeToAttempts(connection: BrokerConnection): Promise<Subscription> {
  const limits = { 'x-max-length': MAX_MESSAGES, 'x-max-length-bytes': MAX_BYTES, 'x-overflow': 'drop-head' };
  const queue = await onChannel(connection, async (channel) => {
    const shape = { exclusive: true, durable: false, arguments: { 'x-queue-type': 'classic', ...limits } };
    // A name that the broker generates would lack the prefix, to which the permissions of the user may be limited.
    const name = connection.prefix === '' ? '' : realName(connection, ownName(`feed_${randomUUID()}`));
    const { queue } = await channel.assertQueue(name, shape);
    await channel.bindQueue(queue, realName(connection, ATTEMPTS_EXCHANGE), '#');
    return queue;
  });
  return createSubscription(connection, queue, PREFETCH);
}
