import type { AttemptOutcome } from '../../messages/attempt-record.ts';
import { announcements, logPublications, readRecords, textsByOutcome } from '../../rabbitmq/attempt-records.ts';
import { type Publication, RefusedError, UnroutableError } from '../../rabbitmq/publisher.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { RecordListener } from './events.ts';
import type { ConsumerMetrics } from './metrics.ts';

/** How long announcements of an outcome pause, in milliseconds: if no queue is bound for it, and if a listener's queue hangs. */
const SILENCE = 500;
const LONG_SILENCE = 10_000;
/** Minimum milliseconds between warnings about listeners that miss attempts. */
const WARNING_INTERVAL = 10_000;
/** Milliseconds without a confirm after which a listener's queue may be hanging. */
const CONFIRM_TIMEOUT = 2_000;

/**
 * Returns the listener that announces attempts on the exchange `attempts`, from which the feed and the Kafka relay get them. `ttl` is how long
 * the attempt log keeps a record, in milliseconds. An outcome is skipped while no queue is bound for it, which halves the broker's work per
 * attempt. A queue that is full or hangs misses attempts and delays nothing. The listener rejects only if the broker itself fails.
 */
export function createAnnouncer(options: { ttl: number; logger: Logger; metrics: ConsumerMetrics }): RecordListener {
  const { logger, metrics } = options;
  /** Outcomes that are currently not announced. `isMissed` is true if a listener misses them. */
  const silences = new Map<string, { until: number; isMissed: boolean }>();
  let warnedAt = -Infinity;

  /** Whether attempts with this outcome are announced now. If not, counts those that a listener misses. */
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
        if (Date.now() - warnedAt < WARNING_INTERVAL) return;
        warnedAt = Date.now();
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
      // Publishing the records to our own queue, where they do no harm, shows whether the broker or only the listener's queue hangs.
      const ours = publish(logPublications(all, options.ttl)).then(() => 'hangs');
      if ((await Promise.race([announcing, ours])) !== 'hangs') return;
      silences.set(outcome, { until: Date.now() + LONG_SILENCE, isMissed: true });
      miss('does not respond');
    };
    const announceOutcome = async ([outcome, texts]: [AttemptOutcome, string[]]): Promise<void> => {
      const silence = silences.get(outcome);
      if (silence && Date.now() >= silence.until) {
        // Probe for a listener with a single record, because the broker returns everything that it cannot route.
        await Promise.all(announcements(outcome, texts.splice(0, 1)).map((one) => announce(outcome, one)));
        if (silences.get(outcome) === silence) silences.delete(outcome);
      }
      if (isAnnounced(outcome, texts.length))
        await Promise.all(announcements(outcome, texts).map((one) => announce(outcome, one)));
    };
    await Promise.all([...textsByOutcome(all)].map(announceOutcome));
  };
}
