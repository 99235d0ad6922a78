// Reads the values that the stored title and errors of a letter may quote, so that they can be masked once its kind hides more.
import type { Form } from '../../db/destination/masking/texts.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { bodyOf } from '../fields/body.ts';
import { hiddenValuesOf } from '../fields/hide.ts';
import { showingOf, valuesOfLetter } from '../fields/mask.ts';
import type { StoredLetter } from '../letter.ts';
import { LETTER_COLUMNS, letterOfRow, type LetterRow, readLetters } from './letters.ts';

const EDITED = 'select distinct message_id as id from ingestion.letter_edits where message_id = any ($1::uuid[])';
const BEFORE_EDITS = `
  select ${LETTER_COLUMNS} from (
    select message_id, virtual_host, body_hash, id_hash, death_hash, read_from, route, e.chosen_queue, e.properties, e.body
      from ingestion.letters join ingestion.letter_edits e using (message_id) where message_id = $1 and route is not null) l`;

/** Yields the values of each letter, both now and before each of its edits. It leaves out the letters whose content is gone. */
export async function* readQuotedValues(
  { pool, kinds }: { pool: Pool; kinds: Kinds },
  kind: string,
  messageIds: readonly string[],
): AsyncGenerator<[messageId: string, forms: Form[]]> {
  const decode = showingOf(kinds, kind).sendsBack?.decode;
  function formOf(letter: StoredLetter): Form {
    const body = valuesOfLetter(letter, bodyOf(letter, decode));
    return { body, findHidden: (hide) => hiddenValuesOf(hide, body) };
  }
  const edited = new Set((await rowsOf<{ id: string }>(pool, EDITED, [messageIds])).map(({ id }) => id));
  for await (const batch of readLetters(pool, messageIds))
    for (const letter of batch) {
      const { messageId } = letter;
      const earlier = edited.has(messageId) ? await rowsOf<LetterRow>(pool, BEFORE_EDITS, [messageId]) : [];
      yield [messageId, [...earlier.map(letterOfRow), letter].map(formOf)];
    }
}
