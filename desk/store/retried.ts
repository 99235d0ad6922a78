// Reads the recent retries to a queue, from which the brake and `status` judge its service.
import { isKnown } from '../../db/destination/dead-letters/known.ts';
import { IS_UNSENT, NO_OPERATION, OPERATION } from '../../db/destination/dead-letters/letters-sql.ts';
import { type Database, rowsOf } from '../../db/pool.ts';
import { SINCE_RECENT } from './lookalikes.ts';
import { decodeQueue } from './queues.ts';

/** Counts the letters of a queue that were retried lately. `idleFor` is the time since the last retry, in milliseconds. */
export type RetryCounts = Record<'sent' | 'failed' | 'survived' | 'idleFor', number>;

/** Together with `TIME`, this condition uses the index `letter_sends_of_retries`. */
const IS_RETRY = `origin = 'retry' and started_at is not null and state <> 'not_sent'`;
const TIME = 'coalesce(delivered_at, started_at)';

const RETRY_COUNTS = `
  select count(*)::int as sent, count(*) filter (where has_failed)::int as failed, count(*) filter (where has_survived)::int as survived,
         coalesce(date_part('epoch', now() - max(started_at)) * 1000, 'infinity') as "idleFor"
    from (select distinct on (message_id) started_at, state = 'died_again' or seems_republished as has_failed,
                 seems_republished is null and (state = 'not_seen_again'
                   or state = 'watching' and delivered_at + $3::float8 * interval '1 ms' <= q.read_until) as has_survived
            from ingestion.letter_sends s left join ingestion.queues q on q.id = s.dead_letter_queue
           where queue = $1 and ${IS_RETRY} and ${TIME} > now() - $2::float8 * interval '1 ms' and not ($4 and ${isKnown('s.message_id')})
           order by message_id, cycle desc) last_retries`;

/**
 * Judges each letter by its last retry within `window` milliseconds. A retry has survived if its watch has ended, or if the watermark is
 * `grace` milliseconds past its delivery. Known letters load a service like any others, so only `status` passes `skipsKnown`.
 */
export async function countRetries(
  database: Database,
  queueId: number,
  { window, grace, skipsKnown = false }: { window: number; grace: number; skipsKnown?: boolean },
): Promise<RetryCounts> {
  const [counts] = await rowsOf<RetryCounts>(database, RETRY_COUNTS, [queueId, window, grace, skipsKnown]);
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

const retriesOfQueue = `ingestion.letter_sends r where queue = q.id and ${IS_RETRY} and not ${isKnown('r.message_id')}`;

const QUEUES = `
  select q.id, q.kind, q.name as queue, latest.has_waiting as "hasWaiting",
         latest.are_first and (select bool_and(exists (
           select from ${retriesOfQueue} and ${TIME} between now() - (n + 1) * gap and now() - n * gap)) from generate_series(0, 4) n) as "isEndless"
    from ingestion.queues q
   cross join lateral (select * from ${retriesOfQueue} and ${TIME} > ${SINCE_RECENT} order by ${TIME} desc limit 1) last
   cross join lateral (
     select greatest(2 * (last.started_at - first_seen_at), '12 s') as gap from ingestion.messages where message_id = last.message_id limit 1) m
   cross join lateral (
     select count(*) >= 10 and bool_and(cycle = 1 and not came_back) as are_first,
            bool_or(came_back and (select state = 'waiting' from ingestion.messages where message_id = s.message_id)) is true as has_waiting
       from (select message_id, cycle, state = 'died_again' or seems_republished is true as came_back
               from ${retriesOfQueue} order by ${TIME} desc limit 200) s) latest`;

/** Lists the queues that have recently had retries. The retries of known letters do not count. */
export async function readRetriedQueues(database: Database, window: number, grace: number): Promise<RetriedQueue[]> {
  const rows = await rowsOf<Omit<RetriedQueue, keyof RetryCounts> & { id: number }>(database, QUEUES);
  const queues: RetriedQueue[] = [];
  for (const { id, ...row } of rows)
    queues.push({
      ...row,
      queue: decodeQueue(row.queue),
      ...(await countRetries(database, id, { window, grace, skipsKnown: true })),
    });
  return queues;
}

export interface DelayedRetries {
  kind: string;
  /** The broker's name for the queue. */
  queue: string;
  letters: number;
  /** The letters whose retry has survived lately, within as long a time as these have to wait. */
  survived: number;
}

/** A letter counts as delayed if its retry is due later than this after its first death. Earlier retries soon show whether the service is failing. */
const LONG_DELAY = '90 s';

const DELAYED = `
  select q.id, q.kind, q.name as queue, d.letters, d.wait from ingestion.queues q join (
    select s.queue, count(*)::int as letters, date_part('epoch', avg(s.due_at - m.first_seen_at)) * 1000 as wait
      from (select message_id, queue, due_at from ingestion.letter_sends where ${IS_UNSENT} and ${OPERATION} = '${NO_OPERATION}') s
     cross join lateral (select first_seen_at from ingestion.messages where message_id = s.message_id offset 0) m
     where s.due_at - m.first_seen_at > interval '${LONG_DELAY}' and not ${isKnown('s.message_id')}
     group by 1 having count(*) > $1) d on d.queue = q.id
   order by 2, 3`;

/** Lists the queues with more than `over` letters whose next retry comes long after their first death. Known letters do not count. */
export async function readDelayedRetries(database: Database, over: number, grace: number): Promise<DelayedRetries[]> {
  type Row = Omit<DelayedRetries, 'survived'> & Record<'id' | 'wait', number>;
  const queues: DelayedRetries[] = [];
  for (const { id, wait, kind, queue, letters } of await rowsOf<Row>(database, DELAYED, [over])) {
    const { survived } = await countRetries(database, id, { window: wait, grace, skipsKnown: true });
    queues.push({ kind, queue: decodeQueue(queue), letters, survived });
  }
  return queues;
}

export interface WaitingRetries {
  kind: string;
  /** The broker's name for the queue. */
  queue: string;
  waitsFor: string;
  since: Date;
}

/** A shorter wait is ordinary, as when a service restarts. */
const NOTABLE_WAIT = '3 s';

/** Lists the queues whose retries a hazard or an outage holds back. The brake does not count, because it still lets some retries go. */
export async function readWaitingRetries(database: Database): Promise<WaitingRetries[]> {
  const rows = await rowsOf<WaitingRetries>(
    database,
    // The columns of a queue are left over from earlier retries if those were canceled while they waited.
    `select kind, name as queue, retries_wait_for as "waitsFor", since from ingestion.queues q
      cross join lateral (
        select greatest(retries_wait_since, due_at) as since from ingestion.letter_sends
         where ${IS_UNSENT} and ${OPERATION} = '${NO_OPERATION}' and queue = q.id and due_at < now() - interval '${NOTABLE_WAIT}' limit 1) s
      where retries_wait_since < now() - interval '${NOTABLE_WAIT}' order by 1, 2`,
  );
  return rows.map((row) => ({ ...row, queue: decodeQueue(row.queue) }));
}
