import { type Pool, rowsOf } from '../../pool.ts';
import { conditionOf, type LetterState, type Selection, STATE } from './selection.ts';

export type StateCounts = Record<LetterState, number>;

/** Counts the selected letters in each state. */
export async function countSelectedStates(pool: Pool, selection: Selection): Promise<StateCounts> {
  const { sql, values } = conditionOf(selection, 1);
  const text = `select ${STATE}, count(*)::int from ingestion.messages m where ${sql} group by 1`;
  const rows = await rowsOf<[LetterState, number]>(pool, { rowMode: 'array', text, values });
  return { dead: 0, retrying: 0, discarded: 0, ...Object.fromEntries(rows) };
}
