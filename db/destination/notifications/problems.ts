// Reads dead-letter data for notifications, and tracks which problems have been reported to each channel.
import type { ForeignDeath } from '../../../messages/foreign-death.ts';
import type { DeadLetterReason } from '../../../messages/message.ts';
import { type Pool, type PoolClient, rowsOf, takesLock } from '../../pool.ts';
import { countByQueue, type LetterGroup } from '../dead-letters/dead-letters.ts';
import { HAS_FATE } from '../dead-letters/fates.ts';
import { IS_KNOWN, KNOWN_LETTERS } from '../dead-letters/known.ts';
import { totalsOfQueues } from '../dead-letters/letters-sql.ts';
import { AWAITING_OPERATION } from '../dead-letters/retrying.ts';
import { EVERYTHING } from '../dead-letters/scope.ts';
import { TOTALS_NOW } from '../totals.ts';

/** A channel is deleted once it has been missing from every web process's config for this long. */
const ABANDONED_AFTER = '7 days';

interface Check {
  /** The database time, in epoch milliseconds. */
  now: number;
  isFirst: boolean;
  /** The number of pending notifications. */
  waiting: number;
}

/**
 * Starts a check for problems to report on a channel, holding a lock until the transaction ends. Resolves with undefined if another process has the
 * lock, or the last check was less than `interval` ms ago.
 */
export async function beginCheck(client: PoolClient, channel: string, interval: number): Promise<Check | undefined> {
  if (!(await takesLock(client, `order-ingestion notify ${channel}`))) return undefined;
  const [check] = await rowsOf<Check & { isDue: boolean }>(
    client,
    `select floor(date_part('epoch', clock_timestamp()) * 1000) as now, c.name is null as "isFirst",
            (c.looked_at between clock_timestamp() - $2 * interval '1 ms' and clock_timestamp()) is not true as "isDue",
            (select count(*)::int from ingestion.notifications where channel = $1) as waiting
       from (select) one left join ingestion.notification_channels c on c.name = $1`,
    [channel, interval],
  );
  return check?.isDue ? check : undefined;
}

export async function readTracked<State>(client: PoolClient, channel: string): Promise<State[]> {
  const text = 'select state from ingestion.notified_troubles where channel = $1';
  return (await rowsOf<{ state: State }>(client, text, [channel])).map(({ state }) => state);
}

interface CheckResult {
  deathsUntil?: string;
  changed?: readonly { problem: { key: string } }[];
  removed?: readonly string[];
  notifications?: readonly object[];
}

/** Atomically saves the new states and the resulting notifications. */
export async function endCheck(
  client: PoolClient,
  channel: string,
  { deathsUntil, changed = [], removed = [], notifications = [] }: CheckResult,
): Promise<void> {
  await client.query(
    `with checked as (
       insert into ingestion.notification_channels as c (name, deaths_until) values ($1, $2)
       on conflict (name) do update set looked_at = now(), deaths_until = coalesce(excluded.deaths_until, c.deaths_until)
     ), changed as (
       insert into ingestion.notified_troubles
       select $1, state -> 'problem' ->> 'key', state from jsonb_array_elements($3) as t (state)
       on conflict (channel, key) do update set state = excluded.state
     ), removed as (
       delete from ingestion.notified_troubles where channel = $1 and key = any ($4::text[])
     )
     insert into ingestion.notifications (channel, content)
     select $1, content from jsonb_array_elements($5) with ordinality as n (content, nth) order by nth`,
    [channel, deathsUntil, JSON.stringify(changed), removed, JSON.stringify(notifications)],
  );
}

export async function deleteAbandonedChannels(pool: Pool, configured: readonly string[]): Promise<void> {
  await pool.query(
    `delete from ingestion.notification_channels where name <> all ($1::text[]) and looked_at < now() - interval '${ABANDONED_AFTER}'`,
    [configured],
  );
}

export interface CauseCount {
  /** Null for the catch-all entry, which sums the causes that are not tracked individually. */
  causeKey: string | null;
  /** How many causes this entry covers. */
  causes: number;
  reason: DeadLetterReason | null;
  kinds: { kind: string; count: number }[];
  /** New dead letters since the channel's last check. May miss any that were committed out of order. */
  recent: number;
  /** The letters that a redrive had taken at the last check, and has since returned without another death. They are not in `recent`. */
  returned: number;
}

/** Soft limit on individually tracked causes per channel. The most frequent causes are tracked even beyond it. */
const MAX_CAUSES = 1_000;
const LARGEST = 20;
/** Maximum number of recent dead letters to read. The rest are still included in the totals. */
const MAX_RECENT = 100_000;

interface CauseFilter {
  kinds: readonly string[] | undefined;
  queues: readonly string[] | undefined;
  /** The causes that the channel already tracks. */
  tracked: readonly string[];
}

/**
 * Counts dead letters by cause, in one consistent read. To stay cheap, it reads only the totals and the dead letters added since the last
 * check. The totals have no queues, so it counts the letters of `queues` in an index instead. Known letters do not count, and
 * neither do retrying ones that are only dead until their operation takes them.
 */
