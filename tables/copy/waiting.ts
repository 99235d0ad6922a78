import type { Lock } from '../../db/destination/locks.ts';
import { poolFor } from '../../db/shared-pool.ts';
import { MAX_BODY_BYTES } from '../../messages/body.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { KeptMessage } from '../../messages/message.ts';
import { hasRow, inTransaction, type Pool, rowsOf } from '../../db/pool.ts';
import { change } from '../../db/destination/messages/change.ts';
import { readMessages, selectMessages, withLargeBody } from '../../db/destination/messages/messages.ts';
import { beginCycle } from '../../db/destination/messages/transitions.ts';
import { TOTALS_NOW } from '../../db/destination/totals.ts';
import type { Group } from './order.ts';
import { writeCopies } from './write.ts';

/** Per-read limits. Large rows get their own `MAX_BYTES` budget, so that they do not crowd out small rows. */
export const MAX_MESSAGES = 50_000;
export const MAX_BYTES = 32 * 1024 * 1024;

/**
 * Sort orders for reading waiting messages. If there are too many to read at once, each order yields a different subset. For tables with
 * integer keys, sorting by message ID also sorts by key.
 */
export const SELECTIONS = ['message_id desc', 'message_id', 'random()'] as const;

/** Copies have no handler that could fail, so a transient error always means that the row is waiting for other rows. */
const WAITS = `m.error_kind = 'transient' and (m.due_at is not null or (m.died_at is not null and m.state = 'dead'))`;

/** Cheap check for whether these kinds have any waiting or dead messages. */
export const hasUnfinished = (pool: Pool, kinds: readonly string[]): Promise<boolean> =>
  hasRow(
    pool,
    `select from ${TOTALS_NOW} t where kind = any ($1) and state in ('waiting', 'dead') having sum(messages) > 0`,
    [kinds],
  );

/** Reads copy messages that are waiting for other rows or were dead-lettered while waiting. Skips paused lanes. */
export async function readWaiting(
  pool: Pool,
  kinds: readonly string[],
  selection: (typeof SELECTIONS)[number],
): Promise<{ messages: KeptMessage[]; isAll: boolean }> {
  const found = await rowsOf<[string, boolean]>(pool, {
    text: `
      select message_id, sum(size) over (partition by size > ${MAX_BODY_BYTES} order by ${selection} rows unbounded preceding) - size < ${MAX_BYTES}
        from (select message_id, (select octet_length(body) from ingestion.message_bodies b where b.message_id = m.message_id) as size
                from (select message_id from ingestion.messages m
                       where ${WAITS} and kind = any ($1)
                         and kind not in (select unnest(kinds) from ingestion.lanes where paused_at is not null)
                      offset 0) m
               order by ${selection} limit ${MAX_MESSAGES}) w`,
    values: [kinds],
    rowMode: 'array',
  });
  const ids = found.flatMap(([id, fits]) => (fits ? id : []));
  const messages: KeptMessage[] = [];
  for (const message of (await readMessages(pool, ids)).values())
    if (message.error?.kind === 'transient') messages.push(await withLargeBody(pool, message));
  return { messages, isAll: ids.length === found.length && found.length < MAX_MESSAGES };
}

/**
 * Writes the copied rows of waiting or dead messages in one statement, and starts a new cycle for each message. Its next attempt then
 * settles it. Settling here could lose the attempt record in a crash, since no redelivery would follow. Skips messages that have finished
 * or changed cycle. The others are passed to `beforeCommit` and returned, as they were before the update.
 */
export const writeAhead = (
  pool: Pool,
  lock: Lock,
  { attempts, parked }: Group,
  kinds: Kinds,
  beforeCommit: (messages: readonly KeptMessage[]) => Promise<void>,
): Promise<KeptMessage[]> =>
  inTransaction(poolFor(pool, 'outer'), async (client) => {
    await lock.check(client);
    // Match on the cycle only. A message may have failed again since it was read, but its content never changes within a cycle.
    const inSameCycle = `join unnest($1::uuid[], $2::int[]) i (id, cycle) on m.message_id = i.id and m.cycle = i.cycle
                        where m.state in ('waiting', 'dead') order by m.message_id for update of m`;
    const values = [attempts.map(({ message }) => message.messageId), attempts.map(({ message }) => message.cycle)];
    const messages = await selectMessages(client, inSameCycle, values);
    const ids = new Set(messages.map(({ messageId }) => messageId));
    const current = attempts.filter(({ message }) => ids.has(message.messageId));
    await writeCopies(client, current, { kinds, together: { parked } });
    await change(client, beginCycle, messages);
    await beforeCommit(messages);
    return messages;
  });

/**
 * Selects dead letters that the destination rejected before their table's last schema change. Such a rejection may be committed just after
 * the change. So once the change is 30 s old, we also select messages that died in the 30 s that followed it.
 */
const REFUSED_BEFORE_CHANGE = `
  select message_id
    from (select kind, max(applied_at) as at from ingestion.descriptions where kind = any ($1) and applied_at is not null group by kind) d,
         lateral (select message_id from ingestion.messages
                   where kind = d.kind and state = 'dead' and reason = 'refused_by_endput'
                     and died_at < case when now() > at + interval '30 s' then at + interval '30 s' else at end offset 0) m
   limit 200`;

/** Retries dead letters whose table's schema has changed since it rejected them. Passes them to `beforeCommit`, and resolves with them. */
export async function retryRefused(
  pool: Pool,
  kinds: readonly string[],
  beforeCommit: (messages: readonly KeptMessage[]) => Promise<void>,
): Promise<KeptMessage[]> {
  if (!(await hasRow(pool, REFUSED_BEFORE_CHANGE, [kinds]))) return [];
  return inTransaction(poolFor(pool, 'outer'), async (client) => {
    const refused = `where m.message_id = any (array(${REFUSED_BEFORE_CHANGE})) and m.state = 'dead' for update of m skip locked`;
    const messages = await selectMessages(client, refused, [kinds]);
    await change(client, beginCycle, messages);
    await beforeCommit(messages);
    return messages;
  });
}
