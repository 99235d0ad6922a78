// Stores messages that other programs have written, and counts them in the same transaction. Their sender gets its answer or its
// acknowledgment afterwards, so their bodies never pass through our queues.
import type { ReceivedMessage } from '../../../messages/incoming.ts';
import { causeKey } from '../../../messages/cause.ts';
import { isScheduled } from '../../../messages/placement.ts';
import { bulkOf, type Columns, columnsVia } from '../../bulk.ts';
import { refusalOf } from '../../errors.ts';
import { inTransaction, isolateRefused, type Pool, rowsOf } from '../../pool.ts';
import { escapeDead, escapeMessage, writeOrEscape } from './encoding.ts';
import { pendingEntriesOf, PLACED_VALUES, PLACEMENT } from '../scheduler/pending.ts';
import { topTypesOf } from '../totals.ts';

export interface Receipt {
  /** A duplicate has the ID of the message that it repeats. */
  messageId: string;
  /** `refused`: the destination rejects this message, which is neither stored nor counted. */
  status: 'new' | 'duplicate' | 'ignored' | 'refused';
  /** The caller should publish a ticket for the first attempt. Otherwise, the message waits for the sweeper. */
  needsTicket: boolean;
  /** Why it was refused. */
  error?: string;
}

/** The bytes of bodies that one statement takes, unless a single body is larger. */
const BYTES_AT_ONCE = 16 * 1024 * 1024;
const MESSAGES_AT_ONCE = 2_000;
/** The number of rows among which the counters of a source are spread. */
export const SLOTS = 8;

const sizeOf = ({ body }: Pick<ReceivedMessage, 'body'>): number => body()?.length ?? 0;

/** How many of the first arrivals fit into a statement. At least one does. */
export function countFitting(arrivals: readonly Pick<ReceivedMessage, 'body'>[]): number {
  let bytes = 0;
  const beyond = arrivals.findIndex((one, n) => (bytes += sizeOf(one)) > BYTES_AT_ONCE || n === MESSAGES_AT_ONCE);
  return beyond < 0 ? arrivals.length : Math.max(1, beyond);
}

/**
 * Stores the arrivals that are new, and resolves with a receipt for each, in their order. Rejects if the destination is unavailable. Some
 * may have been stored by then, which count as duplicates when the call is repeated. `beforeCommit` can throw to roll a statement back.
 */
export async function receive(
  pool: Pool,
  arrivals: readonly ReceivedMessage[],
  beforeCommit?: () => void,
): Promise<Receipt[]> {
  const receipts: Receipt[] = [];
  // Both functions split a batch in order, so the receipts keep the order of the arrivals.
  const write = async (some: readonly ReceivedMessage[]) => {
    receipts.push(...(await writeOrEscape(some, escapeReceived, (escaped) => insert(pool, escaped, beforeCommit))));
  };
  const refuse = (error: unknown, [first, second]: readonly ReceivedMessage[]) => {
    const reason = refusalOf(error);
    if (reason !== undefined && first && !second)
      receipts.push({ messageId: first.messageId, status: 'refused', needsTicket: false, error: reason });
    return reason;
  };
  while (receipts.length < arrivals.length) {
    const rest = arrivals.slice(receipts.length);
    await isolateRefused(rest.slice(0, countFitting(rest)), write, refuse);
  }
  return receipts;
}

const escapeReceived = (arrival: ReceivedMessage, withNames: boolean): ReceivedMessage => ({
  ...escapeMessage(arrival, withNames),
  dead: arrival.dead && escapeDead(arrival.dead),
});

/** An arrival that is not `isCandidate` is ignored, or repeats an earlier one of its batch. */
interface Given {
  arrival: ReceivedMessage;
  messageId: string;
  isCandidate: boolean;
}

const COLUMNS: Columns<Given> = {
  message_id: ['uuid', ({ messageId, isCandidate }) => (isCandidate ? messageId : undefined)],
  kind: ['text', ({ arrival }) => arrival.kind],
  source: ['text', ({ arrival }) => arrival.source],
  ignored: ['int4', ({ arrival }) => Number(arrival.isIgnored)],
  ignored_type: ['text', ({ arrival }) => arrival.ignoredType],
  reason: ['text', ({ arrival }) => arrival.dead?.reason],
  error_kind: ['text', ({ arrival }) => arrival.dead?.error.kind],
  error_message: ['text', ({ arrival }) => arrival.dead?.error.message],
  error_stack: ['text', ({ arrival }) => arrival.dead?.error.stack],
  cause_key: ['uuid', ({ arrival: { dead } }) => dead && causeKey(dead.reason, dead.error.kind, dead.error.message)],
  title: ['text', ({ arrival }) => arrival.dead?.title ?? arrival.keptTitle],
  traceparent: ['text', ({ arrival }) => arrival.traceparent],
  body: ['bytea', ({ arrival, isCandidate }) => (isCandidate ? arrival.body() : undefined)],
};

/**
 * To avoid deadlocks, messages are inserted in the order of their IDs, and the counters are locked last, in the order of their sources. The
 * bodies are not part of `given`, which PostgreSQL keeps in a temporary store. With `isPlaced`, messages join the line in the given order.
 */
