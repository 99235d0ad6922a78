// Reads what became of our sends of other programs' letters, for the desk and the status.
import type { NotRetried, SendState } from '../../../messages/letter-facts.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { IS_KNOWN, KNOWN_CAUSE } from './known.ts';
import { IS_GIVEN_BACK } from './letters-sql.ts';

/** A send that ends in one of these states returns its letter to the desk, although the letter has not died again. */
export const FATES = ['not_sent', 'unknown'] as const satisfies SendState[];
export type Fate = (typeof FATES)[number];

/** Selects those sends from `letter_sends s`. The condition can use the index `letter_sends_failed`. */
export const HAS_FATE = `s.state in ('not_sent', 'unknown') and s.origin <> 'return'`;

/** SQL that selects from such a send of `messages m`, in the letter's current cycle unless another is given. */
export const fateOf = (columns: string, cycle = 'm.cycle'): string =>
  `select ${columns} from ingestion.letter_sends s where s.message_id = m.message_id and s.cycle = ${cycle} and ${HAS_FATE}`;

/** The facts about another program's letter that are separate from the error of its service. */
export interface LetterFacts {
  notRetried?: NotRetried | null;
  /** Null if the letter's last death is the last thing that happened to it. */
  fate?: { state: Fate | 'given_back'; why: string | null } | null;
  timesSent: number;
  /** The known cause that mutes it. */
  known: { id: string; note: string } | null;
}

/** SQL for the `LetterFacts` of `messages m`. It is null for a job. A waiting letter has no fate yet. */
export const LETTER_FACTS = `
  case when m.died_in is not null and m.died_at is not null then json_build_object(
    'known', ${KNOWN_CAUSE},
    'notRetried', m.not_retried,
    'fate', case when ${IS_GIVEN_BACK} then json_build_object('state', 'given_back', 'why', null)
                 else (${fateOf(`json_build_object('state', s.state, 'why', s.why)`)} limit 1) end,
    'timesSent', m.cycle - (select count(*) from ingestion.letter_sends s where s.message_id = m.message_id and s.state = 'not_sent' and ${HAS_FATE}))
       when m.died_in is not null and m.state = 'waiting' then json_build_object(
    'known', ${KNOWN_CAUSE},
    'timesSent', m.cycle - (select count(*) from ingestion.letter_sends s where s.message_id = m.message_id and s.state in ('not_sent', 'due') and s.origin <> 'return')) end`;

export interface UnknownFates {
  /** The queue in which the letters died. */
  queue: string;
  kinds: string[];
  letters: number;
  since: Date;
  /** The most frequent reason. */
  why: string;
}

/** The dead letters of unknown fate, as `messages m`, each with its send `s`. */
export const DEAD_OF_UNKNOWN_FATE = `ingestion.letter_sends s
  join ingestion.messages m on m.message_id = s.message_id and m.cycle = s.cycle and m.state = 'dead' and s.state = 'unknown' and ${HAS_FATE}`;

/** SQL condition on `messages m`. The service of such a letter may have processed it. */
export const HAS_UNKNOWN_FATE = `exists (${fateOf('')} and s.state = 'unknown')`;

export const hasIdAmong = (ids: readonly string[]) => ({ sql: 'm.message_id = any ($1::uuid[])', values: [ids] });

/** Counts the dead letters of unknown fate that meet a condition on `messages m`. */
export async function countUnknownAmong(
  pool: Pool,
  { sql, values }: { sql: string; values: unknown[] },
): Promise<number> {
  const text = `select count(*)::int as n from ingestion.messages m
                 where m.message_id = any (array(select m.message_id from ${DEAD_OF_UNKNOWN_FATE})) and ${sql}`;
  return (await rowsOf<{ n: number }>(pool, text, values))[0]?.n ?? 0;
}

/** Leaves out known letters. */
export const countUnknownFates = (pool: Pool): Promise<UnknownFates[]> =>
  rowsOf(
    pool,
    `select coalesce(m.died_in, m.kind) as queue, array_agg(distinct m.kind) as kinds, count(*)::int as letters,
            min(coalesce(s.ended_at, s.started_at)) as since, coalesce(mode() within group (order by s.why), '') as why
       from ${DEAD_OF_UNKNOWN_FATE} where not ${IS_KNOWN} group by 1 order by 1`,
  );

/** Counts the letters of an operation by their fate. `reasons` has the most frequent ones of each fate, largest first. */
export interface FateCounts extends Record<Fate, number> {
  reasons: { fate: Fate; why: string; count: number }[];
}

export const NO_FATES: FateCounts = { not_sent: 0, unknown: 0, reasons: [] };
const REASONS_PER_FATE = 3;

/** SQL that turns the `operation`, `state` and `why` of some sends into `FateCounts` for each operation. */
const countsOf = (sends: string) => `
  select operation, coalesce(sum(count) filter (where fate = 'not_sent'), 0)::int as not_sent,
         coalesce(sum(count) filter (where fate = 'unknown'), 0)::int as unknown,
         json_agg(json_build_object('fate', fate, 'why', why, 'count', count) order by count desc, why)
           filter (where rank <= ${REASONS_PER_FATE}) as reasons
    from (select s.operation, s.state as fate, coalesce(s.why, '') as why, count(*),
                 row_number() over (partition by s.operation, s.state order by count(*) desc, s.why) as rank
            from ${sends} and ${HAS_FATE} group by s.operation, s.state, s.why) reasons
   group by operation`;

type OfOperation = FateCounts & { operation: string };

/** Leaves out the operations that have no such letters. */
export async function countFates(pool: Pool, operations: readonly string[]): Promise<Map<string, FateCounts>> {
  const text = countsOf('ingestion.letter_sends s where s.operation = any ($1::uuid[])');
  const rows = operations.length > 0 ? await rowsOf<OfOperation>(pool, text, [operations]) : [];
  return new Map(rows.map(({ operation, ...counts }) => [operation, counts]));
}

/** The last `$2` letters that operation `$1` has taken. A canary takes each step in later transactions than the step before. */
const LAST_STEP = '(select message_id from ingestion.acts where operation = $1 order by at desc limit $2) a';

/** Explains the last step of a canary, which had `size` letters. `error` is the most frequent one among those that died again. */
export async function readLastStep(pool: Pool, id: string, size: number): Promise<FateCounts & { error?: string }> {
  const ofSends = countsOf(`${LAST_STEP} join ingestion.letter_sends s using (message_id) where s.operation = $1`);
  const ofDeaths = `
    select min(m.error_message) as error from ${LAST_STEP} join ingestion.messages m using (message_id)
     where m.operation = $1 and m.state = 'dead' and not exists (${fateOf('')}) group by m.cause_key order by count(*) desc limit 1`;
  const [[{ not_sent, unknown, reasons } = NO_FATES], [worst]] = await Promise.all([
    rowsOf<OfOperation>(pool, ofSends, [id, size]),
    rowsOf<{ error: string }>(pool, ofDeaths, [id, size]),
  ]);
  return { not_sent, unknown, reasons, ...worst };
}
