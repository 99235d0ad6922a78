// Removes the content of other programs' letters. Their hashes and their sends stay, so we still recognize a letter that dies again.
import { ERASED_TEXT } from '../../../messages/erased.ts';
import type { PoolClient } from '../../pool.ts';

const HAS_ID = 'message_id = any ($1::uuid[])';

/** The caller must have locked the messages. */
export async function dropLetterContent(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  const ofLetters = `update ingestion.letters set route = null, properties = null, body = null where ${HAS_ID} and body is not null`;
  await client.query(ofLetters, [messageIds]);
  // This is a second statement, so that it sees the fields of a rebuild for which the first one has waited.
  await client.query(
    `with edits as (delete from ingestion.letter_edits where ${HAS_ID}), uploaded as (delete from ingestion.uploaded_edits where ${HAS_ID}),
          refused as (delete from ingestion.refused_edits where ${HAS_ID})
     delete from ingestion.letter_fields where ${HAS_ID}`,
    [messageIds],
  );
}

/** Also erases the errors of the letters, and ends their sends. The caller must have locked the messages, which need not all be letters. */
export async function eraseLetters(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  await client.query(
    `with deaths as (delete from ingestion.letter_deaths where ${HAS_ID}) delete from ingestion.letter_sends where ${HAS_ID} and state = 'due'`,
    [messageIds],
  );
  // This is a second statement, so that it finds the sends that the sender has claimed in the meantime.
  await client.query(
    `update ingestion.letter_sends
        set state = case when ended_at is null then 'abandoned' else state end, ended_at = coalesce(ended_at, now()),
            route = null, why = case when why is not null then '${ERASED_TEXT}' end
      where ${HAS_ID}`,
    [messageIds],
  );
  await dropLetterContent(client, messageIds);
}
