import type { AttemptOutcome } from '../../messages/attempt-record.ts';
import { announcements, logPublications, readRecords, textsByOutcome } from '../../rabbitmq/attempt-records.ts';
import { type Publication, RefusedError, UnroutableError } from '../../rabbitmq/publisher.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Needs } from '../context.ts';
import { createWarningLimit } from '../observers/warnings.ts';
import type { RecordListener } from './outlet.ts';

/** How long to stop publishing an outcome's attempt events, in ms: `SILENCE` if nobody subscribes, `LONG_SILENCE` if a subscriber's queue hangs. */
const SILENCE = 500;
const LONG_SILENCE = 10_000;
/** Minimum interval between warnings about missed attempts, in milliseconds. */
const WARNING_INTERVAL = 10_000;
/** If no confirm arrives within this many milliseconds, a listener's queue may be hung. */
const CONFIRM_TIMEOUT = 2_000;

/**
 * Returns a listener that publishes attempts to the `attempts` exchange, for the feed and the Kafka relay. `ttl` is the attempt log's
 * retention in milliseconds. Outcomes with no bound queue are skipped, which halves the broker's work per attempt. A full or hung queue
 * misses attempts rather than blocking the consumer. The listener only rejects if the broker itself fails.
 */
export function createAnnouncer(options: Needs<'ttl' | 'logger' | 'metrics'>): RecordListener {
  const { logger, metrics } = options;
  /** Outcomes that we have briefly stopped publishing, because no queue is bound to them or a bound queue hangs. `isMissed` marks the latter case. */
  const silences = new Map<string, { until: number; isMissed: boolean }>();
  const mayWarn = createWarningLimit(WARNING_INTERVAL);

  /** Whether this outcome should be announced now. If not, adds any missed attempts to the metric. */
  const isAnnounced = (outcome: string, attempts: number): boolean => {
    const silence = silences.get(outcome);
    if (silence === undefined || Date.now() >= silence.until) return true;
    if (silence.isMissed) metrics.missed.inc(attempts);
    return false;
  };

  return async (all, publish) => {
    const announce = async (outcome: AttemptOutcome, announcement: Publication): Promise<void> => {
      const miss = (why: string) => {
        metrics.missed.inc(readRecords(announcement.body).length);
        if (!mayWarn()) return;
        logger.warn(
          { outcome },
          `a queue that is bound to our exchange for attempts ${why}, so its listener misses attempts`,
        );
      };
      const announcing = publish([announcement]).then(
        () => 'announced',
        (error: unknown) => {
          if (error instanceof UnroutableError) silences.set(outcome, { until: Date.now() + SILENCE, isMissed: false });
          else if (error instanceof RefusedError) miss('is full');
          else throw error;
          return 'announced';
        },
      );
      if ((await inTime(announcing, CONFIRM_TIMEOUT)) !== undefined) return;
      // The publish was not confirmed in time, so either the broker or a subscriber's queue is hung. To find out which, also publish the
      // records to the attempt log's queue, where duplicates are harmless. If that is confirmed first, the broker is fine.
      const ours = publish(logPublications(all, options.ttl)).then(() => 'hangs');
      if ((await Promise.race([announcing, ours])) !== 'hangs') return;
      silences.set(outcome, { until: Date.now() + LONG_SILENCE, isMissed: true });
      miss('does not respond');
    };
    const announceOutcome = async ([outcome, texts]: [AttemptOutcome, string[]]): Promise<void> => {
      const silence = silences.get(outcome);
      if (silence && Date.now() >= silence.until) {
        // This outcome may still have no subscriber, so try a single record first. The broker would send every unroutable record back to us in full.
        await Promise.all(announcements(outcome, texts.splice(0, 1)).map((one) => announce(outcome, one)));
        if (silences.get(outcome) === silence) silences.delete(outcome);
      }
      if (isAnnounced(outcome, texts.length))
        await Promise.all(announcements(outcome, texts).map((one) => announce(outcome, one)));
    };
    await Promise.all([...textsByOutcome(all)].map(announceOutcome));
  };
}
