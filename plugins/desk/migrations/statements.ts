// Finds and completes the letters of other programs that earlier releases have stored.
import { escapeUnicode } from '../../../messages/failure.ts';
import type { ForeignDeath } from '../../../messages/foreign-death.ts';
import { bulkOf } from '../../../db/bulk.ts';
import { hasRow, type Pool, rowsOf } from '../../../db/pool.ts';
import { change, ID, type Identified } from '../../../db/destination/messages/change.ts';
import { escapeForeign, writeOrEscape } from '../../../db/destination/messages/encoding.ts';
import { noteDeath, type RestoredError, restoreError } from '../../../db/destination/messages/letter-transitions.ts';

/** Finds the dead letters of these kinds that lack their queue, because release 1.6.0 or an earlier one has stored them. */
export async function findUnlocated(pool: Pool, kinds: readonly string[], limit: number): Promise<string[]> {
  const text = `select message_id from ingestion.messages where kind = any ($1::text[]) and died_at is not null and died_in is null limit $2`;
  return (await rowsOf<[string]>(pool, { rowMode: 'array', text, values: [kinds, limit] })).flat();
}

export const noteDeaths = (pool: Pool, letters: readonly (Identified & { foreign: ForeignDeath })[]) =>
  writeOrEscape(
    letters,
    (letter) => ({ ...letter, foreign: escapeForeign(letter.foreign) }),
    (some) => change(pool, noteDeath, some),
  );

/** Releases up to 1.7.0 replace the service's error with a refusal that begins like this. */
export const NOT_SENT = 'it was not sent back: ';

/** An error that contains our own text. If that has replaced the service's error, `before` is the last death that an operation has recorded. */
export interface MixedError {
  messageId: string;
  revision: number;
  text: string;
  before: { text: string; diedAt: number } | null;
  place: [diedAt: string, messageId: string];
}

export const isCauseSelected = (pool: Pool): Promise<boolean> =>
  hasRow(pool, `select from ingestion.operations where finished_at is null and filter ? 'cause_key'`);

const MIXED_ERRORS = `
  select message_id as "messageId", revision, error_message as text, json_build_array(died_at::text, message_id) as place,
         (select json_build_object('text', a.error_message, 'diedAt', floor(extract(epoch from a.died_at) * 1000))
            from ingestion.acts a join ingestion.operations o on o.id = a.operation
           where starts_with(m.error_message, '${NOT_SENT}') and a.message_id = m.message_id and not o.again
             and not starts_with(a.error_message, '${NOT_SENT}') order by a.at desc limit 1) as before
    from ingestion.messages m
   where died_at is not null and (died_at, message_id) > ($2::timestamptz, $3::uuid) and (kind = any ($1::text[])) is true
     and (error_message like '% (not retried: %)' or starts_with(error_message, '${NOT_SENT}'))
   order by died_at, message_id limit $4`;

const START = ['-infinity', '00000000-0000-0000-0000-000000000000'];

export const findMixedErrors = (
  pool: Pool,
  kinds: readonly string[],
  after: MixedError['place'] | undefined,
  limit: number,
) => rowsOf<MixedError>(pool, MIXED_ERRORS, [kinds, ...(after ?? START), limit]);

type Separated = RestoredError & { refusal: string | undefined };

const REFUSALS = bulkOf<Separated>({ ...ID, why: ['text', ({ refusal }) => refusal] });

/** Stores the errors, and turns each `refusal` into the record of a send. */
export const restoreErrors = (pool: Pool, letters: readonly Separated[]) =>
  writeOrEscape(
    letters,
    (one) => ({ ...one, message: escapeUnicode(one.message), stack: one.stack && escapeUnicode(one.stack) }),
    (some) =>
      change(pool, restoreError, some, {
        also: `refused as (
          insert into ingestion.letter_sends (message_id, cycle, origin, attempt, kind, operation, queue, dead_letter_queue, state, why, started_at, ended_at)
          select message_id, m.cycle, case when operation is null then 'retry' else 'redrive' end, m.attempt, m.kind, m.operation, '', '',
                 'not_sent', i.why, m.died_at, m.died_at
            from changed join ${REFUSALS.unnest()} using (message_id) join ingestion.messages m using (message_id) where i.why is not null
              on conflict (message_id, cycle, origin) do update set state = 'not_sent', why = excluded.why, ended_at = excluded.ended_at)`,
        values: REFUSALS.values(some),
      }),
  );
