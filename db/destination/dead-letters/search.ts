import type { Kinds } from '../../../messages/message-kind.ts';
import { matchOf, type Wanted } from '../../../messages/shown-data.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { ifMayContain, mayContain } from '../messages/text-filter.ts';
import { microsecondsOf } from '../scheduler/listed.ts';
import { withBodies } from './bodies.ts';
import {
  type Condition,
  conditionOf,
  hasTitle,
  type LetterOrder,
  type LetterPlace,
  pageOfLetters,
} from './dead-letters.ts';

const LETTERS_AT_ONCE = 2_000;

type Candidate = LetterPlace & { kind: string; title: string | null; error: string | null } & Record<
    'hasTitle' | 'hasData' | 'isLast',
    boolean
  >;

/** Yields the IDs of the letters that have the words in their title, error or data. Also yields undefined before each further statement. */
export async function* searchLetters(
  pool: Pool,
  filter: Condition,
  { kinds, words, isExact = false, readsData }: Wanted & { kinds: Kinds; readsData: boolean },
  { order = 'newest', after }: Partial<LetterOrder>,
): AsyncGenerator<string | undefined> {
  const condition = conditionOf(filter, 6);
  const text = `
    select * from (
      select message_id as "messageId", m.kind, ${microsecondsOf('p.died_at')} as died, n, n = $3 as "isLast",
             ${ifMayContain('m.error_message', words)} as error, ${isExact ? ifMayContain('m.title', words) : 'null'} as title,
             ${String(!isExact)} and ${ifMayContain('m.title', words)} is not null and ${hasTitle('$4')} as "hasTitle",
             $5 and (select ${mayContain('body', words)} from ingestion.message_bodies where message_id = m.message_id) as "hasData"
        from (select *, row_number() over (order by (died_at, message_id) ${order === 'newest' ? 'desc' : 'asc'}) as n
                from (${pageOfLetters(condition, order)}) p) p join ingestion.messages m using (message_id) offset 0
    ) c where "isLast" or "hasTitle" or "hasData" or coalesce(error, title) is not null order by n`;
  for (let place = after; ; yield undefined) {
    const values = [place?.died, place?.messageId, LETTERS_AT_ONCE, words.join(' '), readsData, ...condition.values];
    const candidates = await rowsOf<Candidate>(pool, text, values);
    for await (const [one, body] of withBodies(pool, candidates, (candidate) => !candidate.hasTitle))
      if (one.hasTitle || matchOf(kinds, { words, isExact }, one, body)) yield one.messageId;
    place = candidates.find(({ isLast }) => isLast);
    if (!place) return;
  }
}
