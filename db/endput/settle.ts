import type { QueryConfig } from 'pg';
import { causeKey } from '../../messages/cause.ts';
import type { Attempt } from '../../messages/message.ts';
import { bulkOf, type Columns, columnsVia } from '../bulk.ts';
import { isDatabaseError } from '../errors.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../pool.ts';
import { copyBodies, keepBodies, keepProgress } from './bodies.ts';
import { ARRIVED, byMessageId } from './messages.ts';
import { storeRows } from './rows.ts';

/**
 * Settles attempts of different messages in one transaction. Resolves with the attempts whose messages it moved. Another process had already
 * moved the others. If it rejects, nothing is settled, unless the connection was lost during the commit.
 */
export async function settle(pool: Pool, attempts: readonly Attempt[]): Promise<Attempt[]> {
  const sorted = attempts.toSorted((a, b) => byMessageId(a.message, b.message));
  try {
    return await settleWith(copyMessages, pool, sorted);
  } catch (error) {
    if (!isDatabaseError(error, 'unique_violation')) throw error;
    // Another process may have inserted one of the new messages.
    return settleWith(insertMessages, pool, sorted);
  }
}

/** Writes the outcomes of attempts, and resolves with those that took effect. `began` is the time just before the transaction. */
type Write = (client: PoolClient, attempts: Attempt[], began: number) => Promise<Attempt[]>;

function settleWith(insertNew: Write, pool: Pool, attempts: readonly Attempt[]): Promise<Attempt[]> {
  // To avoid deadlocks, every process writes new messages first.
  const first = attempts.filter(({ message }) => message.state === 'new');
  const others = attempts.filter(({ message }) => message.state !== 'new');
  const began = Date.now();
  return inTransaction(pool, async (client) => {
    const inserted = first.length > 0 ? await insertNew(client, first, began) : [];
    const settled = others.length > 0 ? inserted.concat(await updateMessages(client, others, began)) : inserted;
    await keepProgress(client, settled);
    await storeRows(client, settled);
    return settled;
  });
}

const OUTCOME: Columns<Attempt> = {
  state: ['text', ({ outcome }) => outcome.state],
  reason: ['text', ({ outcome }) => (outcome.state === 'dead' ? outcome.reason : undefined)],
  error_kind: ['text', ({ outcome }) => outcome.error?.kind],
  error_message: ['text', ({ outcome }) => outcome.error?.message],
  cause_key: [
    'uuid',
    ({ outcome }) =>
      outcome.state === 'dead' ? causeKey(outcome.reason, outcome.error.kind, outcome.error.message) : undefined,
  ],
  title: ['text', ({ outcome }) => (outcome.state === 'dead' ? outcome.title : undefined)],
};
const FIRST_ATTEMPT: Columns<Attempt> = {
  ...columnsVia(({ message }: Attempt) => message, ARRIVED),
  ...OUTCOME,
  attempt: ['int4', () => 1],
};

/** Milliseconds. If an attempt seems to have ended longer ago, the consumer's clock may have jumped, so its whole delay begins now. */
const MOST_ELAPSED = 500;

/** Milliseconds from `began` until the next attempt. A delay counts from the end of the attempt, as it does for the ticket. */
function dueIn({ outcome, endedAt }: Attempt, began: number): number | undefined {
  if (outcome.state !== 'waiting') return undefined;
  const delay = Math.round(outcome.delay);
  const elapsed = began - endedAt.getTime();
  return elapsed > 0 && elapsed < Math.min(delay, MOST_ELAPSED) ? delay - elapsed : delay;
}

/** The rows of new messages. Their times follow the clock of the database. */
async function newRowsOf(client: PoolClient, attempts: readonly Attempt[], began: number) {
  const [clock] = attempts.some(isUnfinished) ? await rowsOf<{ now: Date }>(client, 'select now()') : [];
  const now = Number(clock?.now);
  return bulkOf<Attempt>({
    ...FIRST_ATTEMPT,
    due_at: [
      'timestamptz',
      (attempt) => {
        const delay = dueIn(attempt, began);
        return delay === undefined ? undefined : now + delay;
      },
    ],
    died_at: ['timestamptz', ({ outcome }) => (outcome.state === 'dead' ? now : undefined)],
  });
}

