import { type Database, inTransaction, type Pool, rowsOf } from '../../pool.ts';
import { conditionOf, type LetterState, type Selection, STATE } from './selection.ts';

export type StateCounts = Record<LetterState, number>;

/** Counts the selected letters in each state. */
export async function countSelectedStates(pool: Pool, selection: Selection): Promise<StateCounts> {
  const { sql, values } = conditionOf(selection, 1);
  const text = `select ${STATE}, count(*)::int from ingestion.messages m where ${sql} group by 1`;
  const count = (database: Database) => rowsOf<[LetterState, number]>(database, { rowMode: 'array', text, values });
  const rows = selection.search
    ? await inTransaction(pool, async (client) => {
        // Each parallel worker would get a copy of all matches, which takes longer than the count.
        await client.query('set local max_parallel_workers_per_gather = 0');
        return count(client);
      })
    : await count(pool);
  return { dead: 0, retrying: 0, discarded: 0, ...Object.fromEntries(rows) };
}
