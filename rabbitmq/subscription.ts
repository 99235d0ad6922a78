import { randomUUID } from 'node:crypto';
import type { Channel, ConsumeMessage } from 'amqplib';
import { reasonOf } from '../runtime/errors.ts';
import { type BrokerConnection, BrokerUnavailableError, closeQuietly, onChannel } from './connection.ts';
import { explainCancel, explainClose } from './consumer-timeout.ts';
import { createOverflow } from './overflow.ts';
import { createParking } from './parking.ts';
import { type Name, ownName, realName } from './topology.ts';

/** The maximum batch size, in bytes. Only manually published messages come close to this limit. */
export const BATCH_BYTES = 8 * 1024 * 1024;
/** Further deliveries have to wait while unacknowledged bodies exceed this many bytes. */
const UNACKNOWLEDGED_BYTES = 32 * 1024 * 1024;
/** How long we may pause reading from the broker, in ms. The broker closes a connection if it cannot finish writing a message within 30 s. */
const MAX_PAUSE = 10_000;
/** The minimum prefetch limit, regardless of how many messages each delivery contains. */
const MIN_PREFETCH = 3;
/** We normally lower the prefetch limit only once it is reached. If it is this many times too high, we lower it immediately to save memory. */
const FAR_TOO_HIGH = 16;
/** After this many milliseconds without a delivery, we check whether slow messages have used up the prefetch limit. */
const STALL = 50;
/** How long a drain waits for deliveries that may be in transit, in milliseconds. */
const SETTLE = 500;
/** The tags of our consumers begin with this, which tells them from those of other programs. */
export const CONSUMER_TAG = 'order-ingestion.';

interface SubscriptionOptions {
  /** Returns the number of messages in a delivery. */
  weigh?: (delivery: ConsumeMessage) => number;
  /** Returns true if the delivery's sender had nothing more to send, so the batch can be flushed immediately. */
  isLast?: (delivery: ConsumeMessage) => boolean;
  stop?: AbortSignal;
  /** See `subscribeInOrder`. */
  keepsOrder?: boolean;
  /** Fetches one delivery at a time, until one arrives that is not a redelivery. */
  startsNarrow?: boolean;
}

/**
 * Consumes a queue in small batches. Allows roughly `maxInFlight` unacknowledged messages, or fewer if the bodies are large. AMQP can only limit the delivery
 * count, so the prefetch limit adapts to the number of messages per delivery. Deliveries also wait while too many bytes are unacknowledged. Closing the
 * channel requeues all unacknowledged deliveries. Once `stop` is aborted, `next` resolves with an empty list, but earlier batches can still be acknowledged.
 */
