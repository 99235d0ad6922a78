// Lists and counts scheduled messages that are not due yet.
import { type Pool, rowsOf } from '../../pool.ts';
import { TOTALS_NOW } from '../totals.ts';
import { AFTER, LISTED_COLUMNS, type ListedMessage, microsecondsOf, type TimePlace, valuesOf } from './listed.ts';

/** SQL condition for a message that was scheduled for later and has not run yet. Must match the partial index `messages_deferred`. */
export const IS_DEFERRED = 'ingestion.is_deferred(m.lane, m.version, m.attempt, m.due_at, m.changed_at)';

const DEFERRED_TOTALS = `
  select kind, source, sum(messages) as messages from ${TOTALS_NOW} t
   where state = 'waiting' and reason = 'scheduled' group by kind, source having sum(messages) > 0`;

export interface ScheduledCount {
  kind: string;
  source: string;
  messages: number;
}

/** Starts from the totals and subtracts messages that are due but have not run yet, so only those rows are read. */
export const countScheduled = (pool: Pool): Promise<ScheduledCount[]> =>
  rowsOf(pool, {
    name: 'count_scheduled',
    text: `
      select t.kind, t.source, (t.messages - due.messages)::float8 as messages
        from (${DEFERRED_TOTALS}) t cross join lateral (
               select count(*) as messages from ingestion.messages m
                where ${IS_DEFERRED} and m.kind = t.kind and m.due_at <= now() and m.source = t.source) due
       where t.messages > due.messages order by t.kind, t.source`,
  });

export interface ScheduledMessage extends ListedMessage {
  lane: string;
  group: string;
  dueAt: Date;
  /** `dueAt` in microseconds, for the page cursor. */
  due: string;
}

/** Soonest first. Omit `kinds` to list all kinds. */
export const readScheduled = (
  pool: Pool,
  { kinds, limit, after }: { kinds: readonly string[] | undefined; limit: number; after: TimePlace | undefined },
): Promise<ScheduledMessage[]> =>
  rowsOf(
    pool,
    `with page as materialized (
       select n.* from (select distinct kind from (${DEFERRED_TOTALS}) t where $3::text[] is null or kind = any ($3)) k
        cross join lateral (
          select m.due_at, m.message_id from ingestion.messages m
           where ${IS_DEFERRED} and m.kind = k.kind and m.due_at > now() and (m.due_at, m.message_id) > ${AFTER}
           order by m.due_at, m.message_id limit $4) n
        order by n.due_at, n.message_id limit $4
     )
     select ${LISTED_COLUMNS}, m.lane, m.group_key as "group", p.due_at as "dueAt", ${microsecondsOf('p.due_at')} as due
       from page p join ingestion.messages m using (message_id) order by p.due_at, p.message_id`,
    [...valuesOf(after), kinds ?? null, limit],
  );