export async function countCauses(
  client: PoolClient,
  channel: string,
  { kinds, queues, tracked }: CauseFilter,
): Promise<{ counts: CauseCount[]; deathsUntil: string }> {
  const totals = queues ? totalsOfQueues('$4') : TOTALS_NOW;
  const isInQueues = '($4::text[] is null or died_in = any ($4))';
  const [row] = await rowsOf<{ counts: CauseCount[]; deathsUntil: string }>(
    client,
    `with latest as (
       select least(coalesce(max(died_at), '-infinity'), now()) as at from ingestion.messages where died_at is not null
     ), returned as materialized (
       select m.message_id, m.cause_key, m.kind, m.state, a.at <= c.looked_at as was_taken
         from ingestion.notification_channels c join ingestion.letter_sends s on ${HAS_FATE} and s.ended_at > c.looked_at
              join ingestion.acts a on a.operation = s.operation and a.message_id = s.message_id
              join ingestion.messages m on m.message_id = s.message_id and m.cycle = s.cycle where c.name = $1 and ${isInQueues} and not ${IS_KNOWN}
     ), awaiting as materialized (
       select message_id, cause_key, kind, state from ${AWAITING_OPERATION} m where ${isInQueues} and not ${IS_KNOWN}
     ), recent as (
       select cause_key, kind, state from ingestion.messages m
        where died_at > (select deaths_until from ingestion.notification_channels where name = $1) and died_at <= (table latest)
          and ${isInQueues} and not exists (select from returned r where r.message_id = m.message_id) and not ${IS_KNOWN}
          and message_id not in (select message_id from awaiting)
        order by died_at desc limit ${MAX_RECENT}
     ), counted as (
       select cause_key, kind, max(reason) as reason, sum(messages) as letters, sum(recent) as recent, sum(returned) as returned
         from (select cause_key, kind, state, reason, messages, 0 as recent, 0 as returned from ${totals} t
               union all select cause_key, kind, state, null, -1, 0, 0 from ${KNOWN_LETTERS} k where ${isInQueues}
               union all select cause_key, kind, state, null, -1, 0, 0 from awaiting
               union all select cause_key, kind, state, null, 0, 1, 0 from recent
               union all select cause_key, kind, state, null, 0, 0, 1 from returned where was_taken) t
        where state = 'dead' and cause_key is not null and ($2::text[] is null or kind = any ($2)) group by 1, 2 having sum(messages) > 0
     ), sized as (
       select *, cause_key = any ($3::uuid[]) as is_tracked, sum(letters) over (partition by cause_key) as size from counted
     ), chosen as (
       select *, case when is_tracked or dense_rank() over (order by size desc, cause_key) <= ${LARGEST}
                        or dense_rank() over (order by is_tracked, size desc, cause_key) <= ${MAX_CAUSES} - cardinality($3)
                      then cause_key end as own_key
         from sized
     ), summed as (
       select own_key, kind, max(reason) as reason, sum(letters) as letters, sum(recent) as recent, sum(returned) as returned
         from chosen group by 1, 2
     )
     select (table latest)::text as "deathsUntil", coalesce(json_agg(c), '[]') as counts
       from (select own_key as "causeKey", case when own_key is not null then max(reason) end as reason, sum(recent) as recent,
                    sum(returned) as returned,
                    case when own_key is null then (select count(distinct cause_key) from chosen where own_key is null) else 1 end as causes,
                    json_agg(json_build_object('kind', kind, 'count', letters)) as kinds
               from summed group by own_key) c`,
    [channel, kinds, tracked, queues],
  );
  return row ?? { counts: [], deathsUntil: '-infinity' };
}

export interface Example {
  messageId: string;
  kind: string;
  title: string | null;
  reason: DeadLetterReason;
  errorKind: string;
  errorMessage: string;
  /** Only set for the letters of other programs. `queues` counts all that have this cause. */
  death?: ForeignDeath['death'] | null;
  queues?: LetterGroup['queues'];
}

/** Dead letters are indexed by cause but not by kind, so a search for a kind scans only this many of a cause's newest and oldest ones. */
const MAX_SEARCHED = 10_000;

/** Finds a dead letter with this cause and one of these kinds, preferring the newest, and never a known one. `queues` limits the search and the counts. */
export async function findExample(
  pool: Pool,
  causeKey: string,
  kinds: readonly string[],
  queues?: readonly string[],
): Promise<Example | undefined> {
  const end = (sort: 'asc' | 'desc') => `
    (select * from ingestion.messages m where cause_key = $1 and state = 'dead' and died_at is not null and not ${IS_KNOWN}
        and ($3::text[] is null or died_in = any ($3)) order by died_at ${sort} limit ${MAX_SEARCHED})`;
  const text = `
    select message_id as "messageId", kind, title, reason, error_kind as "errorKind", error_message as "errorMessage", died_of as death
      from (${end('desc')} union all ${end('asc')}) m where kind = any ($2::text[]) limit 1`;
  const [example] = await rowsOf<Example>(pool, text, [causeKey, kinds, queues]);
  if (!example?.death) return example;
  const counts = await countByQueue(pool, [causeKey], {
    scope: queues ?? EVERYTHING,
    filter: { state: 'dead', kinds, known: false },
  });
  return { ...example, queues: counts.get(causeKey) };
}
