// Reads the recent retries of other programs' messages, to judge a letter or the service of a queue.
import { RETRY_GROUP } from '../../messages/placement.ts';
import type { Query } from '../../messages/steps.ts';
import { bulkOf } from '../../db/bulk.ts';
import { type Pool, queryOf, rowsOf } from '../../db/pool.ts';
import { IS_HELD } from '../../db/destination/scheduler/held.ts';
import { encodeQueue } from './sends.ts';
import { IS_GIVEN_BACK, routeIn } from './sent-back.ts';

/** An older rejection is not retried, so that a first start does not replay months. A send counts as recent for as long. In milliseconds. */
export const RECENT = 3_600_000;

export interface Lookalike {
  /** The index of the letter that it resembles. */
  nth: number;
  messageId: string;
  kind: string;
  cycle: number;
  /** Whether it was sent in this cycle, and we have not recognized a death since. */
  isOut: boolean;
  isOfOperator: boolean;
  /** Whether a letter of this kind with the same ID and the same body is waiting. */
  hasTwin: boolean;
}

type Sought = Record<'body' | 'id' | 'queueHash', string | undefined>;
const SOUGHT = bulkOf<Sought & { nth: number }>({
  nth: ['int4', ({ nth }) => nth],
  body_hash: ['uuid', ({ body }) => body],
  id_hash: ['uuid', ({ id }) => id],
  queue_hash: ['uuid', ({ queueHash }) => queueHash],
});

// Thousands of letters can have the same body, so each distinct one is looked up once, and only the best of each sort is returned.
const LOOKALIKES = `
  select unnest(i.nths) as nth, found.*
    from (select array_agg(nth) as nths, body_hash, id_hash, queue_hash from ${SOUGHT.unnest()} group by 2, 3, 4) i cross join lateral (
      select distinct on (m.kind, "isOut") m.message_id as "messageId", m.kind, m.cycle, m.operation is not null as "isOfOperator",
             m.cycle = s.cycle and m.state in ('waiting', 'stored') as "isOut",
             bool_or(m.state = 'waiting' and s.id_hash = i.id_hash and s.body_hash = coalesce(i.body_hash, s.body_hash)) over (partition by m.kind) is true as "hasTwin"
        from (select * from (
                select * from ingestion.sent_letters where body_hash = i.body_hash and queue_hash = i.queue_hash
                 union all select * from ingestion.sent_letters where id_hash = i.id_hash and queue_hash = i.queue_hash) s
               order by (retried_at > now() - interval '${RECENT} ms') is true desc, cycle desc limit 500) s
       cross join lateral (select * from ingestion.messages where message_id = s.message_id limit 1) m
       where (m.state = 'waiting' or m.changed_at > now() - interval '${RECENT} ms') and not ${IS_GIVEN_BACK}
       order by m.kind, "isOut", "isOfOperator" desc, m.cycle desc, s.came_back nulls first) found`;

/** Finds the recent letters of the same queue that have the body or the ID of one of these. */
export const readLookalikes = (query: Query, letters: readonly Sought[]): Promise<Lookalike[]> =>
  query(LOOKALIKES, SOUGHT.values(letters.map((letter, nth) => ({ ...letter, nth }))));

/** Counts the letters of a queue that were retried lately. `idleFor` is the time since the last retry, in milliseconds. */
export type RetryCounts = Record<'sent' | 'failed' | 'survived' | 'idleFor', number>;

const RETRY_COUNTS = `
  select count(*)::int as sent, count(*) filter (where has_failed)::int as failed, count(*) filter (where has_survived)::int as survived,
         coalesce(date_part('epoch', now() - max(started_at)) * 1000, 'infinity') as "idleFor"
    from (select distinct on (message_id) started_at, s.state = 'died_again' or seems_republished as has_failed,
                 seems_republished is null and (s.state = 'not_seen_again'
                   or s.state = 'watching' and delivered_at + $4::float8 * interval '1 ms' <= w.read_until) as has_survived
            from ingestion.letter_sends s left join ingestion.watermarks w on w.kind = s.kind collate "default" and w.queue = dead_letter_queue collate "default"
           where s.kind = $1 and s.queue = $2 and origin = 'retry' and s.state <> 'not_sent'
             and coalesce(delivered_at, started_at) > now() - $3::float8 * interval '1 ms'
           order by message_id, cycle desc) last_retries`;

