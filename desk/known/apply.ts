// Applies the known causes to the deaths that a reader stores. This happens in the reader's transaction, so nothing ever sees those letters unmuted.
import pg from 'pg';
import type { PoolClient } from '../../db/pool.ts';
import { isHiddenBy } from '../../messages/fields/fields.ts';
import { readWhere } from '../../messages/fields/where.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { nameInBroker } from '../../messages/virtual-hosts.ts';
import { conditionOnLines } from '../search/conditions.ts';
import { escalateIfOver, holdKnownCauses } from '../store/known-causes.ts';
import { discardLetters, markLetters, type Matcher, unmarkOthers } from '../store/known-letters.ts';
import { readVirtualHostNames } from '../store/origins.ts';
import { failDueRetries } from '../store/sends.ts';
import { coversQueue, type KnownCause, type KnownSelection } from './cause.ts';

export const hasCauseKey = ({ causeKey }: KnownSelection): string =>
  causeKey === null ? 'true' : `m.cause_key = ${pg.escapeLiteral(causeKey)}::uuid`;

/** The reader has just written the fields with this kind, so they are current. A condition on a hidden field is unknown. */
function matcherOf(cause: KnownCause, { hide = [] }: AnyKind): Matcher {
  const conditions = cause.conditions
    .map(readWhere)
    .map((where) => (isHiddenBy(hide, where.field) ? 'null' : `(${conditionOnLines(where)})`));
  const join = 'left join ingestion.letter_fields f using (message_id)';
  return { join, condition: [hasCauseKey(cause), ...conditions].join(' and ') };
}

/** Does to some of its letters what a cause asks for. `takesAll` also discards those that an operator has restored or redriven. */
export async function enforce(client: PoolClient, cause: KnownCause, messageIds: readonly string[], takesAll: boolean) {
  if (cause.effect === 'keep' || messageIds.length === 0) return;
  await failDueRetries(client, messageIds, `known cause ${cause.id.slice(0, 8)} allows no retries`);
  if (cause.effect === 'discard') await discardLetters(client, cause, messageIds, takesAll);
}

interface Death {
  messageId: string;
  foreign: { queue: string };
}

/** Call it after writing the letters and their fields. `haveDiedBefore` is true for letters that we already had. */
export async function applyKnownCauses(
  client: PoolClient,
  kind: AnyKind,
  deaths: readonly Death[],
  { haveDiedBefore }: { haveDiedBefore: boolean },
): Promise<void> {
  const causes = deaths.length > 0 ? await holdKnownCauses(client) : [];
  if (causes.length === 0) return;
  const virtualHost = kind.virtualHost ?? (await readVirtualHostNames(client)).get(kind.name) ?? '';
  const queues = [...new Set(deaths.map(({ foreign }) => foreign.queue))];

  // An escalated cause still records its letters, so that operators see how many more it gets.
  const matches = new Map<KnownCause, string[]>();
  for (const cause of causes) {
    const covered = queues.filter((queue) =>
      coversQueue(cause, queue, { name: nameInBroker(queue, kind) ?? queue, virtualHost }),
    );
    if (covered.length === 0) continue;
    const ids = deaths.filter(({ foreign }) => covered.includes(foreign.queue)).map(({ messageId }) => messageId);
    matches.set(cause, await markLetters(client, cause.id, ids, { ...matcherOf(cause, kind), isRead: true }));
  }
  // A letter may have been corrected, or have died in another queue or with another error.
  const all = deaths.map(({ messageId }) => messageId);
  if (haveDiedBefore) await unmarkOthers(client, all, matches);

  // All readers lock causes before operations. The batch that makes a cause escalate keeps its retries, and is not discarded.
  const muting: [KnownCause, string[]][] = [];
  for (const [cause, ids] of matches)
    if (cause.state === 'active' && ids.length > 0 && !(await escalateIfOver(client, cause.id, cause.limits)))
      muting.push([cause, ids]);
  for (const [cause, ids] of muting) await enforce(client, cause, ids, false);
}
