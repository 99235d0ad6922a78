// Inserts new messages ahead of their first attempt, along with their bodies and pending scheduler entries. Never modifies existing messages.
import type { ReceivedMessage } from '../../../messages/incoming.ts';
import type { Arrived } from '../../../messages/message.ts';
import { keptTitleOf } from '../../../messages/title.ts';
import { bulkOf, type Columns, columnsVia } from '../../bulk.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { addPendingEntries, pendingEntriesOf, PLACED_VALUES, PLACEMENT } from '../scheduler/pending.ts';
import { addReceived, topTypesOf } from '../totals.ts';
import { keepBodies } from './bodies.ts';
import { byMessageId, changedAmong, ID } from './change.ts';
import { ARRIVED, ERROR } from './columns.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';

/** Per-statement limits. A single body may exceed the byte limit. */
const BYTES_AT_ONCE = 16 * 1024 * 1024;
const MESSAGES_AT_ONCE = 2_000;

/** Returns how many leading messages fit in one statement. The first message is always included. */
export function countFitting(messages: readonly Pick<Arrived, 'body'>[]): number {
  let bytes = 0;
  const end = messages.findIndex(
    ({ body }, n) => (bytes += body()?.length ?? 0) > BYTES_AT_ONCE || n === MESSAGES_AT_ONCE,
  );
  return end < 0 ? messages.length : Math.max(1, end);
}

const namesOf = (columns: object) => Object.keys(columns).join(', ');

/**
 * Builds the INSERT for new messages. The input rows need the given columns plus the placement columns, and must be sorted by message ID to avoid deadlocks.
 * A follow-up commits with its parent, so it must not look older than the end of that parent, which may have the same unique key.
 */
const insertOf = (columns: object, rows: string, { isDead = 'false', diedAt = 'now()', seenAt = 'now()' } = {}) => `
  insert into ingestion.messages (${namesOf(columns)}, priority, debounce, lane, group_key, state, due_at, died_at, first_seen_at)
  select ${namesOf(columns)}, priority, debounce, new_lane, new_group, case when ${isDead} then 'dead' else 'waiting' end,
         case when not ${isDead} then due_at end, case when ${isDead} then ${diedAt} end,
         case when debounce is null then ${seenAt} else statement_timestamp() end
    from (select ${PLACED_VALUES}, * from ${rows}) placed (new_lane, new_group, due_at)
      on conflict (message_id) do nothing returning message_id as id`;

/** The additional fields are for messages that arrived by HTTP. */
type Waiting = Arrived & { owner?: string | undefined; requestHash?: string };
const REQUESTED: Columns<Waiting> = {
  ...ID,
  ...ARRIVED,
  owner: ['text', ({ owner }) => owner],
  request_hash: ['uuid', ({ requestHash }) => requestHash],
  title: ['text', keptTitleOf],
};
const WAITING = bulkOf<Waiting>({ ...REQUESTED, ...PLACEMENT });
const INSERT_WAITING = { name: 'insert_waiting', text: insertOf(REQUESTED, WAITING.unnest()) };

/**
 * Inserts messages as waiting, and resolves with the IDs that were new. If an ID appears twice, the first message wins. Messages meant for
 * the scheduler enter it in list order. `client` must be in a transaction.
 */
export async function insertWaiting(client: PoolClient, messages: readonly Waiting[]): Promise<string[]> {
  const fresh = await insertUnqueued(client, messages);
  await addPendingEntries(client, fresh);
  return fresh.map(({ messageId }) => messageId);
}

/** Like `insertWaiting`, but resolves with the new messages, for which the caller has to add pending entries. */
export async function insertUnqueued(client: PoolClient, messages: readonly Waiting[]): Promise<readonly Waiting[]> {
  const seen = new Set<string>();
  const distinct = messages.filter(({ messageId }) => !seen.has(messageId) && seen.add(messageId));
  const values = WAITING.values(distinct.toSorted(byMessageId));
  const fresh = changedAmong(distinct, await rowsOf(client, { ...INSERT_WAITING, values }));
  await keepBodies(client, fresh);
  return fresh;
}

/** Runs `insertWaiting` in its own transaction. */
export const insertAllWaiting = (pool: Pool, messages: readonly Arrived[]): Promise<string[]> =>
  writeOrEscape(messages, escapeMessage, (some) => inTransaction(pool, (client) => insertWaiting(client, some)));

/**
 * Each transaction counts in a negative slot of its own, which is later merged with the totals. Under an old snapshot, every update of a
 * shared row would have to read all its earlier versions.
 */
const OWN_SLOT = '-1 - pg_current_xact_id()::text::bigint % 2147483648';

