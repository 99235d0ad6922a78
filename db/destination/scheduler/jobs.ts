// Reports the attempts that run under a lease, and lists all running handlers. See ../functions/jobs.sql.
import type { Position } from '../../../messages/steps.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { AFTER, LISTED_COLUMNS, type ListedMessage, microsecondsOf, type TimePlace, valuesOf } from './listed.ts';
import type { Lease } from './poll.ts';

/** How often a lane reports its running jobs, in milliseconds. */
export const REPORT_INTERVAL = 1_000;

export interface JobReport extends Lease, Position {
  /** Milliseconds since the handler started. Only kinds with `timeout` set it, because `is_pending_event` recognizes long jobs by their start time. */
  elapsed: number | undefined;
  fraction: number | undefined;
  /** True once the job has run for longer than `HANDLER_TIMEOUT`. */
  isSteady: boolean;
}
const FIELDS = ['messageId', 'number', 'cycle', 'attempt', 'elapsed', 'fraction', 'isSteady'] as const;

/** Resolves with the IDs of the messages whose handlers must be aborted. */
export async function reportJobs(pool: Pool, lane: string, jobs: readonly JobReport[]): Promise<Set<string>> {
  const text = 'select ingestion.report_jobs($1, $2, $3, $4, $5, $6, $7, $8) as id';
  const rows = await rowsOf<{ id: string }>(pool, text, [lane, ...FIELDS.map((name) => jobs.map((job) => job[name]))]);
  return new Set(rows.map(({ id }) => id));
}

/** Marks leases that their consumer lets expire on purpose, so that `requeue_leases` counts no crash. */
export async function leaveToExpire(pool: Pool, lane: string, leases: readonly Lease[]): Promise<void> {
  await pool.query(
    `update ingestion.line set abandoned_lease = lease, job_lease = null
      where lane = (select name from ingestion.lock_lane($1)) collate "C" and message_id = any ($2) and lease = ($3::bigint[])[array_position($2, message_id)]`,
    [lane, leases.map(({ messageId }) => messageId), leases.map(({ number }) => number)],
  );
}

/** SQL condition: entry `e` of the queue is a running job. */
export const IS_RUNNING_JOB = 'e.lease is not null and e.lease = e.job_lease and e.until > now()';

interface RunningJob extends ListedMessage, TimePlace {
  startedAt: Date;
  progress: number | null;
  isCanceled: boolean;
}

/** Includes canceled jobs whose handlers have not ended yet. Oldest first. Omit `kinds` to list all kinds. */
export const readRunningJobs = (
  pool: Pool,
  { kinds, limit, after }: { kinds: readonly string[] | undefined; limit: number; after: TimePlace | undefined },
): Promise<RunningJob[]> =>
  rowsOf(
    pool,
    `select ${LISTED_COLUMNS}, started_at as "startedAt", ${microsecondsOf('started_at')} as at, progress, state = 'discarded' as "isCanceled"
       from (select r.message_id, j.kind, j.source, coalesce(j.title, r.title) as title, j.created_at as first_seen_at, j.started_at, j.progress, j.state
               from ingestion.running r cross join lateral (select * from ingestion.jobs where id = r.message_id limit 1) j where j.state = 'running'
              union all
             select message_id, m.kind, m.source, m.title, m.first_seen_at,
                    coalesce(e.job_started_at, (select started_at from ingestion.running where message_id = e.message_id)), e.job_progress, m.state
               from ingestion.line e join ingestion.messages m using (message_id) where ${IS_RUNNING_JOB} and m.state = 'discarded') m
      where ($3::text[] is null or kind = any ($3)) and (started_at, message_id) > ${AFTER} order by started_at, message_id limit $4`,
    [...valuesOf(after), kinds ?? null, limit],
  );
