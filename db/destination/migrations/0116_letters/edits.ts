// An edit had its new envelope in `operations.body`, and once it was applied, the earlier one in `acts.body_before`.
import type pg from 'pg';
import { rowsOf } from '../../../pool.ts';
import type { Letter } from './convert.ts';
import { type Envelope, openEnvelope } from './envelope.ts';
import { encodeQueue } from './sends.ts';
import { findQueueIds, requireStored } from './write.ts';

type Edit = Record<'messageId' | 'operation', string>;

/** An operation selects a letter that has not died again since it was started. */
const PENDING = `
  select distinct on (m.message_id) m.message_id as "messageId", o.id as operation
    from ingestion.operations o join ingestion.messages m on m.message_id = o.message_ids[1]
   where o.act = 'edit' and o.finished_at is null and o.taken = 0 and o.body is not null and o.message_ids[1] = any ($1::uuid[])
     and m.state = 'dead' and m.died_at <= o.until order by m.message_id, o.ordered_at`;

const APPLIED = `
  select message_id as "messageId", operation from ingestion.acts where message_id = any ($1::uuid[]) and body_before is not null`;

const CLEAR = `
  with acts as (update ingestion.acts set body_before = null where message_id = any ($1::uuid[]) and body_before is not null)
  update ingestion.operations set body = null where act = 'edit' and body is not null and message_ids[1] = any ($1)`;

async function readEnvelope(client: pg.ClientBase, text: string, values: string[]): Promise<Envelope | undefined> {
  const [row] = await rowsOf<{ body: Buffer }>(client, text, values);
  return row && openEnvelope(row.body);
}

const SAVE = `
  insert into ingestion.letter_edits (message_id, operation, chosen_queue, properties, body, edited_queue, edited_properties, edited_body)
  values ($1, $2, $3, $4, $5, $6, $7, $8)`;

const APPLY = `
  with act as (
    insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at)
    select $2, message_id, cycle, attempt, reason, error_kind, error_message, died_at from ingestion.messages where message_id = $1
  )
  update ingestion.letters l set chosen_queue = e.edited_queue, properties = e.edited_properties, body = e.edited_body
    from ingestion.letter_edits e where l.message_id = $1 and e.message_id = $1 and e.operation = $2`;

async function columnsOf(client: pg.ClientBase, kind: string, { sendTo, properties, body }: Envelope) {
  const name = encodeQueue(sendTo);
  return [name ? (await findQueueIds(client, [[kind, name]]))(kind, name) : null, properties, body];
}

/** Resolves with the edited content, or with undefined if the operation no longer has it. */
async function saveEdit(client: pg.ClientBase, { messageId, operation }: Edit, kind: string, before: Envelope) {
  const edited = await readEnvelope(
    client,
    'select body from ingestion.operations where id = $1 and body is not null',
    [operation],
  );
  if (!edited) return undefined;
  const contents = [...(await columnsOf(client, kind, before)), ...(await columnsOf(client, kind, edited))];
  await client.query(SAVE, [messageId, operation, ...contents]);
  const rowsWith = (columns: string) =>
    `(select message_id, ${columns} from ingestion.letter_edits where operation = '${operation}')`;
  await requireStored(client, rowsWith('properties, body'), [{ ...before, messageId }]);
  await requireStored(client, rowsWith('edited_properties as properties, edited_body as body'), [
    { ...edited, messageId },
  ]);
  return edited;
}

/**
 * Moves the edits of letters that are already in `letters`. An edit now changes the letter at once, so this applies those whose operation
 * has not run yet. A letter without content loses its edits. Each envelope can be large, so we read one edit at a time.
 */
export async function moveEdits(client: pg.ClientBase, letters: readonly Letter[]): Promise<void> {
  const byId = new Map(letters.map((letter) => [letter.messageId, letter]));
  const ids = [...byId.keys()];
  for (const edit of await rowsOf<Edit>(client, APPLIED, [ids])) {
    const text = 'select body_before as body from ingestion.acts where operation = $1 and message_id = $2';
    const letter = byId.get(edit.messageId);
    const before = letter?.envelope && (await readEnvelope(client, text, [edit.operation, edit.messageId]));
    if (letter && before) await saveEdit(client, edit, letter.kind, before);
  }
  for (const edit of await rowsOf<Edit>(client, PENDING, [ids])) {
    const { messageId, operation } = edit;
    const letter = byId.get(messageId);
    const edited = letter?.envelope && (await saveEdit(client, edit, letter.kind, letter.envelope));
    if (!edited) continue;
    await client.query(APPLY, [messageId, operation]);
    await requireStored(client, 'ingestion.letters', [{ ...edited, messageId }]);
  }
  await client.query(CLEAR, [ids]);
}
