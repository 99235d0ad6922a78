// Finds rows that the source must republish even though it has not detected a change.
import type { Attempt } from '../../../messages/message.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';

/** Identifies a source row's message. `key` maps key column names to values. */
export interface StaleRow {
  message_id: string;
  kind: string;
  key: Record<string, string>;
}

/** Messages scanned per statement. */
const PAGE_SIZE = 20_000;
const FIRST = '00000000-0000-0000-0000-000000000000';

/** Yields a source's rows whose version is below the one given for their kind. */
export async function* findOlder(
  pool: Pool,
  source: string,
  versions: ReadonlyMap<string, number>,
): AsyncGenerator<(StaleRow & { version: number })[]> {
  const text = `
    with page as materialized (
      select message_id, source, kind, version, content, row_key from ingestion.messages
       where message_id > $3 order by message_id limit ${PAGE_SIZE}
    )
    select (select coalesce(json_agg(json_build_object('message_id', message_id, 'kind', kind, 'key', row_key::json, 'version', version)), '[]')
              from page where source = $1 and version < ($2::jsonb ->> kind)::bigint and content is not null and row_key is not null) as rows,
           (select message_id from page order by message_id offset ${PAGE_SIZE - 1}) as last`;
  for (let after: string | null = FIRST; after !== null;) {
    const values: unknown[] = [source, JSON.stringify(Object.fromEntries(versions)), after];
    const [page] = await rowsOf<{ rows: (StaleRow & { version: number })[]; last: string | null }>(pool, text, values);
    yield page?.rows ?? [];
    after = page?.last ?? null;
  }
}

/**
 * When the text of a source row's key changes (1 to 1.00), the old key arrives as a deletion. Marks the row for republishing under its new
 * key. Call this in the transaction that settles the deletions, so that no attempt for the old key can run afterward.
 */
export async function noteSuccessors(client: PoolClient, attempts: readonly Attempt[]): Promise<void> {
  const ids: string[] = [];
  for (const { outcome } of attempts)
    if (outcome.state === 'deleted' && outcome.deletion.successor) ids.push(outcome.deletion.successor.messageId);
  if (ids.length === 0) return;
  await client.query(
    `insert into ingestion.successors select distinct unnest($1::uuid[]) order by 1
         on conflict (message_id) do update set noted_at = excluded.noted_at`,
    [ids],
  );
}

type Successor = StaleRow & { noted_at: string };

/** Reads a page of rows marked by `noteSuccessors`, skipping any whose message is still waiting. */
export const findSuccessors = (pool: Pool, source: string, kinds: readonly string[]): Promise<Successor[]> =>
  rowsOf(
    pool,
    `select message_id, kind, row_key::json as key, noted_at::text from ingestion.successors s,
            lateral (select kind, row_key from ingestion.messages
                      where message_id = s.message_id and source = $1 and kind = any ($2) and state <> 'waiting' offset 0) m
      limit ${PAGE_SIZE}`,
    [source, kinds],
  );

/** Clears the marks that asked for these rows to be republished, unless a row was marked again after it was read. */
export async function forgetSuccessors(pool: Pool, rows: readonly Successor[]): Promise<void> {
  await pool.query(
    'delete from ingestion.successors where (message_id, noted_at) in (select * from unnest($1::uuid[], $2::timestamptz[]))',
    [rows.map((row) => row.message_id), rows.map((row) => row.noted_at)],
  );
}
