// Gives a place in the line to messages that already have a row.
import type { Message } from '../../../messages/message.ts';
import { bulkOf } from '../../bulk.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { escapeMessage, writeOrEscape } from '../messages/encoding.ts';
import { byMessageId } from '../messages/messages.ts';
import { lookAgain, PLACEMENT } from './pending.ts';

const PLACED = bulkOf<Message>({
  message_id: ['uuid', ({ messageId }) => messageId],
  cycle: ['int4', ({ cycle }) => cycle],
  attempt: ['int4', ({ attempt }) => attempt],
  ...PLACEMENT,
});

/** Writes the placements of the messages that meet `condition`, and lets them arrive in the order of the list. Resolves with their IDs. */
async function place(client: PoolClient, messages: readonly Message[], condition: string): Promise<string[]> {
  const rows = await rowsOf<[string]>(client, {
    rowMode: 'array',
    text: `
      update ingestion.messages m set lane = i.lane, group_key = coalesce(i.group_key, '') from ${PLACED.unnest()}
       where m.message_id = i.message_id and ${condition} returning m.message_id`,
    values: PLACED.values(messages.toSorted(byMessageId)),
  });
  const changed = new Set(rows.flat());
  const placed = messages.map(({ messageId }) => messageId).filter((id) => changed.has(id));
  await lookAgain(client, placed);
  return placed;
}

const STILL_WAITS = `m.lane is null and m.due_at is not null and m.cycle = i.cycle and m.attempt = i.attempt`;

/** Moves waiting messages into the line, and resolves with their IDs. Those that have moved on since they were read stay as they are. */
export const adoptMessages = (pool: Pool, messages: readonly Message[]): Promise<string[]> =>
  writeOrEscape(messages, escapeMessage, (some) => inTransaction(pool, (client) => place(client, some, STILL_WAITS)));

/** Call it in the transaction that has written newer versions, which may belong to other groups. It skips those without a placement. */
export async function placeVersions(client: PoolClient, versions: readonly Message[]): Promise<void> {
  const placed = versions.filter(({ placement }) => placement);
  if (placed.length > 0) await place(client, placed, 'true');
}
