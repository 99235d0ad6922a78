// Retention must not delete a message while a duplicate could still arrive, so it waits in rounds. A round ends once the source and the lane's queues
// have drained everything they held when it began. A duplicate needs at most one round per hop: source, intake queue, lane and quarantine.
import type { Kinds } from '../../../messages/message-kind.ts';
import { hasRetention, heartbeatIntervalOf } from '../../../messages/retention.ts';
import { type Pool, rowsOf } from '../../pool.ts';

export const ROUNDS = 4;
/** SQL for the retention cutoff in `horizons h`. No duplicate can still arrive for a message that finished by this time, so it is safe to delete. */
export const HORIZON = `coalesce(h.rounds[${ROUNDS + 1}], '-infinity')`;
/** If a consumer has not reported for this long, its deliveries are assumed to have been requeued. */
const REPORT_LIFETIME = '2 min';

/** Records that the source will not resend anything it delivered before the given time (epoch milliseconds). */
export async function noteHeartbeat(pool: Pool, { source, at }: { source: string; at: number }): Promise<void> {
  await pool.query(
    `insert into ingestion.heartbeats as b values ($1, to_timestamp(least($2::float8 / 1000, date_part('epoch', now()))))
     on conflict (source) do update set at = excluded.at where b.at < excluded.at`,
    [source, at],
  );
}

/**
 * Returns a function that records a heartbeat for a queue that is being read, or returns undefined if none is due. Without heartbeats,
 * retention pauses, because a stored but unacknowledged message will be redelivered, and must still be recognized as a duplicate.
 */
export function createHeartbeat(pool: Pool, kinds: Kinds, source: string): () => Promise<void> | undefined {
  let notedAt = -Infinity;
  return () => {
    if (!hasRetention(kinds) || performance.now() - notedAt < heartbeatIntervalOf(kinds)) return undefined;
    notedAt = performance.now();
    return noteHeartbeat(pool, { source, at: Date.now() });
  };
}

/** Tells retention whether duplicates of a lane's messages may still be in one set of queues: the lane's own, or those of another lane. */
export interface Passage {
  lane: string;
  /** The kinds that use these queues. */
  kinds: readonly string[];
  /** True if the lane queue has ready messages. These are newer than any that consumers have already received. */
  hasBacklog: boolean;
  /** True if the intake or quarantine queue has messages. They could be duplicates of any age, so retention has to wait for them. */
  isBlocked: boolean;
}

interface Horizon {
  lane: string;
  source: string;
  /** Messages that finished at least this many milliseconds ago can no longer be redelivered. Null if that is not yet known for any message. */
  age: number | null;
  /** How long retention has been waiting for the source and the queues to deliver the messages that they held when the wait began, in ms. */
  waited: number;
}

/**
 * For each lane and source, advances the time up to which retention may delete, provided that both have worked off their earlier backlog.
 * This happens at most once per `interval` ms. If one of the `sources` has not sent a heartbeat yet, its time does not advance.
 */
export async function advanceHorizons(
  pool: Pool,
  passages: readonly Passage[],
  sources: readonly string[],
  interval: number,
): Promise<Horizon[]> {
  const since = (time: string) => `date_part('epoch', now() - ${time}) * 1000`;
  return rowsOf(
    pool,
    `with lanes as (
       select lane, min(case when "isBlocked" or ("hasBacklog" and oldest is null) then '-infinity' else oldest end) as at
         from json_to_recordset($1) as p (lane text, kinds text[], "hasBacklog" boolean, "isBlocked" boolean),
              lateral (select min(oldest_at) as oldest from ingestion.activity
                        where kind = any (p.kinds) and seen_at > now() - interval '${REPORT_LIFETIME}') a
        group by lane
     ), sources as (
       select source, coalesce(at, '-infinity') as at from ingestion.heartbeats full join unnest($2::text[]) as source using (source)
        union all select '', now()
     ), cleared as (
       select lane, source, least(l.at, s.at) as at from lanes l, sources s
     )
     insert into ingestion.horizons as h select lane, source, array[now()] from cleared order by lane, source
     on conflict (lane, source) do update
        set rounds = case when h.rounds[1] < least(now() - $3 * interval '1 ms', (select at from cleared where (lane, source) = (h.lane, h.source)))
                          then now() || h.rounds[:${ROUNDS}] else h.rounds end
     returning lane, source, ${since(`rounds[${ROUNDS + 1}]`)} as age, ${since('rounds[1]')} as waited`,
    [JSON.stringify(passages), sources, interval],
  );
}

/** Stops retention from waiting for a retired source. */
export async function forgetHeartbeats(pool: Pool, source: string): Promise<void> {
  await pool.query(
    'with beats as (delete from ingestion.heartbeats where source = $1) delete from ingestion.horizons where source = $1',
    [source],
  );
}
