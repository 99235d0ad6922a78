// Creates follow-ups in the transaction that settles their parent's attempt, and reads the parent-child links.
import { escapeUnicode } from '../../../messages/failure.ts';
import { FOLLOW_UP_SOURCE, followUpsOf } from '../../../messages/follow-ups.ts';
import type { Arrived, Attempt, Message, MessageState, FollowUp } from '../../../messages/message.ts';
import type { Position } from '../../../messages/steps.ts';
import { bulkOf } from '../../bulk.ts';
import { isTableError } from '../../errors.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { countFitting, countReceived, insertWaiting } from './accept.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { readUnknownMessages } from '../totals.ts';

type Child = Arrived & Pick<FollowUp, 'sentAt' | 'options'> & { parent: Message; call: number };

/**
 * Inserts the follow-ups for attempts settled in this transaction, in `send` call order. Must be the last write before the commit, to avoid
 * deadlocks. No-op if there are no follow-ups.
 */
export async function acceptFollowUps(client: PoolClient, settled: readonly Attempt[]): Promise<void> {
  if (!settled.some(({ outcome }) => outcome.followUps)) return;
  const children = settled.flatMap(childrenOf).sort((a, b) => a.sentAt - b.sentAt);
  try {
    const created: Child[] = [];
    for (const rest = await withoutDuplicates(client, children); rest.length > 0;) {
      const some = rest.splice(0, countFitting(rest));
      const ids = new Set(await insertChildren(client, some));
      created.push(...some.filter(({ messageId }) => ids.has(messageId)));
    }
    const values = [FOLLOW_UP_SOURCE, created.length, children.length - created.length, ...LINKS.values(created)];
    await client.query({ name: 'link_follow_ups', text: LINK_AND_COUNT, values });
  } catch (cause) {
    // Wrap table errors so that they are not blamed on the kind's own table.
    throw isTableError(cause) ? new Error(`follow-ups cannot be stored: ${cause.message}`, { cause }) : cause;
  }
}

const childrenOf = (attempt: Attempt): Child[] =>
  followUpsOf(attempt).map((followUp, call) => ({
    ...followUp,
    ...{ source: FOLLOW_UP_SOURCE, body: () => followUp.body, parent: attempt.message, call },
  }));

/**
 * Filters out follow-ups whose keys are already used. The insert would skip them too, but could deadlock: it would block on any transaction
 * settling the existing message, and that transaction may be waiting for one of our messages.
 */
async function withoutDuplicates(client: PoolClient, children: readonly Child[]): Promise<Child[]> {
  const keyed = children.flatMap(({ messageId, options }) => (options.key === undefined ? [] : messageId));
  const unused = keyed.length === 0 ? new Set() : await readUnknownMessages(client, keyed);
  return children.filter(({ messageId, options }) => options.key === undefined || unused.delete(messageId));
}

/** Inserts follow-ups. The database's encoding may reject a non-ASCII kind, title or group, so a savepoint lets us retry with escaped text. */
function insertChildren(client: PoolClient, children: readonly Child[]): Promise<string[]> {
  const names = children
    .map(({ kind, placement, keptTitle = '' }) => kind + keptTitle + (placement?.group ?? ''))
    .join('');
  if (escapeUnicode(names) === names) return insertWaiting(client, children);
  return writeOrEscape(children, escapeMessage, async (some) => {
    await client.query('savepoint ingestion_follow_ups');
    try {
      const ids = await insertWaiting(client, some);
      await client.query('release ingestion_follow_ups');
      return ids;
    } catch (error) {
      await client.query('rollback to ingestion_follow_ups; release ingestion_follow_ups');
      throw error;
    }
  });
}

const LINKS = bulkOf<Child>({
  message_id: ['uuid', ({ messageId }) => messageId],
  parent_id: ['uuid', ({ parent }) => parent.messageId],
  cycle: ['int4', ({ parent }) => parent.cycle],
  attempt: ['int4', ({ parent }) => parent.attempt + 1],
  call: ['int4', ({ call }) => call],
});

// A conflict is only possible if an operator deleted the message and left its link behind.
const LINK_AND_COUNT = `
  with linked as (
    insert into ingestion.follow_ups (${LINKS.names}) select * from ${LINKS.unnest(4)}
        on conflict (message_id) do update
       set parent_id = excluded.parent_id, cycle = excluded.cycle, attempt = excluded.attempt, call = excluded.call,
           deleted_ancestors = null, deleted_groups = null, follows_row = null
  )
  ${countReceived('values ($1::text, $2::int, $3::int, 0, null::jsonb)')}`;

/** A message's parent or follow-up. The position identifies the attempt that sent the follow-up. */
export interface Relative extends Position {
  messageId: string;
  kind: string;
  state: MessageState;
  dueAt: Date | null;
}

const RELATIVE = `m.message_id as "messageId", m.kind, m.state, m.due_at as "dueAt", f.cycle, f.attempt`;

/** Resolves with undefined if the message is not a follow-up, or if its parent was deleted. */
export async function readParent(pool: Pool, messageId: string): Promise<Relative | undefined> {
  const text = `
    select ${RELATIVE} from ingestion.follow_ups f join ingestion.messages m on m.message_id = f.parent_id
     where f.message_id = $1 and f.deleted_ancestors is null`;
  return (await rowsOf<Relative>(pool, text, [messageId]))[0];
}

/** Resolves with a message's most recent follow-ups, in send order. */
export async function readFollowUps(pool: Pool, messageId: string, limit?: number): Promise<Relative[]> {
  const text = `
    select ${RELATIVE} from ingestion.follow_ups f join ingestion.messages m using (message_id)
     where f.parent_id = $1 and f.deleted_ancestors is null order by f.cycle desc, f.attempt desc, f.call desc limit $2`;
  return (await rowsOf<Relative>(pool, text, [messageId, limit])).reverse();
}
