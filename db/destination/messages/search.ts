// Searches all messages. An index of their texts would slow down every write, so a search reads them in chunks, the small sets first.
import type { JobState } from '../../../messages/job-state.ts';
import { type Kinds, namesOf } from '../../../messages/message-kind.ts';
import { matchOf, type Wanted } from '../../../messages/fields/search.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { withBodies } from '../dead-letters/bodies.ts';
import { TOTALS_NOW } from '../totals.ts';
import type { Filter } from './found.ts';
import { readKeptSets } from './kept.ts';
import { ROW_KEY_TEXT } from './keys.ts';
import { containing, hasShortId, ifMayContain, mayShow } from './text-filter.ts';

export interface Search extends Filter, Wanted {
  /** The title, the error or the data must contain all of these words. An empty list matches every message. */
  words: readonly string[];
  readsData: boolean;
  group: string | undefined;
  /** The row key values to look for, and the kinds whose keys may be searched (default: all). */
  row: { values: readonly string[]; kinds: readonly string[] | undefined };
  except: readonly string[];
  /** Looks for the words in the stored fields of other programs' letters. The result lacks the letters that do not have them. */
  searchFields: (messageIds: readonly string[]) => Promise<Map<string, 'match' | 'unread'>>;
}

/** A cursor. `at` and `id` are those of `find_jobs`, or a page and an item of the table. They are empty at the start of a stage. */
export interface Place {
  stage: number;
  /** Roughly how many messages come before it. */
  seen: number;
  at: string;
  id: string;
}

export type Matched = 'id' | 'title' | 'group' | 'key' | 'error' | 'data';

interface Stage {
  kinds: readonly string[];
  jobState: JobState | undefined;
  skipsDead?: true;
}

/** The most messages that a small and a medium kind have ever had. Retention does not lower these counts, which would move a kind to an earlier stage. */
const SIZES = { small: 5_000, medium: 50_000 };
/** Large kinds are read in one of these two stages: through the index, or by a backward scan of the table, which is faster if they fill much of it. */
const [LARGE, SCAN] = [4, 5];
const AT_ONCE = { messages: 2_000, pages: 128 };
/** In bytes. Larger bodies are checked one by one, so that no statement takes long. */
const LARGE_BODY = 8_192;

async function planOf(pool: Pool, known: Kinds, { kinds, state, words, ...search }: Search) {
  const totals = await rowsOf<{ kind: string; size: number; dead: number | null }>(
    pool,
    `select kind, sum(messages)::float8 as size, sum(messages) filter (where state = 'dead')::float8 as dead from ${TOTALS_NOW} t group by kind`,
  );
  const sizes = new Map(totals.map(({ kind, size }) => [kind, size]));
  const sizeOf = (names: Iterable<string>) => [...names].reduce((sum, name) => sum + (sizes.get(name) ?? 0), 0);
  const all = kinds ?? [...new Set([...sizes.keys(), ...[...known.values()].flatMap(namesOf)])];
  const jobState = search.jobState ?? (state === 'waiting' || state === 'deleted' ? undefined : state);
  const letters = (least: number, most = Infinity): Stage => {
    const some = totals.filter(({ kind, dead }) => all.includes(kind) && dead && dead > least && dead <= most);
    return { kinds: (jobState ?? state ?? 'dead') === 'dead' ? some.map(({ kind }) => kind) : [], jobState: 'dead' };
  };
  const others = (least: number, most = Infinity): Stage => {
    const some = all.filter((name) => sizeOf([name]) > least && sizeOf([name]) <= most);
    return { kinds: jobState === 'dead' ? [] : some, jobState, skipsDead: true };
  };
  const { small, medium } = SIZES;
  const large = others(medium);
  const isList = words.length === 0 && (!state || state === jobState);
  const stages: Stage[] = isList
    ? [{ kinds: all, jobState }]
    : [letters(0, small), others(-Infinity, small), letters(small), others(small, medium), large, large];
  const scans = (jobState ?? 'stored') === 'stored' && sizeOf(large.kinds) > sizeOf(sizes.keys()) / 10;
  /** Returns the start of the next stage that has any kinds. */
  const following = (done: number, seen: number): Place | undefined => {
    const stage = stages.findIndex((one, n) => n > done && n <= LARGE && one.kinds.length > 0);
    return stage < 0 ? undefined : { stage: stage === LARGE && scans ? SCAN : stage, seen, at: '', id: '' };
  };
  return { stages, isList, following, total: sizeOf(all) };
}

