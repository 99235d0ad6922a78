// Erases messages' previous bodies and errors. The history entries themselves are kept, because operations count them.
import { ERASED_TEXT } from '../../../messages/erased.ts';
import type { KeptMessage, Message } from '../../../messages/message.ts';
import { bulkOf } from '../../bulk.ts';
import type { PoolClient } from '../../pool.ts';
import { change } from '../messages/change.ts';
import { eraseEarlierVersions } from '../messages/transitions.ts';

/** CTEs that erase messages' earlier bodies, errors and edits, and what waits have copied. The enclosing statement must pass an array of message IDs as `$1`. */
export const WITHOUT_HISTORY = `
  acts as (
    update ingestion.acts set body_before = null, error_message = '${ERASED_TEXT}' where message_id = any ($1::uuid[]) returning message_id
  ), outcomes as (
    update ingestion.awaited set result = null, error = case when error is not null then '${ERASED_TEXT}' end,
           result_not_kept = case when state = 'stored' then 'erased' end
     where message_id = any ($1::uuid[]) and state is not null
  ), edits as (
    update ingestion.operations set body = null where body is not null and message_ids && $1::uuid[]
  )`;

const DELETED = bulkOf<KeptMessage>({
  message_id: ['uuid', ({ messageId }) => messageId],
  cycle: ['int4', ({ cycle }) => cycle],
  was: ['text', ({ state }) => state],
  // Always 0 or 1, since we only know whether there were failures, not how many.
  failures: ['int4', (row) => Number(row.error !== undefined || row.attempt > 1 || row.followsFailure === true)],
});

/** Whether the source row was deleted and the destination should delete it too. False for a row that was only filtered out, which has a digest. */
export const isFollowedDeletion = ({ content, version }: Message): boolean =>
  content !== undefined && 'deletion' in content && content.deletion.isFollowed && version?.digest === undefined;

/**
 * Erases what the destination still holds of deleted source rows' earlier versions. If any version had failed, a web process later erases
 * it elsewhere, such as in the attempt log. Call in the transaction that replaces those versions, passing the messages as they were before.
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
