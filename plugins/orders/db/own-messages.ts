import type { MessageState } from '../../../messages/message.ts';
import { tableOf } from '../../../db/destination/sinks/table.ts';
import { isDatabaseError } from '../../../db/errors.ts';
import { LAST_ID, type Pool, rowsOf } from '../../../db/pool.ts';
import { fieldsOf } from '../../../messages/body.ts';
import { parseJson } from '../../../messages/json.ts';
import type { TableKind } from '../../../messages/message-kind.ts';
import type { Progress } from '../../../messages/steps.ts';

/** A message that a customer has sent while logged in. */
export interface OwnMessage {
  messageId: string;
  kind: string;
  state: Exclude<MessageState, 'deleted'>;
  progress: Progress | null;
  title: string | null;
  cameAt: Date;
  changedAt: Date;
}

const SELECT = `
  select m.message_id as "messageId", m.kind, m.title, m.state, m.first_seen_at as "cameAt", m.changed_at as "changedAt",
         b.progress
    from ingestion.messages m left join ingestion.message_bodies b using (message_id)
   where m.owner = $1 and m.state <> 'deleted'`;

/** Reads a page of a customer's messages, newest first. `after` is the ID of the last message on the previous page. */
export const readOwnMessages = (
  pool: Pool,
  owner: string,
  limit: number,
  after: string | undefined,
): Promise<OwnMessage[]> =>
  rowsOf(pool, {
    name: 'read_own_messages',
    text: `${SELECT}
       and (m.first_seen_at, m.message_id) < (select coalesce(a.first_seen_at, 'infinity'), coalesce(a.message_id, '${LAST_ID}')
                                                from (select) one left join ingestion.messages a on a.message_id = $3::uuid)
     order by m.first_seen_at desc, m.message_id desc limit $2`,
    values: [owner, limit, after],
  });

export async function readOwnMessage(pool: Pool, owner: string, messageId: string): Promise<OwnMessage | undefined> {
  const text = `${SELECT} and m.message_id = $2`;
  return (await rowsOf<OwnMessage>(pool, { name: 'read_own_message', text, values: [owner, messageId] }))[0];
}

/** Reads the messages' result rows from their kind's table, keyed by message ID. Returns an empty map if the database user cannot read it. */
export async function readStoredRows(
  pool: Pool,
  kind: Pick<TableKind, 'table'>,
  messageIds: readonly string[],
): Promise<Map<string, Record<string, unknown>>> {
  if (messageIds.length === 0) return new Map();
  const text = `
    select message_id as id, (to_jsonb(t) - 'message_id')::text as row from ${tableOf(kind)} t where message_id = any ($1::uuid[])`;
  try {
    const rows = await rowsOf<{ id: string; row: string }>(pool, text, [messageIds]);
    return new Map(rows.map(({ id, row }) => [id, fieldsOf(parseJson(row))]));
  } catch (error) {
    if (isDatabaseError(error, 'insufficient_privilege')) return new Map();
    throw error;
  }
}
