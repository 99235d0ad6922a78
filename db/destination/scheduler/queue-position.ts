import { type Pool, rowsOf } from '../../pool.ts';
import { BEHIND, blockerOf } from './blocked.ts';
import { IS_DEFERRED } from './scheduled.ts';

export const STATUSES = [
  'scheduled',
  'ready',
  'running',
  'retry',
  'waiting',
  'behind',
  'held',
  'blocked',
  'blocking',
] as const;

/** Explains why a message is waiting in the scheduler, or what it is blocking. */
export interface QueuePosition {
  lane: string;
  group: string;
  status: (typeof STATUSES)[number];
  /** The ID of the message at the head of the ordered group or the debounce key. Null if this message is first. */
  behind: string | null;
  /** How many messages this one is blocking. */
  waiting: number | null;
  /** The unavailable service, if the group is on hold. */
  service: string | null;
}

/** Resolves with undefined if the message is neither waiting in the scheduler nor blocking its group. */
export async function readQueuePosition(pool: Pool, messageId: string): Promise<QueuePosition | undefined> {
  const [position] = await rowsOf<QueuePosition>(pool, {
    name: 'read_queue_position',
    text: `
      select m.lane, m.group_key as "group", coalesce(first.message_id, earlier.message_id) as behind, g.held_for as service,
             case when m.state = 'dead' then 'blocking'
                  when h.lease is not null and not ingestion.is_ahead(h) then 'running'
                  when h.place is null and ${IS_DEFERRED} and m.due_at > now() then 'scheduled'
                  when ${blockerOf('m.message_id')} is not null then 'blocked'
                  when g.held_since is not null then 'held'
                  when coalesce(first.message_id, earlier.message_id) is not null then 'behind'
                  when m.due_at > now() then 'retry'
                  else 'ready' end as status,
             case when m.state = 'dead' then (select count(*)::int from ${BEHIND}) end as waiting
        from ingestion.messages m
        left join ingestion.line h on h.message_id = m.message_id
        left join ingestion.groups g on g.lane = m.lane and g.key = m.group_key
        left join lateral (
          select message_id from (
            (select message_id, place from ingestion.line where lane = h.lane and group_key = h.group_key and lease is not null limit 1)
            union all
            select message_id, place from ingestion.line where lane = h.lane and group_key = h.group_key and lease is null and place = g.head
          ) e where e.place < h.place and h.group_key <> ''
                and (select ordered or ingestion.is_schedule(h.group_key) from ingestion.lanes where name = h.lane)
          order by e.place limit 1) first on true
        left join lateral (
          select o.message_id from ingestion.debounced d join ingestion.debounced o on o.key = d.key and o.n < d.n
           where d.message_id = m.message_id order by o.n limit 1) earlier on true
       where m.message_id = $1::uuid and m.lane is not null and (m.state = 'waiting' or m.state = 'dead' and h.until = 'infinity')`,
    values: [messageId],
  });
  return position;
}
