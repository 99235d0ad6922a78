// Stores where each schedule stands. A run is created in the transaction that locks and advances its schedule, so each time gets one.
import { nextTime, type Standing, timesOf } from '../../../messages/cron.ts';
import { namesOf } from '../../../messages/message-kind.ts';
import type { Arrived, MessageState } from '../../../messages/message.ts';
import { SCHEDULE_SOURCE } from '../../../messages/outgoing.ts';
import { groupOfRuns } from '../../../messages/placement.ts';
import { type RecurringKind, runOf } from '../../../messages/runs.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { CONFIRM_INTERVAL } from '../kinds.ts';
import { countReceived, insertWaiting } from '../messages/accept.ts';
import { escapeMessage, writeOrEscape } from '../messages/encoding.ts';
import { milliseconds } from '../sql-times.ts';
import { IS_IN_WAIT } from '../waits/counts.ts';

/** Times are epoch milliseconds by the destination's clock. See the table `schedules` for their meaning. */
export interface LockedSchedule extends Standing {
  confirmedAt: number;
  id: string;
  now: number;
  /** Whether consumers have gone on serving the kind without this schedule. Downtime does not count. */
  wasRemoved: boolean;
}

const LOCK = `
  select id, cron, time_zone as "timeZone", ${milliseconds('since')} as since, ${milliseconds('next_at')} as "nextAt",
         ${milliseconds('confirmed_at')} as "confirmedAt", ${milliseconds('clock_timestamp()')} as now,
         exists (select from ingestion.kinds
                  where name = any (names) and served_at > confirmed_at + interval '${3 * CONFIRM_INTERVAL} ms') as "wasRemoved"
    from ingestion.schedules where names && $1 order by id limit 1 for update`;

/** Runs `work` in a transaction that has locked the kind's schedule. A schedule that is not stored yet begins now. */
export const withSchedule = <T>(
  pool: Pool,
  kind: RecurringKind,
  work: (client: PoolClient, stored: LockedSchedule) => Promise<T>,
): Promise<T> => inTransaction(pool, async (client) => work(client, await lockSchedule(client, kind)));

async function lockSchedule(client: PoolClient, kind: RecurringKind): Promise<LockedSchedule> {
  const [stored] = await rowsOf<LockedSchedule>(client, LOCK, [namesOf(kind)]);
  if (stored) return stored;
  const lock = `select now(), pg_advisory_xact_lock(hashtextextended('ingestion.schedules', 0))`;
  const [clock] = await rowsOf<{ now: Date }>(client, lock);
  const times = timesOf(kind.schedule);
  await client.query(
    `insert into ingestion.schedules (names, cron, time_zone, next_at, since, confirmed_at)
     select $1::text[], $2, $3, $4, now(), now() where not exists (select from ingestion.schedules where names && $1)`,
    [namesOf(kind), times.cron, times.timeZone, new Date(nextTime(times, Number(clock?.now)))],
  );
  return lockSchedule(client, kind);
}

/** Saves and confirms a locked schedule. */
export async function saveSchedule(client: PoolClient, schedule: LockedSchedule, names?: string[]): Promise<void> {
  const { id, cron, timeZone, since, nextAt, now } = schedule;
  await client.query(
    `update ingestion.schedules
        set names = coalesce($2, names), cron = $3, time_zone = $4, since = $5, next_at = $6, confirmed_at = $7 where id = $1`,
    [id, names, cron, timeZone, new Date(since), new Date(nextAt), new Date(now)],
  );
}

/**
 * An SQL condition that all runs of a schedule have ended. The last run may be in another lane, and an older one may have been redriven.
 * The group has an index with leases and one without. Trick: fence.
 */
export const hasNoRun = (lane: string, group: string): string => `
         not exists (select from ingestion.messages where message_id = last_id and state = 'waiting' offset 0)
     and not exists (select from ingestion.line where message_id = last_id and lease is not null offset 0)
     and not exists (select from ingestion.line where lane = ${lane} and group_key = ${group} and lease is not null offset 0)
     and not exists (select from ingestion.line where lane = ${lane} and group_key = ${group} and lease is null offset 0)`;
const START = `update ingestion.schedules set last_id = $2, last_at = $3 where id = $1 and ${hasNoRun('$4', '$5')}`;

/** Creates a run of a locked schedule and resolves with its ID, or with undefined if another run has not ended. */
export async function startRun(
  client: PoolClient,
  { id }: LockedSchedule,
  { kind, lane, at }: { kind: RecurringKind; lane: string; at: Date },
): Promise<string | undefined> {
  const run = runOf(kind, lane, at);
  const { rowCount } = await client.query(START, [id, run.messageId, at, lane, groupOfRuns(kind)]);
  return rowCount ? (await insertRuns(client, [run]))[0] : undefined;
}

/** Inserts and counts runs, and resolves with their IDs. `client` must be in a transaction. */
export async function insertRuns(client: PoolClient, runs: readonly Arrived[]): Promise<string[]> {
  if (runs.length === 0) return [];
  // The database's encoding may reject a title, which is then escaped in another try.
  const ids = await writeOrEscape(runs, escapeMessage, async (some) => {
    await client.query('savepoint runs');
    return insertWaiting(client, some).catch(async (error: unknown) => {
      await client.query('rollback to runs');
      throw error;
    });
  });
  await client.query(countReceived('values ($1::text, $2::int, 0, 0, null::jsonb)'), [SCHEDULE_SOURCE, ids.length]);
  return ids;
}

export interface ListedSchedule extends Pick<LockedSchedule, 'cron' | 'timeZone'> {
  names: string[];
  nextAt: Date;
  lastAt: Date | null;
  lastId: string | null;
  lastState: MessageState | null;
  waitsUntil: Date | null;
}

/** The result includes removed schedules. */
export const readSchedules = (pool: Pool): Promise<ListedSchedule[]> =>
  rowsOf(
    pool,
    `select names, cron, time_zone as "timeZone", next_at as "nextAt", last_at as "lastAt", message_id as "lastId", state as "lastState",
            case when ${IS_IN_WAIT} then due_at end as "waitsUntil"
       from ingestion.schedules left join ingestion.messages m on message_id = last_id order by id`,
  );
