// Remembers which patterns in the flags of `desk` have matched a queue, so that a deleted queue is not mistaken for a typo.
import { type Database, relationExists, rowsOf } from '../../db/pool.ts';

export interface FlagPattern {
  flag: '--take' | '--no-retry' | '--leave';
  pattern: string;
}

export async function noteMatchedPatterns(database: Database, patterns: readonly FlagPattern[]): Promise<void> {
  await database.query(
    `insert into ingestion.matched_patterns (flag, pattern)
     select * from unnest($1::text[], $2::text[]) order by 1, 2 on conflict do nothing`,
    [patterns.map(({ flag }) => flag), patterns.map(({ pattern }) => pattern)],
  );
}

/** `desk` asks before it migrates the database. */
export async function readMatchedPatterns(database: Database): Promise<FlagPattern[]> {
  if (!(await relationExists(database, 'ingestion.matched_patterns'))) return [];
  return rowsOf(database, 'select flag, pattern from ingestion.matched_patterns');
}

/** Lists the shown names of the dead-letter queues that our letters came from, and of the queues in which they died. */
export async function readQueuesOfLetters(database: Database): Promise<{ takenFrom: string; diedIn: string }[]> {
  // The column `died_in` is as old as this index.
  if (!(await relationExists(database, 'ingestion.messages_dead_by_queue'))) return [];
  return rowsOf(
    database,
    `select distinct substr(source, length('queue:') + 1) as "takenFrom", died_in as "diedIn" from ingestion.messages
      where died_in is not null and starts_with(source, 'queue:')`,
  );
}
