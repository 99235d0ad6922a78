// Searches all messages. A title index would slow down every write, so the search scans the table backward in chunks.
import type { MessageState } from '../../../messages/message.ts';
import { type Pool, rowsOf } from '../../pool.ts';
import { ROW_KEY_TEXT } from './keys.ts';

export interface Found {
  messageId: string;
  kind: string;
  source: string;
  state: MessageState;
  title: string | null;
  /** As JSON text. */
  rowKey: string | null;
  attempt: number;
  changedAt: Date;
  dueAt: Date | null;
  reason: string | null;
}

const FOUND = `m.message_id as "messageId", m.kind, m.source, m.state, m.title, m.row_key as "rowKey", m.attempt,
  coalesce(m.died_at, m.changed_at) as "changedAt", m.due_at as "dueAt", m.reason`;

export interface Filter {
  kinds: readonly string[] | undefined;
  state: MessageState | undefined;
}
const FILTER = '($1::text[] is null or m.kind = any ($1)) and ($2::text is null or m.state = $2)';

/** Reads the messages in the order given, skipping any that do not match the filter. */
export const readFound = (pool: Pool, ids: readonly string[], { kinds, state }: Filter): Promise<Found[]> =>
  rowsOf(
    pool,
    `select ${FOUND} from ingestion.messages m where m.message_id = any ($3::uuid[]) and ${FILTER}
      order by array_position($3, m.message_id)`,
    [kinds, state, ids],
  );

/** Resolves with the IDs of up to `limit` messages waiting under this group key, in any lane. */
export async function findInGroups(pool: Pool, key: string, limit: number): Promise<string[]> {
  const text = `
    select e.message_id from ingestion.lanes l cross join lateral (
      select message_id from ingestion.line
       where lane = l.name collate "C" and group_key = $1 and lease is null order by place limit $2
    ) e limit $2`;
  return (await rowsOf<[string]>(pool, { rowMode: 'array', text, values: [key, limit] })).flat();
}

export interface Search extends Filter {
  /** The title must contain all of these words. An empty list matches every message. */
  words: readonly string[];
  group: string | undefined;
  /** The row key values to look for, and the kinds whose keys may be searched (default: all). */
  row: { values: readonly string[]; kinds: readonly string[] | undefined };
  except: readonly string[];
}

/** A search cursor, given as a physical table position (ctid). The scan resumes backward from here. */
export interface Place {
  page: number;
  item: number;
}

interface Searched {
  found: (Found & { matched: 'title' | 'group' | 'key' })[];
  /** Undefined once the scan has reached the start of the table. */
  next: Place | undefined;
  /** The fraction of the table scanned so far. */
  share: number;
}

/** Table pages scanned per statement (8 MiB). */
const PAGES_AT_ONCE = 1_024;

const containing = (text: string): string => `%${text.replace(/[\\%_]/g, '\\$&')}%`;

/** Searches until `limit` messages are found or about `time` ms have passed. Always makes progress unless `limit` is 0. */
export async function searchMessages(
  pool: Pool,
  { kinds, state, words, group, row, except }: Search,
  { from, limit, time }: { from: Place | undefined; limit: number; time: number },
): Promise<Searched> {
  const until = performance.now() + time;
  const [{ pages } = { pages: 0 }] = await rowsOf<{ pages: number }>(
    pool,
    `select (pg_relation_size('ingestion.messages') / current_setting('block_size')::int)::float8 as pages`,
  );
  const text = `
    select * from (
      select ${FOUND}, m.ctid, case
               when $5::text[] = '{}' or m.title ilike all ($5) then 'title'
               when m.group_key = $6 then 'group'
               -- The pattern saves parsing nearly all keys.
               when m.row_key like $7 and ($8::text[] is null or m.kind = any ($8)) then case when ${ROW_KEY_TEXT} = $9 then 'key' end
             end as matched
        from ingestion.messages m where m.ctid >= $3::tid and m.ctid < $4::tid and ${FILTER}
    ) m where matched is not null and "messageId" <> all ($10::uuid[]) order by ctid desc limit $11`;
  const ofKey = containing(JSON.stringify(row.values[0] ?? '').slice(0, -1));
  const wanted = [words.map(containing), group, ofKey, row.kinds, row.values.join(' '), except];
  const found: Searched['found'] = [];
  let place = from && from.page < pages ? from : { page: pages, item: 0 };
  const isAtEnd = () => place.page === 0 && place.item <= 1;
  while (found.length < limit && !isAtEnd()) {
    const first = Math.max(0, place.page - PAGES_AT_ONCE);
    const range = [`(${first},0)`, `(${place.page},${place.item})`];
    const values = [kinds, state, ...range, ...wanted, limit - found.length];
    const rows = await rowsOf<Searched['found'][number] & { ctid: string }>(pool, text, values);
    found.push(...rows);
    const [page = first, item = 0] = found.length < limit ? [] : (rows.at(-1)?.ctid.match(/\d+/g)?.map(Number) ?? []);
    place = { page, item };
    if (performance.now() > until) break;
  }
  return isAtEnd()
    ? { found, next: undefined, share: 1 }
    : { found, next: place, share: 1 - (place.page + 1) / (pages + 1) };
}
