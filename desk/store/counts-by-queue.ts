// Counts the letters of other programs by the queue in which they died.
import type { ForeignDeath } from '../../messages/foreign-death.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { fateOf } from '../../db/destination/dead-letters/fates.ts';
import { IS_KNOWN } from '../../db/destination/dead-letters/known.ts';
import { IS_GIVEN_BACK, IS_SET_ASIDE } from '../../db/destination/dead-letters/letters-sql.ts';

export interface DeadInQueue extends ForeignDeath {
  letters: number;
  /** How many of them have a known cause. */
  known: number;
  firstDiedAt: Date;
  lastDiedAt: Date;
}

export const countDeadByQueue = (pool: Pool): Promise<DeadInQueue[]> =>
  rowsOf(
    pool,
    `select died_in as queue, died_of as death, count(*)::int as letters, min(died_at) as "firstDiedAt", max(died_at) as "lastDiedAt",
            count(*) filter (where ${IS_KNOWN})::int as known
       from ingestion.messages m where died_at is not null and died_in is not null and state = 'dead' group by 1, 2`,
  );

export interface DeadFromSource {
  dead: number;
  /** How many of them lack a record of a death, both from RabbitMQ and from a framework, and are not known. */
  neverDied: number;
}

export async function countDeadBySource(pool: Pool): Promise<Map<string, DeadFromSource>> {
  const rows = await rowsOf<DeadFromSource & { source: string }>(
    pool,
    `select source, count(*)::int as dead, count(*) filter (where died_of = 'unknown' and not ${IS_KNOWN})::int as "neverDied" from ingestion.messages m
      where died_at is not null and died_in is not null and state = 'dead' group by 1`,
  );
  return new Map(rows.map(({ source, ...counts }) => [source, counts]));
}

/** The condition can use the index `messages_by_phase`. `$1` lists the kinds. */
const inPhases = (...phases: string[]) => `kind collate "C" = any ($1::text[]) and died_in is not null
  and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = any ('{${phases.join()}}')`;

/** Counts the letters that we have set aside, unless we have seen a later attempt of their message. */
export const countDiscardedCopies = (pool: Pool, kinds: readonly string[]) =>
  rowsOf<{ queue: string; letters: number }>(
    pool,
    `select died_in as queue, count(*)::int as letters from ingestion.messages m
      where ${inPhases('discarded')} and ${IS_SET_ASIDE}
        and not exists (select from ingestion.letter_attempts where message_id = m.message_id) group by 1 order by 1`,
    [kinds],
  );

/** A letter has recovered if its automatic retry has succeeded. `$1` lists the kinds. */
export const IS_RECOVERED = `${inPhases('stored')} and operation is null and cycle > 0`;

/** An operator's redrive is not a retry. `$1` lists the kinds. */
export const IS_RETRYING = `${inPhases('retrying', 'new', 'begun')} and operation is null`;

export type RetriesInQueue = { queue: string } & Record<'retrying' | 'succeeded' | 'failed', number>;

/**
 * Counts the letters that are being retried, and those whose retries have ended within `window` milliseconds. A last retry that was not
 * sent, or whose fate is unknown, has neither succeeded nor failed.
 */
export const countRetriesByQueue = (pool: Pool, kinds: readonly string[], window: number): Promise<RetriesInQueue[]> =>
  rowsOf(
    pool,
    `select died_in as queue, count(*) filter (where outcome = 'waiting')::int as retrying,
            count(*) filter (where outcome = 'stored')::int as succeeded, count(*) filter (where outcome = 'dead')::int as failed
       from (select died_in, state as outcome from ingestion.messages where ${IS_RETRYING}
              union all
             select died_in, coalesce(first.outcome, case when ${IS_GIVEN_BACK} then 'dead' end, m.state) from ingestion.messages m left join lateral (
                      select cycle, died_at, 'dead' as outcome from ingestion.acts
                       where message_id = m.message_id and m.operation is not null order by at limit 1) first on true
              where ${inPhases('retrying', 'new', 'begun', 'stored', 'dead', 'discarded')} and m.cycle > 0
                and not exists (${fateOf('', 'coalesce(first.cycle, m.cycle)')})
                and coalesce(m.due_at, m.changed_at) > now() - $2::float8 * interval '1 ms'
                and case when m.operation is null then m.state <> 'waiting'
                         else first.cycle > 0 and first.died_at > now() - $2::float8 * interval '1 ms' end) letters
      group by 1`,
    [kinds, window],
  );

export interface RetryingLetter {
  messageId: string;
  title: string | null;
  /** How often it has died. */
  deaths: number;
  /** Null while it is back in its queue. */
  dueAt: Date | null;
}

/** Lists the retries of a queue that are due first. */
export const readRetrying = (pool: Pool, kinds: readonly string[], queue: string, limit: number) =>
  rowsOf<RetryingLetter>(
    pool,
    `select message_id as "messageId", title, cycle as deaths,
            (select s.due_at from ingestion.letter_sends s
              where s.message_id = m.message_id and s.cycle = m.cycle and s.origin = 'retry' and s.state = 'due') as "dueAt"
       from (select * from ingestion.messages where ${IS_RETRYING} and died_in = $2 order by due_at limit $3) m order by m.due_at`,
    [kinds, queue, limit],
  );