export async function createSubscription(
  connection: BrokerConnection,
  name: Name,
  maxInFlight: number,
  { weigh, isLast, stop, keepsOrder, startsNarrow = false }: SubscriptionOptions = {},
) {
  const queue = realName(connection, name);
  const channel: Channel = await connection.model.createChannel();
  const weightOf = weigh ?? (() => 1);
  const waiting: ConsumeMessage[] = [];
  /** The total message count and size of the deliveries that are waiting to be batched. */
  const ready = { messages: 0, bytes: 0 };
  /** Oldest first. Not a `Set`, which would retain acknowledged bodies until the next full GC. */
  let unacknowledged: ConsumeMessage[] = [];
  let bytes = 0;
  let unpause: (() => void) | undefined;
  // Another program's queue has its own connection, which stops reading when deliveries use too much memory. The broker disconnects us if a
  // message takes too long to get through, so after a while we spill bodies to disk and resume reading.
  const overflow = typeof name === 'string' ? createOverflow() : undefined;
  /** Until the first `next`, nothing would end a pause, and other subscriptions may still need the connection to open. */
  let hasReader = false;
  const parking = overflow ? undefined : createParking(connection, () => hasReader);
  let pauseTimer: NodeJS.Timeout | undefined;
  let noRoom = '';
  let isClosed = false;
  /** Set once the broker confirms that it will send no more deliveries. */
  let isDrained = false;
  /** Set if a parked delivery was lost. Acknowledging a later one could then include it. */
  let isIncomplete = false;
  let ended: Error | undefined;
  let wake: (() => void) | undefined;
  let onAdmitted: (() => void) | undefined;

  const end = (error: Error) => {
    ended ??= error;
    wake?.();
  };
  const endBecause = (reason: string) => end(new BrokerUnavailableError(reason));
  channel.on('error', (error: Error) => endBecause(`the channel of ${queue} closed: ${explainClose(error.message)}`));
  channel.on('close', () => {
    parking?.close();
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
      // Stay paused. Losing the connection is better than running out of memory.
      noRoom = `. It was paused, because large deliveries could not wait on disk: ${reasonOf(error)}`;
    }
  };
  const countBytes = (change: number) => {
    bytes += change;
    if (bytes <= UNACKNOWLEDGED_BYTES || isClosed) resume();
    else if (overflow && !unpause) {
      unpause = connection.pause();
      pauseTimer = setInterval(makeRoom, MAX_PAUSE).unref();
    }
  };

  const take = (delivery: ConsumeMessage | null): void => {
    if (delivery === null) {
      endBecause(explainCancel(queue));
      // After an acknowledgment timeout, RabbitMQ 4.3 requeues only the oldest deliveries. To keep the order, close the channel, which requeues them all.
      if (keepsOrder) void closeQuietly(channel);
      return;
    }
    // Ignored deliveries are requeued when the channel closes.
    if (isClosed || isIncomplete) return;
    if (parking && bytes > UNACKNOWLEDGED_BYTES) parking.add(delivery);
    else admit(delivery);
  };
  const admitParked = (): void => {
    try {
      for (let next; bytes <= UNACKNOWLEDGED_BYTES && (next = parking?.take());) admit(next);
    } catch (error) {
      isIncomplete = true;
      parking?.close();
      endBecause(`a delivery from ${queue} could not be read back from disk: ${reasonOf(error)}`);
    }
  };
  const admit = (delivery: ConsumeMessage): void => {
    unacknowledged.push(delivery);
    waiting.push(delivery);
    ready.messages += weightOf(delivery);
    ready.bytes += delivery.content.length;
    countBytes(delivery.content.length);
    onAdmitted?.();
    wake?.();
  };
  /** A prefetch limit applies only to new consumers, so changing the limit requires replacing the consumer. */
  const consume = async (prefetch: number) => {
    await channel.prefetch(prefetch);
    const consumerTag = CONSUMER_TAG + randomUUID();
    return { prefetch, tag: (await channel.consume(queue, take, { consumerTag })).consumerTag };
  };
  // The prefetch limit starts low, because we do not know yet how many messages a delivery holds.
  let consumer = await consume(startsNarrow ? 1 : weigh ? Math.min(maxInFlight, 10 * MIN_PREFETCH) : maxInFlight);
  let isNarrow = startsNarrow;
  let isDraining = false;
  let changing: Promise<unknown> | undefined;
  /** Moving average of messages per delivery. It keeps the prefetch limit stable when lists and single messages alternate. */
  let average: number | undefined;
  /** Moving average of bytes per delivery. It lowers the limit, so that a backlog of large bodies stays in the broker. */
  let averageBytes: number | undefined;
  const fittingPrefetch = () => {
    const fitting = Math.min(maxInFlight / Math.max(1, average ?? 1), UNACKNOWLEDGED_BYTES / (averageBytes ?? 1));
    return Math.min(maxInFlight, Math.max(MIN_PREFETCH, Math.ceil(fitting)));
  };
  /**
   * Whether the consumer has reached its prefetch limit, meaning that nothing is in transit. That is the best time to replace the consumer,
   * because on cancel a quorum queue requeues in-transit deliveries and increments their delivery count.
   */
  const isAtLimit = (parked: readonly ConsumeMessage[] = []) =>
    unacknowledged.concat(parked).filter(({ fields }) => fields.consumerTag === consumer.tag).length >=
    consumer.prefetch;
  /** Whether we are idle enough to fetch beyond the prefetch limit. A few slow messages can use up that limit by keeping their deliveries open. */
  const hasRoom = (inProgress: number): boolean => {
    const delivered = unacknowledged.reduce((sum, delivery) => sum + weightOf(delivery), 0);
    return inProgress < maxInFlight && 2 * inProgress < Math.max(maxInFlight, delivered);
  };
  /** A letter keeps its delivery count when RabbitMQ 4 dead-letters it, so a single requeue on cancel can drop it. */
  const untilNothingInTransit = () =>
    new Promise<void>((resolve) => {
      onAdmitted = () => {
        if (isAtLimit()) resolve();
      };
      onAdmitted();
      setTimeout(resolve, SETTLE).unref();
    });
  const adaptPrefetch = (weight: number, size: number): void => {
    averageBytes ??= size;
    averageBytes += (size - averageBytes) / 8;
    average ??= weight;
    average += (weight - average) / 8;
    const wanted = fittingPrefetch();
    const isOff = 2 * wanted <= consumer.prefetch || wanted >= 2 * consumer.prefetch;
    if (FAR_TOO_HIGH * wanted <= consumer.prefetch || (isOff && isAtLimit(parking?.all()))) replaceConsumer();
  };
  /** The old consumer's deliveries stay unacknowledged, but do not count toward the new consumer's prefetch limit. */
  const replaceConsumer = (): void => {
    if (changing || isClosed || isDraining || ended) return;
    changing = channel
      .cancel(consumer.tag)
      .then(async () => {
        consumer = await consume(fittingPrefetch());
        if (isClosed) await channel.cancel(consumer.tag);
      })
      // The channel is closing. Its event listeners handle that.
      .catch(() => undefined)
      .finally(() => (changing = undefined));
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
    parking?.close();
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
     * Returns the next batch: at least one delivery and up to about `limit` messages, or fewer if the bodies are large. Resolves when the batch is
     * full, or `timeout` ms after the first delivery, or at once if the queue was idle.
     * Returns an empty list once the subscription is closed. Rejects with a `BrokerUnavailableError`
     * if the channel closed. `inProgress` reports how many messages from earlier batches still count toward `maxInFlight`. A slow message keeps its
     * whole delivery unacknowledged, so a few slow messages can exhaust the prefetch limit. In that case, more deliveries are fetched.
     */
    async next(limit: number, timeout: number, inProgress = () => maxInFlight): Promise<ConsumeMessage[]> {
      hasReader = true;
      const calledAt = performance.now();
      const isEmpty = () => waiting.length === 0;
      while (isEmpty() && !isClosed && !isDrained && !ended) {
        await until(() => !isEmpty(), unacknowledged.length > 0 ? STALL : undefined);
        if (isEmpty() && hasRoom(inProgress()) && isAtLimit()) replaceConsumer();
      }
      if (isNarrow && waiting.some(({ fields }) => !fields.redelivered)) {
        isNarrow = false;
        replaceConsumer();
      }
      const isFull = () => {
        const last = waiting.at(-1);
        if (isNarrow) return true;
        return ready.messages >= limit || ready.bytes > BATCH_BYTES || (last !== undefined && isLast?.(last) === true);
      };
      // If the first delivery took longer than `timeout` to arrive, the next one probably will too, so waiting would only add latency.
      const wasIdle = performance.now() - calledAt >= timeout;
      if (!wasIdle && !isFull()) await until(isFull, timeout);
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
      if (weigh && count > 0) adaptPrefetch(messages / count, size / count);
      const batch = waiting.splice(0, count);
      if (overflow) countBytes(batch.reduce((sum, delivery) => sum + overflow.moveIn(delivery), 0));
      return batch;
    },
    /** Acks the oldest contiguous run of deliveries (usually most of a batch) in a single frame, and the rest individually. */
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
      admitParked();
    },
    held: (): readonly ConsumeMessage[] => unacknowledged,
    /** Returns a function that checks whether all deliveries received before this checkpoint have been acknowledged. */
    checkpoint(): () => boolean {
      const held = new WeakSet(unacknowledged);
      return () => !unacknowledged.some((delivery) => held.has(delivery));
    },
    /**
     * Stops fetching without requeuing, which would count toward the queue's delivery limit. `next` returns any prefetched deliveries,
     * followed by an empty list.
     */
    drain(): void {
      isDraining = true;
      Promise.resolve(changing)
        .then(() => (startsNarrow ? untilNothingInTransit() : undefined))
        .then(() => channel.cancel(consumer.tag))
        .then(() => {
          isDrained = true;
          wake?.();
        }, end);
    },
    /** Returns the error that ended the subscription, if any. After such an error, the broker requeues the unacknowledged deliveries. */
    failure: (): Error | undefined => ended,
    /** Makes `next` reject with this error. Deliveries that were already taken can still be acknowledged. */
    fail: end,
    /** Stops fetching and returns the deliveries that `close` would requeue. They can still be acknowledged. */
    cancel(): ConsumeMessage[] {
      if (!isClosed) stopFetching();
      return [...unacknowledged];
    },
    /** Requeues all unacknowledged deliveries. Never rejects. */
    async close(): Promise<void> {
      stop?.removeEventListener('abort', stopFetching);
      stopTaking();
      overflow?.close();
      await closeQuietly(channel);
    },
  };
}
export type Subscription = Awaited<ReturnType<typeof createSubscription>>;

