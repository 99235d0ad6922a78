import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumeMessage } from 'amqplib';
import { sha256 } from './content.ts';
import type { Letter } from './evidence.ts';
import { CannotLookError } from './postgres.ts';
import { askManagement, DEAD_LETTER_QUEUE, onChannel, type Broker, type QueueDepth } from './queues.ts';
import type { Sorter } from './sorter.ts';

/** The reason why reading `dlq_queue` would do harm. Undefined if it is safe. */
export async function whyNotBrowse(broker: Broker, depth: QueueDepth): Promise<string | undefined> {
  const { rabbitmq_version } = await askManagement<{ rabbitmq_version: string }>(broker, '/overview');
  return harmOfBrowsing(Number.parseInt(rabbitmq_version, 10), depth);
}

/**
 * Reading a message counts as a delivery, and a queue drops messages that reach its delivery limit (20 by default since RabbitMQ
 * 4.0). If the queue has another consumer, each of the two would only see some of the messages.
 */
export function harmOfBrowsing(
  brokerMajor: number,
  { consumers, arguments: own, policy }: Pick<QueueDepth, 'consumers' | 'arguments' | 'policy'>,
): string | undefined {
  if (consumers > 0) return `it has ${consumers} other consumers, which would share the messages`;
  const limits = [own['x-delivery-limit'], policy['delivery-limit']].filter((limit) => limit !== undefined);
  // Since 4.0, -1 means no limit. In 3.x, no argument means no limit, and -1 drops a message at its first redelivery.
  const isFree = brokerMajor >= 4 ? limits.length > 0 && limits.every((limit) => limit === -1) : limits.length === 0;
  return isFree ? undefined : 'it has a delivery limit, and reading a message counts as a delivery';
}

/** The largest prefetch that AMQP supports. */
const PREFETCH = 65_535;
/** Milliseconds between two checks for completeness, and without a message before giving up. */
const PAUSE = 50;
const TIMEOUT = 30_000;
/** The queue counts expired messages, but does not deliver them. So reading also ends once this many checks in a row find it empty. */
const EMPTY_CHECKS = 40;
/** Used for messages without a valid ID. */
const NO_ID = '00000000-0000-0000-0000-000000000000';
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * Reads every message of `dlq_queue` without acknowledging any. When the channel closes, even because of a crash, all of them return
 * to the queue unchanged and in order. In the meantime the queue looks empty, and afterwards its messages are marked as redelivered,
 * which does not matter to our processes. The `get` of the management API could not do this, because it requeues each message at the
 * front. Rejects with a `CannotLookError`.
 */
export async function browseDeadLetters(broker: Broker, into: Sorter<Letter>): Promise<void> {
  await onChannel(broker.url, async (channel) => {
    let seen = 0;
    let emptyChecks = 0;
    let lastAt = Date.now();
    const queue = { isGone: false };
    const look = (message: ConsumeMessage | null) => {
      if (message === null) {
        queue.isGone = true;
        return;
      }
      seen += 1;
      emptyChecks = 0;
      lastAt = Date.now();
      const { messageId, headers = {} } = message.properties as {
        messageId?: unknown;
        headers?: Record<string, unknown>;
      };
      into.add(typeof messageId === 'string' && UUID.test(messageId) ? messageId : NO_ID, {
        cycle: Number(headers.cycle),
        attempt: Number(headers.attempt),
        reason: String(headers['dead-letter-reason']),
        bodyHash: sha256(message.content),
      });
    };
    const { messageCount } = await channel.checkQueue(DEAD_LETTER_QUEUE);
    await channel.prefetch(PREFETCH);
    let consumers = 0;
    for (;;) {
      // Without acknowledgements, each consumer receives at most PREFETCH messages.
      if (consumers * PREFETCH <= seen) {
        await channel.consume(DEAD_LETTER_QUEUE, look);
        consumers += 1;
      }
      await sleep(PAUSE);
      if (queue.isGone) throw new CannotLookError('dlq_queue was deleted while it was being read');
      const isEmpty = (await channel.checkQueue(DEAD_LETTER_QUEUE)).messageCount === 0;
      emptyChecks = isEmpty ? emptyChecks + 1 : 0;
      if (isEmpty && (seen >= messageCount || emptyChecks >= EMPTY_CHECKS)) return;
      if (Date.now() - lastAt > TIMEOUT) {
        throw new CannotLookError(`dlq_queue only delivered ${seen} of ${messageCount} messages`);
      }
    }
  });
  // The queue learns of the closed channel a moment later. Until then, it would look empty to the next check.
  await onChannel(broker.url, async (channel) => {
    const giveUpAt = Date.now() + TIMEOUT;
    while ((await channel.checkQueue(DEAD_LETTER_QUEUE)).consumerCount > 0 && Date.now() < giveUpAt) await sleep(PAUSE);
  });
}
