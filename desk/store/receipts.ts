// A receipt records the IDs that we have given a batch of deliveries, until RabbitMQ has our acknowledgment. Identical deliveries can be
// separate messages, so only a receipt shows that a redelivery repeats one that we have seen.
import { setTimeout } from 'node:timers/promises';
import { type Database, inTransaction, type Pool, rowsOf } from '../../db/pool.ts';

/** A crash leaves receipts whose letters never return. */
const ABANDONED = '7 days';

export interface Receipt {
  id: string;
  source: string;
  deliveries: readonly { messageId: string; hash: string; isRedelivered: boolean }[];
}

async function save(database: Database, { id, source, deliveries }: Receipt): Promise<void> {
  await database.query({
    name: 'save_letter_receipt',
    text: 'insert into ingestion.letter_receipts (id, source, letters) values ($1, $2, $3) on conflict (id) do update set letters = $3',
    values: [id, source, JSON.stringify(Object.fromEntries(deliveries.map((one) => [one.messageId, one.hash])))],
  });
}

/** A reader that still has its connection deletes a receipt within this many milliseconds. */
const DELETED_WITHIN = 4_000;

const YOUNGEST_MATCH = `
  select now()::text as "seenAt", ${DELETED_WITHIN} - date_part('epoch', now() - max(received_at)) * 1000 as wait
    from ingestion.letter_receipts, jsonb_each_text(letters) where source = $1 and id <> all ($2::uuid[]) and value = any ($3::text[])`;

const OPEN_ENTRIES = `
  select key as "messageId", value as hash from ingestion.letter_receipts, jsonb_each_text(letters)
   where source = $1 and id <> all ($2::uuid[]) and value = any ($3::text[]) and key <> all ($4::text[])
     and received_at <= $5::timestamptz order by received_at desc, key`;

/**
 * Stores a receipt. Each redelivery takes over one matching entry of an earlier receipt, except of those that are `acknowledged`. Resolves
 * with a map from the proposed IDs of these redeliveries to their earlier IDs. It is safe to repeat.
 */
export async function writeReceipt(pool: Pool, receipt: Receipt, acknowledged: readonly string[]) {
  const { source, deliveries } = receipt;
  const earlierIds = new Map<string, string>();
  const redeliveries = deliveries.filter(({ isRedelivered }) => isRedelivered);
  if (redeliveries.length === 0) {
    await save(pool, receipt);
    return earlierIds;
  }
  const sought = [source, acknowledged, redeliveries.map(({ hash }) => hash)];
  // RabbitMQ can spread identical redeliveries over several readers. A receipt that soon goes away was for one of the others.
  const [match] = await rowsOf<{ seenAt: string; wait: number | null }>(pool, YOUNGEST_MATCH, sought);
  if (match?.wait && match.wait > 0) await setTimeout(Math.min(match.wait, DELETED_WITHIN));
  return inTransaction(pool, async (client) => {
    await client.query('select pg_advisory_xact_lock(hashtextextended($1, 0))', [`letter receipts of ${source}`]);
    const open = await rowsOf<{ messageId: string; hash: string }>(client, OPEN_ENTRIES, [
      ...sought,
      deliveries.map(({ messageId }) => messageId),
      match?.seenAt,
    ]);
    for (const { messageId, hash } of redeliveries) {
      const index = open.findIndex((entry) => entry.hash === hash);
      const [entry] = index < 0 ? [] : open.splice(index, 1);
      if (entry) earlierIds.set(messageId, entry.messageId);
    }
    await client.query(
      'update ingestion.letter_receipts set letters = letters - $2::text[] where source = $1 and letters ?| $2::text[]',
      [source, [...earlierIds.values()]],
    );
    const identified = deliveries.map((one) => ({ ...one, messageId: earlierIds.get(one.messageId) ?? one.messageId }));
    await save(client, { ...receipt, deliveries: identified });
    return earlierIds;
  });
}

/** Also deletes the abandoned receipts. One that is locked becomes abandoned. */
export async function deleteReceipts(database: Database, ids: readonly string[]): Promise<void> {
  await database.query(
    `delete from ingestion.letter_receipts where id in (
       select id from ingestion.letter_receipts
        where id = any ($1::uuid[]) or received_at < now() - interval '${ABANDONED}' for update skip locked)`,
    [ids],
  );
}
