// Removes the earlier bodies and errors of messages. The entries of their history stay, because operations count them.
import { ERASED_TEXT } from '../../../messages/erased.ts';
import type { KeptMessage, Message } from '../../../messages/message.ts';
import { bulkOf } from '../../bulk.ts';
import type { PoolClient } from '../../pool.ts';
import { change } from '../messages/change.ts';
import { eraseEarlierVersions } from '../messages/transitions.ts';

/** Two common table expressions for a statement whose first parameter is a list of message IDs. */
export const WITHOUT_HISTORY = `
  acts as (
    update ingestion.acts set body_before = null, error_message = '${ERASED_TEXT}' where message_id = any ($1::uuid[]) returning message_id
  ), edits as (
    update ingestion.operations set body = null where body is not null and message_ids && $1::uuid[]
  )`;

const DELETED = bulkOf<KeptMessage>({
  message_id: ['uuid', ({ messageId }) => messageId],
  cycle: ['int4', ({ cycle }) => cycle],
  was: ['text', ({ state }) => state],
  // The number of failures is not known, only whether there were any.
  failures: ['int4', (row) => Number(row.error !== undefined || row.attempt > 1 || row.followsFailure === true)],
});

/** Whether a message deletes its row in the destination, too. A row that has only stopped matching a filter has a digest, and does not count. */
export const isFollowedDeletion = ({ content, version }: Message): boolean =>
  content !== undefined && 'deletion' in content && content.deletion.isFollowed && version?.digest === undefined;

/**
 * Erases the earlier versions of deleted rows in the destination. If a version had failed, a web process then cleans the other stores.
 * Call it in the transaction that has replaced them, with the messages as they were before.
 */
export async function eraseDeletedRows(client: PoolClient, rows: readonly KeptMessage[]): Promise<void> {
  await change(client, eraseEarlierVersions, rows, {
    name: 'erase_deleted_rows',
    also: `${WITHOUT_HISTORY}, deleted as (
        select *, message_id in (table acts) or was = 'discarded' as has_died from ${DELETED.unnest()}
      ), requested as (
        insert into ingestion.erasures (message_id, cycle, request, has_died)
        select message_id, cycle, 0, has_died from deleted where has_died or failures > 0 on conflict do nothing)`,
    values: DELETED.values(rows),
  });
}