/** Returns SQL that adds the given query's rows to the per-source counters. */
export const countReceived = (counts: string): string => addReceived(counts, OWN_SLOT);

/** `isCandidate` is false for ignored messages and known duplicates, which are counted but not inserted. */
interface Received {
  message: ReceivedMessage;
  messageId: string;
  isCandidate: boolean;
  /** How many messages come after it in the statement. */
  later: number;
}

const RECEIVED: Columns<Received> = {
  message_id: ['uuid', ({ messageId, isCandidate }) => (isCandidate ? messageId : undefined)],
  kind: ['text', ({ message }) => message.kind],
  source: ['text', ({ message }) => message.source],
  title: ['text', ({ message }) => message.dead?.title ?? message.keptTitle],
  owner: ['text', ({ message }) => message.request?.owner],
  request_hash: ['uuid', ({ message }) => message.request?.hash],
  ...columnsVia(({ message: { dead } }: Received) => dead ?? {}, ERROR),
};

function statementOf(isPlaced: boolean) {
  const bulk = bulkOf<Received>({
    ...RECEIVED,
    ignored: ['int4', ({ message }) => Number(message.isIgnored)],
    ignored_type: ['text', ({ message }) => message.ignoredType],
    died_at: ['timestamptz', ({ message }) => message.dead?.at?.getTime()],
    // The dead letters of a batch are a microsecond apart, so that we can give them back in the order of their queue.
    earlier: ['int4', ({ message, later }) => (message.dead ? later : 0)],
    traceparent: ['text', ({ message }) => message.traceparent],
    body: ['bytea', ({ message, isCandidate }) => (isCandidate ? message.body() : undefined)],
    ...(isPlaced && columnsVia(({ message }: Received) => message, PLACEMENT)),
  });
  const placement = Object.entries(PLACEMENT).map(([name, [type]]) => (isPlaced ? name : `null::${type} as ${name}`));
  const isNew = '(message_id in (table inserted)) is true';
  const start = {
    isDead: '(reason is not null)',
    diedAt: 'least(died_at, now())',
    seenAt: `now() - earlier * interval '1 microsecond'`,
  };
  // Keep the bodies out of the first CTE, because PostgreSQL materializes it and would copy them.
  const text = `
    with given as (select ${namesOf(RECEIVED)}, ignored, ignored_type, died_at, earlier, ${placement.join(', ')} from ${bulk.unnest()}),
    inserted as (${insertOf(RECEIVED, 'given where message_id is not null order by message_id', start)}),
    bodies as (
      insert into ingestion.message_bodies (message_id, traceparent, body, is_received)
      select message_id, traceparent, body, request_hash is null from ${bulk.unnest()} where ${isNew} on conflict (message_id) do nothing
    ), counted as (${countReceived(`
      select source, sum(new), count(*) - sum(new) - sum(ignored), sum(ignored),
             ${topTypesOf('select ignored_type, 1 from given where source = g.source and ignored_type is not null')}
        from (select source, ignored, (${isNew})::int as new from given where request_hash is null) g group by source`)}
    )${isPlaced ? `, pending as (${pendingEntriesOf(`(select * from given where ${isNew}) a`)})` : ''}
    table inserted`;
  const name = isPlaced ? 'receive_placed' : 'receive';
  return (received: readonly Received[]) => ({ name, rowMode: 'array', text, values: bulk.values(received) });
}
const [plain, placed] = [statementOf(false), statementOf(true)];

/** Builds a single statement that inserts and counts messages from webhooks, HTTP requests and queues. It returns the newly inserted IDs. */
export const receiveStatement = (received: readonly Received[]) =>
  (received.some(({ message }) => message.placement) ? placed : plain)(received);

/**
 * Returns SQL that inserts new letters of other programs, and returns the IDs that were free. `rows` has the columns of `DEATH`, and
 * `later`, which says how many letters follow. Their times are a microsecond apart, so that we can give them back in the order of their queue.
 */
export const insertOfLetters = (rows: string, { kind, source }: Record<'kind' | 'source', string>): string => `
  insert into ingestion.messages (message_id, kind, source, title, reason, error_kind, error_message, error_stack, cause_key, died_in, died_of,
                                  not_retried, state, cycle, attempt, due_at, died_at, first_seen_at)
  select message_id, ${kind}::text, ${source}::text, title, reason, error_kind, error_message, error_stack, cause_key, died_in, died_of,
         not_retried, case when retry_cycle is null then 'dead' else 'waiting' end, coalesce(retry_cycle, 0), 1,
         now() + retry_delay * interval '1 ms', case when retry_cycle is null then least(died_at, now()) end,
         now() - later * interval '1 microsecond'
    from ${rows} order by message_id on conflict (message_id) do nothing returning message_id`;
