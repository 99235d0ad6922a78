// Reads the records that were committed since the last read.
import { isDatabaseError } from '../errors.ts';
import { type Pool, rowsOf } from '../pool.ts';
import { CURSOR, isWrittenAfter, type SnapshotCursor } from '../snapshot-cursor.ts';
import type { NewRecords } from './attempt-log.ts';

/** Bounds the scan. A record that took longer than this to reach the log is skipped. */
const LATEST = '2 minutes';

/** An erasure starts a record's JSON with this, so that the new version of its row does not count as a new attempt. */
export const REWRITTEN = ' ';

const READ = `
  with fresh as materialized (
    select ctid from ingestion_log.attempts
     where pg_current_snapshot()::text <> $1::pg_snapshot::text and processed_at > $2::timestamptz - interval '${LATEST}'
       and case when ${isWrittenAfter('$1')} then not starts_with(document::text, '${REWRITTEN}') end)
  select ${CURSOR}, (select count(*)::int from fresh) as count, coalesce(json_agg(document), '[]') as records
    from ingestion_log.attempts where ctid = any (array(select ctid from fresh order by random() limit $3))`;

export async function readSince(pool: Pool, cursor: SnapshotCursor | undefined, limit: number): Promise<NewRecords> {
  const nothing = { cursor, count: 0, records: [] };
  try {
    const [row] = await (cursor
      ? rowsOf<NewRecords>(pool, READ, [cursor.snapshot, cursor.at, limit])
      : rowsOf<Pick<NewRecords, 'cursor'>>(pool, `select ${CURSOR}`));
    return { ...nothing, ...row };
  } catch (error) {
    if (isDatabaseError(error, 'undefined_table', 'invalid_schema_name')) return nothing;
    throw error;
  }
}
