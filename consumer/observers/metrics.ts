import { type AttemptOutcome } from '../../messages/attempt-record.ts';
import type { Listener } from '../../messages/listener.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { DeadLetterReason } from '../../messages/message.ts';
import { outcomeOf } from '../../messages/record.ts';
import { createMeters, createMetricsRegistry, UNKNOWN_KIND } from '../../runtime/meters.ts';

const OUTCOMES: readonly AttemptOutcome[] = ['succeeded', 'advanced', 'retrying', 'dead'];
const REASONS: readonly DeadLetterReason[] = [
  'attempts_exhausted',
  'invalid_message',
  'refused_by_endput',
  'consumer_crashed',
];

/** The consumer's Prometheus metrics. Durations are in seconds. */
export function createConsumerMetrics(registry = createMetricsRegistry(), kinds: Kinds = new Map()) {
  const { counter, gauge, histogram, tally } = createMeters(registry);
  const metrics = {
    registry,
    attempts: counter('consumer_attempts_total', `Finished attempts, by outcome (${OUTCOMES.join(', ')}).`, 'outcome'),
    // The per-kind counters are separate metrics, because adding a `kind` label to the existing ones would change the results of users' queries.
    kindAttempts: counter('consumer_kind_attempts_total', 'Finished attempts, by kind and outcome.', 'kind', 'outcome'),
    kindSeconds: counter(
      'consumer_kind_handler_seconds_total',
      'Time that handlers spent on finished attempts, by kind.',
      'kind',
    ),
    labelOf: (kind: string): string => kinds.get(kind)?.name ?? UNKNOWN_KIND,
    deadLetters: counter(
      'consumer_dead_letters_total',
      `New dead letters, by reason (${REASONS.join(', ')}).`,
      'reason',
    ),
    stale: counter(
      'consumer_stale_deliveries_total',
      'Messages that were delivered again after they had moved on, and needed no action.',
    ),
    attemptDuration: tally(
      'consumer_attempt_duration_seconds',
      'Time that a handler spent on an attempt.',
      [0.0001, 0.001, 0.005, 0.02, 0.1, 0.5, 2, 10, 30],
    ),
    batchDuration: histogram(
      'consumer_batch_duration_seconds',
      'Time from the first finished attempt of a batch to its acknowledgment.',
      [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 2, 10, 60],
    ),
    batchLimit: gauge(
      'consumer_batch_limit',
      'Largest number of messages in a batch. Starts low after an outage and doubles with every batch.',
    ),
    laneHeldSince: gauge(
      'consumer_lane_held_since_seconds',
      'When a lane began to wait for a service that is unavailable, as a Unix time. Absent while it does not wait.',
      'lane',
      'service',
    ),
    lanePaused: gauge('consumer_lane_paused', '1 while an operator has paused a lane, otherwise 0.', 'lane'),
    laneRunning: gauge('consumer_lane_handlers', 'Handlers that are running, by lane.', 'lane'),
    quarantined: counter(
      'consumer_quarantined_total',
      'Deliveries that were moved to the quarantine because their consumers had crashed.',
    ),
    unordered: counter(
      'consumer_unordered_messages_total',
      'Messages of ordered kinds that joined their group without a defined order, for example through the queue of a lane.',
      'kind',
    ),
    retryLateness: tally(
      'consumer_retry_lateness_seconds',
      'Time between the due time of a retry and its start.',
      [0.01, 0.05, 0.1, 0.25, 0.5, 1, 5, 30, 120],
    ),
    outage: gauge(
      'consumer_outage',
      '1 while the destination database or the broker is unavailable and nothing is processed, otherwise 0.',
    ),
    swept: counter(
      'consumer_swept_retries_total',
      'Overdue messages that were queued again because their ticket was lost.',
    ),
    retentionDeleted: counter(
      'consumer_retention_deleted_total',
      'Rows that retention has deleted, by table.',
      'table',
    ),
    retentionEnded: gauge(
      'consumer_retention_pass_ended_seconds',
      'When retention last completed a pass through all tables, as a Unix time. 0 if it has not.',
    ),
    recorded: counter('consumer_attempts_recorded_total', 'Attempt records written to the attempt log.'),
    recordsRefused: counter('consumer_attempt_records_refused_total', 'Attempt records that the attempt log rejected.'),
    missed: counter(
      'consumer_attempts_missed_total',
      'Attempts that a listener on the attempts exchange missed because its queue was full or did not respond.',
    ),
    attemptLogAway: gauge(
      'consumer_attempt_log_away',
      '1 while the attempt log is unavailable and records wait in their queue, otherwise 0.',
    ),
  };
  // Initialize the counters to zero, or rate() and increase() would miss the first event.
  for (const outcome of OUTCOMES) metrics.attempts.inc({ outcome }, 0);
  for (const reason of REASONS) metrics.deadLetters.inc({ reason }, 0);
  for (const { name: kind, standsFor } of kinds.values()) {
    if (standsFor) continue;
    for (const outcome of OUTCOMES) metrics.kindAttempts.inc({ kind, outcome }, 0);
    metrics.kindSeconds.inc({ kind }, 0);
  }
  return metrics;
}
export type ConsumerMetrics = ReturnType<typeof createConsumerMetrics>;

export const metricsListener = (metrics: ConsumerMetrics): Listener => ({
  started: ({ dueAt, attempt }) => {
    if (dueAt && attempt > 0) metrics.retryLateness.observe(Math.max(0, Date.now() - dueAt.getTime()) / 1000);
  },
  settled: (attempts) => {
    const byKind = new Map<string, Record<AttemptOutcome | 'seconds', number>>();
    for (const { message, outcome, durationMs } of attempts) {
      let counts = byKind.get(message.kind);
      if (!counts) byKind.set(message.kind, (counts = { succeeded: 0, advanced: 0, retrying: 0, dead: 0, seconds: 0 }));
      counts[outcomeOf(outcome)] += 1;
      if (durationMs === undefined) continue;
      counts.seconds += durationMs / 1000;
      metrics.attemptDuration.observe(durationMs / 1000);
    }
    for (const [name, counts] of byKind) {
      const kind = metrics.labelOf(name);
      metrics.kindSeconds.inc({ kind }, counts.seconds);
      for (const outcome of OUTCOMES) {
        if (counts[outcome] === 0) continue;
        metrics.attempts.inc({ outcome }, counts[outcome]);
        metrics.kindAttempts.inc({ kind, outcome }, counts[outcome]);
      }
    }
  },
  dead: ({ outcome: { reason } }) => metrics.deadLetters.inc({ reason }),
});
