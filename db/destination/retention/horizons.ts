// Retention must not delete a message while a duplicate of it can still be delivered. A round ends when the source and the queues of a lane have
// passed on all that they had at its start. A duplicate takes at most four rounds: source, intake queue, lane and quarantine.
import { type Pool, rowsOf } from '../../pool.ts';

const ROUNDS = 4;
/** SQL for the horizon of a row `h` of table `horizons`. Messages that had finished by this time can no longer be redelivered. */
export const HORIZON = `coalesce(h.rounds[${ROUNDS + 1}], '-infinity')`;
/** The deliveries of a consumer that has stopped reporting are back in their queue after this time. */
const REPORT_LIFETIME = '2 min';

/** Records that the source will not repeat what it had delivered before `at`, in milliseconds since 1970. */
export async function noteHeartbeat(pool: Pool, { source, at }: { source: string; at: number }): Promise<void> {
  await pool.query(
    `insert into ingestion.heartbeats as b values ($1, to_timestamp(least($2::float8 / 1000, date_part('epoch', now()))))
     on conflict (source) do update set at = excluded.at where b.at < excluded.at`,
    [source, at],
  );
}

/** The queues of one lane, through which the messages of `lane` may pass. */
export interface Passage {
  lane: string;
  /** The kinds that use these queues. */
  kinds: readonly string[];
  /** The queue of the lane has ready messages. They were published after those that consumers have received. */
  hasBacklog: boolean;
  /** The intake queue or the quarantine has messages, whose age is unknown. */
  isBlocked: boolean;
}

interface Horizon {
  lane: string;
  source: string;
  /** Milliseconds since the horizon. Null until there is one. */
  age: number | null;
  /** Milliseconds since the current round began. */
  waited: number;
}

/** Ends the rounds that are complete and have lasted `interval` milliseconds. `sources` are waited for even before their first heartbeat. */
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

/** Lets retention stop waiting for a source that is retired. */
export async function forgetHeartbeats(pool: Pool, source: string): Promise<void> {
  await pool.query(
    'with beats as (delete from ingestion.heartbeats where source = $1) delete from ingestion.horizons where source = $1',
    [source],
  );
}
