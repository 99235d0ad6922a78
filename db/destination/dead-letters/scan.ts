// Searches and filters the dead letters of jobs, which have no stored fields. The database only rules out what it can, and Node decides.
import { fieldsIn, isOfBody, MAX_VALUES } from '../../../messages/fields/fields.ts';
import { matchOf, type Wanted } from '../../../messages/fields/search.ts';
import { type Named, viewOf } from '../../../messages/fields/view.ts';
import { matcherOf, type Where, wordsOf } from '../../../messages/fields/where.ts';
import { parseJson } from '../../../messages/json.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { hasShortId, ifMayContain, mayShow } from '../messages/text-filter.ts';
import { microsecondsOf } from '../scheduler/listed.ts';
import { SMALL_BODY, withBodies } from './bodies.ts';
import { type LetterOrder, type LetterPlace, pageOfLetters } from './dead-letters.ts';
import { conditionOf, hasTitle, type Selection } from './selection.ts';

const JOBS_AT_ONCE = 2_000;

export interface LetterSearch {
  kinds: Kinds;
  /** Words that the title, the error or the data must have. */
  wanted?: Wanted | undefined;
  where: readonly Where[];
  readsData: boolean;
}

/** `title` and `error` are null unless they may have the words. `isNamed` means that the title does have them, or that they are the short ID. */
export interface Described {
  title: string | null;
  error: string | null;
  isNamed: boolean;
}

/** Selects `Described` from `messages m`. The parameter `words` must have the words, separated by spaces. */
export function describedColumns(wanted: Wanted | undefined, words: string): string {
  if (!wanted) return `null as error, null as title, ${words}::text = '' as "isNamed"`;
  const title = ifMayContain('m.title', wanted.words);
  return `${ifMayContain('m.error_message', wanted.words)} as error, ${wanted.isExact ? title : 'null'} as title,
          ${String(!wanted.isExact)} and ${title} is not null and ${hasTitle(words)} or ${hasShortId(wanted.words)} as "isNamed"`;
}

/** Numbers the rows of `pageOfLetters` as `n`. */
export function numbered(page: string, order: LetterOrder['order']): string {
  const sort = order === 'newest' ? 'desc' : 'asc';
  return `(select *, row_number() over (order by died_at ${sort}, message_id ${sort}) as n from (${page}) p)`;
}

interface Candidate extends LetterPlace, Described {
  kind: string;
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

function statementOf({ wanted, where, readsData }: LetterSearch, page: string): string {
  const values = wordsOf(where);
  const hasData = !wanted || (readsData && mayShow(wanted.words));
  const mayFit = values.length > 0 ? `(${MAY_BE_UNREAD} or ${mayShow(values)})` : 'true';
  return `
    select "messageId", kind, died, title, error, "isNamed", "hasData", "isLast", "mayMatch", case when "mayMatch" then body end as body
      from (select *, ("isNamed" or "hasData" or coalesce(error, title) is not null) and may_fit as "mayMatch" from (
        select message_id as "messageId", m.kind, ${microsecondsOf('p.died_at')} as died, n, n = $3 as "isLast",
               ${describedColumns(wanted, '$4')}, ${String(hasData)} as "hasData", ${mayFit} as may_fit, ${SMALL_BODY} as body
          from ${page} p join ingestion.messages m using (message_id) left join ingestion.message_bodies b using (message_id) offset 0) c) c
     where "isLast" or "mayMatch" or ${String(!readsData)} order by n`;
}

/** Yields the jobs that may match, with their bodies. Without `readsData`, any job may. Also yields undefined after each page. */
export async function* scanJobs(
  pool: Pool,
  selection: Selection,
  search: LetterSearch,
  { order = 'newest', after }: Partial<LetterOrder> = {},
): AsyncGenerator<[Candidate, Buffer | undefined] | undefined> {
  const condition = conditionOf(selection, 5, ['m.died_in is null']);
  const text = statementOf(search, numbered(pageOfLetters(condition, order), order));
  const words = search.wanted?.words.join(' ') ?? '';
  function read(place: LetterPlace | undefined): Promise<Candidate[]> {
    const values = [place?.died, place?.messageId, JOBS_AT_ONCE, words, ...condition.values];
    const reading = rowsOf<Candidate>(pool, text, values);
    // The caller may stop before it awaits this page.
    reading.catch(() => undefined);
    return reading;
  }
  const needsBody = (one: Candidate) => one.mayMatch && (!search.wanted || search.where.length > 0 || !one.isNamed);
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

/** Also yields undefined for each other job that it has checked, and after each page, so that the caller can give up. */
export async function* searchJobs(
  pool: Pool,
  selection: Selection,
  search: LetterSearch,
  order: Partial<LetterOrder>,
): AsyncGenerator<Hit | undefined> {
  const { kinds, wanted, where } = search;
  const [matches, names] = [matcherOf(where), where.map(({ field }) => field)];

  function ofWhere(job: Candidate, body: Buffer | undefined): 'match' | 'unread' | undefined {
    if (where.length === 0) return 'match';
    if (!body) return undefined;
    const fields = fieldsIn(viewOf(kinds, job, body, parseJson), names);
    const result = matches(fields);
    // A job with a hidden value is not counted. The database has let it through because of that value, which the count would reveal.
    return result ? 'match' : result === undefined && !fields.isBodyRead && names.some(isOfBody) ? 'unread' : undefined;
  }

  function ofWords(job: Candidate, body: Buffer | undefined) {
    if (!wanted || job.isNamed) return 'match';
    return matchOf(kinds, wanted, job, body) ?? (search.readsData ? undefined : 'unread');
  }

  for await (const scanned of scanJobs(pool, selection, search, order)) {
    if (!scanned) {
      yield undefined;
      continue;
    }
    const [job, body] = scanned;
    const byFields = ofWhere(job, body);
    const byWords = byFields && ofWords(job, body);
    yield byWords && { messageId: job.messageId, isUnread: byFields === 'unread' || byWords === 'unread' };
  }
}

/** Yields all dead and discarded jobs that may have these words in their body. Also yields undefined after each page. */
export async function* scanDeadJobs(
  pool: Pool,
  words: readonly string[],
): AsyncGenerator<[Named, Buffer | undefined] | undefined> {
  const text = `
    select "messageId", kind, "mayMatch", case when "mayMatch" then body end as body, n = $2 as "isLast" from (
      select message_id as "messageId", m.kind, n, ${SMALL_BODY} as body,
             m.died_at is not null and ${mayShow(words)} as "mayMatch"
        from (select *, row_number() over (order by message_id) as n from (
               select message_id, body from ingestion.message_bodies where message_id > $1 order by message_id limit $2) b) b
             left join ingestion.messages m using (message_id) offset 0) c
     where "mayMatch" or n = $2`;
  type Row = Named & { mayMatch: boolean; isLast: boolean; body: Buffer | null };
  for (let after: string | undefined = '00000000-0000-0000-0000-000000000000'; after; yield undefined) {
    const rows: Row[] = await rowsOf<Row>(pool, text, [after, JOBS_AT_ONCE]);
    after = rows.find(({ isLast }) => isLast)?.messageId;
    yield* withBodies(
      pool,
      rows.filter(({ mayMatch }) => mayMatch),
    );
  }
}