/** Some messages as SQL with the parameters `$1` to `$3`. `n` sorts them. `end` is undefined if they are the last of their stage. */
interface Chunk {
  sql: string;
  values: unknown[];
  size: number;
  end: Pick<Place, 'at' | 'id'> | undefined;
}

async function listedChunk(pool: Pool, { kinds, jobState }: Stage, { at, id }: Place, most: number): Promise<Chunk> {
  const text = 'select at::text, id from ingestion.find_jobs($1, $2, null, $3, $4, $5)';
  const rows = await rowsOf<Pick<Place, 'at' | 'id'>>(pool, text, [kinds, jobState, most, at || null, id || null]);
  return {
    sql: `select i.id as message_id, kind, coalesce(state, 'waiting') as state, group_key, row_key, error_message, died_in, n, i.at, i.id::text,
                 case when state is null then (select title from ingestion.running where message_id = i.id) else title end as title
            from unnest($1::uuid[], $2::text[]) with ordinality as i (id, at, n) left join ingestion.messages on message_id = i.id
           where kind is null or kind = any ($3)`,
    values: [rows.map((row) => row.id), rows.map((row) => row.at), kinds],
    size: rows.length,
    end: rows[most - 1],
  };
}

async function scannedChunk(pool: Pool, { kinds, jobState }: Stage, { at, id }: Place, total: number): Promise<Chunk> {
  const text = `select (pg_relation_size('ingestion.messages') / current_setting('block_size')::int)::float8 as pages`;
  const [{ pages } = { pages: 0 }] = await rowsOf<{ pages: number }>(pool, text);
  const page = Math.min(at ? Number(at) : Infinity, pages);
  const first = Math.max(0, page - AT_ONCE.pages);
  return {
    sql: `select *, ctid as n, (ctid::text::point)[0]::text as at, (ctid::text::point)[1]::text as id from ingestion.messages
           where ctid >= $1::tid and ctid < $2::tid and kind = any ($3) ${jobState ? `and ingestion.phase_of(state, reason, error_kind, attempt) = 'stored'` : ''}`,
    values: [`(${first},0)`, `(${page},${id || 0})`, kinds],
    size: Math.floor((total * (page - first)) / (pages + 1)),
    end: first > 0 ? { at: String(first), id: '0' } : undefined,
  };
}

interface Candidate extends Pick<Place, 'at' | 'id'> {
  messageId: string;
  kind: string;
  matched: Matched | null;
  title: string | null;
  error: string | null;
  hasData: boolean;
  hasFields: boolean;
}

