// Counts the messages that rest in a wait, so that nothing mistakes them for retries or a backlog.
import { NOT_YET_DELAY } from '../../../messages/steps.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { BEHIND } from '../scheduler/blocked.ts';
import { TOTALS_NOW } from '../totals.ts';

/**
 * SQL condition for a message `m` whose step waits or sleeps. It matches the index `messages_by_phase`. Only the length of the delay
 * distinguishes this from `notYet`, so a very short wait counts as work in flight.
 */
export const IS_IN_WAIT = `
  ingestion.phase_of(m.state, m.reason, m.error_kind, m.attempt) collate "C" = 'begun' and coalesce(m.due_at, m.changed_at) > now()
  and m.due_at > m.changed_at + interval '${2 * NOT_YET_DELAY} ms'`;

/** SQL for these messages, and for the due ones behind them in an ordered group or a debounce key. Without waits, it reads no message. */
export const IN_WAITS = `
  with waiters as materialized (
    select m.*, h.group_key, h.place from (select distinct kind from ${TOTALS_NOW} t where state = 'waiting') k cross join lateral (
      select message_id, kind, source, due_at, lane collate "C", group_key <> '' as has_group, debounce is not null as has_key from ingestion.messages m
       where m.kind collate "C" = k.kind and ${IS_IN_WAIT} offset 0) m
      left join lateral (select * from ingestion.line where has_group and message_id = m.message_id limit 1) h on h.lease is null and h.until > now()
  ), behind as (
    select e.message_id, true as is_queued from waiters h cross join lateral (select e.message_id from ${BEHIND} offset 0) e
     where h.place is not null
     union
    select o.message_id, false from waiters w cross join lateral (
      select o.message_id from ingestion.debounced d join ingestion.debounced o on o.key = d.key and o.n > d.n
       where d.message_id = w.message_id offset 0) o where w.has_key
  )
  select message_id, kind, source, due_at, lane, false as is_behind, place is not null as is_queued from waiters
   union all
  select b.message_id, m.kind, m.source, m.due_at, m.lane, true, is_queued from behind b
   cross join lateral (select * from ingestion.messages where message_id = b.message_id limit 1) m where m.due_at <= now()`;

export interface WaitCount {
  lane: string | null;
  source: string;
  messages: number;
  /** Those among them that have a place in the scheduler's queue. */
  queued: number;
}

export const countInWaits = (pool: Pool): Promise<WaitCount[]> =>
  rowsOf(pool, {
    name: 'count_in_waits',
    text: `select lane, source, count(*)::int as messages, (count(*) filter (where is_queued))::int as queued from (${IN_WAITS}) w group by 1, 2`,
  });
