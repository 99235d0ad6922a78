// Reads messages together with their public state.
import type { JobState } from '../../../messages/job-state.ts';
import type { MessageState } from '../../../messages/message.ts';
import { type Pool, rowsOf } from '../../pool.ts';

export interface Found {
  messageId: string;
  kind: string;
  source: string;
  /** A running first attempt from the broker has no row, and counts as `waiting`. */
  state: MessageState;
  title: string | null;
  /** As JSON text. */
  rowKey: string | null;
  attempt: number;
  changedAt: Date;
  dueAt: Date | null;
  reason: string | null;
  jobState: JobState;
  /** Includes an attempt that is running. */
  jobAttempt: number;
  progress: number | null;
  startedAt: Date | null;
  endedAt: Date | null;
  error: string | null;
}

export interface Filter {
  kinds?: readonly string[] | undefined;
  state?: MessageState | undefined;
  jobState?: JobState | undefined;
}

/** Reads the messages in the order given, skipping any that do not match the filter. */
export const readFound = (
  pool: Pool,
  ids: readonly string[],
  { kinds, state, jobState }: Filter = {},
): Promise<Found[]> =>
  rowsOf(
    pool,
    `select j.id as "messageId", j.kind, j.source, coalesce(m.state, 'waiting') as state, j.title, m.row_key as "rowKey",
            coalesce(m.attempt, 0) as attempt, coalesce(m.died_at, m.changed_at, j.started_at) as "changedAt", j.due_at as "dueAt", j.reason,
            j.state as "jobState", j.attempt as "jobAttempt", j.progress, j.started_at as "startedAt", j.ended_at as "endedAt", j.error
       from unnest($1::uuid[]) with ordinality as i (id, n) cross join lateral (select * from ingestion.jobs where id = i.id limit 1) j
       left join ingestion.messages m on m.message_id = i.id
      where ($2::text[] is null or j.kind = any ($2)) and ($3::text is null or coalesce(m.state, 'waiting') = $3) and ($4::text is null or j.state = $4)
      order by n`,
    [ids, kinds, state, jobState],
  );

/** Resolves with the IDs of up to `limit` messages waiting under this group key, in any lane. */
export async function findInGroups(pool: Pool, key: string, limit: number): Promise<string[]> {
  const text = `
    select e.message_id from ingestion.lanes l cross join lateral (
      select message_id from ingestion.line
       where lane = l.name collate "C" and group_key = $1 and lease is null order by place limit $2
    ) e limit $2`;
  return (await rowsOf<[string]>(pool, { rowMode: 'array', text, values: [key, limit] })).flat();
}