/**
 * Judges each letter by its last retry within `window` milliseconds. A retry has survived if its watch has ended, or if the watermark is
 * `grace` milliseconds past its delivery.
 */
export async function countRetries(
  query: Query,
  { kind, queue }: { kind: string; queue: string },
  { window, grace }: { window: number; grace: number },
): Promise<RetryCounts> {
  const [counts] = await query<RetryCounts>(RETRY_COUNTS, [kind, encodeQueue(queue), window, grace]);
  return counts as RetryCounts;
}

export type RetriedQueue = RetryCounts & {
  kind: string;
  queue: string;
  /** Whether letters that have failed their retry are waiting for another one. */
  hasWaiting: boolean;
  /** Whether it has had first retries for ten delays without a gap, although none of them has come back. */
  isEndless: boolean;
};

const QUEUES = `
  with recursive queues (queue_hash) as (
    select '00000000-0000-0000-0000-000000000000'::uuid
     union all
    select (select queue_hash from ingestion.sent_letters where queue_hash > q.queue_hash and retried_at is not null order by 1 limit 1)
      from queues q where queue_hash is not null
  )
  select m.kind, last.route, latest.has_waiting as "hasWaiting",
         latest.are_first and (select bool_and(exists (
           select from ingestion.sent_letters
            where queue_hash = q.queue_hash and retried_at between now() - (n + 1) * gap and now() - n * gap)) from generate_series(0, 4) n) as "isEndless"
    from queues q
   cross join lateral (select * from ingestion.sent_letters
                        where queue_hash = q.queue_hash and retried_at > now() - interval '${RECENT} ms' order by retried_at desc limit 1) last
   cross join lateral (select kind, greatest(2 * (last.retried_at - first_seen_at), '12 s') as gap
                         from ingestion.messages where message_id = last.message_id limit 1) m
   cross join lateral (
     select count(*) >= 10 and bool_and(cycle = 1 and came_back is null) as are_first,
            bool_or(came_back and (select state = 'waiting' from ingestion.messages where message_id = s.message_id)) is true as has_waiting
       from (select * from ingestion.sent_letters where queue_hash = q.queue_hash and retried_at is not null order by retried_at desc limit 200) s) latest`;

/** Lists the queues that have recently had retries. */
export async function readRetriedQueues(pool: Pool, window: number, grace: number): Promise<RetriedQueue[]> {
  const rows = await rowsOf<Omit<RetriedQueue, 'queue' | keyof RetryCounts> & { route: Buffer }>(pool, QUEUES);
  const queues: RetriedQueue[] = [];
  for (const { route, ...row } of rows) {
    const retried = { ...row, queue: routeIn(route).queue };
    queues.push({ ...retried, ...(await countRetries(queryOf(pool), retried, { window, grace })) });
  }
  return queues;
}

export interface WaitingRetries {
  lane: string;
  queue: string;
  waitsFor: string;
  since: Date;
}

/** Lists the queues whose retries have been held back for several probes. The brake lets each probe pass, so only hazards do that. */
export const readWaitingRetries = (pool: Pool): Promise<WaitingRetries[]> =>
  rowsOf(
    pool,
    `select g.lane, substr(g.key, length($1) + 1) as queue, g.held_for as "waitsFor", g.held_since as since
       from ingestion.lanes l join ingestion.groups g on g.lane = l.name collate "C"
      where ${IS_HELD} and g.failed_probes >= 2 and starts_with(g.key, $1) order by 1, 2`,
    [RETRY_GROUP],
  );
