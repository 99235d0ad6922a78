// A published message may already be stored under the other ID of its key. See db/destination/functions/keys.sql.
import { resolveAliases } from '../../db/destination/messages/keys.ts';
import type { Message } from '../../messages/message.ts';
import { FOLLOW_UP_SOURCE, KEYED_PREFIX } from '../../messages/outgoing.ts';
import type { Extension } from '../pipeline/extension.ts';
import { idOf, type Member } from '../pipeline/feed.ts';
import { type CanceledContext, replaceCanceledJobs } from './canceled.ts';

/** A message with a key may come without its alias, as from an outbox, but the destination may have recorded it. */
const mayHaveAlias = ({ message, alias }: Member): boolean =>
  message !== undefined &&
  (alias !== undefined || message.source === FOLLOW_UP_SOURCE || message.source.startsWith(KEYED_PREFIX));

/** Resolves with the IDs that must not be stored. Their messages are duplicates, or have now replaced canceled ones. */
export async function absorbAliased(members: readonly Member[], context: CanceledContext): Promise<Set<string>> {
  const keyed = members.filter(mayHaveAlias);
  if (keyed.length === 0) return new Set();
  const stored = await context.hold(() => resolveAliases(context.pool, keyed));
  const renamed = keyed.flatMap((member) => {
    const messageId = stored.get(member.messageId);
    return messageId && member.message ? { ...member, messageId, message: { ...member.message, messageId } } : [];
  });
  if (renamed.length > 0) await replaceCanceledJobs(renamed, context);
  return new Set(stored.keys());
}

export const skipAliasedMessages = (context: CanceledContext): Extension => ({
  async beforeRunning(verdicts, messages) {
    const keyed = messages.filter(({ members }) => members.some(mayHaveAlias)).flatMap(({ members }) => members);
    const absorbed = await absorbAliased(keyed, context);
    if (absorbed.size === 0) return;
    const isAbsorbed = ({ messageId }: Message) => absorbed.has(messageId);
    for (const list of ['run', 'accept'] as const) {
      verdicts.stale.push(...verdicts[list].filter(isAbsorbed).map(idOf));
      verdicts[list] = verdicts[list].filter((message) => !isAbsorbed(message));
    }
  },
});