/** Reads the messages of a chunk that match, or whose error or data may. `keeping` lists the kinds that have kept data. */
function readCandidates(
  pool: Pool,
  chunk: Chunk,
  search: Search,
  { stage, isScan, keeping }: { stage: Stage; isScan: boolean; keeping: string[] },
) {
  const { state, words, isExact, group, row, except, readsData } = search;
  const matched = `case
    when ${hasShortId(words)} then 'id'
    when $4::text[] = '{}' or ${String(!isExact)} and m.title ilike all ($4) then 'title'
    when m.group_key = $5 then 'group'
    -- The pattern saves parsing nearly all keys.
    when m.row_key like $6 and ($7::text[] is null or m.kind = any ($7)) then case when ${ROW_KEY_TEXT} = $8 then 'key' end end`;
  const error = ifMayContain('m.error_message', words);
  const title = isExact ? 'case when m.title ilike all ($4) then m.title end' : 'null';
  const isOpen = `m.state not in ('stored', 'deleted')`;
  const hasData = `($9 and (${isOpen} or m.kind = any ($10))
    and (select octet_length(body) > ${LARGE_BODY} or ${mayShow(words)} from ingestion.message_bodies b where message_id = m.message_id)
    and (${isOpen} or exists (select from ingestion.kept_data where message_id = m.message_id offset 0)))`;
  const hasFields = '($9 and m.died_in is not null)';
  return rowsOf<Candidate>(
    pool,
    `select message_id as "messageId", kind, at, id, ${matched} as matched, ${title} as title, ${error} as error, ${hasData} as "hasData",
            ${hasFields} as "hasFields" from (${chunk.sql}) m
      where ($11::text is null or m.state = $11) and ${stage.skipsDead ? `m.state <> 'dead'` : 'true'} and message_id <> all ($12::uuid[])
        and (coalesce(${matched}, ${title}, ${error}) is not null or ${hasFields} or ${hasData}) order by n ${isScan ? 'desc' : 'asc'}`,
    [
      ...chunk.values,
      ...[
        words.map(containing),
        group,
        containing(JSON.stringify(row.values[0] ?? '').slice(0, -1)),
        row.kinds,
        row.values.join(' '),
      ],
      ...[readsData && words.length > 0, keeping, state, except],
    ],
  );
}

/**
 * Searches until `limit` messages are found or about `time` ms have passed. Always makes progress unless `limit` is 0. It only stops at a
 * match, a large or unreadable body or the end of a chunk, so `next` never points at a message because of a hidden value. `unread` counts the
 * other letters up to there into whose body we cannot look.
 */
export async function searchMessages(
  pool: Pool,
  kinds: Kinds,
  search: Search,
  { from, limit, time }: { from: Place | undefined; limit: number; time: number },
): Promise<{ found: Map<string, Matched>; next: Place | undefined; share: number; unread: number }> {
  const until = performance.now() + time;
  const { stages, isList, following, total } = await planOf(pool, kinds, search);
  const keeping = (await readKeptSets(pool)).flatMap(({ part, kind }) => (part === 'data' ? kind : []));
  const found = new Map<string, Matched>();
  let unread = 0;

  async function searchChunk(place: Place): Promise<Place | undefined> {
    const [stage, isScan] = [stages[place.stage], place.stage === SCAN];
    if (!stage) return undefined;
    const chunk = await (isScan
      ? scannedChunk(pool, stage, place, total)
      : listedChunk(pool, stage, place, isList ? limit + 1 : AT_ONCE.messages));
    const candidates = await readCandidates(pool, chunk, search, { stage, isScan, keeping });
    const letters = candidates.filter(({ hasFields, matched }) => hasFields && !matched);
    const inFields =
      letters.length > 0 ? await search.searchFields(letters.map(({ messageId }) => messageId)) : undefined;
    let last = place;
    for await (const [one, body] of withBodies(pool, candidates, ({ matched, hasFields }) => !matched && !hasFields)) {
      const verdict = inFields?.get(one.messageId);
      const matched = one.matched ?? matchOf(kinds, search, one, body) ?? (verdict === 'match' ? 'data' : undefined);
      if (!matched && verdict === 'unread') unread += 1;
      else if (!matched && !(one.hasData && body && body.length > LARGE_BODY)) continue;
      if (matched && found.size === limit) return last;
      if (matched) found.set(one.messageId, matched);
      last = { ...place, at: one.at, id: one.id };
      if (!matched && performance.now() > until) return last;
    }
    const seen = place.seen + chunk.size;
    return chunk.end ? { ...place, ...chunk.end, seen } : following(place.stage, seen);
  }

  let next = from ?? following(-1, 0);
  while (next && found.size < limit) {
    next = await searchChunk(next);
    // The start of the small kinds is always searched, even on a busy machine.
    if (performance.now() > until && !(next?.stage === 1 && next.at === '')) break;
  }
  return { found, next, unread, share: next ? Math.min(next.seen / (total + 1), 0.999) : 1 };
}
