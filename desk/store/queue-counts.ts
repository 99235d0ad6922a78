// Reads the queues in which the letters of other programs died, for metrics and notifications. The index `messages_dead_by_queue` lacks
// the kind, so these statements count in the index, and take the kind from one letter of each group.
import { TOTALS_NOW } from '../../db/destination/totals.ts';
import { type Database, rowsOf } from '../../db/pool.ts';
import { IS_RETRYING } from './counts-by-queue.ts';

export interface QueueOfKind {
  /** The shown name, such as `billing@staging`. */
  queue: string;
  kind: string;
}

export interface QueueCount extends QueueOfKind {
  dead: number;
  retrying: number;
  /** Null if no letter is dead. */
  firstDiedAt: Date | null;
}

/** Counts the dead letters of all kinds, and the retrying letters of these. A queue can have several rows, which add up. */
export const countLettersByQueue = (database: Database, kinds: readonly string[]): Promise<QueueCount[]> =>
  rowsOf(
    database,
    `select g.died_in as queue, one.kind, g.dead, 0 as retrying, g.first as "firstDiedAt"
       from (select died_in, source, count(*)::int as dead, min(died_at) as first from ingestion.messages
              where died_at is not null and died_in is not null and state = 'dead' group by 1, 2) g
      cross join lateral (select kind from ingestion.messages
                           where died_in = g.died_in and died_at = g.first and source = g.source limit 1) one
      union all
     select died_in, kind, 0, count(*)::int, null from ingestion.messages where ${IS_RETRYING} group by 1, 2`,
    [kinds],
  );

/** Lists the queues that have dead or discarded letters. It reads only one letter of each. */
export function listQueuesWithLetters(database: Database): Promise<QueueOfKind[]> {
  const first = (condition: string) => `
    (select died_in as queue, kind from ingestion.messages where died_at is not null and ${condition} order by died_in limit 1)`;
  return rowsOf(
    database,
    `with recursive queues as (
       ${first('died_in is not null')} union all select next.* from queues q cross join lateral ${first('died_in > q.queue')} next
     ) table queues`,
  );
}

/** Lists the kinds that `base` has in other virtual hosts, if they have dead or waiting letters. */
export async function listKindsWithOpenLetters(database: Database, base: string): Promise<string[]> {
  const text = `select kind from ${TOTALS_NOW} t where starts_with(kind, $1 || '@') and state in ('dead', 'waiting')
                 group by kind having sum(messages) > 0 order by kind`;
  return (await rowsOf<{ kind: string }>(database, text, [base])).map(({ kind }) => kind);
}