/** Never change this value. All consumers of an ordered queue must use the same prefetch limit, also during a deploy. */
const ORDERED_PREFETCH = 400;

/**
 * Consumes a queue, preserving message order when another consumer takes over. A quorum queue places newly requeued deliveries behind
 * previously requeued ones. A consumer must therefore fetch all requeued deliveries, and requeue everything it holds in one step. So we use
 * a fixed prefetch limit, and close the channel instead of ever rejecting a delivery or canceling the consumer.
 */
export async function subscribeInOrder(connection: BrokerConnection, name: Name, stop: AbortSignal) {
  const subscription = await createSubscription(connection, name, ORDERED_PREFETCH, { stop, keepsOrder: true });
  return {
    /** Resolves with an empty list after `stop` or `leave`. Acknowledge each batch before requesting the next. */
    next: () => subscription.next(ORDERED_PREFETCH / 2, 0),
    acknowledge: (deliveries: readonly ConsumeMessage[]) => subscription.acknowledge(deliveries),
    held: subscription.held,
    failure: subscription.failure,
    leave: (): void => void subscription.cancel(),
    close: () => subscription.close(),
  };
}
export type OrderedSubscription = Awaited<ReturnType<typeof subscribeInOrder>>;

/** A listener's queue drops its oldest messages when it exceeds `MAX_MESSAGES` or `MAX_BYTES`. Each message can be up to 256 KiB. */
const MAX_MESSAGES = 200;
const MAX_BYTES = 16 * 1024 * 1024;
const PREFETCH = 10;

/**
 * Subscribes to all new messages of an exchange through an exclusive queue. A slow listener loses the oldest ones instead of delaying other
 * subscribers. The exchange must exist. Rejects with the broker's error.
 */
export async function subscribeToExchange(connection: BrokerConnection, exchange: Name): Promise<Subscription> {
  const limits = { 'x-max-length': MAX_MESSAGES, 'x-max-length-bytes': MAX_BYTES, 'x-overflow': 'drop-head' };
  const queue = await onChannel(connection, async (channel) => {
    const shape = { exclusive: true, durable: false, arguments: { 'x-queue-type': 'classic', ...limits } };
    // Avoid a broker-generated name if there is a prefix, because the user's permissions may cover only prefixed names.
    const name = connection.prefix === '' ? '' : realName(connection, ownName(`feed_${randomUUID()}`));
    const { queue } = await channel.assertQueue(name, shape);
    await channel.bindQueue(queue, realName(connection, exchange), '#');
    return queue;
  });
  return createSubscription(connection, queue, PREFETCH);
}