function statementOf(isPlaced: boolean) {
  const bulk = bulkOf(isPlaced ? { ...COLUMNS, ...columnsVia(({ arrival }: Given) => arrival, PLACEMENT) } : COLUMNS);
  const isNew = '(message_id in (table inserted)) is true';
  const text = `
  with given (lane, group_key, due_at, at) as (
    select ${isPlaced ? `${PLACED_VALUES}, at` : 'null::text, null::text, now(), null::timestamptz'},
           message_id, kind, source, ignored, ignored_type, reason, error_kind, error_message, error_stack, cause_key, title from ${bulk.unnest()}
  ), inserted as (
    insert into ingestion.messages
           (message_id, kind, source, state, lane, group_key, due_at, died_at, reason, error_kind, error_message, error_stack, cause_key, title)
    select message_id, kind, source, case when reason is null then 'waiting' else 'dead' end, lane, group_key,
           case when reason is null then due_at end, case when reason is not null then now() end,
           reason, error_kind, error_message, error_stack, cause_key, title
      from given where message_id is not null order by message_id
        on conflict (message_id) do nothing returning message_id
  ), bodies as (
    insert into ingestion.message_bodies (message_id, traceparent, body, is_received)
    select message_id, traceparent, body, true from ${bulk.unnest()} where ${isNew}
        on conflict (message_id) do nothing
  ), counted as (
    insert into ingestion.received_totals as t (source, slot, received, duplicates, ignored, ignored_types)
    select source, pg_backend_pid() % ${SLOTS}, sum(new), count(*) - sum(new) - sum(ignored), sum(ignored),
           ${topTypesOf('select ignored_type, 1 from given where source = g.source and ignored_type is not null')}
      from (select source, ignored, (${isNew})::int as new from given) g group by source order by source
        on conflict (source, slot) do update
       set received = t.received + excluded.received, duplicates = t.duplicates + excluded.duplicates, ignored = t.ignored + excluded.ignored,
           ignored_types = case when excluded.ignored_types is null then t.ignored_types else
             ${topTypesOf('select * from jsonb_each_text(t.ignored_types) union all select * from jsonb_each_text(excluded.ignored_types)')} end
  )${isPlaced ? `, arrived as (${pendingEntriesOf(`(select * from given where ${isNew}) a`)})` : ''}
  table inserted`;
  return { name: isPlaced ? 'receive_placed' : 'receive', text, values: bulk.values };
}
const [PLAIN, PLACED] = [statementOf(false), statementOf(true)];

/** Writes with a single statement, which is its own transaction. */
async function insert(pool: Pool, arrivals: readonly ReceivedMessage[], beforeCommit?: () => void): Promise<Receipt[]> {
  const known = await readKnown(pool, arrivals);
  const seen = new Set<string>();
  const given = arrivals.map((arrival) => {
    const messageId = [arrival.messageId, ...arrival.formerIds].find((id) => known.has(id)) ?? arrival.messageId;
    const isFirst = !arrival.isIgnored && !seen.has(messageId);
    if (isFirst) seen.add(messageId);
    return { arrival, messageId, isFirst, isCandidate: isFirst && !known.has(messageId) };
  });
  const { name, text, values } = arrivals.some(({ placement }) => placement) ? PLACED : PLAIN;
  const query = { name, rowMode: 'array', text, values: values(given) };
  const rows = beforeCommit
    ? await inTransaction(pool, async (client) => {
        const written = await rowsOf<[string]>(client, query);
        beforeCommit();
        return written;
      })
    : await rowsOf<[string]>(pool, query);
  const inserted = new Set(rows.flat());
  return given.map(({ arrival, messageId, isFirst }) => {
    if (arrival.isIgnored) return { messageId, status: 'ignored', needsTicket: false };
    if (isFirst && inserted.has(messageId))
      return { messageId, status: 'new', needsTicket: !arrival.dead && !isScheduled(arrival.placement) };
    // Other duplicates get no ticket, because a second one would let two consumers run the same attempt.
    const needsTicket = isFirst && arrival.redelivered && known.get(messageId) === true;
    return { messageId, status: 'duplicate', needsTicket };
  });
}

/** Looks up the arrivals that have aliases or were redelivered. Maps the IDs that exist to whether they wait for their first attempt. */
async function readKnown(pool: Pool, arrivals: readonly ReceivedMessage[]): Promise<Map<string, boolean>> {
  const ids = arrivals.flatMap(({ messageId, formerIds, redelivered }) =>
    redelivered || formerIds.length > 0 ? [messageId, ...formerIds] : [],
  );
  if (ids.length === 0) return new Map();
  const text = `select message_id, state = 'waiting' and cycle = 0 and attempt = 0 from ingestion.messages where message_id = any ($1::uuid[])`;
  return new Map(await rowsOf<[string, boolean]>(pool, { rowMode: 'array', text, values: [ids] }));
}

/**
 * Returns a function that receives one arrival. Those that come while a transaction is open share the next one. It rejects if the
 * destination is unavailable.
 */
export function createReceiver(pool: Pool): (arrival: ReceivedMessage) => Promise<Receipt> {
  const waiting: { arrival: ReceivedMessage; resolve: (receipt: Receipt) => void; reject: (error: unknown) => void }[] =
    [];
  let isWriting = false;

  async function writeAll(): Promise<void> {
    while (waiting.length > 0) {
      const group = waiting.splice(0, countFitting(waiting.map(({ arrival }) => arrival)));
      const arrivals = group.map(({ arrival }) => arrival);
      try {
        for (const [n, receipt] of (await receive(pool, arrivals)).entries()) group[n]?.resolve(receipt);
      } catch (error) {
        for (const { reject } of group) reject(error);
      }
    }
    isWriting = false;
  }

  return (arrival) =>
    new Promise((resolve, reject) => {
      waiting.push({ arrival, resolve, reject });
      if (isWriting) return;
      isWriting = true;
      // Requests that are read in the same turn of the event loop share the first transaction, too.
      setImmediate(() => void writeAll());
    });
}
