// Finds the work that is due in the destination, and remembers since when work has not moved. All web processes share that memory, so they
// agree, and a restart does not hide a standstill.
import { type Pool, rowsOf } from '../../pool.ts';
import { IS_UNSENT, OPERATION } from '../dead-letters/letters-sql.ts';
import { CLAIMED_IDS } from '../messages/claims.ts';
import { SUSPICIOUS_LOSSES } from '../messages/crashes.ts';
import { TOTALS_NOW } from '../totals.ts';
import { WITHOUT_STANDBY } from './reports.ts';

/** Work that waits in one place. It has moved if `progress` has changed, or if `queued` has fallen. */
export interface Sighting {
  /** `depth` is the length of a lane's queue, for autoscalers. It never counts as a standstill. */
  place: 'depth' | 'queue' | 'intake' | 'lane' | 'overdue' | 'kind' | 'letters' | 'operation' | 'waits';
  name: string;
  progress: string;
  queued: number;
  /** How long it may stand still, in milliseconds. */
  allowed: number;
}
export type Standstill = { place: Exclude<Sighting['place'], 'depth'>; name: string; since: Date };

export interface DueWork {
  lanes: {
    name: string;
    kinds: string[];
    /** True if the lane is paused, or a consumer has reported that it is full. */
    mustWait: boolean;
    hasLeases: boolean;
    /** Whether the scheduler has a message that no limit, time or group holds back. It is only read if there are no leases. */
    isRunnable: boolean;
    firstPending: string | null;
  }[];
  /** The kinds that have waiting messages. */
  kinds: {
    kind: string;
    waiting: number;
    /** When a consumer last confirmed that it handles this kind. */
    servedAt: string | null;
    /** Identifies the next attempt of the message that has been due for longest outside the scheduler, and is not running. */
    firstDue: string | null;
    isRunning: boolean;
  }[];
  /** Whether any attempt is running. A first attempt has no row, so its kind is unknown. */
  hasClaims: boolean;
  /** Identifies the oldest change that consumers have yet to review, while a wait is open. */
  firstWaitChange: string | null;
  /** The running operations, except for canaries that wait for their messages, and redrives that wait for the sender of letters. */
  operations: { id: string; progress: string }[];
}

/** Bounds the cost during a backlog. */
const MAX_DUE = 10_000;

const listOf = (select: string) => `(select coalesce(json_agg(one), '[]') from (${select}) one)`;
/** A suspect is leased while it waits for the quarantine, so its lease does not show that anything runs. */
const LANES = `
  select name, kinds, (paused_at is not null or backlog_at > now() - interval '5 s') is true as "mustWait", leases > suspects as "hasLeases",
         case when leases > suspects then false else suspects > 0 or ingestion.runnable_messages(name) > 0 end as "isRunnable",
         progress as "firstPending"
    from ingestion.lanes, ingestion.lane_activity(name, ${SUSPICIOUS_LOSSES})`;
const KINDS = `
  select kind, waiting, (select extract(epoch from served_at)::text from ingestion.kinds where name = w.kind) as "servedAt",
         (select concat_ws(' ', message_id, cycle, attempt) from due where kind = w.kind order by due_at, message_id limit 1) as "firstDue",
         kind in (select kind from claimed join ingestion.messages using (message_id)) as "isRunning"
    from (select kind, sum(messages) as waiting from ${TOTALS_NOW} t where state = 'waiting' group by kind having sum(messages) > 0) w`;
const OPERATIONS = `
  select id, concat_ws(' ', taken, after_message_id) as progress from ingestion.operations
   where finished_at is null and state = 'running' and (canary_step is null or canary_step > taken - canary_taken)
     and not exists (select from ingestion.letter_sends where ${IS_UNSENT} and ${OPERATION} = operations.id)`;

export async function readDueWork(pool: Pool): Promise<DueWork> {
  const [row] = await rowsOf<DueWork>(pool, {
    name: 'read_due_work',
    text: `
      with claimed (message_id) as materialized (${CLAIMED_IDS}), due as materialized (
        select * from (select message_id, kind, cycle, attempt, due_at from ingestion.messages
                        where due_at <= now() and lane is null and died_in is null order by due_at limit ${MAX_DUE}) m
         where message_id not in (table claimed))
      select ${listOf(LANES)} as lanes, ${listOf(KINDS)} as kinds, ${listOf(OPERATIONS)} as operations, exists (table claimed) as "hasClaims",
             (select n::text from ingestion.wait_changes c where exists (select from ingestion.open_waits) order by xid, c.n limit 1) as "firstWaitChange"`,
  });
  return row as DueWork;
}

/** Replaces the previous sightings. Does nothing while another process is doing so. */
export async function noteSightings(pool: Pool, sightings: readonly Sighting[]): Promise<void> {
  await pool.query(
    `with locked as materialized (
       select ${WITHOUT_STANDBY} where pg_try_advisory_xact_lock(hashtextextended('order-ingestion waiting work', 0))
     ), seen as (
       select * from json_to_recordset($1) as s (place text, name text, progress text, queued bigint, allowed float8)
     ), gone as (
       delete from ingestion.waiting_work using locked where (place, name) not in (select place, name from seen))
     insert into ingestion.waiting_work as w (place, name, progress, queued, allowed)
     select place, name, progress, queued, allowed * interval '1 ms' from seen, locked
     on conflict (place, name) do update
        set progress = excluded.progress, queued = excluded.queued, allowed = excluded.allowed, seen_at = now(),
            since = case when w.progress = excluded.progress and w.queued <= excluded.queued then w.since else now() end`,
    [JSON.stringify(sightings)],
  );
}

export const readStandstills = (pool: Pool): Promise<Standstill[]> =>
  rowsOf(pool, 'select place, name, since from ingestion.waiting_work where seen_at >= since + allowed order by 1, 2');
