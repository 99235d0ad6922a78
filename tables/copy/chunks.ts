// Stores and reassembles the chunks of large rows.
import pg from 'pg';
import type { Chunk } from '../../messages/message.ts';
import { hasRow, type Pool, withClient } from '../../db/pool.ts';
import { selectionOf } from '../../db/selection.ts';
import { runTogether } from '../../db/together.ts';

/** Stores a chunk. If the message is already at this version or newer, skips the chunk and resolves with false. */
export const keepChunk = (pool: Pool, { messageId, version, start, bytes }: Chunk): Promise<boolean> =>
  hasRow(
    pool,
    `insert into ingestion.chunks select $1::uuid, $2::bigint, $3, $4
      where not exists (select from ingestion.messages where message_id = $1 and version >= $2)
         on conflict (message_id, version, start) do update set bytes = excluded.bytes returning 1`,
    [messageId, version, start, bytes],
  );

const CHUNK = selectionOf<[start: number, bytes: Buffer]>([
  ['start', 'int4'],
  ['bytes', 'bytea'],
]);

/** Reassembles the body that this chunk belongs to. Resolves with undefined if any chunk is still missing. */
export async function joinChunks(pool: Pool, { messageId, version, size }: Chunk): Promise<Buffer | undefined> {
  const from = `from ingestion.chunks where message_id = ${pg.escapeLiteral(messageId)} and version = ${version}`;
  let body: Buffer | undefined;
  const copy = CHUNK.copy(
    (list) => `select ${list} ${from} and (select sum(octet_length(bytes)) ${from}) = ${size}`,
    ([start, bytes]) => void bytes.copy((body ??= Buffer.alloc(size)), start),
  );
  await withClient(pool, (client) => runTogether(client, [copy]));
  return body;
}

/** Deletes chunks once their message has reached their version. Partly sent rows are covered too, as the source resends them with a newer version. */
export async function forgetChunks(pool: Pool): Promise<void> {
  await pool.query(`
    delete from ingestion.chunks where ctid = any (array(
      select ctid from ingestion.chunks c where version <= (select version from ingestion.messages m where m.message_id = c.message_id)
         for update skip locked))`);
}
