// Says in advance whether every edit of a dead job would be refused, so that pages don't offer one.
import Type from 'typebox';
import { type Edit, findDuplicate } from '../../../db/destination/dead-letters/commands.ts';
import { isDatabaseError } from '../../../db/errors.ts';
import type { Pool } from '../../../db/pool.ts';
import { claimedMessageId, fieldsOf, parsedOfKept } from '../../../messages/body.ts';
import type { AnyKind, Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { ApiError, invalidRequest } from '../../http/errors.ts';
import { bodyOf } from '../requests.ts';

type Code = 'STEPS_DONE' | 'NO_HANDLER' | 'LETTER_IS_COPY' | 'ORDER_STORED';

export const NotEditable = Type.Unsafe<Code>({
  type: 'string',
  description:
    'A code that says why a dead job cannot be edited: some of its steps are finished, the config lacks its kind, it is a copy of ' +
    'another message, or another message has stored its row. Missing otherwise.',
});

type Job = Pick<KeptMessage, 'messageId' | 'kind' | 'body' | 'progress'>;

export async function whyNotEditable(pool: Pool, kinds: Kinds, job: Job): Promise<Code | undefined> {
  if (job.progress) return 'STEPS_DONE';
  const kind = kinds.get(job.kind);
  if (!kind) return 'NO_HANDLER';
  const { messageId } = job;
  const kept = job.body();
  const original = kept && parsedOfKept(messageId, kept);
  const claimed = claimedMessageId(original);
  const otherId = claimed === messageId ? undefined : claimed;
  const row = rowOf(kind, { ...fieldsOf(original), message_id: messageId });
  try {
    const duplicate = await findDuplicate(pool, { messageId, otherId, row });
    return duplicate && (duplicate.refused === 'copy' ? 'LETTER_IS_COPY' : 'ORDER_STORED');
  } catch (error) {
    // The letter is still shown if this process may not read the table of its kind.
    if (isDatabaseError(error, 'insufficient_privilege')) return undefined;
    throw error;
  }
}

/** An edit cannot change which row a valid body stores. The row of an invalid body depends on the edit, so we don't look for it. */
function rowOf(kind: AnyKind, body: object): Edit['row'] {
  const none = { table: '', identity: {} };
  if (kind.table === undefined || kind.hasNoMessageId || !kind.identify) return none;
  try {
    bodyOf(kind, body, (why) => invalidRequest(why));
  } catch (error) {
    if (error instanceof ApiError) return none;
    throw error;
  }
  return { table: kind.table, identity: kind.identify(body) };
}
