// Removes individual messages from a queue. AMQP has no command for that.
import type { Channel, ConfirmChannel, ConsumeMessage, Options } from 'amqplib';
import { inTime, pause } from '../runtime/abort.ts';
import { countsOn, isDrained, readConfirmed, unresponsive } from './confirmed-counts.ts';
import {
  asUnavailable,
  type BrokerConnection,
  BrokerUnavailableError,
  closeQuietly,
  replyCodeOf,
} from './connection.ts';
import { HEADERS } from './headers.ts';
import { type Name, realName } from './topology.ts';

/** How many messages we take from the queue at a time. A crash duplicates at most this many, and can change their order. */
const BATCH = 200;
/** Both values are in milliseconds. */
const CONFIRM_TIMEOUT = 30_000;
const CHECK_INTERVAL = 250;

/** Returns the body to requeue, possibly modified, or undefined to remove the message. */
export type QueueFilter = (message: ConsumeMessage) => Buffer | undefined;

/**
 * Consumes every ready message and republishes those that pass the filter to the back of the queue, preserving their order. A message is
 * acknowledged only after its copy is confirmed. Nacking instead would count toward the delivery limit and hold every message in broker
 * memory until the end. Other consumers still receive each message once, but their unacknowledged deliveries cannot be filtered. Stops
 * early if `stop` is aborted. On failure, rejects with a `BrokerUnavailableError`.
 *
 * Two filters would miss each other's messages, so `exclusively` wraps each batch.
 */
export async function filterQueue(
  connection: BrokerConnection,
  name: Name,
  queueFilter: QueueFilter,
  stop: AbortSignal,
  exclusively = (move: () => Promise<number>) => move(),
): Promise<void> {
  const queue = realName(connection, name);
  const { ready } = await readConfirmed(connection, name).catch((error: unknown) => {
    // No consumer has declared the queue yet.
    if (replyCodeOf(error) === 404) return { ready: 0 };
    throw asUnavailable(error);
  });
  if (ready === 0) return;
  const channel = await connection.model.createConfirmChannel();
  let failure: Error | undefined;
  channel.on('error', (error: Error) => (failure = error));
  try {
    for (let left = ready; left > 0 && !stop.aborted;) {
      // Bail out during an alarm, because we would be unable to republish the messages.
      if (connection.isBlocked()) throw new BrokerUnavailableError('the broker has a memory or disk alarm');
      const wanted = Math.min(BATCH, left);
      const moved = await exclusively(async () => {
        const batch = await take(channel, queue, wanted);
        await putBack(channel, queue, batch, queueFilter);
        return batch.length;
      });
      left = moved < wanted ? 0 : left - wanted;
    }
    // This round trip ensures that the broker has received the acknowledgments.
    await channel.checkQueue(queue);
  } catch (error) {
    throw asUnavailable(failure ?? error);
  } finally {
    await closeQuietly(channel);
  }
}

/** Takes the requested number of messages, or fewer if the queue runs out. A new consumer per batch keeps the broker from sending extra ones. */
async function take(channel: Channel, queue: string, wanted: number): Promise<ConsumeMessage[]> {
  const batch: ConsumeMessage[] = [];
  const full = new AbortController();
  await channel.prefetch(wanted);
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (message && batch.push(message) >= wanted) full.abort();
  });
  const isFull = () => full.signal.aborted;
  const deadline = performance.now() + CONFIRM_TIMEOUT;
  for (let isEmpty = false; !isFull();) {
    const before = batch.length;
    await pause(CHECK_INTERVAL, full.signal);
    if (isFull() || (isEmpty && batch.length === before)) break;
    // Deliveries may still be in transit when the queue is empty, so wait one more interval.
    const counts = await countsOn(channel, queue);
    if (counts.consumers === 0 && performance.now() > deadline) throw unresponsive(queue);
    isEmpty = isDrained(counts);
  }
  await channel.cancel(consumerTag);
  return batch;
}

async function putBack(
  channel: ConfirmChannel,
  queue: string,
  batch: ConsumeMessage[],
  queueFilter: QueueFilter,
): Promise<void> {
  const safe: ConsumeMessage[] = [];
  const moves = batch.map(async (message) => {
    const body = queueFilter(message);
    const isSafe =
      body === undefined ||
      (await new Promise<boolean>((resolve) =>
        channel.sendToQueue(queue, body, optionsOf(message), (error: unknown) => resolve(!error)),
      ));
    if (isSafe) safe.push(message);
    return isSafe;
  });
  const confirms = await inTime(Promise.all(moves), CONFIRM_TIMEOUT);
  // Acknowledge the batch in one frame if possible. For a quorum queue, the broker forwards a single ack immediately, but buffers a burst
  // of acks and loses them if the channel closes.
  const last = batch.at(-1);
  if (last && safe.length === batch.length) channel.ack(last, true);
  else for (const message of safe) channel.ack(message);
  if (!confirms) throw new BrokerUnavailableError(`the broker did not confirm within ${CONFIRM_TIMEOUT} ms`);
  if (confirms.includes(false))
    throw new BrokerUnavailableError('the queue rejects messages, probably because it is full');
}

/** Returns the properties for republishing. Adjusts the TTL, which would otherwise restart, and drops `userId`, which the broker may reject. */
function optionsOf({ properties }: ConsumeMessage): Options.Publish {
  const given = {
    ...properties,
    headers: { ...properties.headers, [HEADERS.deliveries]: undefined },
  } as Options.Publish;
  delete given.userId;
  if (given.expiration === undefined || given.timestamp === undefined) return given;
  // Subtract the message's age from its TTL. Also advance its timestamp (in seconds), so that republishing it again does not subtract that age twice.
  const age = Math.max(0, Math.floor(Date.now() / 1_000) - given.timestamp);
  return {
    ...given,
    timestamp: given.timestamp + age,
    expiration: Math.max(1, Number(given.expiration) - 1_000 * age),
  };
}
