// A quorum queue reports 0 messages and 0 consumers if it has no leader, or if the leader takes more than 250 ms to respond. Any other answer
// is real. Code that acts on an empty or unused queue reads it here.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Channel } from 'amqplib';
import { inTime } from '../runtime/abort.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { type BrokerConnection, BrokerUnavailableError, onChannel } from './connection.ts';
import { readQueue } from './management.ts';
import { type Name, realName } from './topology.ts';

/** In milliseconds. */
const TIMES = {
  timeout: 10_000,
  interval: 20,
  /** An answer that arrives this quickly, not counting the network, is not the result of the broker's timeout. */
  quick: 200,
  /** How long a queue may go on counting our own subscription after it has ended. */
  unsubscribe: 2_000,
};

type Counts = Awaited<ReturnType<typeof readQueue>>;

export const unresponsive = (queue: string): BrokerUnavailableError =>
  new BrokerUnavailableError(`queue ${queue} does not respond. It may have no leader, or be overloaded`);

/** Checks that a queue has no ready messages. The caller must be subscribed to it, so that a real answer includes a consumer. */
export const isDrained = ({ ready, consumers }: Counts): boolean => ready === 0 && consumers > 0;

/** Whether the counts may result from the broker's timeout. `delay` is how long the answer took, not counting the network, in milliseconds. */
export const mayBeUnreal = ({ ready, consumers }: Counts, delay: number): boolean =>
  ready + consumers === 0 && delay >= TIMES.quick;

export async function countsOn(channel: Channel, queue: string): Promise<Counts> {
  const { messageCount, consumerCount } = await channel.checkQueue(queue);
  return { ready: messageCount, consumers: consumerCount };
}

/**
 * Like `readQueue`, but rejects unless the counts are real. If both are 0, we subscribe until the queue counts a consumer, which only its
 * leader can do. That may cause one redelivery, and would delete an auto-delete queue. If the queue is down, the broker closes the connection.
 */
export async function readConfirmed(
  connection: BrokerConnection,
  name: Name,
  timeout = responseTimeout(TIMES.timeout),
): Promise<Counts> {
  const queue = realName(connection, name);
  const deadline = performance.now() + timeout;
  async function beforeRetry(): Promise<void> {
    if (performance.now() > deadline) throw unresponsive(queue);
    await sleep(TIMES.interval);
  }

  /** Ends by closing the channel. A cancel would let other consumers overtake a delivery that we still hold. */
  async function awaitLeader(channel: Channel): Promise<void> {
    await channel.prefetch(1);
    await channel.consume(queue, () => undefined);
    while ((await countsOn(channel, queue)).consumers === 0) await beforeRetry();
  }

  /** We cannot just subtract our subscription, because a queue with a single active consumer does not count the waiting ones. */
  async function readAgain(channel: Channel): Promise<Counts> {
    const unsubscribedBy = performance.now() + TIMES.unsubscribe;
    for (let roundTrip = Infinity; ;) {
      roundTrip = Math.min(roundTrip, (await timed(() => channel.prefetch(1))).took);
      const isUnsubscribed = performance.now() > unsubscribedBy;
      const { result, took } = await timed(() => countsOn(channel, queue));
      if (result.consumers > 0 ? isUnsubscribed : !mayBeUnreal(result, took - roundTrip)) return result;
      await beforeRetry();
    }
  }

  async function read(): Promise<Counts> {
    const first = await readQueue(connection, name);
    if (first.ready + first.consumers > 0) return first;
    await onChannel(connection, awaitLeader);
    return onChannel(connection, readAgain);
  }
  const counts = await inTime(read(), timeout);
  if (!counts) throw unresponsive(queue);
  return counts;
}

async function timed<T>(request: () => Promise<T>): Promise<{ result: T; took: number }> {
  const began = performance.now();
  return { result: await request(), took: performance.now() - began };
}
