// Finds the dead letters that match `where` and `q`. SQL decides on the stored fields, and only the bodies of jobs are parsed.
import { type LetterOrder, pageOfLetters } from '../../db/destination/dead-letters/dead-letters.ts';
import {
  type Described,
  describedColumns,
  type Hit,
  type LetterSearch,
  numbered,
  searchJobs,
} from '../../db/destination/dead-letters/scan.ts';
import type { Scope } from '../../db/destination/dead-letters/scope.ts';
import { conditionOf, type Selection } from '../../db/destination/dead-letters/selection.ts';
import { microsecondsOf } from '../../db/destination/scheduler/listed.ts';
import { rowsOf } from '../../db/pool.ts';
import { isOfBody } from '../../messages/fields/fields.ts';
import { hasWords, lowerAscii, type Wanted } from '../../messages/fields/search.ts';
import type { Where } from '../../messages/fields/where.ts';
import { showsField, wordsInLines } from './conditions.ts';
import { type CurrentFields, IS_OUTDATED, readCurrentFields, readInBulk, type SearchContext } from './current.ts';
import { rebuildAllFields, rebuildFields } from './rebuild.ts';

/** `unread` means that the letter might match if we could look into its body. SQL gives null for a letter that does not match. */
type Verdict = 'match' | 'unread';

/** A condition on a hidden field has no answer either, but the letter does not count as unread. */
function verdictOfWhere(current: CurrentFields, where: readonly Where[]): string {
  const lacksPaths = where.some(({ field }) => isOfBody(field)) ? 'not f.has_paths' : 'false';
  return `case ${current.allOf(where)} when true then 'match' when false then null
               else case when ${lacksPaths} or not f.is_complete or ${IS_OUTDATED} then 'unread' end end`;
}

/** SQL condition: the queue, the title or the error has this word. It compares bytes, because the database's encoding may lack the word. */
function isInDescription(word: string): string {
  const description = `convert_to(lower(concat_ws(' ', m.died_in, m.title, m.error_message) collate "C"), 'UTF8')`;
  return `position(decode('${Buffer.from(lowerAscii(word)).toString('hex')}', 'hex') in ${description}) > 0`;
}

/** The words of a search may be spread over the description and the fields, as in `billing CHF`. */
function verdictOfWords(wanted: Wanted): string {
  const hasAll = wordsInLines(wanted, wanted.words.length > 1 ? isInDescription : undefined);
  return `case when ${hasAll} then 'match' when not f.is_complete or ${IS_OUTDATED} then 'unread' end`;
}

/** Looks for words in the fields of letters in any state. The result lacks the letters that do not have them. */
export async function searchFields(context: SearchContext, wanted: Wanted, messageIds: readonly string[]) {
  const current = await readCurrentFields(context);
  await rebuildFields(current, messageIds);
  const text = `select * from (select m.message_id, ${verdictOfWords(wanted)} as verdict from ingestion.messages m ${current.join}
                                where m.message_id = any ($1::uuid[]) offset 0) c where verdict is not null`;
  return new Map(await rowsOf<[string, Verdict]>(context.pool, { rowMode: 'array', text, values: [messageIds] }));
}

/** Whether a letter of the scope, in any state, has a value of this field that is not hidden. */
export async function isShownByAnyLetter(current: CurrentFields, scope: Scope, field: string): Promise<boolean> {
  if (current.names.length === 0) return false;
  const text = `select from ingestion.messages m ${current.join}
                 where ($1::text[] is null or m.died_in = any ($1)) and f.version is not null and ${showsField(field)} limit 1`;
  const isShown = async () => (await readInBulk(current.pool, text, [scope])).length > 0;
  if (await isShown()) return true;
  const outdated = `select count(*) from ingestion.letters l join ingestion.messages m using (message_id) ${current.join}
                     where l.body is not null and f.version is null having count(*) > 0`;
  if ((await readInBulk(current.pool, outdated, [])).length === 0) return false;
  await rebuildAllFields(current);
  return isShown();
}

interface Candidate extends Described {
  messageId: string;
  byWhere: Verdict | null;
  byWords: Verdict | null;
  isJob: boolean;
  isOutdated: boolean;
  /** Set for the last letter that the statement has checked, if there may be more. It is a part of the cursor. */
  lastDied: string | null;
}

/** The candidates of one statement take about this much memory at most. Each takes `ROW_BYTES`, apart from its texts. */
const MAX_BYTES = 24 * 1024 * 1024;
const ROW_BYTES = 200;

/** Selects the columns of a `Candidate` that describe one row of `messages m`. The parameter `words` must have the words of the search. */
function columnsOf(current: CurrentFields, { wanted, where, readsData }: LetterSearch, words: string): string {
  const byWords = !wanted ? `'match'` : readsData ? verdictOfWords(wanted) : `'unread'`;
  return `m.message_id as "messageId", ${describedColumns(wanted, words)}, m.died_in is null as "isJob",
          ${verdictOfWhere(current, where)} as "byWhere", ${byWords} as "byWords", ${String(readsData)} and ${IS_OUTDATED} as "isOutdated"`;
}

const MAY_MATCH = `("isJob" or "byWhere" is not null and ("isNamed" or coalesce("byWords", error, title) is not null))`;

const wordsIn = ({ wanted }: LetterSearch): string => wanted?.words.join(' ') ?? '';

