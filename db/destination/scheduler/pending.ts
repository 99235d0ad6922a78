// How messages enter the scheduler. Senders only append to table `arrivals`, so they never wait for the lock of a lane.
import type { Arrived } from '../../../messages/message.ts';
import { bulkOf, type Columns } from '../../bulk.ts';
import type { Pool, PoolClient } from '../../pool.ts';

type Placed = Pick<Arrived, 'messageId' | 'placement'>;

/** The columns of a placement in a bulk of messages. They are null for messages that do not use the scheduler. */
export const PLACEMENT: Columns<Pick<Arrived, 'placement'>> = {
  lane: ['text', ({ placement }) => placement?.lane],
  group_key: ['text', ({ placement }) => placement?.group],
  at: ['timestamptz', ({ placement }) => placement?.at?.getTime()],
};

/** Computes `lane`, `group_key` and `due_at` of a waiting message from the columns of `PLACEMENT`, where an empty key arrives as null. */
export const PLACED_VALUES = `lane, case when lane is not null then coalesce(group_key, '') end, greatest(at, now())`;

/**
 * Returns SQL that adds a pending entry for each row of `rows` that has a lane, in the order of these rows. They need the columns `message_id`,
 * `lane` and `at`. Run it in the transaction that inserts their messages.
 */
export const pendingEntriesOf = (rows: string, sentAt = 'null::timestamptz'): string => `
  insert into ingestion.arrivals (lane, at, message_id, sent_at)
  select lane, case when at > least(${sentAt}, now()) then at else '-infinity' end, message_id, ${sentAt}
    from ${rows} where lane is not null`;

const PENDING_ENTRIES = bulkOf<Placed>({
  message_id: ['uuid', ({ messageId }) => messageId],
  ...PLACEMENT,
  sent_at: ['timestamptz', ({ placement }) => placement?.sentAt],
});

/** Adds the pending entries of messages that this transaction has placed, in the order of the list. It runs no statement if none has a placement. */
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
 * Notifies the scheduler of changed messages. Call it in every transaction that changes their state or due time without holding their lease,
 * after the change. Messages outside the scheduler are skipped.
 */
export async function lookAgain(client: Pool | PoolClient, messageIds: readonly string[]): Promise<void> {
  if (messageIds.length > 0) await client.query('select ingestion.look_again($1::uuid[])', [messageIds]);
}

/**
 * Reports that the intake queue of a lane has only `reached` messages sent at that time. For the next `duration` ms, scheduled messages that
 * became due later stay out of their ordered groups.
 */
export async function reportIntakeLag(pool: Pool, lane: string, duration: number, reached?: Date): Promise<void> {
  await pool.query(
    `update ingestion.lanes set intake_lags_until = now() + $2 * interval '1 ms', intake_reached = greatest(intake_reached, $3) where name = $1`,
    [lane, duration, reached],
  );
}
