// Destination-side queries for `verify`: source row state and stored comparison results.
import { IS_EDITED } from '../../db/destination/dead-letters/dead-letters.ts';
import type { MessageState } from '../../messages/message.ts';
import { type Compared, digestsOf, forKeys, type Key, lookupOf } from '../capture/compare.ts';
import { type Database, type Pool, rowsOf } from '../../db/pool.ts';
import { TOTALS_NOW } from '../../db/destination/totals.ts';
import { IN_WAITS } from '../../db/destination/waits/counts.ts';

/** The message for a source row. `version` is null if the message arrived without one. */
export interface RowMessage {
  state: MessageState;
  version: number | null;
  /** The digest of the row's content at the message's version, or null for a deletion. */
  content: string | null;
  /** Whether an operator has edited this version. */
  isEdited: boolean;
  /** Whether this version arrived after an operator had discarded or canceled the message, so that it was never processed. */
  isIgnored: boolean;
}

/** A source row's state in the destination. `digest` is null if the destination table has no such row. */
export interface DestinationRow {
  message: RowMessage | null;
  digest: string | null;
  columns: string[] | null;
}

/** Only a new version changes a discarded message. A cancellation has no act, but it sets `died_at`. */
const IS_IGNORED = `
  m.state = 'discarded' and m.reason is distinct from 'erased'
  and m.changed_at > greatest(m.died_at, (select at from ingestion.acts where operation = m.operation and message_id = m.message_id))`;

const MESSAGE = `
  select json_build_object('state', m.state, 'version', m.version, 'content', replace(m.content::text, '-', ''), 'isEdited', ${IS_EDITED},
                           'isIgnored', ${IS_IGNORED})
    from ingestion.messages m`;

/** Reads each message's state and, if the kind has a table to compare, the digests of its row there. */
export async function readDestinationRows(
  pool: Pool,
  stored: Compared | undefined,
  wanted: readonly { messageId: string | undefined; key: Key }[],
): Promise<DestinationRow[]> {
  const read = (side: Compared | undefined) => (some: typeof wanted) => {
    const ids = some.map(({ messageId }) => messageId);
    if (!side) {
      const text = `
        select (${MESSAGE} where m.message_id = k.id) as message, null as digest, null as columns
          from unnest($1::uuid[]) with ordinality as k (id, n) order by k.n`;
      return rowsOf<DestinationRow>(pool, text, [ids]);
    }
    const { given, isSame, values } = lookupOf(
      side,
      some.map(({ key }) => key),
    );
    // Read the message and its row in one statement to get a consistent view.
    const text = `
      select (${MESSAGE} where m.message_id = i.id) as message, d.digest, d.columns
        from ${given} join unnest($${values.length + 1}::uuid[]) with ordinality as i (id, n) using (n), ${digestsOf(side, isSame, true)}
       order by n`;
    return side.transact((client) => rowsOf<DestinationRow>(client, text, [...values, ids]));
  };
  const found = await forKeys(wanted, read(stored));
  // A key that does not fit the destination's column types has no row there. Its message may still exist as a dead letter, so look that up.
  const unfit = wanted.filter((_, n) => found[n] === null);
  const messages = unfit.length > 0 ? await read(undefined)(unfit) : [];
  return found.map((row) => row ?? messages.shift() ?? { message: null, digest: null, columns: null });
}

/** A message that the balance counts as a source row. Plugin-format messages have no `rowKey`. */
export interface CountedMessage {
  messageId: string;
  rowKey: string | null;
  body: string | null;
}

/** Messages scanned per statement, before filtering by kind. */
const SCAN_SIZE = 5_000;

/**
 * Reads a page of the messages that the balance counts as source rows, and of the discarded deletions. The result's `last` field is the next
 * page's cursor, or undefined at the end. `withBodies` adds the body of each message that has no `rowKey` and is not in state 'stored'.
 */
