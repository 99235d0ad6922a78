// Some frameworks reject every failed attempt, also while they retry a copy. Such a rejection is a dead letter until the next attempt arrives.
import { bulkOf } from '../../db/bulk.ts';
import { type PoolClient, rowsOf } from '../../db/pool.ts';
import { change, ID } from '../../db/destination/messages/change.ts';
import { discardCopy } from '../../db/destination/messages/letter-transitions.ts';

export interface FailedAttempt {
  messageId: string;
  messageHash: string;
  retries: number;
}

const ATTEMPTS = bulkOf<FailedAttempt>({
  ...ID,
  message_hash: ['uuid', ({ messageHash }) => messageHash],
  retries: ['int4', ({ retries }) => retries],
});

const ranked = (condition: string) => `(
  select message_id, message_hash, retries, row_number() over (partition by message_hash, retries order by message_id desc) as rank
    from ingestion.letter_attempts where message_hash = any ($1::uuid[]) and ${condition})`;

// Identical messages share their hash, so each attempt follows exactly one other. The IDs are ordered by time, and the newest pair up first.
const PAIR = `
  with pairs as materialized (
    select earlier.message_id as earlier, later.message_id as later from ${ranked('not has_next')} earlier
      join ${ranked('not has_previous and retries > 0')} later using (message_hash, rank) where later.retries - 1 = earlier.retries
  ), paired as (
    update ingestion.letter_attempts
       set has_next = has_next or message_id in (select earlier from pairs), has_previous = has_previous or message_id in (select later from pairs)
     where message_id = any (array(select earlier from pairs union select later from pairs))
  )
  select earlier as "messageId" from pairs`;

/** Records attempts in the transaction that inserts their letters, and discards the letters that another attempt has followed. */
export async function noteAttempts(client: PoolClient, attempts: readonly FailedAttempt[]): Promise<void> {
  if (attempts.length === 0) return;
  // Two consumers that store consecutive attempts at once would not see each other's rows.
  await client.query(`select pg_advisory_xact_lock(hashtextextended('ingestion.letter_attempts', 0))`);
  await client.query(
    `insert into ingestion.letter_attempts (${ATTEMPTS.names}) select * from ${ATTEMPTS.unnest()} on conflict do nothing`,
    ATTEMPTS.values(attempts),
  );
  const hashes = attempts.map(({ messageHash }) => messageHash);
  await change(client, discardCopy, await rowsOf<{ messageId: string }>(client, PAIR, [hashes]));
}
