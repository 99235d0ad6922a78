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

/** The limits of one read. Large rows have a separate byte budget of the same size, so that they do not crowd out the others. */
const MAX_MESSAGES = 50_000;
const MAX_BYTES = 32 * 1024 * 1024;

/** If more messages wait than can be read, each sort order selects a different subset. The IDs of numbered rows ascend with their keys. */
export const SELECTIONS = ['message_id desc', 'message_id', 'random()'] as const;

/** Copies have no handler that could fail, so a transient error means that the row waits for others. */
const WAITS = `m.error_kind = 'transient' and (m.due_at is not null or (m.died_at is not null and m.state = 'dead'))`;

/** A cheap check: do these kinds have any message that is waiting or dead? */
export const hasUnfinished = (pool: Pool, kinds: readonly string[]): Promise<boolean> =>
  hasRow(
    pool,
    `select from ${TOTALS_NOW} t where kind = any ($1) and state in ('waiting', 'dead') having sum(messages) > 0`,
    [kinds],
  );

/** Reads the messages of copies that wait for other rows or became dead letters while waiting, except in paused lanes. */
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
 * Writes the changes of waiting messages in one statement, and lets these messages begin a new cycle, whose first attempt will find its row
 * in place. It skips messages that have ended or begun another cycle, and passes the others, as they were, to `beforeCommit` and to the caller.
 * It does not settle the messages, because it holds no delivery that would bring back a lost attempt record.
 */
export const writeAhead = (
  pool: Pool,
  { attempts, parked }: Group,
  kinds: Kinds,
  beforeCommit: (messages: readonly KeptMessage[]) => Promise<void>,
): Promise<KeptMessage[]> =>
  inTransaction(pool, async (client) => {
    // A message may have failed again since it was read. Its content is the same as long as its cycle is.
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

/** A row that was refused just before its table changed may be marked dead after that. So the cutoff moves by 30 s once that time has passed. */
const REFUSED_BEFORE_CHANGE = `
  select message_id
    from (select kind, max(applied_at) as at from ingestion.descriptions where kind = any ($1) and applied_at is not null group by kind) d,
         lateral (select message_id from ingestion.messages
                   where kind = d.kind and state = 'dead' and reason = 'refused_by_endput'
                     and died_at < case when now() > at + interval '30 s' then at + interval '30 s' else at end offset 0) m
   limit 200`;

/** Begins a new cycle for some of the dead letters that their table refused before it last followed its source. Otherwise like `writeAhead`. */
export async function retryRefused(
  pool: Pool,
  kinds: readonly string[],
  beforeCommit: (messages: readonly KeptMessage[]) => Promise<void>,
): Promise<KeptMessage[]> {
  if (!(await hasRow(pool, REFUSED_BEFORE_CHANGE, [kinds]))) return [];
  return inTransaction(pool, async (client) => {
    const refused = `where m.message_id = any (array(${REFUSED_BEFORE_CHANGE})) and m.state = 'dead' for update of m skip locked`;
    const messages = await selectMessages(client, refused, [kinds]);
    await change(client, beginCycle, messages);
    await beforeCommit(messages);
    return messages;
  });
}
