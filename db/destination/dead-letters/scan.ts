// Searches and filters dead letters by their content. The database only rules out what it can, and `messages/fields` decides.
import { fieldsIn, isOfBody, MAX_VALUES } from '../../../messages/fields/fields.ts';
import { matchOf, type Wanted } from '../../../messages/fields/search.ts';
import { viewOf } from '../../../messages/fields/view.ts';
import { matcherOf, type Where, wordsOf } from '../../../messages/fields/where.ts';
import { parseJson } from '../../../messages/json.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { ifMayContain, mayShow } from '../messages/text-filter.ts';
import { microsecondsOf } from '../scheduler/listed.ts';
import { SMALL_BODY, withBodies } from './bodies.ts';
import {
  type Condition,
  conditionOf,
  hasTitle,
  type LetterOrder,
  type LetterPlace,
  pageOfLetters,
} from './dead-letters.ts';

const LETTERS_AT_ONCE = 2_000;

export interface LetterSearch {
  kinds: Kinds;
  /** Words that the title, the error or the data must have. */
  wanted?: Wanted | undefined;
  where: readonly Where[];
  readsData: boolean;
}

interface Candidate extends LetterPlace {
  kind: string;
  title: string | null;
  error: string | null;
  hasTitle: boolean;
  hasData: boolean;
  /** False if the row only marks the end of its page, or is only counted. */
  mayMatch: boolean;
  isLast: boolean;
  body: Buffer | null;
}

/** Each value takes at least two bytes, so a smaller body cannot have too many. */
const MAY_HAVE_TOO_MANY = `octet_length(b.body) > ${2 * MAX_VALUES}`;
/** Such a body may have no fields, and must then be counted whatever it contains. */
const MAY_BE_UNREAD = `(${MAY_HAVE_TOO_MANY} or m.reason = 'invalid_message')`;

function statementOf(
  { kinds, wanted, where, readsData }: LetterSearch,
  page: string,
  order: LetterOrder['order'],
): string {
  const { words = [], isExact = false } = wanted ?? {};
  const ofWords = `
    ${ifMayContain('m.error_message', words)} as error, ${isExact ? ifMayContain('m.title', words) : 'null'} as title,
    ${String(!isExact)} and ${ifMayContain('m.title', words)} is not null and ${hasTitle('$4')} as "hasTitle",
    ${readsData ? mayShow(kinds, words) : 'false'} as "hasData"`;
  const withoutWords = `null as error, null as title, $4::text = '' as "hasTitle", true as "hasData"`;
  const values = wordsOf(where);
  const mayFit = values.length > 0 ? `(${MAY_BE_UNREAD} or ${mayShow(kinds, values)})` : 'true';
  return `
    select "messageId", kind, died, title, error, "hasTitle", "hasData", "isLast", "mayMatch", case when "mayMatch" then body end as body
      from (select *, ("hasTitle" or "hasData" or coalesce(error, title) is not null) and may_fit as "mayMatch" from (
        select message_id as "messageId", m.kind, ${microsecondsOf('p.died_at')} as died, n, n = $3 as "isLast",
               ${wanted ? ofWords : withoutWords}, ${mayFit} as may_fit, ${SMALL_BODY} as body
          from (select *, row_number() over (order by (died_at, message_id) ${order === 'newest' ? 'desc' : 'asc'}) as n from (${page}) p) p
               join ingestion.messages m using (message_id) left join ingestion.message_bodies b using (message_id) offset 0) c) c
     where "isLast" or "mayMatch" or ${String(!readsData)} order by n`;
}

/** Yields the letters that may match, with their bodies. Without `readsData`, any letter may. Also yields undefined after each page. */
export async function* scanLetters(
  pool: Pool,
  filter: Condition,
  search: LetterSearch,
  { order = 'newest', after }: Partial<LetterOrder> = {},
): AsyncGenerator<[Candidate, Buffer | undefined] | undefined> {
  const condition = conditionOf(filter, 5);
  const text = statementOf(search, pageOfLetters(condition, order), order);
  const words = search.wanted?.words.join(' ') ?? '';
  function read(place: LetterPlace | undefined): Promise<Candidate[]> {
    const values = [place?.died, place?.messageId, LETTERS_AT_ONCE, words, ...condition.values];
    const reading = rowsOf<Candidate>(pool, text, values);
    // The caller may stop before it awaits this page.
    reading.catch(() => undefined);
    return reading;
  }
  const needsBody = (one: Candidate) => one.mayMatch && (!search.wanted || search.where.length > 0 || !one.hasTitle);
  for (let next: Promise<Candidate[]> | undefined = read(after); next; yield undefined) {
    const candidates: Candidate[] = await next;
    const last = candidates.find(({ isLast }) => isLast);
    // The database reads the next page while we parse this one.
    next = last && read(last);
    yield* withBodies(
      pool,
      candidates.filter(({ mayMatch }) => mayMatch || !search.readsData),
      needsBody,
    );
  }
}

/** `isUnread` means that the letter might match if we could look into its body. */
export interface Hit {
  messageId: string;
  isUnread: boolean;
}

/** Also yields undefined for each other letter that it has checked, and after each page, so that the caller can give up. */
export async function* searchLetters(
  pool: Pool,
  filter: Condition,
  search: LetterSearch,
  order: Partial<LetterOrder>,
): AsyncGenerator<Hit | undefined> {
  const { kinds, wanted, where } = search;
  const [matches, names] = [matcherOf(where), where.map(({ field }) => field)];

  function ofWhere(letter: Candidate, body: Buffer | undefined): 'match' | 'unread' | undefined {
    if (where.length === 0) return 'match';
    if (!body) return undefined;
    const fields = fieldsIn(viewOf(kinds, letter, body, parseJson), names);
    const result = matches(fields);
    // A letter with a hidden value is not counted. The database has let it through because of that value, which the count would reveal.
    return result ? 'match' : result === undefined && !fields.isBodyRead && names.some(isOfBody) ? 'unread' : undefined;
  }

  function ofWords(letter: Candidate, body: Buffer | undefined) {
    if (!wanted || letter.hasTitle) return 'match';
    return matchOf(kinds, wanted, letter, body) ?? (search.readsData ? undefined : 'unread');
  }

  for await (const scanned of scanLetters(pool, filter, search, order)) {
    if (!scanned) {
      yield undefined;
      continue;
    }
    const [letter, body] = scanned;
    const byFields = ofWhere(letter, body);
    const byWords = byFields && ofWords(letter, body);
    yield byWords && { messageId: letter.messageId, isUnread: byFields === 'unread' || byWords === 'unread' };
  }
}
