import type { ConsumeMessage } from 'amqplib';
import { AttemptLogUnavailableError } from '../../db/attempt-log/attempt-log.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import { logPublications, readRecords, type WrittenRecords } from '../../rabbitmq/attempt-records.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { declareTopology, type BrokerSettings } from '../../rabbitmq/declare.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';
import { createSubscription, type Subscription } from '../../rabbitmq/subscription.ts';
import { ATTEMPT_LOG_QUEUE, consumerTopology } from '../../rabbitmq/topology.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import { keepRunning, retry } from '../../runtime/keep-running.ts';
import { isProgrammingError, logFailure } from '../../runtime/programming-errors.ts';
import { type RecordsContext, writeRecords } from '../observers/records.ts';

/** The batch size and prefetch limit for draining the queue into the attempt log, in deliveries. */
const MESSAGES_AT_ONCE = 20;
const PREFETCH = 60;
/** How long a partial batch waits for more deliveries, in milliseconds. */
const BATCH_WAIT = 50;
/** If writing a batch takes longer than `LOG_TIMEOUT` ms, fall back to the queue for the next `DETOUR` ms. */
const LOG_TIMEOUT = 1_000;
const DETOUR = 2_000;

interface RecorderOptions extends RecordsContext {
  /** How long the attempt log keeps a record, in milliseconds. */
  ttl: number;
  rabbitmq: BrokerSettings;
  /**
   * Resolves once a session has approved the broker and declared the queues. Until then, the queue may hold another system's records. Also,
   * RabbitMQ 3.10 closes a connection that consumes from a quorum queue which another one is still declaring.
   */
  declared?: Promise<void>;
}

/**
 * Writes records directly to the attempt log. If the log is unavailable, falls back to the `attempt_log` queue so that ingestion can
 * continue. `run` drains that queue once the log recovers.
 */
export function createRecorder(options: RecorderOptions) {
  const { attemptLog, rabbitmq, logger, metrics } = options;
  /** Records go through the queue until this time. */
  let detourUntil = 0;
  let isPrepared = false;
  let outage: string | undefined;

  const isWritten = async ({ records, texts }: WrittenRecords): Promise<boolean> => {
    if (!isPrepared || Date.now() < detourUntil) return false;
    try {
      const writing = writeRecords(options, records, texts).then(() => true);
      return (await inTime(writing, LOG_TIMEOUT)) ?? false;
    } catch (error) {
      if (!(error instanceof AttemptLogUnavailableError || isProgrammingError(error))) throw error;
      logFailure(logger, { err: error }, 'the attempt log is unavailable, queueing records');
      return false;
    }
  };

  /** Retries an attempt log operation until it succeeds. If `stop` aborts first, rejects with the last error. */
  const untilDone = async (operation: () => Promise<void>, stop: AbortSignal): Promise<void> => {
    let failed = 0;
    const onFailure = (error: unknown, failures: number) => {
      if (!(error instanceof AttemptLogUnavailableError)) throw error;
      failed = failures;
      outage = `attempt records wait in their queue: ${error.message}`;
      metrics.attemptLogAway.set(1);
      logger.warn({ err: error }, 'the attempt log is unavailable, records wait in their queue');
    };
    await retry(operation, { stop, onFailure });
    outage = undefined;
    metrics.attemptLogAway.set(0);
    if (failed > 0) logger.info('the attempt log is available again');
    detourUntil = 0;
  };

  const recordsIn = ({ content }: ConsumeMessage): AttemptRecord[] => {
    try {
      return readRecords(content);
    } catch (error) {
      logger.error(
        { err: error, body: content.toString('utf8', 0, 200) },
        'dropped a message that does not contain attempt records',
      );
      return [];
    }
  };

  const writeQueued = async (stop: AbortSignal, works: () => void): Promise<void> => {
    await untilDone(() => attemptLog.prepare(), stop);
    isPrepared = true;
    if (options.declared) await unlessAborted(options.declared, stop);
    const connection = await openConnection(rabbitmq.url, { ...rabbitmq, name: 'recorder' });
    let subscription: Subscription | undefined;
    try {
      const topology = consumerTopology(connection, { ttlDelays: [], delayedExchange: false });
      await declareTopology(connection, topology, logger, rabbitmq.replication);
      subscription = await createSubscription(connection, ATTEMPT_LOG_QUEUE, PREFETCH, { stop });
      works();
      for (;;) {
        const deliveries = await subscription.next(MESSAGES_AT_ONCE, BATCH_WAIT);
        const records = deliveries.flatMap(recordsIn);
        if (deliveries.length === 0) return;
        await untilDone(() => writeRecords(options, records), stop);
        subscription.acknowledge(deliveries);
      }
    } finally {
      await subscription?.close();
      await connection.close();
    }
  };

  return {
    outage: (): string | undefined => outage,
    /** Resolves once the records are durable, either in the log or in the queue. Rejects if `publish` fails. */
    listener: async (records: WrittenRecords, publish: Publish): Promise<void> => {
      if (await isWritten(records)) return;
      detourUntil = Math.max(detourUntil, Date.now() + DETOUR);
      await publish(logPublications(records, options.ttl));
    },
    /** Prepares the log and writes queued records to it until `stop` is aborted. Never rejects. */
    run(stop: AbortSignal): Promise<void> {
      const onFailure = (err: unknown) =>
        logFailure(logger, { err }, 'writing queued attempt records failed, trying again');
      return keepRunning((works) => writeQueued(stop, works), { stop, onFailure });
    },
  };
}
