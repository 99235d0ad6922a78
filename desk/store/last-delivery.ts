// Finds out when a service has last received one of our letters.
import { type Pool, rowsOf } from '../../db/pool.ts';
import { encodeQueue } from './queues.ts';

/** Resolves with the milliseconds since one of these queues last delivered a letter of ours. It reads all sends. */
export async function readTimeSinceDelivery(pool: Pool, kinds: readonly string[], queues: readonly string[]) {
  const [row] = await rowsOf<{ age: number | null }>(
    pool,
    `select date_part('epoch', now() - max(coalesce(delivered_at, sent_at))) * 1000 as age from ingestion.letter_sends
      where queue = any (array(select id from ingestion.queues where kind = any ($1::text[]) and name = any ($2::text[])))`,
    [kinds, queues.map(encodeQueue)],
  );
  return row?.age ?? Infinity;
}
