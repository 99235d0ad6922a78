// The table `letter_edits` has the content of a letter before and after each edit.
import { bulkOf } from '../../db/bulk.ts';
import type { Scope } from '../../db/destination/dead-letters/scope.ts';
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

/** Puts an edit into the letter's history, even if its operation is canceled before it has redriven the letter. */
export async function recordEdit(client: PoolClient, operationId: string, messageId: string): Promise<void> {
  await client.query(
    `insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at)
     select $2, message_id, cycle, attempt, reason, error_kind, error_message, died_at from ingestion.messages where message_id = $1`,
    [messageId, operationId],
  );
}

/** The queues are given by their IDs. A letter keeps those that are missing. */
export interface NewContent {
  letter: StoredLetter;
  chosenQueue?: number | undefined;
  returnsTo?: number;
}

const CONTENTS = bulkOf<NewContent>({
  message_id: ['uuid', ({ letter }) => letter.messageId],
  properties: ['bytea', ({ letter }) => letter.rawProperties],
  body: ['bytea', ({ letter }) => letter.body],
  body_hash: ['uuid', ({ letter }) => letter.hashes.body],
  id_hash: ['uuid', ({ letter }) => letter.hashes.id],
  chosen_queue: ['int4', ({ chosenQueue }) => chosenQueue],
  returns_to: ['int4', ({ returnsTo }) => returnsTo],
});

const SAVE = `
  with edits as (
    insert into ingestion.letter_edits (message_id, operation, chosen_queue, properties, body, edited_queue, edited_properties, edited_body)
    select message_id, $1, l.chosen_queue, l.properties, l.body, coalesce(i.chosen_queue, l.chosen_queue), i.properties, i.body
      from ${CONTENTS.unnest(2)} join ingestion.letters l using (message_id)
  )
  update ingestion.letters l
     set properties = i.properties, body = i.body, body_hash = i.body_hash, id_hash = i.id_hash,
         chosen_queue = coalesce(i.chosen_queue, l.chosen_queue), returns_to = coalesce(i.returns_to, l.returns_to)
    from ${CONTENTS.unnest(2)} where l.message_id = i.message_id`;

/** Replaces the content of letters, and keeps the old one. The caller must have locked their rows in `messages`. */
export async function saveEdits(client: PoolClient, operationId: string, edits: readonly NewContent[]): Promise<void> {
  if (edits.length > 0) await client.query(SAVE, [operationId, ...CONTENTS.values(edits)]);
}

export interface EditedRow {
  kind: string;
  source: string;
  cycle: number;
  /** The cycle that its last edit has ended. Null if it has had none. */
  editedIn: number | null;
}

/** Reads the rows of those letters that are in the scope. */
export async function readEditedRows(database: Database, scope: Scope, messageIds: readonly string[]) {
  const text = `
    select message_id as id, kind, source, cycle,
           (select max(a.cycle) from ingestion.letter_edits e join ingestion.acts a using (operation, message_id)
             where e.message_id = m.message_id) as "editedIn"
      from ingestion.messages m
     where message_id = any ($1::uuid[]) and coalesce(died_in = any ($2::text[]), $2 is null and died_in is not null)`;
  const rows = await rowsOf<EditedRow & { id: string }>(database, text, [messageIds, scope]);
  return new Map<string, EditedRow>(rows.map(({ id, ...row }) => [id, row]));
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
