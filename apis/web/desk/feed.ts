// Shows the outcomes of retries and redrives in the live feed. A send has no attempt record, so we poll the table of sends.
import { EVERYTHING, type Scope } from '../../../db/destination/dead-letters/scope.ts';
import type { SnapshotCursor } from '../../../db/snapshot-cursor.ts';
import { type EndedSend, readEndedSends } from '../../../desk/store/ended-sends.ts';
import type { AttemptRecord } from '../../../messages/attempt-record.ts';
import type { Task } from '../../../runtime/tasks.ts';
import { showAttempts } from '../feed/attempts.ts';
import type { FeedContext } from '../plugin.ts';
import { maxDeliveriesOf } from './history.ts';

/** If more sends than this have ended since the last poll, the feed gets a sample. */
const SENDS_AT_ONCE = 200;

/** Each call of the returned function resolves with the number of sends that have ended since the last one, and with a sample of them. */
export function createSendsReader(context: FeedContext) {
  let since: SnapshotCursor | undefined;
  return async (scope: Scope): Promise<{ records: AttemptRecord[]; count: number }> => {
    const { cursor, count, latest } = await readEndedSends(context.pool, scope, since, SENDS_AT_ONCE);
    since = cursor;
    return { records: latest.map((send) => recordOf(send, context)), count };
  };
}

export function sendsInFeedTask(context: FeedContext): Task {
  const readSends = createSendsReader(context);
  return {
    name: 'sends in the feed',
    interval: 1_000,
    restFactor: 10,
    maxBackoff: 5_000,
    isIdle: context.isIdle,
    async runOnce() {
      const { records, count } = await readSends(EVERYTHING);
      if (records.length > 0) showAttempts(records, context, count);
    },
  };
}

/** The number of the attempt is that of the service's delivery. A redrive is a single attempt. */
function recordOf(send: EndedSend, { kinds, maxAttempts, showsFailures }: FeedContext): AttemptRecord {
  const { messageId, cycle, origin, error, retryAt } = send;
  const kind = origin === 'retry' ? kinds.get(send.kind) : undefined;
  return {
    message_id: messageId,
    kind: send.kind,
    cycle,
    processing: { processing_attempts: origin === 'retry' ? cycle + 1 : 1, processing_info: '' },
    max_attempts: kind ? maxDeliveriesOf(kind, maxAttempts) : 1,
    origin: { system: send.source },
    // If only successes are public, they must not reveal what has been a dead letter.
    title: (showsFailures ? send.title : null) ?? send.kind,
    processed_at: new Date(send.endedAt).toISOString(),
    outcome: error === null ? 'succeeded' : retryAt ? 'retrying' : 'dead',
    ...(error !== null && { error: { kind: 'transient', message: error } }),
    ...(retryAt && { next_attempt_at: new Date(retryAt).toISOString() }),
    consumer: '',
  };
}
