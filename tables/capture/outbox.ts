import { type Database, type Pool } from '../../db/pool.ts';
import { hasOwnTable } from './own-objects.ts';
import { type BadBytes, readTexts } from './bad-bytes.ts';
import { type Backlog, NO_BACKLOG } from './changes.ts';
import { askBriefly, WAITS_BRIEFLY, withSettings } from './pages.ts';

export const OUTBOX = 'ingestion.outbox';

/** An entry that an application has written to the outbox. */
export interface Sent {
  n: string;
  messageId: string;
  kind: string | BadBytes;
  data: string | BadBytes;
  sendAt?: Date | undefined;
  /** True if the entry cancels the earlier message with the same ID. The balance does not count such entries. */
  cancels?: boolean;
}

/** Whether `sendIn` has derived the ID from a key, which gives a UUID of version 8. See `KEYED_PREFIX`. */
export const hasKey = ({ messageId }: Sent): boolean => messageId[14] === '8';
const HAS_KEY = `substr(message_id::text, 15, 1) = '8'`;

export const hasOutbox = (client: Database): Promise<boolean> => hasOwnTable(client, 'outbox');

/** Dry run: rejects if publishing the outbox would fail. Does not read or modify any rows. */
export async function probeOutbox(client: Database): Promise<void> {
  await askBriefly(
    client,
    `select * from ingestion.outbox limit 0; delete from ingestion.outbox where false;
     update ingestion.outbox_sent set messages = messages where false`,
  );
}

/** Resolves with the newest message's sequence number, or undefined if the outbox is empty. */
export async function lastSent(pool: Pool): Promise<string | undefined> {
  const [row] = await askBriefly<{ last: string | null }>(pool, 'select max(n)::text as last from ingestion.outbox');
  return row?.last ?? undefined;
}

export async function readOutbox(pool: Pool, { limit, last }: { limit: number; last: string }): Promise<Sent[]> {
  const { rows } = await readTexts(pool, (select) =>
    withSettings(pool, async (client) => {
      await client.query(`select ${WAITS_BRIEFLY}`);
      return client.query<[string, string, Sent['kind'], Sent['data'], number | null, boolean]>({
        text: `select n::text, message_id, ${select('kind')}, ${select('data::text')}, ceil(extract(epoch from send_at) * 1000)::float8, cancels
                 from ingestion.outbox o where n <= $2 order by o.n limit $1`,
        values: [limit, last],
        rowMode: 'array',
      });
    }),
  );
  return rows.map(([n, messageId, kind, data, time, cancels]) => ({
    n,
    messageId,
    kind,
    data,
    sendAt: time === null ? undefined : new Date(time),
    cancels,
  }));
}

export async function confirmOutbox(pool: Pool, sent: readonly Sent[]): Promise<void> {
  // After a failover, a new message may reuse a lost message's sequence number, so match on the ID as well.
  const text = `
    with gone as (delete from ingestion.outbox where n = any ($1::bigint[]) and message_id = any ($2::uuid[]) returning n)
    update ingestion.outbox_sent set messages = messages + (select count(*) from gone where n <> all ($3::bigint[]))`;
  const uncounted = sent.filter((one) => hasKey(one) || one.cancels).map(({ n }) => n);
  await withSettings(pool, (client) =>
    client.query(text, [sent.map(({ n }) => n), sent.map(({ messageId }) => messageId), uncounted]),
  );
}

/** Counts a source's outbox messages. If another source has taken over the outbox, only those published before the takeover count. */
export async function countOutbox(pool: Pool, source: string): Promise<{ rows: number; unpublished: number }> {
  const [row] = await askBriefly<{ messages: number; owner: string | null; others: object; unsent: number }>(
    pool,
    `select messages::float8, source as owner, others,
            (select count(*)::float8 from ingestion.outbox where not cancels and not ${HAS_KEY}) as unsent
       from ingestion.outbox_sent`,
  );
  if (!row) return { rows: 0, unpublished: 0 };
  const { messages, owner, others, unsent } = row;
  if ((owner ?? source) === source) return { rows: messages + unsent, unpublished: unsent };
  return { rows: Number(new Map(Object.entries(others)).get(source) ?? 0), unpublished: 0 };
}

export async function readOutboxBacklog(pool: Pool): Promise<Backlog> {
  const text =
    'select count(*)::float8 as size, min(n)::float8 as oldest, max(n)::float8 as newest from ingestion.outbox';
  return (await askBriefly<Backlog>(pool, text))[0] ?? NO_BACKLOG;
}
