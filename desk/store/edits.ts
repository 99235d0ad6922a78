// The table `letter_edits` has the content of a letter before and after each edit.
import { type Database, hasRow, type PoolClient, rowsOf } from '../../db/pool.ts';
import type { StoredLetter } from '../letter.ts';
import { type LetterRow, letterOfRow } from './letters.ts';
import { nameOfQueue } from './queues.ts';

/** Whether the letter still has the content of the death that an edit is based on, and no other edit of it waits for its redrive. */
export const canBeEdited = (client: PoolClient, { messageId, hashes }: StoredLetter): Promise<boolean> =>
  hasRow(
    client,
    `select from ingestion.letters l join ingestion.messages m using (message_id)
      where message_id = $1 and l.death_hash = $2 and l.body is not null and not exists (
              select from ingestion.acts a join ingestion.operations o on o.id = a.operation
               where a.message_id = $1 and a.cycle = m.cycle and o.act = 'edit' and o.finished_at is null)`,
    [messageId, hashes.death],
  );

/** The row in `acts` puts the edit into the letter's history, even if its operation is canceled before it has redriven the letter. */
const SAVE = `
  with act as (
    insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at)
    select $2, message_id, cycle, attempt, reason, error_kind, error_message, died_at from ingestion.messages where message_id = $1
  ), edit as (
    insert into ingestion.letter_edits (message_id, operation, chosen_queue, properties, body, edited_queue, edited_properties, edited_body)
    select message_id, $2, chosen_queue, properties, body, $3, $4, $5 from ingestion.letters where message_id = $1
  )
  update ingestion.letters set chosen_queue = $3, properties = $4, body = $5, body_hash = $6, id_hash = $7, returns_to = $8
   where message_id = $1`;

/** Replaces the content of a letter. The caller must have locked its row in `messages`. `queues` has IDs. */
export async function saveEdit(
  client: PoolClient,
  operationId: string,
  { messageId, rawProperties, body, hashes }: StoredLetter,
  queues: { chosen: number | undefined; returnsTo: number },
): Promise<void> {
  const content = [queues.chosen, rawProperties, body, hashes.body, hashes.id];
  await client.query(SAVE, [messageId, operationId, ...content, queues.returnsTo]);
}

const SIDES = {
  before: `e.properties, e.body, ${nameOfQueue('e.chosen_queue')} as chosen_queue`,
  after: `e.edited_properties as properties, e.edited_body as body, ${nameOfQueue('e.edited_queue')} as chosen_queue`,
};

/** Reads a letter as it was before or after an edit, with the route and the hashes of today. Undefined if its content is gone. */
export async function readEditedLetter(
  database: Database,
  { messageId, operationId }: Record<'messageId' | 'operationId', string>,
  side: keyof typeof SIDES,
): Promise<StoredLetter | undefined> {
  const text = `
    select message_id, l.virtual_host, l.body_hash, l.id_hash, l.death_hash, l.route, ${nameOfQueue('l.read_from')} as read_from, ${SIDES[side]}
      from ingestion.letter_edits e join ingestion.letters l using (message_id)
     where message_id = $1 and e.operation = $2 and l.body is not null`;
  const [row] = await rowsOf<LetterRow>(database, text, [messageId, operationId]);
  return row && letterOfRow(row);
}
