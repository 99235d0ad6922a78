// Reads a queue with `basic.get`. That is not a subscription, so its end does not delete an auto-delete queue.
import type { Channel, GetMessage, Message } from 'amqplib';
import { inTime, pause } from '../../runtime/abort.ts';
import { asUnavailable, type BrokerConnection, closeQuietly } from '../connection.ts';
import { getMessages } from '../frames.ts';
import { HEADERS, readCount } from '../headers.ts';
import { createOverflow } from '../overflow.ts';
import { BATCH_BYTES } from '../subscription.ts';
import { type Name, realName } from '../topology.ts';

export interface PollOptions {
  batchSize: number;
  deliveryLimit?: number | undefined;
  /** The queue's last counts. Undefined if the broker refuses to count it for us. */
  counts?: object | undefined;
  /** If set, we take one message at a time, until one arrives that is not a redelivery. */
  startsNarrow?: boolean;
  /**
   * Lets a poller send several polls at once, and fetch the next batch while the caller stores this one. It has no effect on a queue with
   * a delivery limit, where a failure costs a delivery of each message that we hold.
   */
  readsAhead?: boolean;
  /** Called when a poll takes the queue's last message, or finds none. `wasInVain` is true in the second case. */
  onEmpty?: (wasInVain: boolean) => void;
}

/** How often to ask an empty queue for messages, in milliseconds. */
const POLL_INTERVAL = 200;

/** How long closing waits until the queue has our acknowledgments, in milliseconds. */
const FLUSH_TIMEOUT = 2_000;

/** If the queue is purged, all polls in flight find it empty. A desk needs more than this many to take us for another program's poller. */
const MAX_POLLS_IN_FLIGHT = 10;

/** We ask for at most this share of the queue at once, so that ten consumers together do not ask for more than it has. */
const SHARE_OF_QUEUE = 0.1;

/** Whether the broker would drop the message if it returned to its queue. */
export const isLastDelivery = ({ properties }: Message, deliveryLimit = Infinity): boolean =>
  readCount(properties.headers, HEADERS.deliveries) >= deliveryLimit;

/** `ready` is the queue's count in its last answer, `room` what the batch still lacks, and `largest` the largest body so far, in bytes. */
function pollsAtOnce(ready: number, room: Record<'messages' | 'bytes', number>, largest: number): number {
  const most = Math.min(MAX_POLLS_IN_FLIGHT, ready * SHARE_OF_QUEUE, room.messages, room.bytes / Math.max(1, largest));
  return Math.max(1, Math.floor(most));
}

interface Fetched {
  messages: Message[];
  bytes: number;
}

export async function poll(connection: BrokerConnection, name: Name, signal: AbortSignal, options: PollOptions) {
  const { batchSize, deliveryLimit, onEmpty } = options;
  const queue = realName(connection, name);
  const channel: Channel = await connection.model.createChannel();
  let ended: Error | undefined;
  channel.on('error', (error: Error) => (ended ??= error));
  channel.on('close', () => (ended ??= asUnavailable(connection.lastError() ?? new Error('the channel closed'))));
  let isNarrow = options.startsNarrow === true;
  let isClosed = false;
  let hasAcknowledged = false;
  let ready = 0;
  let largest = 0;
  let inFlight = 0;
  /** The deliveries that are not acknowledged yet, oldest first. */
  let held: Message[] = [];
  /** The deliveries that are not in a batch yet, because it was full before its last polls were answered. */
  const surplus: Message[] = [];
  const overflow = createOverflow();
  let ahead: Promise<Fetched> | undefined;

  const mayReadAhead = () => options.readsAhead === true && deliveryLimit === undefined && !isNarrow;

  function addTo(batch: Fetched, message: Message): void {
    batch.messages.push(message);
    batch.bytes += message.content.length;
  }

  /** A poll cannot know the size of its answer, so large messages that follow small ones wait on disk. */
  function setAside(message: Message): void {
    surplus.push(message);
    try {
      overflow.moveOut([message]);
    } catch {
      // The body stays in memory. There are fewer of them than `MAX_POLLS_IN_FLIGHT`.
    }
  }

  function receive(batch: Fetched, message: GetMessage | false): void {
    inFlight -= 1;
    if (isClosed) return;
    ready = message ? message.fields.messageCount : 0;
    if (ready === 0) onEmpty?.(!message);
    if (!message) return;
    held.push(message);
    largest = Math.max(largest, message.content.length);
    isNarrow &&= message.fields.redelivered;
    if (batch.bytes < BATCH_BYTES) addTo(batch, message);
    else setAside(message);
  }

  async function fetchBatch(): Promise<Fetched> {
    const batch: Fetched = { messages: [], bytes: 0 };
    for (let message; batch.bytes < BATCH_BYTES && (message = surplus.shift());) {
      overflow.moveIn(message);
      addTo(batch, message);
    }
    while (!signal.aborted && !isClosed && batch.messages.length < batchSize && batch.bytes < BATCH_BYTES) {
      const room = { messages: batchSize - batch.messages.length, bytes: BATCH_BYTES - batch.bytes };
      inFlight = mayReadAhead() ? pollsAtOnce(ready, room, largest) : 1;
      await getMessages(channel, queue, inFlight, (message) => receive(batch, message));
      const last = batch.messages.at(-1);
      if (!last) await pause(POLL_INTERVAL, signal);
      else if (isNarrow || ready === 0 || isLastDelivery(last, deliveryLimit)) break;
    }
    return batch;
  }

  async function next(): Promise<Message[]> {
    const { messages, bytes } = await (ahead ?? fetchBatch());
    // The broker has requeued a batch that we had fetched ahead.
    if (ahead && ended) throw ended;
    ahead = mayReadAhead() && ready > 0 && bytes < BATCH_BYTES ? fetchBatch() : undefined;
    // The next call reports a failure.
    ahead?.catch(() => undefined);
    return messages;
  }

  return {
    next: () => next().catch((error: unknown) => Promise.reject(ended ?? asUnavailable(error))),
    /** Acknowledge the batches in their order. */
    acknowledge(deliveries: readonly Message[]): void {
      const last = deliveries.at(-1);
      if (!last) return;
      if (ended) throw ended;
      channel.ack(last, true);
      hasAcknowledged = true;
      held = held.filter(({ fields }) => fields.deliveryTag > last.fields.deliveryTag);
    },
    held: (): readonly Message[] => held,
    inTransit: () => inFlight,
    failure: () => ended,
    async close(): Promise<void> {
      isClosed = true;
      overflow.close();
      // A classic queue on another node can notice the closed channel before its last acknowledgment, and delivers those messages again.
      // RabbitMQ passes a passive declare to the queue after that acknowledgment, so its answer shows that both have arrived.
      if (hasAcknowledged && options.counts && !ended)
        await inTime(channel.checkQueue(queue), FLUSH_TIMEOUT).catch(() => undefined);
      await closeQuietly(channel);
    },
  };
}
