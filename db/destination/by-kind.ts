// Per-kind message counts for the overview. Kind names are returned as stored, without resolving aliases.
import type { MessageState } from '../../messages/message.ts';
import { type Pool, rowsOf } from '../pool.ts';
import type { Death } from './dead-letters/dead-letters.ts';
import { IS_WATCHED } from './dead-letters/letters-sql.ts';
import { TOTALS_NOW } from './totals.ts';
import { IS_RUNNING_JOB } from './scheduler/jobs.ts';
import { IS_DEFERRED } from './scheduler/scheduled.ts';
import { SEND_IN_SOURCE } from '../../messages/outgoing.ts';
import { IN_WAITS } from './waits/counts.ts';

export interface StateCount {
  kind: string;
  source: string;
  state: MessageState;
  messages: number;
  /** Those among them that debouncing has replaced. */
  replaced: number;
}

export const countStates = (pool: Pool): Promise<StateCount[]> =>
  rowsOf(pool, {
    name: 'count_states',
    text: `
      select kind, source, state, sum(messages)::float8 as messages, coalesce(sum(messages) filter (where reason = 'replaced'), 0)::float8 as replaced
        from ${TOTALS_NOW} t group by 1, 2, 3 having sum(messages) > 0`,
  });

/** Each waiting message falls into exactly one of the first five counts. */
export interface WaitingCount {
  kind: string;
  due: number;
  retries: number;
  scheduled: number;
  blocked: number;
  /** The messages whose step waits or sleeps, and those behind them. */
  inWaits: number;
  /** The messages whose last attempt has failed, even if the next one is due or running. */
  failed: number;
  /** The due messages for which the broker may hold a ticket or a wake-up. */
  announced: number;
  /** The earliest due time among the messages that are due, except for blocked ones, running jobs, and those behind another of their debounce key. */
  dueSince: Date | null;
}

/** Reads only the messages that are due, have failed or are in a wait, and derives the other counts from the totals. */
export const countWaiting = (pool: Pool): Promise<WaitingCount[]> =>
  rowsOf(pool, {
    name: 'count_waiting_by_kind',
    text: `
      with in_waits as materialized (${IN_WAITS})
      select kind, sum(due)::float8 as due, sum(retries)::float8 as retries, sum(scheduled)::float8 as scheduled, sum(in_waits)::float8 as "inWaits",
             sum(blocked)::float8 as blocked, min(due_since) as "dueSince", sum(announced)::float8 as announced,
             (select count(*)::float8 from ingestion.messages m
               where m.kind collate "C" = parts.kind and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = 'retrying') as failed
        from (select kind, 0 as announced, 0 as due, 0 as blocked, case when reason is null then messages else 0 end as retries,
                     case when reason is null then 0 else messages end as scheduled, null::timestamptz as due_since, 0 as in_waits
                from ${TOTALS_NOW} t where state = 'waiting'
              union all
              select kind, 0, 0, 0, -count(*), 0, null, count(*) from in_waits where not is_behind group by kind
              union all
              select kind, count(*) filter (where source <> '${SEND_IN_SOURCE}' and died_in is null and not is_in_wait),
                     count(*) filter (where not is_blocked and not is_in_wait), count(*) filter (where is_blocked and not is_in_wait),
                     -count(*) filter (where not is_deferred), -count(*) filter (where is_deferred),
                     min(due_at) filter (where not is_blocked and not is_behind and not is_in_wait
                                           and message_id not in (select message_id from ingestion.line e where ${IS_RUNNING_JOB})),
                     count(*) filter (where is_in_wait)
                from (select m.message_id, m.kind, m.source, m.due_at, m.died_in, ${IS_DEFERRED} as is_deferred, w.message_id is not null as is_in_wait,
                             m.debounce is not null and exists (
                               select from ingestion.debounced d join ingestion.debounced o on o.key = d.key and o.n < d.n
                                where d.message_id = m.message_id) as is_behind,
                             m.lane is not null and m.group_key <> '' and exists (
                               select from ingestion.groups g
                                where g.lane = m.lane collate "C" and g.key = m.group_key and g.ready_at = 'infinity') as is_blocked
                        from (select * from ingestion.messages m where due_at <= now() and not ${IS_WATCHED}) m
                        -- A full join cannot become a nested loop, however wrong the estimates are.
                        full join (select message_id from in_waits where is_behind) w on w.message_id = m.message_id offset 0) m
               group by kind) parts
       group by kind`,
  });

export interface RunningCount {
  kind: string;
  running: number;
  /** Those among them whose previous attempt has failed. */
  failed: number;
  /** The first attempts from the broker among them. */
  withoutRow: number;
}

export const countRunning = (pool: Pool): Promise<RunningCount[]> =>
  rowsOf(pool, {
    name: 'count_running',
    text: `
      select j.kind, count(*)::int as running, count(error)::int as failed, (count(*) - count(due_at))::int as "withoutRow"
        from ingestion.running r cross join lateral (select * from ingestion.jobs where id = r.message_id limit 1) j
       where j.state = 'running' group by 1`,
  });

type TopCause = Pick<Death, 'reason' | 'errorKind' | 'errorMessage'> & {
  kind: string;
  causeKey: string;
  letters: number;
};

/** Reads each kind's most common dead-letter cause, with an example. `kinds` maps each stored name, which may be an alias, to the current name. */
export const readTopCauses = (pool: Pool, kinds: ReadonlyMap<string, string>): Promise<TopCause[]> =>
  rowsOf(pool, {
    name: 'read_top_causes',
    text: `
      select c.kind, c.cause_key as "causeKey", c.letters, m.reason, m.error_kind as "errorKind", m.error_message as "errorMessage"
        from (select distinct on (kind) * from (
                select $1::jsonb ->> kind as kind, cause_key, sum(messages)::float8 as letters from ${TOTALS_NOW} t
                 where state = 'dead' and $1::jsonb ? kind group by 1, 2 having sum(messages) > 0) counted
               order by kind, letters desc, cause_key) c
       cross join lateral (select * from ingestion.messages
                            where cause_key = c.cause_key and state = 'dead' and died_at is not null order by died_at desc limit 1) m`,
    values: [JSON.stringify(Object.fromEntries(kinds))],
  });
