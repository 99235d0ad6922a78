// Elects a single consumer to read each queue. Uses a lease row because session locks do not work through a connection pooler.
import { hasRow, type Pool } from '../pool.ts';

interface QueueReader {
  source: string;
  /** A UUID. */
  reader: string;
}

/** Takes or renews the lease on a queue for `duration` ms. Resolves with false if another reader holds it. */
export const claimQueue = (pool: Pool, { source, reader }: QueueReader, duration: number): Promise<boolean> =>
  hasRow(
    pool,
    `insert into ingestion.queue_readers as q values ($1, $2, now() + $3 * interval '1 ms')
     on conflict (source) do update set reader = excluded.reader, until = excluded.until where q.reader = $2 or q.until < now()
     returning source`,
    [source, reader, duration],
  );

export async function releaseQueue(pool: Pool, { source, reader }: QueueReader): Promise<void> {
  await pool.query('delete from ingestion.queue_readers where source = $1 and reader = $2', [source, reader]);
}
