// Reads and places the jobs that `ingestion.send_job` has created. See ../functions/send-job.sql.
import { MAX_BODY_BYTES } from '../../../messages/body.ts';
import type { KeptMessage, Placement } from '../../../messages/message.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { change } from '../messages/change.ts';
import { escapeMessage, writeOrEscape } from '../messages/encoding.ts';
import { joinBodies, MESSAGE_COLUMNS, queryMessages } from '../messages/messages.ts';
import { place } from '../messages/transitions.ts';

/** A wake-up with this name in place of a lane tells all consumers that there are jobs to place. */
export const SQL_JOBS_WAKE_UP = '(jobs from SQL)';

export interface Entry {
  lane: string;
  n: string;
  id: string;
}

// Kinds can share their ordered groups, so the entries of all kinds are merged.
const OLDEST = `
  select a.lane, a.n, a.message_id as id from ingestion.unplaced_kinds() kind, lateral (
    select * from ingestion.arrivals where lane = '!' || kind order by at, n limit $2) a
   where kind = any ($1::text[]) order by a.n limit $2`;

/** Resolves with the oldest pending entries of these kinds. */
export const readUnplaced = (pool: Pool, kinds: readonly string[], limit: number): Promise<Entry[]> =>
  rowsOf(pool, { name: 'read_unplaced', text: OLDEST, values: [kinds, limit] });

const MESSAGES = `
  select ${MESSAGE_COLUMNS} from unnest($1::uuid[]) with ordinality as i (id, nth)
   cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m ${joinBodies(MAX_BODY_BYTES)}
   where m.state = 'waiting' and ingestion.is_unplaced(m.debounce) order by i.nth`;

/** Resolves with the messages that still need a place, in the order of their entries. */
export const readJobsOf = (pool: Pool, entries: readonly Entry[]): Promise<KeptMessage[]> =>
  queryMessages(pool, MESSAGES, [[...new Set(entries.map(({ id }) => id))]]);

const REMOVE = `
  with removed as (
    delete from ingestion.arrivals where ctid = any (array(
      select a.ctid from unnest($1::text[], $2::bigint[]) as e (lane, n), lateral (
        select ctid from ingestion.arrivals where lane = e.lane and at = '-infinity' and n = e.n for update skip locked) a))
  )
  select pg_notify('ingestion_sent', lane) from unnest($3::text[]) lane`;

/**
 * Replaces the entries with pending entries in the lanes of the jobs. The order holds even if the caller has lost its lock, because
 * each consumer places the oldest jobs that it sees, and waits for the rows that another is placing.
 */
export async function placeJobs(
  pool: Pool,
  entries: readonly Entry[],
  jobs: readonly (KeptMessage & { placement: Placement })[],
): Promise<void> {
  await writeOrEscape(jobs, escapeMessage, (some) => change(pool, place, some));
  // After a crash at this point, the next consumer finds nothing to place, and removes the entries.
  const lanes = new Set(jobs.map(({ placement }) => placement.lane));
  await pool.query(REMOVE, [entries.map(({ lane }) => lane), entries.map(({ n }) => n), [...lanes]]);
}
