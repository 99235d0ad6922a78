// Reads the sends that have ended since the last read, for the live feed.
import type { Scope } from '../../db/destination/dead-letters/scope.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { CURSOR, isWrittenAfter, type SnapshotCursor } from '../../db/snapshot-cursor.ts';
import type { SendOrigin } from '../../messages/letter-facts.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';

/** A retry or redrive whose letter has died again, or was not seen again. */
export interface EndedSend {
  messageId: string;
  kind: string;
  source: string;
  title: string | null;
  cycle: number;
  origin: SendOrigin;
  endedAt: string;
  /** Null unless the letter has died again. */
  error: string | null;
  /** Set if that death has led to a retry. */
  retryAt: string | null;
}

export interface EndedSends {
  cursor: SnapshotCursor;
  count: number;
  latest: EndedSend[];
}

/** Bounds the scan, in milliseconds. We skip a send whose end took longer to commit. The first read also looks back this far. */
const LONGEST_COMMIT = 10_000;

const READ = `
  with fresh as materialized (
    select message_id, cycle, origin, ended_at from ingestion.letter_sends
     where state in ('not_seen_again', 'died_again') and ended_at > coalesce($2::timestamptz, now()) - $3::float8 * interval '1 ms'
       and case when $1::pg_snapshot is null or ${isWrittenAfter('$1')}
                then $4::text[] is null or (select died_in from ingestion.messages where message_id = letter_sends.message_id) = any ($4) end
  ), latest as (
    select s.message_id as "messageId", m.kind, m.source, m.title, s.cycle, s.origin, s.ended_at as "endedAt",
           (select error from ingestion.letter_deaths where message_id = s.message_id and cycle = s.cycle) as error,
           (select due_at from ingestion.letter_sends where message_id = s.message_id and cycle = s.cycle + 1 and origin = 'retry') as "retryAt"
      from (select * from fresh order by ended_at desc limit $5) s
     cross join lateral (select * from ingestion.messages where message_id = s.message_id and erased_cycle is null limit 1) m
  )
  select ${CURSOR}, (select count(*)::int from fresh) as count, coalesce(json_agg(l order by "endedAt"), '[]') as latest from latest l`;

/** Counts the sends that have ended since the call that returned `cursor`, and reads the latest `limit` of them. */
export async function readEndedSends(
  pool: Pool,
  scope: Scope,
  cursor: SnapshotCursor | undefined,
  limit: number,
): Promise<EndedSends> {
  const values = [cursor?.snapshot, cursor?.at, responseTimeout(LONGEST_COMMIT), scope, limit];
  const [ended] = await rowsOf<EndedSends>(pool, READ, values);
  if (!ended) throw new Error('an aggregate has returned no row');
  return ended;
}
