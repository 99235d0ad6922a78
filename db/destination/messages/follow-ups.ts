// Creates follow-ups in the transaction that settles their parent's attempt, and reads the parent-child links.
import { escapeUnicode } from '../../../messages/failure.ts';
import { followUpsOf } from '../../../messages/follow-ups.ts';
import { FOLLOW_UP_SOURCE } from '../../../messages/outgoing.ts';
import type { Arrived, Attempt, Message, MessageState, FollowUp } from '../../../messages/message.ts';
import type { Position } from '../../../messages/steps.ts';
import { bulkOf } from '../../bulk.ts';
import { isTableError } from '../../errors.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { countFitting, countReceived, insertUnqueued } from './accept.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { ALIASED } from './keys.ts';
import { addPendingEntries, PLACEMENT } from '../scheduler/pending.ts';

type Child = Arrived &
  Pick<FollowUp, 'sentAt' | 'alias'> & { parent: Message; call: number; replacesCanceled?: boolean };

/**
 * Inserts the follow-ups for attempts settled in this transaction, in `send` call order. To avoid deadlocks, no later write may
 * wait for a lock. No-op if there are no follow-ups.
 */
export async function acceptFollowUps(client: PoolClient, settled: readonly Attempt[]): Promise<void> {
  if (!settled.some(({ outcome }) => outcome.followUps)) return;
  const children = settled.flatMap(childrenOf).sort((a, b) => a.sentAt - b.sentAt);
  try {
    const wanted = await withoutDuplicates(client, children);
    const created = new Set<string>();
    for (const some of inStatements(wanted.filter(({ replacesCanceled }) => !replacesCanceled)))
      for (const { messageId } of await writeChildren(client, some, insertUnqueued)) created.add(messageId);
    await replaceCanceled(
      client,
      wanted.filter(({ replacesCanceled }) => replacesCanceled),
    );
    const accepted = wanted.filter(({ messageId, replacesCanceled }) => created.has(messageId) || replacesCanceled);
    await writeChildren(client, accepted, (_, some) => addPendingEntries(client, some).then(() => []));
    // The balance has already counted a canceled message, so its replacement is neither new nor a duplicate.
    const values = [FOLLOW_UP_SOURCE, created.size, children.length - accepted.length, ...LINKS.values(accepted)];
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
  const keyed = children.filter(({ alias }) => alias !== undefined);
  if (keyed.length === 0) return [...children];
  const rows = await rowsOf<{ id: string; stored: string; verdict: string }>(client, {
    name: 'claim_keys',
    text: `select * from ingestion.claim_keys($1, $2) where verdict <> 'taken'`,
    values: ALIASED.values(keyed),
  });
  const free = new Map(rows.map((row) => [row.id, row]));
  return children.flatMap((child) => {
    if (child.alias === undefined) return child;
    const key = free.get(child.messageId);
    if (!key) return [];
    free.delete(key.id);
    if (key.verdict === 'unused') return child;
    return {
      ...child,
      messageId: key.stored,
      alias: key.stored === key.id ? child.alias : key.id,
      replacesCanceled: true,
    };
  });
}

function* inStatements(children: readonly Child[]): Generator<Child[]> {
  for (const rest = [...children]; rest.length > 0;) yield rest.splice(0, countFitting(rest));
}

const REPLACEMENTS = bulkOf<Child>({
  id: ['uuid', ({ messageId }) => messageId],
  kind: ['text', ({ kind }) => kind],
  body: ['bytea', ({ body }) => body()],
  traceparent: ['text', ({ traceparent }) => traceparent],
  title: ['text', ({ keptTitle }) => keptTitle],
  ...PLACEMENT,
});
const REPLACE = `
  select ingestion.reuse_at_commit(s, statement_timestamp())
    from (select id, kind, body, traceparent, title, lane, coalesce(group_key, '') as group_key, at, priority, debounce from ${REPLACEMENTS.unnest()}) s`;
const DETACH = `select ingestion.detach_entries($1, current_setting('ingestion.old_lanes')::text[])`;

/** Overwrites canceled messages, as the commit of `sendIn` does. This may lock lanes, so all other messages must have been inserted. */
async function replaceCanceled(client: PoolClient, children: readonly Child[]): Promise<void> {
  if (children.length === 0) return;
  for (const part of inStatements(children))
    await writeChildren(client, part, (_, some) => rowsOf(client, REPLACE, REPLACEMENTS.values(some)));
  await client.query(DETACH, [children.map(({ messageId }) => messageId)]);
}

/** The database's encoding may reject a non-ASCII kind, title or group, so a savepoint lets us retry with escaped text. */
function writeChildren<Written>(
  client: PoolClient,
  children: readonly Child[],
  write: (client: PoolClient, some: readonly Child[]) => Promise<readonly Written[]>,
): Promise<readonly Written[]> {
  const names = children
    .map(({ kind, placement, keptTitle = '' }) => kind + keptTitle + (placement?.group ?? ''))
    .join('');
  if (escapeUnicode(names) === names) return write(client, children);
  return writeOrEscape(children, escapeMessage, async (some) => {
    await client.query('savepoint ingestion_follow_ups');
    try {
      const written = await write(client, some);
      await client.query('release ingestion_follow_ups');
      return [...written];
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
  alias: ['uuid', ({ alias }) => alias],
});

// A link exists if the message replaces a canceled one, or one that an operator has deleted.
const LINK_AND_COUNT = `
  with linked as (
    insert into ingestion.follow_ups (${LINKS.names}) select * from ${LINKS.unnest(4)}
        on conflict (message_id) do update
       set parent_id = excluded.parent_id, cycle = excluded.cycle, attempt = excluded.attempt, call = excluded.call, alias = excluded.alias,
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