const isUnfinished = ({ outcome }: Attempt) => outcome.state === 'waiting' || outcome.state === 'dead';
/** The next delivery of these messages is a ticket, which does not contain the body. */
const unfinishedOf = (attempts: readonly Attempt[]) => attempts.filter(isUnfinished).map(({ message }) => message);

/** Rejects with a unique violation if one of the messages exists. */
const copyMessages: Write = async (client, attempts, began) => {
  await (await newRowsOf(client, attempts, began)).copy(client, 'ingestion.messages', attempts);
  await copyBodies(client, unfinishedOf(attempts));
  return attempts;
};

const insertMessages: Write = async (client, attempts, began) => {
  const rows = await newRowsOf(client, attempts, began);
  const moved = await movedBy(client, attempts, {
    name: 'insert_messages',
    text: `
      insert into ingestion.messages as m (${rows.names}) select * from ${rows.unnest()}
      on conflict (message_id) do update
         set state = excluded.state, attempt = 1, deaths = 0, revision = m.revision + 1, changed_at = now(),
             due_at = excluded.due_at, died_at = excluded.died_at, reason = excluded.reason, error_kind = excluded.error_kind,
             error_message = excluded.error_message, cause_key = excluded.cause_key, title = excluded.title
       where m.state = 'waiting' and m.cycle = 0 and m.attempt = 0 and m.version is not distinct from excluded.version
         and m.content is not distinct from excluded.content`,
    values: rows.values(attempts),
  });
  await keepBodies(client, unfinishedOf(moved));
  return moved;
};

const POSITION: Columns<Attempt> = {
  message_id: ['uuid', ({ message }) => message.messageId],
  // With a constant instead of this column, the planner may read all waiting messages.
  was: ['text', () => 'waiting'],
  cycle: ['int4', ({ message }) => message.cycle],
  attempt: ['int4', ({ message }) => message.attempt],
};

const updateMessages: Write = (client, attempts, began) => {
  const rows = bulkOf<Attempt>({ ...POSITION, delay: ['int8', (attempt) => dueIn(attempt, began)], ...OUTCOME });
  return movedBy(client, attempts, {
    name: 'update_messages',
    text: `
      update ingestion.messages m
         set state = i.state, attempt = m.attempt + 1, deaths = 0, revision = m.revision + 1, changed_at = now(),
             due_at = now() + i.delay * interval '1 ms', died_at = case when i.state = 'dead' then now() end, reason = i.reason,
             error_kind = i.error_kind, error_message = i.error_message, cause_key = i.cause_key, title = coalesce(i.title, m.title)
        from (select * from ${rows.unnest()} order by message_id) i
       where m.message_id = i.message_id and m.state = i.was and m.cycle = i.cycle and m.attempt = i.attempt`,
    values: rows.values(attempts),
  });
};

/** Runs a statement on `messages`. It nearly always moves all messages, so it does not return their IDs. */
async function movedBy(client: PoolClient, attempts: Attempt[], statement: QueryConfig): Promise<Attempt[]> {
  if ((await client.query(statement)).rowCount === attempts.length) return attempts;
  const moved = await rowsOf<{ message_id: string }>(
    client,
    // Finds the rows that this transaction has written. Its ID alone is not enough, because IDs wrap around.
    `select message_id from ingestion.messages
      where message_id = any ($1::uuid[]) and xmin = pg_current_xact_id()::xid and changed_at = now()`,
    [attempts.map(({ message }) => message.messageId)],
  );
  const ids = new Set(moved.map((row) => row.message_id));
  return attempts.filter(({ message }) => ids.has(message.messageId));
}
