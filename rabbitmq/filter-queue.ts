// Removes individual messages from a queue. AMQP has no command for that.
import type { Channel, ConfirmChannel, ConsumeMessage, Options } from 'amqplib';
import { inTime, pause } from '../runtime/abort.ts';
import { asUnavailable, type BrokerConnection, BrokerUnavailableError, closeQuietly } from './connection.ts';
import { HEADERS } from './headers.ts';
import { type Name, realName } from './topology.ts';

/** How many messages we take from the queue at a time. A crash duplicates at most this many. */
const BATCH = 200;
/** In milliseconds. */
const CONFIRM_TIMEOUT = 30_000;
const CHECK_INTERVAL = 250;

/** Returns the body with which a message stays in its queue, or undefined to remove it. */
export type QueueFilter = (message: ConsumeMessage) => Buffer | undefined;

/**
 * Takes each message that is ready in a queue, and appends those that stay to its end, so they keep their order. A message is acknowledged only
 * after its copy is confirmed. Returning messages to the queue instead would count toward its delivery limit, and would keep all of them in
 * the broker's memory meanwhile. Other consumers get each message once, before or after it was moved, but those that they have not
 * acknowledged are out of reach. Ends early if `stop` is aborted, and rejects with a `BrokerUnavailableError`.
 */
export async function filterQueue(
  connection: BrokerConnection,
  name: Name,
  queueFilter: QueueFilter,
  stop: AbortSignal,
): Promise<void> {
  const queue = realName(connection, name);
  const channel = await connection.model.createConfirmChannel();
  let failure: Error | undefined;
  channel.on('error', (error: Error) => (failure = error));
  try {
    for (let left = (await channel.checkQueue(queue)).messageCount; left > 0 && !stop.aborted;) {
      // During an alarm, we could not republish the messages that we take.
      if (connection.isBlocked()) throw new BrokerUnavailableError('the broker has a memory or disk alarm');
      const wanted = Math.min(BATCH, left);
      const batch = await take(channel, queue, wanted);
      await putBack(channel, queue, batch, queueFilter);
      left = batch.length < wanted ? 0 : left - wanted;
    }
    // This round trip ensures that the broker has received the acknowledgments.
    await channel.checkQueue(queue);
  } catch (error) {
    throw asUnavailable(failure ?? error);
  } finally {
    await closeQuietly(channel);
  }
}

/** Takes fewer than `wanted` messages only if the queue is empty. Each batch has its own consumer, so that the broker sends no more. */
async function take(channel: Channel, queue: string, wanted: number): Promise<ConsumeMessage[]> {
  const batch: ConsumeMessage[] = [];
  const full = new AbortController();
  await channel.prefetch(wanted);
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (message && batch.push(message) >= wanted) full.abort();
  });
  const isFull = () => full.signal.aborted;
  for (let isEmpty = false; !isFull();) {
    const before = batch.length;
    await pause(CHECK_INTERVAL, full.signal);
    if (isFull() || (isEmpty && batch.length === before)) break;
    // Deliveries may still be on their way when the queue has become empty.
    isEmpty = (await channel.checkQueue(queue)).messageCount === 0;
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
  // We acknowledge the batch in one frame if possible. For a quorum queue, the broker buffers a burst of acknowledgments and loses them if the
  // channel closes, but it forwards a single one immediately.
  const last = batch.at(-1);
  if (last && safe.length === batch.length) channel.ack(last, true);
  else for (const message of safe) channel.ack(message);
  if (!confirms) throw new BrokerUnavailableError(`the broker did not confirm within ${CONFIRM_TIMEOUT} ms`);
  if (confirms.includes(false))
    throw new BrokerUnavailableError('the queue rejects messages, probably because it is full');
}

/** Returns the properties for republishing. The broker would restart the expiration and refuse another user's ID, so both are adjusted. */
function optionsOf({ properties }: ConsumeMessage): Options.Publish {
  const given = {
    ...properties,
    headers: { ...properties.headers, [HEADERS.deliveries]: undefined },
  } as Options.Publish;
  delete given.userId;
  if (given.expiration === undefined || given.timestamp === undefined) return given;
  // The timestamp is in seconds. We advance it by as much as the expiration shrinks, so that the next run does not subtract the same age again.
  const age = Math.max(0, Math.floor(Date.now() / 1_000) - given.timestamp);
  return {
    ...given,
    timestamp: given.timestamp + age,
    expiration: Math.max(1, Number(given.expiration) - 1_000 * age),
  };
}
