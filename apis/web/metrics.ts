import type { Registry } from 'prom-client';
import type { Kinds } from '../../messages/message-kind.ts';
import { inTime, shareReading } from '../../runtime/abort.ts';
import { createMeters } from '../../runtime/meters.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';

export function createWebMetrics(registry: Registry, kinds: Kinds) {
  const { counter, gauge } = createMeters(registry);
  const metrics = {
    clients: gauge('storefront_clients', 'Connected clients of the feed.'),
    frames: counter(
      'storefront_frames_total',
      'Frames of the live feed that were created, however many clients received them.',
    ),
    sent: counter('storefront_frames_sent_total', 'Frames of the live feed that were sent, summed over all clients.'),
    answers: counter(
      'storefront_hellos_total',
      'Hello frames of the live feed by response: resumed, or the reason for a snapshot.',
      'kind',
    ),
    dropped: counter(
      'storefront_clients_dropped_total',
      'Clients of the live feed that were disconnected because they read too slowly or did not answer a ping.',
      'why',
    ),
    refused: counter(
      'storefront_refused_total',
      'Connections to the live feed that were refused because of the client limit, and invalid frames.',
      'why',
    ),
    attempts: counter('storefront_attempts_total', 'Attempts that the live feed has received.'),
    unreadable: counter(
      'storefront_unreadable_messages_total',
      'Messages from exchange attempts that could not be parsed.',
    ),
    destinationAway: gauge(
      'storefront_endput_away',
      '1 while the destination database is unavailable and totals are stale, else 0.',
    ),
    brokerAway: gauge(
      'storefront_broker_away',
      '1 while the broker is unavailable and no attempts are received, else 0.',
    ),
    accepted: counter('storefront_messages_accepted_total', 'Messages accepted over HTTP, by kind.', 'kind'),
    operations: gauge('storefront_desk_operations', 'Running operations of the dead-letter desk.'),
    acts: counter('storefront_desk_letters_total', 'Dead letters that this process has handled, by action.', 'act'),
    verifiedAt: gauge(
      'storefront_table_verified_timestamp_seconds',
      'When a table was last compared with the destination.',
      'system',
      'table',
      'kind',
    ),
    differences: gauge(
      'storefront_table_differences',
      'Rows that differed at the latest comparison of a table, without dead letters.',
      'system',
      'table',
      'kind',
    ),
    verificationOverdue: gauge(
      'storefront_table_verification_overdue',
      '1 if the latest comparison of a table was incomplete, or if the next one is long overdue, else 0.',
      'system',
      'table',
      'kind',
    ),
    received: gauge(
      'storefront_source_received_messages',
      'Deliveries of a webhook or queue so far: new, duplicate or ignored. All web processes report the same totals.',
      'source',
      'outcome',
    ),
    unaccounted: gauge(
      'storefront_source_unaccounted_messages',
      'Received messages that are not waiting, stored, dead, discarded or replaced.',
      'source',
    ),
    queueBacklog: gauge(
      'storefront_source_backlog',
      'Ready messages in a queue of another program.',
      'source',
      'queue',
    ),
    queueReadable: gauge(
      'storefront_source_queue_readable',
      '0 while a queue of another program is missing or its broker is unreachable, else 1.',
      'source',
      'queue',
    ),
    line: {
      backlog: gauge(
        'storefront_line_backlog_messages',
        'Messages that wait for their turn in the scheduler of a lane, except blocked ones and those in or behind a waiting step.',
        'lane',
      ),
      readyFor: gauge(
        'storefront_line_oldest_ready_seconds',
        'How long the oldest message that could start has been due.',
        'lane',
      ),
      scheduled: gauge(
        'storefront_line_scheduled_messages',
        'Messages that were sent for later and are not due yet.',
        'lane',
      ),
      blocked: gauge(
        'storefront_line_blocked_messages',
        'Messages that wait behind a dead letter of their group.',
        'lane',
      ),
      blockedGroups: gauge('storefront_line_blocked_groups', 'Groups that a dead letter blocks.', 'lane'),
      heldGroups: gauge(
        'storefront_line_held_groups',
        'Groups that a handler has held, and whose messages wait.',
        'lane',
      ),
      blockedFor: gauge(
        'storefront_line_oldest_blocked_seconds',
        'How long the oldest blocked group has been blocked, or 0.',
        'lane',
      ),
    },
    notifications: counter(
      'storefront_notifications_total',
      'Posts of notifications by this process: sent, failed and kept for a retry, or dropped.',
      'channel',
      'outcome',
    ),
    notificationAge: gauge(
      'storefront_notification_oldest_seconds',
      'How long the oldest notification of a channel has been waiting, or 0.',
      'channel',
    ),
    operationWaits: counter(
      'storefront_desk_waits_total',
      'Times that an operation had to wait for the broker or the destination database.',
    ),
  };
  // Initialize each series to 0, or rate() and increase() would miss its first increment.
  for (const kind of ['first', 'resumed', 'other_copy', 'missed_too_much']) metrics.answers.inc({ kind }, 0);
  for (const { name, http } of kinds.values()) if (http) metrics.accepted.inc({ kind: name }, 0);
  for (const why of ['too_slow', 'no_pong']) metrics.dropped.inc({ why }, 0);
  for (const why of ['too_many', 'bad_frame']) metrics.refused.inc({ why }, 0);
  for (const act of ['redrive', 'edit', 'discard', 'restore', 'rebuild']) metrics.acts.inc({ act }, 0);
  return metrics;
}
export type WebMetrics = ReturnType<typeof createWebMetrics>;

/** Calls `update` once per scrape. If it takes longer than `timeout` milliseconds, the gauges report their previous values. */
export function onScrape(gauges: readonly object[], update: () => Promise<void>, timeout?: number): void {
  const shared = shareReading(update, () => 0);
  for (const one of gauges) Object.assign(one, { collect: () => inTime(shared(), timeout ?? responseTimeout(2_000)) });
}
