import { type Pool, rowsOf } from '../pool.ts';
import { askSource } from '../source/identity.ts';
import { withSettings } from './pages.ts';

/** Messages that applications have sent, oldest first. */
export interface Sent {
  n: string;
  messageId: string;
  kind: string;
  data: string;
}

/** Resolves with the number of the newest message, or undefined if the outbox is empty. */
export async function lastSent(pool: Pool): Promise<string | undefined> {
  const [row] = await askSource<{ last: string | null }>(pool, 'select max(n)::text as last from ingestion.outbox');
  return row?.last ?? undefined;
}

export const readOutbox = (pool: Pool, { limit, last }: { limit: number; last: string }): Promise<Sent[]> =>
  withSettings(pool, (client) =>
    rowsOf(
      client,
      `select n::text, message_id as "messageId", kind, data::text from ingestion.outbox where n <= $2 order by ingestion.outbox.n limit $1`,
      [limit, last],
    ),
  );

export async function confirmOutbox(pool: Pool, sent: readonly Sent[]): Promise<void> {
  // After a failover, another message may have the number of one that was lost.
  const text = `
    with gone as (delete from ingestion.outbox where n = any ($1::bigint[]) and message_id = any ($2::uuid[]) returning 1)
    update ingestion.outbox_sent set messages = messages + (select count(*) from gone)`;
  await withSettings(pool, (client) =>
    client.query(text, [sent.map(({ n }) => n), sent.map(({ messageId }) => messageId)]),
  );
}

export async function countOutbox(pool: Pool): Promise<{ rows: number; unpublished: number }> {
  const [row] = await askSource<{ sent: number; unsent: number }>(
    pool,
    `select messages::float8 as sent, (select count(*)::float8 from ingestion.outbox) as unsent from ingestion.outbox_sent`,
  );
  const { sent = 0, unsent = 0 } = row ?? {};
  return { rows: sent + unsent, unpublished: unsent };
}
