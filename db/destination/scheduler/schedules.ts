// Stores where each schedule stands. A run is created in the transaction that locks and advances its schedule, so each time gets one.
import { nextTime, timesOf } from '../../../messages/cron.ts';
import { namesOf } from '../../../messages/message-kind.ts';
import type { Arrived, MessageState } from '../../../messages/message.ts';
import { groupOfRuns } from '../../../messages/placement.ts';
import { type RecurringKind, runOf } from '../../../messages/runs.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { CONFIRM_INTERVAL } from '../kinds.ts';
import { countReceived, insertWaiting } from '../messages/accept.ts';
import { escapeMessage, writeOrEscape } from '../messages/encoding.ts';
import { IS_IN_WAIT } from '../waits/counts.ts';

/** Times are epoch milliseconds by the destination's clock. See the table `schedules` for their meaning. */
export interface LockedSchedule {
  cron: string;
  timeZone: string;
  since: number;
  confirmedAt: number;
  nextAt: number;
  id: string;
  now: number;
  /** Whether consumers have gone on serving the kind without this schedule. Downtime does not count. */
  wasRemoved: boolean;
}

const milliseconds = (time: string) => `floor(extract(epoch from ${time}) * 1000)::float8`;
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

// The last run may be in another lane, and an older one may have been redriven. The group has an index with leases and one without.
const START = `
  update ingestion.schedules set last_id = $2, last_at = $3
   where id = $1 and not exists (select from ingestion.messages where message_id = last_id and state = 'waiting')
     and not exists (select from ingestion.line where message_id = last_id and lease is not null)
     and not exists (select from ingestion.line where lane = $4 and group_key = $5 and lease is not null)
     and not exists (select from ingestion.line where lane = $4 and group_key = $5 and lease is null)`;

/** Creates a run of a locked schedule and resolves with its ID, or with undefined if another run has not ended. */
export async function startRun(
  client: PoolClient,
  { id }: LockedSchedule,
  { kind, lane, at }: { kind: RecurringKind; lane: string; at: Date },
): Promise<string | undefined> {
  const run = runOf(kind, lane, at);
  const { rowCount } = await client.query(START, [id, run.messageId, at, lane, groupOfRuns(kind)]);
  return rowCount ? insertRun(client, run) : undefined;
}

/** Inserts and counts a run. `client` must be in a transaction. */
export async function insertRun(client: PoolClient, run: Arrived): Promise<string> {
  // The database's encoding may reject the title, which is then escaped in a second try.
  await client.query('savepoint run');
  await writeOrEscape([run], escapeMessage, (runs) =>
    client.query('rollback to run').then(() => insertWaiting(client, runs)),
  );
  await client.query(countReceived('values ($1::text, 1, 0, 0, null::jsonb)'), [run.source]);
  return run.messageId;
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
