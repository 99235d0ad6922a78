// Stores an operator's edit, and starts the operation that redrives the letter.
import { type EditRefusal, type EditRequest, startEditWith } from '../../db/destination/dead-letters/commands.ts';
import type { Operation } from '../../db/destination/dead-letters/operations.ts';
import type { Pool } from '../../db/pool.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import type { StoredLetter } from '../letter.ts';
import { canBeEdited, recordEdit, saveEdits } from '../store/edits.ts';
import { writeFields } from '../store/fields.ts';
import { findQueueIds } from '../store/queues.ts';

export interface EditedLetter {
  letter: StoredLetter;
  /** The broker's name for the queue to which it will go. */
  returnsTo: string;
}

/** Changes the letter in the transaction that starts the operation. If that is canceled, the letter stays edited, and its history says so. */
export async function startLetterEdit(
  pool: Pool,
  kind: AnyKind,
  { letter, returnsTo }: EditedLetter,
  request: Omit<EditRequest, 'messageId'>,
): Promise<Operation | EditRefusal> {
  const { messageId, sendTo } = letter;
  const idOf = await findQueueIds(pool, kind.name, [returnsTo, sendTo ?? returnsTo]);
  const queues = { chosenQueue: sendTo === undefined ? undefined : idOf(sendTo), returnsTo: idOf(returnsTo) };
  return startEditWith(
    pool,
    { ...request, messageId },
    {
      check: async (client) => ((await canBeEdited(client, letter)) ? undefined : { refused: 'changed' }),
      async save(client, operationId) {
        await recordEdit(client, operationId, messageId);
        await saveEdits(client, operationId, [{ letter, ...queues }]);
        await writeFields(client, kind, [letter]);
      },
    },
  );
}
