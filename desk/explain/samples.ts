// Reads samples of dead and recovered letters, from which we learn their fields.
import type { Named } from '../../messages/fields/view.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { mayShow } from '../../db/destination/messages/text-filter.ts';
import { SMALL_BODY, withBodies } from '../../db/destination/dead-letters/bodies.ts';
import { type Condition, conditionOf, firstLetters } from '../../db/destination/dead-letters/dead-letters.ts';
import { HAS_UNKNOWN_FATE } from '../../db/destination/dead-letters/fates.ts';
import { IS_RECOVERED } from '../store/counts-by-queue.ts';
import { epochOf, timeOf } from '../store/watches.ts';

export interface SampledLetter extends Named {
  queue: string | null;
  /** When we read its first death, in epoch milliseconds. The fraction keeps the order of its dead-letter queue. */
  failedAt: number;
  body: Buffer | null;
}

/** The hash gives a random order that stays the same, so the beginning of a sample is a sample, too. */
const RANDOM = 'uuid_hash(message_id)';

/** A letter of unknown fate is neither dead nor recovered for certain, so it would blur the comparison. */
const sampledOf = (ids: string) => `
  select message_id as "messageId", m.kind, m.died_in as queue, ${epochOf('m.first_seen_at')} as "failedAt", ${SMALL_BODY} as body
    from (${ids}) i join ingestion.messages m using (message_id) join ingestion.message_bodies b using (message_id)
   where not ${HAS_UNKNOWN_FATE} order by ${RANDOM}`;

export interface Extent {
  letters: number;
  firstDiedAt: Date | null;
  lastDiedAt: Date | null;
}

export async function readExtent(pool: Pool, filter: Condition): Promise<Extent> {
  const { sql, values } = conditionOf(filter, 1);
  const text = `select count(*)::int as letters, min(died_at) as "firstDiedAt", max(died_at) as "lastDiedAt" from ingestion.messages m where ${sql}`;
  return (await rowsOf<Extent>(pool, text, values))[0] ?? { letters: 0, firstDiedAt: null, lastDiedAt: null };
}

/** Reads about one in `step` of the letters. */
export function sampleDead(pool: Pool, filter: Condition, step: number): Promise<SampledLetter[]> {
  const { sql, values } = conditionOf(filter, 2);
  const ids = `select message_id from ingestion.messages m where ${sql} and ${RANDOM} % $1 = 0`;
  return rowsOf(pool, sampledOf(ids), [step, ...values]);
}

export function sampleNewest(pool: Pool, filter: Condition, limit: number): Promise<SampledLetter[]> {
  const condition = conditionOf(filter, 2);
  return rowsOf(pool, sampledOf(firstLetters(condition, { sort: 'desc', limit: '$1' })), [limit, ...condition.values]);
}

/** Reads letters of these queues that first failed in a period, and whose automatic retry has succeeded. Times are epoch milliseconds. */
export function sampleRecovered(
  pool: Pool,
  { kinds, queues, from, until }: { kinds: readonly string[]; queues: readonly string[]; from: number; until: number },
  limit: number,
): Promise<SampledLetter[]> {
  const ids = `
    select message_id from (
      select message_id from ingestion.messages
       where ${IS_RECOVERED} and died_in = any ($2::text[]) and coalesce(due_at, changed_at) >= ${timeOf('$3')}
         and first_seen_at between ${timeOf('$3')} and ${timeOf('$4')} order by ${RANDOM} offset 0) r
     where exists (select from ingestion.message_bodies where message_id = r.message_id offset 0) limit $5`;
  return rowsOf(pool, sampledOf(ids), [kinds, queues, from, until, limit]);
}

const BODIES_AT_ONCE = 2_000;

/**
 * Yields all letters whose body we still have, including the retrying and the recovered ones, if they may have these words. Also yields
 * undefined after each page.
 */
export async function* scanAllLetters(
  pool: Pool,
  kinds: Kinds,
  words: readonly string[],
): AsyncGenerator<[Named, Buffer | undefined] | undefined> {
  const text = `
    select "messageId", kind, "mayMatch", case when "mayMatch" then body end as body, n = $2 as "isLast" from (
      select message_id as "messageId", m.kind, n, ${SMALL_BODY} as body,
             (m.died_at is not null or m.died_in is not null) and ${mayShow(kinds, words)} as "mayMatch"
        from (select *, row_number() over (order by message_id) as n from (
               select message_id, body from ingestion.message_bodies where message_id > $1 order by message_id limit $2) b) b
             left join ingestion.messages m using (message_id) offset 0) c
     where "mayMatch" or n = $2`;
  type Row = Named & { mayMatch: boolean; isLast: boolean; body: Buffer | null };
  for (let after: string | undefined = '00000000-0000-0000-0000-000000000000'; after; yield undefined) {
    const rows: Row[] = await rowsOf<Row>(pool, text, [after, BODIES_AT_ONCE]);
    after = rows.find(({ isLast }) => isLast)?.messageId;
    yield* withBodies(
      pool,
      rows.filter(({ mayMatch }) => mayMatch),
    );
  }
}