export async function listCountedMessages(
  pool: Pool,
  source: string,
  kinds: readonly string[],
  { after, withBodies }: { after: string | undefined; withBodies: boolean },
): Promise<{ messages: CountedMessage[]; last: string | undefined }> {
  const [page] = await rowsOf<{ messages: CountedMessage[]; last: string | null }>(
    pool,
    `with page as materialized (
       select message_id, source, kind, state, version, content, row_key from ingestion.messages
        where message_id > $3 order by message_id limit ${SCAN_SIZE}
     )
     select (select coalesce(json_agg(json_build_object('messageId', message_id, 'rowKey', row_key, 'body', (
                      select encode(body, 'base64') from ingestion.message_bodies b
                       where b.message_id = page.message_id and row_key is null and $4 and state <> 'stored'))), '[]')
               from page where source = $1 and kind = any ($2) and (version is null or content is not null or state = 'discarded')) as messages,
            (select message_id from page order by message_id offset ${SCAN_SIZE - 1}) as last`,
    [source, kinds, after ?? '00000000-0000-0000-0000-000000000000', withBodies],
  );
  return { messages: page?.messages ?? [], last: page?.last ?? undefined };
}

/** Counts waiting messages for these kinds, excluding scheduled ones and those in waits. If `dueFor` is set, only counts messages overdue by more than that many milliseconds. */
export async function countWaiting(
  pool: Pool,
  source: string,
  kinds: readonly string[],
  dueFor?: number,
): Promise<number> {
  const inWaits = `select count(*)::int from (${IN_WAITS}) w where source = $1 and kind = any ($2)`;
  const all = `
    select greatest(0, sum(messages) - (${inWaits}))::int as n from ${TOTALS_NOW} t
     where state = 'waiting' and reason is null and source = $1 and kind = any ($2)`;
  const due = `
    select count(*)::int - (${inWaits} and due_at < now() - $3 * interval '1 ms') as n
      from ingestion.messages where due_at < now() - $3 * interval '1 ms' and source = $1 and kind = any ($2)`;
  const [row] = await (dueFor === undefined
    ? rowsOf<{ n: number }>(pool, all, [source, kinds])
    : rowsOf<{ n: number }>(pool, due, [source, kinds, dueFor]));
  return row?.n ?? 0;
}

export async function countDead(pool: Pool, source: string, kinds: readonly string[]): Promise<number> {
  const text = `
    select count(*)::int as n from ingestion.messages where died_at is not null and state = 'dead' and source = $1 and kind = any ($2)`;
  return (await rowsOf<{ n: number }>(pool, text, [source, kinds]))[0]?.n ?? 0;
}

/** The latest comparison for a (table, kind) pair. `age` is in milliseconds, measured by the database clock. */
export interface Verification<Result> {
  source: string;
  table: string;
  /** Empty if the source could not open the table. */
  kind: string;
  endedAt: Date;
  age: number;
  seconds: number;
  result: Result;
}

export const readVerifications = <Result>(pool: Pool): Promise<Verification<Result>[]> =>
  rowsOf(
    pool,
    `select source, table_name as "table", kind, ended_at as "endedAt", result, date_part('epoch', now() - ended_at) * 1000 as age,
            date_part('epoch', ended_at - began_at) as seconds
       from ingestion.verifications order by source, table_name, kind`,
  );

/** No-op if a comparison that started later has already saved its result. */
export async function saveVerification(
  client: Database,
  { source, table, kind, seconds, result }: Omit<Verification<object>, 'endedAt' | 'age'>,
): Promise<void> {
  await client.query(
    `with reopened as (delete from ingestion.verifications where source = $1 and table_name = $2 and kind = '' and $5 <> '')
     insert into ingestion.verifications as v (source, table_name, kind, began_at, result) values ($1, $2, $5, now() - $3 * interval '1 s', $4)
     on conflict (source, table_name, kind) do update set began_at = excluded.began_at, ended_at = now(), result = excluded.result
      where v.began_at <= excluded.began_at`,
    [source, table, seconds, JSON.stringify(result), kind],
  );
}
