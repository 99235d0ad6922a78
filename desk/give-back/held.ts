// Lists the letters of other programs that we could give back, and the queue that each came from.
import { selectMessages, withLargeBody } from '../../db/destination/messages/messages.ts';
import { type Pool, rowsOf, withClient } from '../../db/pool.ts';
import { parsedOfKept } from '../../messages/body.ts';
import type { KeptMessage } from '../../messages/message.ts';
import { type StoredLetter, keptLetterOf } from '../letter.ts';

export type Batch = { row: KeptMessage; envelope: unknown; letter: StoredLetter }[];

const AT_ONCE = 100;

/** A letter with progress has been sent to its service. */
const IS_HELD = `(m.state = 'dead' or m.state = 'waiting' and b.progress is null)`;
const HELD = `ingestion.messages m join ingestion.message_bodies b using (message_id) where ${IS_HELD}`;

/** Needs no config. Kinds with a handler also read queues, but only a kind from `deadLettersOf` keeps what we need to send a message. */
export async function findKindsWithLetters(pool: Pool): Promise<string[]> {
  const samples = await rowsOf<{ id: string }>(
    pool,
    `select distinct on (m.kind) message_id as id from ${HELD} and starts_with(m.source, 'queue:') order by m.kind, m.died_in is null`,
  );
  const kinds: string[] = [];
  for await (const batch of lettersOf(
    pool,
    samples.map(({ id }) => id),
  ))
    kinds.push(...batch.map(({ row }) => row.kind));
  return kinds;
}

/** Yields the letters of these kinds in the order in which we have read them. */
export async function* heldLetters(pool: Pool, kinds: readonly string[]): AsyncGenerator<Batch> {
  const text = `select message_id from ${HELD} and m.kind = any ($1::text[]) order by m.first_seen_at, message_id`;
  yield* lettersOf(pool, (await rowsOf<[string]>(pool, { rowMode: 'array', text, values: [kinds] })).flat());
}

/** Keeps the order of the IDs, and skips the letters that we no longer hold. A large letter ends its batch. */
export async function* lettersOf(pool: Pool, ids: readonly string[]): AsyncGenerator<Batch> {
  const page = `where m.message_id = any ($1::uuid[]) and ${IS_HELD} order by array_position($1, m.message_id)`;
  for (let start = 0; start < ids.length; start += AT_ONCE) {
    const values = [ids.slice(start, start + AT_ONCE)];
    const batch: Batch = [];
    for (const row of await withClient(pool, (client) => selectMessages(client, page, values))) {
      const body = (await withLargeBody(pool, row)).body();
      const envelope = body && parsedOfKept(row.messageId, body);
      const letter = keptLetterOf(envelope);
      if (letter) batch.push({ row, envelope, letter });
      if (row.largeBytes !== undefined) yield batch.splice(0);
    }
    yield batch;
  }
}
