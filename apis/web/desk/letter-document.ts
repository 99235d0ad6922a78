// Shows the document of another program's letter: in its details, in its history and in an export.
import { MAX_SHOWN_BYTES } from '../../../db/destination/dead-letters/dead-letters.ts';
import type { Pool } from '../../../db/pool.ts';
import { documentOf, type LetterDocument, writeDocument } from '../../../desk/fields/document.ts';
import { showingOf } from '../../../desk/fields/mask.ts';
import { readEditedLetter } from '../../../desk/store/edits.ts';
import { readLetter, readLetters } from '../../../desk/store/letters.ts';
import { fieldsOf, MAX_BODY_BYTES } from '../../../messages/body.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { originalExchangeOf } from '../../../rabbitmq/redrive-exchange.ts';
import { createPacer } from '../../../runtime/pacer.ts';
import { shownBytes, type ShownContent, shownReceived } from '../messages/content.ts';

type Row = Pick<KeptMessage, 'messageId' | 'kind' | 'source'>;

/** Resolves with undefined if the message is not a letter, or if its content is gone. */
export async function readDocument(pool: Pool, kinds: Kinds, row: Row): Promise<LetterDocument | undefined> {
  const letter = await readLetter(pool, row.messageId);
  return letter && documentOf(showingOf(kinds, row.kind), letter, row.source);
}

/** Returns the fields `body` and `received` of a response. */
export function shownDocument({ envelope, received, original }: LetterDocument): ShownContent {
  const { exchange, routingKey } = fieldsOf(received.death);
  return {
    body: shownBytes(Buffer.from(envelope), MAX_SHOWN_BYTES),
    received: {
      ...shownReceived(received, original),
      ...(typeof exchange === 'string' && { original_exchange: originalExchangeOf(exchange) }),
      ...(typeof routingKey === 'string' && { original_routing_key: routingKey }),
    },
  };
}

/**
 * Resolves with the documents of these letters by message ID. Leaves out those with more than `MAX_SHOWN_BYTES`. A compressed body can have
 * a far larger document, so we stop once the documents total `maxBytes`. `stoppedAt` is then the ID of the first letter that we have not read.
 */
export async function readSmallDocuments(
  pool: Pool,
  kinds: Kinds,
  rows: readonly Row[],
  maxBytes: number,
): Promise<{ documents: Map<string, Buffer>; stoppedAt?: string }> {
  const rowsById = new Map(rows.map((row) => [row.messageId, row]));
  const documents = new Map<string, Buffer>();
  const pace = createPacer();
  let bytes = 0;
  for await (const batch of readLetters(pool, [...rowsById.keys()], MAX_SHOWN_BYTES))
    for (const letter of batch) {
      if (bytes >= maxBytes) return { documents, stoppedAt: letter.messageId };
      await pace();
      const { kind = '', source = '' } = rowsById.get(letter.messageId) ?? {};
      const document = writeDocument(documentOf(showingOf(kinds, kind), letter, source));
      if (document.length <= MAX_SHOWN_BYTES) documents.set(letter.messageId, document);
      bytes += document.length;
    }
  return { documents };
}

/** Shows all that an edit can change: the chosen queue, the headers and the body. */
function textOfEditable({ envelope, received, original }: LetterDocument): string {
  const { sendTo: queue, headers } = received;
  if (original) return `${JSON.stringify({ queue, headers }, null, 2)}\n\n${shownBytes(original, MAX_BODY_BYTES).text}`;
  const text = `${JSON.stringify({ queue, headers }).slice(0, -1)},"message":${envelope}}`;
  return shownBytes(Buffer.from(text), MAX_SHOWN_BYTES).text;
}

/** Resolves with the fields of an edit in a letter's history. They are null once its content is gone. */
export async function readShownEdit(pool: Pool, kinds: Kinds, { messageId, kind, source }: Row, operationId: string) {
  async function readText(side: 'before' | 'after'): Promise<string | null> {
    const letter = await readEditedLetter(pool, { messageId, operationId }, side);
    return letter ? textOfEditable(documentOf(showingOf(kinds, kind), letter, source)) : null;
  }
  return { body_before: await readText('before'), body_after: await readText('after') };
}