/** Checks up to `limit` dead letters. Resolves with those that may match, with all jobs, and with the last one if there may be more. */
function readCandidates(
  current: CurrentFields,
  selection: Selection,
  search: LetterSearch,
  { order, after, limit }: LetterOrder & { limit: number },
): Promise<Candidate[]> {
  const condition = conditionOf(selection, 5);
  const text = `
    with checked as (
      select p.died_at, n, ${columnsOf(current, search, '$4')}
        from ${numbered(pageOfLetters(condition, order), order)} p join ingestion.messages m using (message_id) ${current.join} offset 0
    ), candidates as (
      select *, sum(size) over (order by n) as total
        from checked, lateral (select ${ROW_BYTES} + coalesce(octet_length(error), 0) + coalesce(octet_length(title), 0) as size) sized
       where n = $3 or ${MAY_MATCH})
    select "messageId", title, error, "isNamed", "byWhere", "byWords", "isJob", "isOutdated",
           case when n = $3 or total >= ${MAX_BYTES} then ${microsecondsOf('died_at')} end as "lastDied"
      from candidates where total - size < ${MAX_BYTES} order by n`;
  return readInBulk(
    current.pool,
    text,
    [after?.died, after?.messageId, limit, wordsIn(search), ...condition.values],
    current.signal,
  );
}

function hitOf(
  { messageId, byWhere, byWords, isNamed, title, error }: Candidate,
  { wanted }: LetterSearch,
): Hit | undefined {
  const isDescribed = isNamed || (wanted !== undefined && (hasWords(title, wanted) || hasWords(error, wanted)));
  if (byWhere === null || (byWords === null && !isDescribed)) return undefined;
  return { messageId, isUnread: byWhere === 'unread' || (byWords === 'unread' && !isDescribed) };
}

/** Decides on the candidates that one statement could not: it parses the jobs, and checks the outdated letters again after a rebuild. */
async function decideOthers(
  current: CurrentFields,
  scope: Scope,
  candidates: readonly Candidate[],
  search: LetterSearch,
) {
  const idsWith = (flag: 'isJob' | 'isOutdated') => candidates.flatMap((one) => (one[flag] ? one.messageId : []));
  const [jobs, outdated] = [idsWith('isJob'), idsWith('isOutdated')];
  const hits = new Map<string, Hit | undefined>();
  if (jobs.length > 0)
    for await (const hit of searchJobs(current.pool, { scope, messageIds: jobs }, search, {})) {
      current.signal.throwIfAborted();
      if (hit) hits.set(hit.messageId, hit);
    }
  if (outdated.length > 0) {
    await rebuildFields(current, outdated);
    const all = { order: 'newest', after: undefined, limit: outdated.length } as const;
    for (const letter of await readCandidates(current, { scope, messageIds: outdated }, search, all))
      hits.set(letter.messageId, hitOf(letter, search));
  }
  return hits;
}

/** How many letters one statement checks. A page of a list is often found among the first few. */
const AT_ONCE = { first: 2_000, later: 200_000 };
/** How many candidates we decide on together. */
const CHUNK = 500;

/** Yields the hits of a search in the given order. Rejects once the signal is aborted. */
export async function* searchSelection(
  context: SearchContext,
  selection: Selection,
  search: LetterSearch,
  { order = 'newest', after }: Partial<LetterOrder> = {},
): AsyncGenerator<Hit, void> {
  const current = await readCurrentFields(context);
  if (current.names.length === 0) {
    for await (const hit of searchJobs(context.pool, selection, search, { order, after })) {
      context.signal.throwIfAborted();
      if (hit) yield hit;
    }
    return;
  }
  for (let [place, limit] = [after, AT_ONCE.first]; ; limit = AT_ONCE.later) {
    context.signal.throwIfAborted();
    const candidates: Candidate[] = await readCandidates(current, selection, search, { order, after: place, limit });
    for (let start = 0; start < candidates.length; start += CHUNK) {
      const chunk = candidates.slice(start, start + CHUNK);
      const others = await decideOthers(current, selection.scope, chunk, search);
      for (const one of chunk) {
        const hit = one.isJob || one.isOutdated ? others.get(one.messageId) : hitOf(one, search);
        if (hit) yield hit;
      }
    }
    const last = candidates.at(-1);
    if (!last?.lastDied) return;
    place = { died: last.lastDied, messageId: last.messageId };
  }
}

/** If more letters and jobs than this may match, their IDs would take too much memory. */
const MAX_AT_ONCE = 1_000_000;

/**
 * Like `searchSelection`, in any order. This is several times faster for a caller who needs all hits, because one statement finds nearly
 * all of them, and returns only their IDs.
 */
export async function* searchWholeSelection(
  context: SearchContext,
  selection: Selection,
  search: LetterSearch,
): AsyncGenerator<Hit, void> {
  const current = await readCurrentFields(context);
  if (current.names.length === 0) return yield* searchSelection(context, selection, search);
  const { sql, values } = conditionOf(selection, 2);
  const text = `
    select coalesce(not "isJob" and "byWhere" = 'match' and "byWords" = 'match', false) as "isMatch", string_agg("messageId"::text, ',') as ids
      from (select * from (select ${columnsOf(current, search, '$1')} from ingestion.messages m ${current.join} where ${sql} offset 0) checked
             where ${MAY_MATCH} limit ${MAX_AT_ONCE + 1}) candidates group by 1`;
  const rows = await readInBulk<{ isMatch: boolean; ids: string }>(
    current.pool,
    text,
    [wordsIn(search), ...values],
    current.signal,
  );
  const idsWith = (isMatch: boolean) => rows.find((row) => row.isMatch === isMatch)?.ids.split(',') ?? [];
  const [matches, undecided] = [idsWith(true), idsWith(false)];
  if (matches.length + undecided.length > MAX_AT_ONCE) return yield* searchSelection(context, selection, search);
  context.signal.throwIfAborted();
  for (const messageId of matches) yield { messageId, isUnread: false };
  for (let start = 0; start < undecided.length; start += CHUNK)
    yield* searchSelection(
      context,
      { scope: selection.scope, messageIds: undecided.slice(start, start + CHUNK) },
      search,
    );
}
