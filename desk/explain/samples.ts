// Reads samples of dead and recovered letters, from which we learn their fields.
import { SMALL_BODY, withBodies } from '../../db/destination/dead-letters/bodies.ts';
import { firstLetters } from '../../db/destination/dead-letters/dead-letters.ts';
import { HAS_UNKNOWN_FATE } from '../../db/destination/dead-letters/fates.ts';
import type { Scope } from '../../db/destination/dead-letters/scope.ts';
import { conditionOf, DIED_AT, type Selection } from '../../db/destination/dead-letters/selection.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { type Fields, fieldsIn } from '../../messages/fields/fields.ts';
import { type Named, viewOf } from '../../messages/fields/view.ts';
import { parseJson } from '../../messages/json.ts';
import { createPacer } from '../../runtime/pacer.ts';
import { fieldsOfLines } from '../fields/lines.ts';
import { showingOf } from '../fields/mask.ts';
import type { CurrentFields } from '../search/current.ts';
import { rebuildFields } from '../search/rebuild.ts';
import { IS_RECOVERED } from '../store/counts-by-queue.ts';
import { epochOf, timeOf } from '../store/watches.ts';

export interface SampledLetter extends Named {
  /** Null for a job. */
  queue: string | null;
  /** When we read its first death, in epoch milliseconds. The fraction keeps the order of its dead-letter queue. */
  failedAt: number;
  /** The earliest time at which we know it to have failed. It is before `failedAt` if the letter has waited in its dead-letter queue. */
  beganAt: number;
  /** Set for a job with a small body. */
  body: Buffer | null;
}

/** The hash gives a random order that stays the same, so the beginning of a sample is a sample, too. */
const RANDOM = 'uuid_hash(message_id)';

/** A letter of unknown fate is neither dead nor recovered for certain, so it would blur a comparison. */
const sampledOf = (ids: string, condition = `not ${HAS_UNKNOWN_FATE}`) => `
  select message_id as "messageId", m.kind, m.died_in as queue, ${epochOf('m.first_seen_at')} as "failedAt",
         ${epochOf('least(m.first_seen_at, m.died_at)')} as "beganAt", ${SMALL_BODY} as body
    from (${ids}) i join ingestion.messages m using (message_id) left join ingestion.message_bodies b using (message_id)
   where ${condition} order by ${RANDOM}`;

export interface Extent {
  letters: number;
  firstDiedAt: Date | null;
  lastDiedAt: Date | null;
}

export async function readExtent(pool: Pool, selection: Selection): Promise<Extent> {
  const { sql, values } = conditionOf(selection, 1);
  const text = `select count(*)::int as letters, min(${DIED_AT}) as "firstDiedAt", max(${DIED_AT}) as "lastDiedAt" from ingestion.messages m where ${sql}`;
  return (await rowsOf<Extent>(pool, text, values))[0] ?? { letters: 0, firstDiedAt: null, lastDiedAt: null };
}

/** Reads about one in `step` of the letters. */
export function sampleDead(pool: Pool, selection: Selection, step: number): Promise<SampledLetter[]> {
  const { sql, values } = conditionOf(selection, 2);
  const ids = `select message_id from ingestion.messages m where ${sql} and ${RANDOM} % $1 = 0`;
  return rowsOf(pool, sampledOf(ids), [step, ...values]);
}

export function sampleNewest(pool: Pool, selection: Selection, limit: number): Promise<SampledLetter[]> {
  const condition = conditionOf(selection, 2);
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
     where exists (select from ingestion.letters where message_id = r.message_id and body is not null offset 0) limit $5`;
  return rowsOf(pool, sampledOf(ids), [kinds, queues, from, until, limit]);
}

/** To find the earlier letters of a queue that were sent back, we look at this many of the latest of their kind. */
const LATEST_STORED = 20_000;

/** Reads the latest letters of a queue that first failed before a time, in epoch milliseconds. They may be in any final state. */
export function sampleEarlier(
  pool: Pool,
  { kind, queue, before }: { kind: string; queue: string; before: number },
  limit: number,
): Promise<SampledLetter[]> {
  const isEarlier = `died_in = $2 and first_seen_at < ${timeOf('$3')}`;
  const ids = `
    (select message_id from ingestion.messages where ${isEarlier} and kind = $1 and died_at < ${timeOf('$3')} and state <> 'stored'
      order by died_at desc limit $4)
    union all
    (select message_id from (
       select message_id, died_in, first_seen_at from ingestion.messages
        where kind collate "C" = $1 and ingestion.phase_of(state, reason, error_kind, attempt) collate "C" = 'stored'
        order by coalesce(due_at, changed_at) desc limit ${LATEST_STORED}) latest
      where ${isEarlier} limit $4)`;
  return rowsOf(pool, sampledOf(ids), [kind, queue, before, limit]);
}

const ANY_LETTERS = `
  select message_id from ingestion.letters l
   where body is not null and ($2::text[] is null or (select died_in from ingestion.messages where message_id = l.message_id) = any ($2))
   order by 1 limit $1`;

/** Reads some letters of the scope, in any state. */
export const sampleAny = (pool: Pool, scope: Scope, limit: number): Promise<SampledLetter[]> =>
  rowsOf(pool, sampledOf(ANY_LETTERS, 'true'), [limit, scope]);

/** A sample leaves out the remaining letters once their lines have this many bytes. */
const MAX_BYTES = 16 * 1024 * 1024;

/** Yields the fields of the letters and then those of the jobs, each in their order. It leaves out those whose content is gone. */
export async function* withFields(
  current: CurrentFields,
  sample: readonly SampledLetter[],
): AsyncGenerator<[SampledLetter, Fields]> {
  const { pool, kinds, signal } = current;
  const letters = sample.filter(({ queue }) => queue !== null);
  const ids = letters.map(({ messageId }) => messageId);
  await rebuildFields(current, ids);
  const text = `
    select place::int, lines, has_paths from (
      select place, lines, has_paths, sum(octet_length(lines)) over (order by place) as bytes
        from unnest($1::uuid[]) with ordinality as i (message_id, place) join ingestion.messages m using (message_id) ${current.join}) s
     where lines is not null and bytes <= ${MAX_BYTES} order by place`;
  const pace = createPacer();
  for (const [place, lines, hasPaths] of await rowsOf<[number, string, boolean]>(pool, {
    rowMode: 'array',
    text,
    values: [ids],
  })) {
    await pace();
    const letter = letters[place - 1];
    if (letter) yield [letter, fieldsOfLines(lines, hasPaths, showingOf(kinds, letter.kind).hide ?? [])];
  }
  for await (const [job, body] of withBodies(
    pool,
    sample.filter(({ queue }) => queue === null),
  )) {
    signal.throwIfAborted();
    if (body) yield [job, fieldsIn(viewOf(kinds, job, body, parseJson))];
  }
}
