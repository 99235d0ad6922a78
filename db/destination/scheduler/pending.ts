// Adds pending entries.
import type { Arrived } from '../../../messages/message.ts';
import { bulkOf, type Columns } from '../../bulk.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';

type Placed = Pick<Arrived, 'messageId' | 'placement'>;

/** Placement columns for bulk statements. Null for messages that do not use the scheduler. */
export const PLACEMENT: Columns<Pick<Arrived, 'placement'>> = {
  lane: ['text', ({ placement }) => placement?.lane],
  group_key: ['text', ({ placement }) => placement?.group],
  at: ['timestamptz', ({ placement }) => placement?.at?.getTime()],
  priority: ['int4', ({ placement }) => placement?.priority],
  debounce: ['json', ({ placement }) => placement?.debounce && JSON.stringify(placement.debounce)],
};

/** Derives a waiting message's `lane`, `group_key` and `due_at` from the `PLACEMENT` columns, which encode an empty key as null. */
export const PLACED_VALUES = `lane, case when lane is not null then coalesce(group_key, '') end, greatest(at, now())`;

/**
 * Returns SQL that adds a pending entry for each row with a lane, preserving order. `rows` must have `message_id` and the `PLACEMENT` columns.
 * Run the SQL in the same transaction that inserts the messages.
 */
export const pendingEntriesOf = (rows: string, sentAt = 'null::timestamptz'): string => `
  insert into ingestion.arrivals (lane, at, message_id, sent_at, stream, debounce_hash)
  select lane, entry_at, message_id, ${sentAt}, ingestion.stream_of(entry_at, group_key, priority, debounce), ingestion.debounce_hash(debounce)
    from ${rows}, lateral (
      select case when at > least(${sentAt}, now()) then ingestion.first_entry_at(at, debounce) else '-infinity' end as entry_at) e
   where lane is not null`;

const PENDING_ENTRIES = bulkOf<Placed>({
  message_id: ['uuid', ({ messageId }) => messageId],
  ...PLACEMENT,
  sent_at: ['timestamptz', ({ placement }) => placement?.sentAt],
});

/** Enqueues messages in the scheduler in list order, skipping those without a `placement`. Call this in the transaction that stores them. */
export async function addPendingEntries(client: PoolClient, messages: readonly Placed[]): Promise<void> {
  const placed = messages.filter(({ placement }) => placement);
  if (placed.length === 0) return;
  await client.query({
    name: 'add_pending_entries',
    text: pendingEntriesOf(PENDING_ENTRIES.unnest(), 'sent_at'),
    values: PENDING_ENTRIES.values(placed),
  });
}

/**
 * Notifies the scheduler that messages have changed. Any transaction that changes a message's state or due time without holding the lease
 * must call this afterward. Messages outside the scheduler are skipped.
 */
export async function lookAgain(client: Pool | PoolClient, messageIds: readonly string[]): Promise<void> {
  if (messageIds.length > 0) await client.query('select ingestion.look_again($1::uuid[])', [messageIds]);
}

/**
 * Tells the scheduler that a lane's intake queue is lagging. The queue has been read up to the time `reached`.
 * Scheduled messages that are due after that time must wait before joining an ordered group, or they could overtake messages that are still
 * in the queue. The report expires after `duration` ms. Resolves with the database time, in Unix milliseconds.
 */
export async function reportIntakeLag(pool: Pool, lane: string, duration: number, reached?: Date): Promise<number> {
  const [row] = await rowsOf<{ now: Date }>(
    pool,
    `update ingestion.lanes set intake_lags_until = now() + $2 * interval '1 ms', intake_reached = greatest(intake_reached, $3)
      where name = $1 returning now()`,
    [lane, duration, reached],
  );
  return row?.now.getTime() ?? 0;
}
