import type { Message } from 'amqplib';
import type { Inlet } from '../../messages/inlet.ts';
import { type BrokerAccess, type BrokerConnection, openConnection } from '../connection.ts';
import { keepRawProperties } from '../raw-properties.ts';
import { createSubscription, subscribeInOrder } from '../subscription.ts';
import type { Name } from '../topology.ts';
import { poll, type PollOptions } from './poller.ts';
import { brokerUrlOf, type ForeignQueue } from './queue.ts';
import { HOLDS_NOTHING, type Tally } from './tally.ts';

/** Connects to the queue's virtual host. Rejects with a `BrokerUnavailableError` or a `ConfigurationError`. */
export async function connectTo(queue: ForeignQueue, rabbitmq: BrokerAccess, name: string): Promise<BrokerConnection> {
  const isForeign = queue.url !== undefined || queue.virtualHost !== undefined || queue.isBrokerless === true;
  const connection = await openConnection(brokerUrlOf(queue, rabbitmq), { ...rabbitmq, name, isForeign });
  keepRawProperties(connection);
  return connection;
}

export interface InletOptions extends PollOptions {
  batchWait: number;
  /** Whether to read with `basic.get` instead of subscribing. See `Way`. */
  polls?: boolean;
  /** Set for a queue's sole reader. On abort, it requeues the deliveries that it has not yielded, which preserves their order. */
  keepsOrder?: boolean;
  tally?: Tally;
  onOpen?: () => void;
}

interface Source {
  /** Resolves with an empty list once the signal is aborted, and nothing is left to yield. */
  next(): Promise<Message[]>;
  acknowledge(deliveries: readonly Message[]): void;
  held(): readonly Message[];
  /** Counts the messages that may have left the queue, and have not arrived yet. */
  inTransit?: () => number;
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
    const tally: Tally = options.tally ?? { stored: 0, held: HOLDS_NOTHING };
    tally.held = () => source.held().length + (source.inTransit?.() ?? 0);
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
      const returned = source.held().length;
      tally.held = () => returned;
      await source.close();
      if (returned > 0) tally.returnedAt = performance.now();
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
