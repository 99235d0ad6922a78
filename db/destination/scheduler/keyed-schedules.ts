// The schedules of `scheduleIn`, as our processes use them. Like those of the config, each is locked while its run is created.
import type { Standing } from '../../../messages/cron.ts';
import { type AnyKind, namesOf } from '../../../messages/message-kind.ts';
import type { MessageState } from '../../../messages/message.ts';
import { groupOfRuns } from '../../../messages/placement.ts';
import { runOf } from '../../../messages/runs.ts';
import { hasRow, inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { writeAudit } from '../access/users.ts';
import { quoted } from '../send-in.ts';
import { milliseconds } from '../sql-times.ts';
import { hasNoRun, insertRuns } from './schedules.ts';

export const SCHEDULES_WAKE_UP = '(schedules)';

export interface KeyedSchedule extends Standing {
  id: string;
  body: Buffer;
  lastAt: number | null;
  now: number;
  /** Whether all its runs have ended. */
  isFree: boolean;
}

/** A kind, and the lane of its runs. */
export interface Runner {
  kind: AnyKind;
  lane: string;
}

/** An SQL condition that all runs of the schedule `s` have ended, and that the last one does not block its group as a dead letter. Trick: fence. */
const isFreeIn = (lane: string, groupOfKind: string): string => `${hasNoRun(lane, `${groupOfKind} || ' ' || s.id`)}
     and not exists (select from ingestion.line where message_id = last_id offset 0)
     and not exists (select from ingestion.debounced where key = s.id offset 0)`;
const IS_FREE = isFreeIn('$2', '$3');
const valuesOf = ({ kind, lane }: Runner) => [lane, groupOfRuns(kind)];

/** The second statement has a later snapshot than the locks, so it sees the runs of the transaction that held them before. */
async function lock(client: PoolClient, runner: Runner, where: string, value: string): Promise<KeyedSchedule[]> {
  const text = `select id from ingestion.keyed_schedules where ${where}`;
  const ids = (await rowsOf<{ id: string }>(client, text, [value])).map(({ id }) => id);
  if (ids.length === 0) return [];
  return rowsOf(
    client,
    `select id, cron, time_zone as "timeZone", body, ${milliseconds('since')} as since, ${milliseconds('next_at')} as "nextAt",
            ${milliseconds('last_at')} as "lastAt", ${milliseconds('statement_timestamp()')} as now, ${IS_FREE} as "isFree"
       from ingestion.keyed_schedules s where id = any ($1::uuid[]) order by check_at`,
    [ids, ...valuesOf(runner)],
  );
}

export const readDueNames = async (pool: Pool): Promise<string[]> =>
  (await rowsOf<[string]>(pool, { text: 'select ingestion.kinds_with_due_schedules()', rowMode: 'array' })).flat();

/** Locks the due schedules that are stored under this name. It skips those of open transactions. */
export const lockDue = (client: PoolClient, runner: Runner, name: string, most: number) =>
  lock(client, runner, `kind = $1 and check_at <= now() order by check_at limit ${most} for update skip locked`, name);

/** The changes to a locked schedule. Times that are left out stay as they are. */
export interface Advance {
  schedule: KeyedSchedule;
  runAt?: number | undefined;
  nextAt?: number;
  checkAt?: number;
}

/** Resolves with the IDs of the new runs. */
export async function advance(client: PoolClient, { kind, lane }: Runner, advances: readonly Advance[]) {
  const dateOf = (time: number | undefined) => (time === undefined ? null : new Date(time));
  const runs = advances.map(({ schedule, runAt }) =>
    runAt === undefined ? undefined : runOf(kind, lane, new Date(runAt), schedule),
  );
  const changes = advances.map(({ schedule: { id }, runAt, nextAt, checkAt }, n) => ({
    ...{ id, run: runs[n]?.messageId, at: dateOf(runAt), next: dateOf(nextAt), look: dateOf(checkAt) },
  }));
  await client.query(
    `update ingestion.keyed_schedules s set (last_id, last_at, next_at, check_at) = (
       select coalesce(run, last_id), coalesce(at, last_at), coalesce(next, next_at), coalesce(look, check_at)
         from jsonb_to_record($2::jsonb -> id::text) as (run uuid, at timestamptz, next timestamptz, look timestamptz))
      where id = any ($1::uuid[])`,
    [changes.map(({ id }) => id), JSON.stringify(Object.fromEntries(changes.map((one) => [one.id, one])))],
  );
  const created = runs.filter((run) => run !== undefined);
  return insertRuns(client, created);
}

export const lockKeyed = async (client: PoolClient, runner: Runner, id: string): Promise<KeyedSchedule | undefined> =>
  (await lock(client, runner, 'id = $1 for update', id))[0];

/** Ends the backoff of the times whose previous run has ended. */
export async function recheckKeyed(pool: Pool, runner: Runner): Promise<void> {
  await pool.query(
    `update ingestion.keyed_schedules set check_at = next_at where id = any (array(
       select id from ingestion.keyed_schedules s
        where kind = any ($1) and next_at <= now() and check_at > now() and ${IS_FREE} for update skip locked))`,
    [namesOf(runner.kind), ...valuesOf(runner)],
  );
}

export interface OverdueKind {
  kind: string;
  /** The earliest time that is overdue. */
  since: Date;
}

/**
 * Consumers advance `check_at` while a time waits for the previous run, and when they cannot compute the times. So if it is recent, a run that
 * has just ended explains the delay. Trick: lateral lookup.
 */
const OVERDUE = `
  with recursive stored (name) as (
    (select kind from ingestion.keyed_schedules order by kind limit 1)
    union all
    select kind from stored, lateral (select kind from ingestion.keyed_schedules where kind > name order by kind limit 1) s)
  select name as kind, since from (
    select name, lane, '(schedule) ' || coalesce(first_name, name) as own_group from stored left join ingestion.kinds k using (name)
     where not exists (
       select from ingestion.lanes l where paused_at is not null
          and l.name = coalesce($2::jsonb ->> stored.name, case when k.served_at > now() - interval '1 min' then k.lane end)) offset 0) k
   cross join lateral (
     select next_at as since from ingestion.keyed_schedules s
      where kind = k.name and next_at < now() - $1::interval and ${isFreeIn('k.lane collate "C"', 'k.own_group')}
        and (check_at < now() - $1::interval
             or not exists (select from ingestion.messages where message_id = last_id and changed_at > now() - $1::interval offset 0))
      order by next_at limit 1) s`;

/**
 * Finds the kinds with a schedule whose run is `seconds` overdue, although its other runs have ended and its lane is not paused. `lanes` maps
 * the configured names to their lanes. It reads only the schedules that are so late.
 */
export const findOverdue = (pool: Pool, seconds: number, lanes: Record<string, string>): Promise<OverdueKind[]> =>
  inTransaction(pool, async (client) => {
    await client.query(
      'set local enable_seqscan = off; set local enable_bitmapscan = off; set local enable_sort = off; set local jit = off',
    );
    return rowsOf(client, OVERDUE, [`${seconds} s`, JSON.stringify(lanes)]);
  });

export const hasKeyedSchedules = (pool: Pool): Promise<boolean> =>
  hasRow(pool, 'select from ingestion.keyed_schedules order by id limit 1', []);

export const countKeyed = (pool: Pool): Promise<{ kind: string; count: number }[]> =>
  rowsOf(pool, 'select kind, count(*)::int from ingestion.keyed_schedules group by kind order by kind');

export interface ListedKeyed extends Pick<KeyedSchedule, 'id' | 'cron' | 'timeZone' | 'body'> {
  kind: string;
  key: string;
  nextAt: Date;
  lastAt: Date | null;
  lastId: string | null;
  lastState: MessageState | null;
}

interface Listing {
  id?: string;
  kinds?: readonly string[] | undefined;
  /** A part of the key. The keys of the `hiding` kinds only match as a whole. */
  search?: string | undefined;
  hiding?: readonly string[];
  after?: { at: string; messageId: string } | undefined;
  limit: number;
}

/** Lists schedules by their next time. */
export const readKeyed = (pool: Pool, { id, kinds, search, hiding, after, limit }: Listing): Promise<ListedKeyed[]> =>
  rowsOf(
    pool,
    `select id, kind, key, cron, time_zone as "timeZone", body, next_at as "nextAt", last_at as "lastAt", last_id as "lastId",
            (select state from ingestion.messages where message_id = last_id) as "lastState"
       from ingestion.keyed_schedules, ingestion.storable($3) search
      where ($1::uuid is null or id = $1) and (kind = any ($2)) is not false
        and (search is null or key = search or kind <> all ($4) and strpos(lower(key collate "default"), lower(search)) > 0)
        and ((next_at, id) > ($5, $6)) is not false order by next_at, id limit $7`,
    [id, kinds, quoted(search), hiding, after && new Date(Number(after.at)), after?.messageId, limit],
  );

/** Finds the schedules of a kind with this key, or those whose data belongs to this group. */
export const findKeyed = async (pool: Pool, kinds: readonly string[], by: 'key' | 'group_key', value: string) => {
  const text = `select id from ingestion.keyed_schedules where kind = any ($1) and ${by} = ingestion.storable($2)`;
  return (await rowsOf<{ id: string }>(pool, text, [kinds, quoted(value)])).map(({ id }) => id);
};

/** Resolves with those of these messages that are runs of a schedule that still exists, and is not among the `ignored`. */
export async function findRunsOfKeyed(
  pool: Pool,
  messageIds: readonly string[],
  ignored: readonly string[],
): Promise<string[]> {
  const text = `
    select message_id as id from ingestion.messages m where message_id = any ($1::uuid[])
       and exists (select from ingestion.keyed_schedules where id <> all ($2) and id = ingestion.schedule_of(m.group_key, m.debounce))`;
  return (await rowsOf<{ id: string }>(pool, text, [messageIds, ignored])).map(({ id }) => id);
}

/** Resolves with the number of removed schedules. The audit log gets no keys, because they can be personal data. */
export const removeKeyed = (pool: Pool, ids: readonly string[], actor: string): Promise<number> =>
  inTransaction(pool, async (client) => {
    const text = 'delete from ingestion.keyed_schedules where id = any ($1::uuid[]) returning kind, id as schedule_id';
    const removed = await rowsOf<{ kind: string; schedule_id: string }>(client, text, [ids]);
    for (const detail of removed) await writeAudit(client, { actor, action: 'remove_schedule', detail });
    return removed.length;
  });
