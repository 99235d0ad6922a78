import type { AttemptOutcome } from '../../messages/attempt-record.ts';
import { announcements, logPublications, readRecords, textsByOutcome } from '../../rabbitmq/attempt-records.ts';
import { type Publication, RefusedError, UnroutableError } from '../../rabbitmq/publisher.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Needs } from '../context.ts';
import { createWarningLimit } from '../observers/warnings.ts';
import type { KafkaQueue } from './kafka-queue.ts';
import type { RecordListener } from './outlet.ts';

/** How long to stop publishing an outcome's attempt events, in ms: `SILENCE` if nobody subscribes, `LONG_SILENCE` if a subscriber's queue hangs. */
const SILENCE = 500;
const LONG_SILENCE = 10_000;
/** Minimum interval between warnings about missed attempts, in milliseconds. */
const WARNING_INTERVAL = 10_000;
/** If no confirm arrives within this many milliseconds, a listener's queue may be hung. */
const CONFIRM_TIMEOUT = 2_000;

/** Why a bound queue did not get an announcement. */
type Miss = 'is full' | 'does not respond';

/**
 * Returns a listener that publishes attempts to the `attempts` exchange, for the feed and the Kafka relay. `ttl` is the attempt log's
 * retention in milliseconds. Outcomes with no bound queue are skipped, which halves the broker's work per attempt. A full or hung queue
 * misses attempts rather than blocking the consumer, except for the relay's. The listener only rejects if the broker itself fails, or if it
 * is stopped while it waits for that queue.
 */
export function createAnnouncer(options: Needs<'ttl' | 'logger' | 'metrics'>, kafka: KafkaQueue): RecordListener {
  const { logger, metrics } = options;
  /** Outcomes that we have briefly stopped publishing, because no queue is bound to them or a bound queue hangs. `isMissed` marks the latter case. */
  const silences = new Map<string, { until: number; isMissed: boolean }>();
  const mayWarn = createWarningLimit(WARNING_INTERVAL);

  return async (all, publish, stop) => {
    const offer = async (outcome: AttemptOutcome, announcement: Publication): Promise<Miss | 'announced'> => {
      const announcing = publish([announcement]).then(
        () => 'announced' as const,
        (error: unknown) => {
          if (error instanceof RefusedError) return 'is full';
          if (!(error instanceof UnroutableError)) throw error;
          silences.set(outcome, { until: Date.now() + SILENCE, isMissed: false });
          return 'announced';
        },
      );
      const answer = await inTime(announcing, CONFIRM_TIMEOUT);
      if (answer !== undefined) return answer;
      // The publish was not confirmed in time, so either the broker or a subscriber's queue is hung. To find out which, also publish the
      // records to the attempt log's queue, where duplicates are harmless. If that is confirmed first, the broker is fine.
      const ours = publish(logPublications(all, options.ttl)).then(() => 'does not respond' as const);
      const first = await Promise.race([announcing, ours]);
      if (first === 'does not respond') silences.set(outcome, { until: Date.now() + LONG_SILENCE, isMissed: true });
      return first;
    };
    const miss = async (outcome: AttemptOutcome, announcement: Publication, why: Miss): Promise<void> => {
      const wasKafkaFull = await kafka.deliver(announcement, publish, stop);
      if (wasKafkaFull && why === 'is full') return;
      metrics.missed.inc(readRecords(announcement.body).length);
      if (!mayWarn()) return;
      logger.warn(
        { outcome },
        `a queue that is bound to our exchange for attempts ${why}, so its listener misses attempts`,
      );
    };
    const announce = async (outcome: AttemptOutcome, announcement: Publication): Promise<void> => {
      const answer = await offer(outcome, announcement);
      if (answer !== 'announced') await miss(outcome, announcement, answer);
    };
    const announceOutcome = async ([outcome, texts]: [AttemptOutcome, string[]]): Promise<void> => {
      const ended = silences.get(outcome);
      if (ended && Date.now() >= ended.until) {
        // This outcome may still have no subscriber, so try a single record first. The broker would send every unroutable record back to us in full.
        await Promise.all(announcements(outcome, texts.splice(0, 1)).map((one) => announce(outcome, one)));
        if (silences.get(outcome) === ended) silences.delete(outcome);
      }
      const silence = silences.get(outcome);
      if (silence === undefined || Date.now() >= silence.until)
        await Promise.all(announcements(outcome, texts).map((one) => announce(outcome, one)));
      else if (silence.isMissed)
        await Promise.all(announcements(outcome, texts).map((one) => miss(outcome, one, 'does not respond')));
    };
    await Promise.all([...textsByOutcome(all)].map(announceOutcome));
  };
}
