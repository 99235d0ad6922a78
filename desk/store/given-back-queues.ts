// Remembers the queues that an operator has given back by name. They no longer count as taken.
import { type Database, relationExists, rowsOf } from '../../db/pool.ts';

export interface GivenBackQueue {
  /** Whether any of the returned messages had no record of a death. */
  neverDied: boolean;
}

/** Maps the queues by their source. A plan also asks a database that we have not migrated yet. */
export async function readGivenBackQueues(database: Database): Promise<Map<string, GivenBackQueue>> {
  if (!(await relationExists(database, 'ingestion.given_back_queues'))) return new Map();
  const rows = await rowsOf<GivenBackQueue & { source: string }>(
    database,
    'select source, never_died as "neverDied" from ingestion.given_back_queues',
  );
  return new Map(rows.map(({ source, ...queue }) => [source, queue]));
}

/** Call this before returning the letters, so that a command that was killed and repeated has still seen all of them. */
export async function noteGivenBack(database: Database, source: string, letterIds: readonly string[]): Promise<void> {
  await database.query(
    `insert into ingestion.given_back_queues as queue (source, never_died)
     select $1, exists (select from ingestion.messages where message_id = any ($2::uuid[]) and died_of = 'unknown')
         on conflict (source) do update set never_died = queue.never_died or excluded.never_died`,
    [source, letterIds],
  );
}

export async function noteTakenAgain(database: Database, sources: readonly string[]): Promise<void> {
  if (sources.length === 0) return;
  await database.query('delete from ingestion.given_back_queues where source = any ($1::text[])', [sources]);
}
