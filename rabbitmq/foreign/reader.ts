import type { Channel, Message } from 'amqplib';
import type { Inlet } from '../../messages/inlet.ts';
import {
  asUnavailable,
  type BrokerAccess,
  type BrokerConnection,
  closeQuietly,
  openConnection,
} from '../connection.ts';
import { getMessage } from '../frames.ts';
import { HEADERS, readCount } from '../headers.ts';
import { keepRawProperties } from '../raw-properties.ts';
import { BATCH_BYTES, createSubscription, subscribeInOrder } from '../subscription.ts';
import { type Name, realName } from '../topology.ts';
import { inTime, pause } from '../../runtime/abort.ts';
import { brokerUrlOf, type ForeignQueue } from './queue.ts';
import { HOLDS_NOTHING, type Tally } from './tally.ts';

/** Connects to the queue's virtual host. Rejects with a `BrokerUnavailableError` or a `ConfigurationError`. */
export async function connectTo(queue: ForeignQueue, rabbitmq: BrokerAccess, name: string): Promise<BrokerConnection> {
  const isForeign = queue.url !== undefined || queue.virtualHost !== undefined || queue.isBrokerless === true;
  const connection = await openConnection(brokerUrlOf(queue, rabbitmq), { ...rabbitmq, name, isForeign });
  keepRawProperties(connection);
  return connection;
}

export interface InletOptions {
  batchSize: number;
  batchWait: number;
  /** Whether to read with `basic.get` instead of subscribing. See `Way`. */
  polls?: boolean;
  deliveryLimit?: number | undefined;
  /** The queue's last counts. Undefined if the broker refuses to count it for us. */
  counts?: object | undefined;
  /** If set, we take one message at a time, until one arrives that is not a redelivery. */
  startsNarrow?: boolean;
  /** Set for a queue's sole reader. On abort, it requeues the deliveries that it has not yielded, which preserves their order. */
  keepsOrder?: boolean;
  tally?: Tally;
  onOpen?: () => void;
  /** Called when a poll takes the queue's last message, or finds none. `wasInVain` is true in the second case. */
  onEmpty?: (wasInVain: boolean) => void;
}

/** Whether the broker would drop the message if it returned to its queue. */
export const isLastDelivery = ({ properties }: Message, deliveryLimit = Infinity): boolean =>
  readCount(properties.headers, HEADERS.deliveries) >= deliveryLimit;

interface Source {
  /** Resolves with an empty list once the signal is aborted, and nothing is left to yield. */
  next(): Promise<Message[]>;
  acknowledge(deliveries: readonly Message[]): void;
  held(): readonly Message[];
  failure: () => Error | undefined;
  close(): Promise<void>;
}

/**
 * Reads a queue without declaring or changing it. `read` runs until its signal is aborted, and then yields any prefetched deliveries,
 * because requeuing them would count toward a quorum queue's delivery limit. `read` rejects if the queue is missing or deleted, or access
 * is denied. Do not share the connection: it pauses while too many bytes are unacknowledged.
 */
export const queueInlet = (connection: BrokerConnection, queue: Name, options: InletOptions): Inlet<Message> => ({
  async *read({ signal }) {
    if (signal.aborted) return;
    const open = options.polls ? poll : options.keepsOrder ? subscribeInOrder : subscribe;
    const source: Source = await open(connection, queue, signal, options);
    const { tally = { stored: 0, held: HOLDS_NOTHING } } = options;
    tally.held = () => source.held().length;
    const acknowledge = (deliveries: readonly Message[]) => {
      source.acknowledge(deliveries);
      tally.stored += deliveries.length;
    };
    try {
      options.onOpen?.();
      for (;;) {
        const deliveries = await source.next();
        if (deliveries.length === 0) return;
        const confirm = () => Promise.resolve().then(() => acknowledge(deliveries));
        yield { size: deliveries.length, messages: () => deliveries, confirm, failure: source.failure };
      }
    } finally {
      await source.close();
      tally.held = HOLDS_NOTHING;
    }
  },
});

/** Prefetch the next batch while the current batch is being stored. */
const BATCHES_AHEAD = 2;

async function subscribe(connection: BrokerConnection, queue: Name, signal: AbortSignal, options: InletOptions) {
  const { batchWait, startsNarrow = false } = options;
  // With a delivery limit of 0, a crash drops every message that we hold.
  const [batchSize, batches] = options.deliveryLimit === 0 ? [1, 1] : [options.batchSize, BATCHES_AHEAD];
  const subscription = await createSubscription(connection, queue, batches * batchSize, { startsNarrow });
  const drain = () => subscription.drain();
  signal.addEventListener('abort', drain);
  if (signal.aborted) drain();
  return {
    ...subscription,
    next: () => subscription.next(batchSize, batchWait),
    close() {
      signal.removeEventListener('abort', drain);
      return subscription.close();
    },
  };
}

/** How often to ask an empty queue for messages, in milliseconds. */
const POLL_INTERVAL = 200;

/** How long closing waits until the queue has our acknowledgments, in milliseconds. */
const FLUSH_TIMEOUT = 2_000;

/** Reads with `basic.get`. That is not a subscription, so its end does not delete an auto-delete queue. */
async function poll(connection: BrokerConnection, name: Name, signal: AbortSignal, options: InletOptions) {
  const channel: Channel = await connection.model.createChannel();
  let isNarrow = options.startsNarrow === true;
  let ended: Error | undefined;
  channel.on('error', (error: Error) => (ended ??= error));
  channel.on('close', () => (ended ??= asUnavailable(connection.lastError() ?? new Error('the channel closed'))));
  let held: Message[] = [];
  let hasAcknowledged = false;
  async function next(): Promise<Message[]> {
    const batch: Message[] = [];
    held = batch;
    let bytes = 0;
    while (!signal.aborted && batch.length < options.batchSize && bytes < BATCH_BYTES) {
      const message = await getMessage(channel, realName(connection, name));
      if (!message || message.fields.messageCount === 0) options.onEmpty?.(!message);
      if (message) {
        batch.push(message);
        bytes += message.content.length;
        isNarrow &&= message.fields.redelivered;
        if (isNarrow || message.fields.messageCount === 0 || isLastDelivery(message, options.deliveryLimit)) break;
      } else if (batch.length > 0) break;
      else await pause(POLL_INTERVAL, signal);
    }
    return batch;
  }
  return {
    next: () => next().catch((error: unknown) => Promise.reject(ended ?? asUnavailable(error))),
    acknowledge(deliveries: readonly Message[]): void {
      const last = deliveries.at(-1);
      if (last) channel.ack(last, true);
      hasAcknowledged = true;
      held = [];
    },
    held: () => held,
    failure: () => ended,
    async close(): Promise<void> {
      // A classic queue on another node can notice the closed channel before its last acknowledgment, and delivers those messages again.
      // RabbitMQ passes a passive declare to the queue after that acknowledgment, so its answer shows that both have arrived.
      if (hasAcknowledged && options.counts && !ended)
        await inTime(channel.checkQueue(realName(connection, name)), FLUSH_TIMEOUT).catch(() => undefined);
      await closeQuietly(channel);
    },
  };
}
