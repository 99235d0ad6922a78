// Leases each channel's notifications one at a time, in order.
import type pg from 'pg';
import { type Pool, rowsOf } from '../../pool.ts';

export interface Leased<Content> {
  channel: string;
  lease: string;
  /** Consecutive failed posts to this channel. */
  failures: number;
  id: string;
  createdAt: Date;
  content: Content;
  rejections: number;
}

/** Leases the oldest notification for `duration` ms. Resolves with undefined if nothing is ready to post. */
export async function leaseNotification<Content>(
  pool: Pool,
  channel: string,
  duration: number,
): Promise<Leased<Content> | undefined> {
  // Compare-and-swap on `lease`, so we cannot lease a notification that another process has just delivered.
  const [leased] = await rowsOf<Leased<Content>>(
    pool,
    `update ingestion.notification_channels c set lease = gen_random_uuid(), not_before = now() + $2 * interval '1 ms'
       from (select *, (select lease from ingestion.notification_channels where name = $1) as seen_lease
               from ingestion.notifications where channel = $1 order by place limit 1) n
      where c.name = $1 and c.not_before <= now() and c.lease is not distinct from n.seen_lease
     returning c.name as channel, c.lease, c.failures, n.id, n.created_at as "createdAt", n.content, n.rejections`,
    [channel, duration],
  );
  return leased;
}

export interface Release {
  /** Whether to remove the notification from the outbox. */
  isDone: boolean;
  isRejected: boolean;
  /** Why the post failed, or undefined on success. */
  problem: string | undefined;
  /** Milliseconds until any process may post to the channel again. */
  wait: number;
}

/** Records the result of a post. Leaves the channel untouched if another process has taken over the lease. */
export async function releaseNotification(
  pool: Pool,
  { channel, lease, id }: Leased<unknown>,
  { isDone, isRejected, problem, wait }: Release,
): Promise<void> {
  await pool.query(
    `with done as (delete from ingestion.notifications where id = $3 and $4),
          rejected as (update ingestion.notifications set rejections = rejections + 1 where id = $3 and $5 and not $4)
     update ingestion.notification_channels
        set lease = gen_random_uuid(), not_before = now() + $7 * interval '1 ms', problem = $6::text,
            failures = case when $6::text is null then 0 else failures + 1 end
      where name = $1 and lease = $2`,
    [channel, lease, id, isDone, isRejected, problem, wait],
  );
}

interface ChannelState {
  name: string;
  problem: string | null;
  waiting: number;
  /** Age of the oldest pending notification in seconds, or 0 if there is none. */
  oldest: number;
}

export const readChannels = (client: Pool | pg.ClientBase): Promise<ChannelState[]> =>
  rowsOf(
    client,
    `select c.name, c.problem, count(n.id)::int as waiting, coalesce(date_part('epoch', now() - min(n.created_at)), 0) as oldest
       from ingestion.notification_channels c left join ingestion.notifications n on n.channel = c.name
      group by c.name`,
  );
