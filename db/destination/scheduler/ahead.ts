// The statements for jobs that are leased before a slot is free. See "Leasing ahead" in contributing/scheduler.md.
import { type Pool, rowsOf } from '../../pool.ts';

/** A job that has not started this many milliseconds after it was leased ahead goes back to the queue. */
export const LONGEST_AHEAD = 200;

export interface LeasedAhead {
  messageId: string;
  /** The transaction that had last written the job's row. Every change of the row alters it. Null if the poll could not see the row. */
  writer: string | null;
}

const UNCHANGED = {
  name: 'unchanged_jobs',
  rowMode: 'array',
  text: `
    select i.id from ingestion.lanes l, unnest($2::uuid[], $3::xid[]) as i (id, writer)
     cross join lateral (select xmin from ingestion.messages where message_id = i.id limit 1) m
     where l.name = $1 and ingestion.may_lease_ahead(l) and m.xmin = i.writer`,
} as const;

/** Resolves with the IDs of those jobs that a poll would still lease as they were. It takes no lock, and writes nothing. */
export async function findUnchanged(pool: Pool, lane: string, jobs: readonly LeasedAhead[]): Promise<Set<string>> {
  const values = [lane, jobs.map(({ messageId }) => messageId), jobs.map(({ writer }) => writer)];
  return new Set((await rowsOf<[string]>(pool, { ...UNCHANGED, values })).flat());
}
