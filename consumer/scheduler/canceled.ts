// A publisher reschedules a message by canceling it and sending another one with the same key, and therefore with the same ID.
import { readMessages } from '../../db/destination/messages/messages.ts';
import { findCanceled, replaceCanceled } from '../../db/destination/scheduler/later.ts';
import { contentOf, crashesReaders } from '../../messages/content.ts';
import { placeInScheduler } from '../../messages/placement.ts';
import type { Needs } from '../context.ts';
import { type OtherKinds, placeUnread } from '../other-kinds.ts';
import type { Extension } from '../pipeline/extension.ts';
import { idOf, type Member } from '../pipeline/feed.ts';

export type CanceledContext = Needs<'kinds' | 'lanes' | 'pool' | 'logger' | 'hold'> & { otherKinds: OtherKinds };

export const replaceCanceledMessages = (context: CanceledContext): Extension => ({
  async beforeJudging(messages, rows) {
    for (const { messageId, members } of messages)
      if (rows.get(messageId)?.reason === 'canceled') await replaceIfNewer(members, context);
  },
});

/** Handles messages whose IDs are leased in this lane. They are duplicates, unless the leased job was canceled. */
export async function replaceCanceledJobs(members: readonly Member[], context: CanceledContext): Promise<void> {
  const canceled = await context.hold(() => findCanceled(context.pool, members.map(idOf)));
  const successors = members.filter(({ messageId }) => canceled.has(messageId));
  await replaceIfNewer(successors, context);
}

/**
 * Handles incoming messages that reuse a canceled message's ID. A message issued after the cancellation replaces the canceled one. Anything
 * older is a duplicate, so a redelivery never revives a canceled message.
 */
export async function replaceIfNewer(members: readonly Member[], context: CanceledContext): Promise<void> {
  const { kinds, lanes, pool, hold, logger, otherKinds: others } = context;
  for (const { message, issued = 0, mayHaveRun } of members) {
    const content = message && !message.version ? contentOf(message, kinds) : undefined;
    if (!message || !content || !('message' in content || crashesReaders(content) || others.has(message.kind)))
      continue;
    const at = 'message' in content ? content.sendAt : undefined;
    const isOwn = 'message' in content || crashesReaders(content);
    const placement = isOwn ? placeInScheduler(message.kind, content, lanes, at) : placeUnread(message);
    const isReplaced = await hold(() => replaceCanceled(pool, message, issued, placement));
    if (isReplaced && others.has(message.kind)) {
      // Reread the row: the replacement may have started a new cycle, and the ticket must carry the current one.
      const rows = await hold(() => readMessages(pool, [message.messageId]));
      await others.sendTickets([...rows.values()]);
    }
    if (isReplaced || mayHaveRun) continue;
    logger.warn(
      { message_id: message.messageId, kind: message.kind },
      'ignoring a message, because it has the ID of a canceled one. A key is only free for a send that follows a cancel of the publisher, ' +
        'by the clocks of the senders. If this is a new message, send it with another key',
    );
  }
}
