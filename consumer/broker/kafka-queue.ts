// The exchange `attempts` does not say which of its queues has missed a message, and publishing it there again would repeat it in all the
// others. So a missed message goes straight to the queue of the Kafka relay.
import { type Publication, type Publish, RefusedError, UnroutableError } from '../../rabbitmq/publisher.ts';
import { KAFKA_QUEUE, realName } from '../../rabbitmq/topology.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { Logger } from '../../runtime/logger.ts';

/** How long to wait before offering a message to the full queue again, in milliseconds. */
const BACKOFF = { shortest: 250, longest: 2_000 };

interface KafkaQueueOptions {
  configuration: { kafkaOverflow: 'wait' | 'drop'; rabbitmq: { prefix: string } };
  logger: Logger;
  /** Called with a reason when processing begins to wait, and with undefined when it continues. */
  onKafkaFull: (reason: string | undefined) => void;
}

export function createKafkaQueue({ configuration, logger, onKafkaFull }: KafkaQueueOptions) {
  const reason =
    `processing waits, because queue ${realName(configuration.rabbitmq, KAFKA_QUEUE)} is full. Restore Kafka and its relay, or delete ` +
    'the queue if you no longer use the relay. To continue and lose events, set KAFKA_OVERFLOW=drop';
  let waiting = 0;

  function beginWaiting(): void {
    waiting += 1;
    if (waiting > 1) return;
    logger.warn(reason);
    onKafkaFull(reason);
  }
  function endWaiting(): void {
    waiting -= 1;
    if (waiting === 0) onKafkaFull(undefined);
  }

  return {
    isFull: (): boolean => waiting > 0,
    /**
     * Resolves once the queue has the announcement, or at once if there is no such queue or `KAFKA_OVERFLOW` is `drop`. The result is true if
     * it had to wait for room. Rejects if the broker fails, or if `stop` is aborted while the queue is full.
     */
    async deliver(announcement: Publication, publish: Publish, stop: AbortSignal): Promise<boolean> {
      if (configuration.kafkaOverflow === 'drop') return false;
      let hasWaited = false as boolean;
      const offer = () =>
        publish([{ ...announcement, exchange: '', routingKey: KAFKA_QUEUE }]).catch((error: unknown) => {
          if (!(error instanceof UnroutableError)) throw error;
        });
      const onFailure = (error: unknown) => {
        if (!(error instanceof RefusedError)) throw error;
        if (!hasWaited) beginWaiting();
        hasWaited = true;
      };
      try {
        await retry(offer, { stop, backoff: BACKOFF, onFailure });
        return hasWaited;
      } finally {
        if (hasWaited) endWaiting();
      }
    },
  };
}
export type KafkaQueue = ReturnType<typeof createKafkaQueue>;
