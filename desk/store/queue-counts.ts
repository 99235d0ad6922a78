// Reads the queues in which the letters of other programs died, for metrics and notifications. The index `messages_dead_by_queue` lacks
// the kind, so these statements count in the index, and take the kind from one letter of each group.
import { IS_KNOWN } from '../../db/destination/dead-letters/known.ts';
import { TOTALS_NOW } from '../../db/destination/totals.ts';
import { type Database, rowsOf } from '../../db/pool.ts';
import { IS_RETRYING } from './counts-by-queue.ts';

export interface QueueOfKind {
  /** The shown name, such as `billing@staging`. */
  queue: string;
  kind: string;
}

export interface QueueCount extends QueueOfKind {
  /** Whether the row counts the letters that have a known cause, or the others. */
  isKnown: boolean;
  dead: number;
  retrying: number;
  /** Null if no letter is dead. */
  firstDiedAt: Date | null;
}

/** Counts the dead letters of all kinds, and the retrying letters of these. A queue can have several rows, which add up. */
export const countLettersByQueue = (database: Database, kinds: readonly string[]): Promise<QueueCount[]> =>
  rowsOf(
    database,
    `select g.died_in as queue, one.kind, g.is_known as "isKnown", g.dead, 0 as retrying, g.first as "firstDiedAt"
       from (select died_in, source, ${IS_KNOWN} as is_known, count(*)::int as dead, min(died_at) as first from ingestion.messages m
              where died_at is not null and died_in is not null and state = 'dead' group by 1, 2, 3) g
      cross join lateral (select kind from ingestion.messages
                           where died_in = g.died_in and died_at = g.first and source = g.source limit 1) one
      union all
     select died_in, kind, ${IS_KNOWN}, 0, count(*)::int, null from ingestion.messages m where ${IS_RETRYING} group by 1, 2, 3`,
    [kinds],
  );

/** `known` counts those of the dead and retrying letters that have a known cause. */
export type LettersLeft = Record<'dead' | 'retrying' | 'known', number>;

/** Counts the dead and retrying letters of some queues. `kinds` are the kinds that hold letters. */
export const countLettersLeft = (database: Database, kinds: readonly string[], queues: readonly string[]) =>
  rowsOf<LettersLeft & { queue: string }>(
    database,
    `select died_in as queue, count(*) filter (where state = 'dead')::int as dead, count(*) filter (where state = 'waiting')::int as retrying,
            count(*) filter (where ${IS_KNOWN})::int as known
       from (select message_id, died_in, state from ingestion.messages where died_at is not null and died_in = any ($2::text[]) and state = 'dead'
              union all
             select message_id, died_in, state from ingestion.messages where ${IS_RETRYING} and died_in = any ($2)) m group by 1`,
    [kinds, queues],
  );

/** Lists the queues that have dead letters with each of these causes, apart from known ones. `queues` limits the search. */
export async function findQueuesOfCauses(database: Database, causeKeys: readonly string[], queues?: readonly string[]) {
  const text = `
    select cause_key, array_agg(distinct died_in) from ingestion.messages m
     where cause_key = any ($1::uuid[]) and state = 'dead' and died_at is not null and died_in is not null
       and ($2::text[] is null or died_in = any ($2)) and not ${IS_KNOWN} group by 1`;
  const query = { rowMode: 'array' as const, text, values: [causeKeys, queues] };
  return new Map(causeKeys.length === 0 ? [] : await rowsOf<[string, string[]]>(database, query));
}

/** Resolves with an error of the most frequent cause among the retrying letters of a queue, apart from known ones. */
export async function findTopRetryError(database: Database, kinds: readonly string[], queue: string) {
  const text = `select min(error_message) as error from ingestion.messages m where ${IS_RETRYING} and died_in = $2 and not ${IS_KNOWN}
                 group by cause_key order by count(*) desc, cause_key limit 1`;
  return (await rowsOf<{ error: string | null }>(database, text, [kinds, queue]))[0]?.error ?? undefined;
}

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
