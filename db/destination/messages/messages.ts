import { isAscii } from 'node:buffer';
import { poolFor } from '../../shared-pool.ts';
import { MAX_BODY_BYTES, MAX_KEPT_BYTES } from '../../../messages/body.ts';
import { crashesReaders } from '../../../messages/content.ts';
import type { FailureKind } from '../../../messages/failure.ts';
import { NO_GROUP } from '../../../messages/placement.ts';
import type { DeadLetterReason, KeptMessage, Message, MessageState } from '../../../messages/message.ts';
import type { Progress } from '../../../messages/steps.ts';
import { rememberingAll } from '../../../runtime/remembering.ts';
import { bulkOf } from '../../bulk.ts';
import {
  type Database,
  hasRow,
  inTransaction,
  type Pool,
  type PoolClient,
  rowsOf,
  takesLock,
  withClient,
} from '../../pool.ts';
import { selectionOf } from '../../selection.ts';
import { runTogether, type Statement } from '../../together.ts';
import { insertAllWaiting } from './accept.ts';
import { change } from './change.ts';
import { AT_BREAKPOINT, CLAIMED_IDS } from './claims.ts';
import { escapeMessage, writeOrEscape } from './encoding.ts';
import { adopt, markSwept, postpone } from './transitions.ts';

const MESSAGE = selectionOf<MessageColumns>([
  ['m.message_id', 'text'],
  ['m.kind', 'text'],
  ['m.source', 'text'],
  ['m.state', 'text'],
  ['m.cycle', 'int4'],
  ['m.attempt', 'int4'],
  ['coalesce(m.died_at, m.changed_at)', 'timestamptz'],
  ['m.due_at', 'timestamptz'],
  ['(select clock_timestamp())', 'timestamptz'],
  ['m.reason', 'text'],
  ['m.error_kind', 'text'],
  ['m.error_message', 'text'],
  ['b.traceparent', 'text'],
  ['b.body', 'bytea'],
  ['b.size', 'int4'],
  ['b.progress', 'json'],
  ['m.version', 'float8'],
  [`encode(uuid_send(m.content), 'hex')`, 'text'],
  ['m.row_key', 'text'],
  ['m.follows_failure', 'int4'],
  ['m.lane', 'text'],
  ['m.group_key', 'text'],
  ['m.erased_cycle', 'int4'],
  [`coalesce(b.life, round(date_part('epoch', m.first_seen_at) * 1e6))`, 'float8'],
  [`case when m.reason = 'canceled' then m.was_aborted end`, 'int4'],
  ['case when m.died_in is not null then true end', 'int4'],
]);

/** The select list for `messages m` plus `joinBodies`. Read it with `rowMode: 'array'`, which is much cheaper than one object per row. */
export const MESSAGE_COLUMNS = MESSAGE.list;

export type MessageColumns = Parameters<ReturnType<typeof messageReader>>;

/**
 * Returns a row-to-message converter for one result set. All conversion of database nulls happens here. Equal strings, dates and errors are
 * reused across messages, because long-lived objects are expensive for the garbage collector.
 */
export function messageReader() {
  /** Sampled after the database clock, so computed due times can be late but never early. */
  let now: number | undefined;
  const dateOf = rememberingAll((time: number) => new Date(time));
  const shared = rememberingAll((text: string) => text);
  const errorsOf = rememberingAll((kind: FailureKind) => rememberingAll((message: string) => ({ kind, message })));
  return (
    messageId: string,
    kind: string,
    source: string,
    state: MessageState,
    cycle: number,
    attempt: number,
    settledAt: number,
    dueAt: number | null,
    clock: number,
    reason: DeadLetterReason | null,
    errorKind: FailureKind | null,
    errorMessage: string | null,
    traceparent: string | null,
    bytes: Buffer | null,
    size: number | null,
    progress: Progress | null,
    version: number | null,
    digest: string | null,
    key: string | null,
    followsFailure: number | null,
    lane: string | null,
    group: string | null,
    erasedCycle: number | null,
    life: number,
    wasAborted: number | null,
    isLetter: number | null,
  ) => {
    now ??= Date.now();
    // Copy the bytes, because the driver may reuse its buffer. A string is cheaper to garbage-collect than a long-lived Buffer.
    const text = bytes?.toString('latin1');
    return {
      messageId,
      kind: shared(kind),
      source: shared(source),
      cycle,
      attempt,
      traceparent: traceparent ?? undefined,
      body: () => (text === undefined ? undefined : Buffer.from(text, 'latin1')),
      asciiBody: bytes && isAscii(bytes) ? text : undefined,
      largeBytes: bytes || size === null ? undefined : size,
      version: version === null ? undefined : { number: version, digest: digest ?? undefined, key: key ?? undefined },
      placement: lane === null ? undefined : { lane: shared(lane), group: group ?? NO_GROUP },
      content: undefined,
      progress: progress ?? undefined,
      followsFailure: followsFailure === 1 || undefined,
      isErased: erasedCycle === cycle || undefined,
      wasAborted: wasAborted === 1 || undefined,
      isLetter: isLetter === 1 || undefined,
      life,
      state: shared(state),
      settledAt: dateOf(settledAt),
      dueAt: dueAt === null ? undefined : dateOf(now + dueAt - clock),
      reason: reason ?? undefined,
      error: errorKind === null ? undefined : errorsOf(errorKind)(errorMessage ?? ''),
    } as KeptMessage;
  };
}

/** Converts values of `json_build_array(MESSAGE_COLUMNS)` to messages, by their IDs. */
export function messagesOfJson(rows: readonly (readonly unknown[])[]): Map<string, KeptMessage> {
  const messageOf = messageReader();
  return new Map(rows.map(MESSAGE.fromJson).map((row) => [row[0], messageOf(...row)]));
}

/** RabbitMQ 4's default message size limit, in bytes. */
const LARGEST_BODY = 16 * 1024 * 1024;

/** SQL that selects message bodies and their sizes. A body is null if it exceeds the given byte limit or is a large source row (see `limitOfKept`). */
const bodiesUpTo = (largest: number, largestReceived: number): string => `
  select message_id, traceparent, progress, life, octet_length(body) as size,
         case when octet_length(body) > case when is_received then ${largestReceived} else ${largest} end then null
              when octet_length(body) <= ${Math.max(MAX_BODY_BYTES, largestReceived)} then body
              when encode(substring(body for 51), 'escape') <> '{"message_id":"' || message_id then body end as body
    from ingestion.message_bodies`;

/** Joins bodies to `messages m` as `b`. Bodies over the limits are omitted and must be loaded with `withLargeBody`. */
export const joinBodies = (largest = LARGEST_BODY, largestReceived = MAX_BODY_BYTES): string =>
  `left join (${bodiesUpTo(largest, largestReceived)}) b on b.message_id = m.message_id`;

/** Selects from `messages m` with the given `clauses`. Omits large bodies, because a batch of them could exhaust memory. */
export const selectMessages = (client: PoolClient, clauses: string, values: unknown[]): Promise<KeptMessage[]> =>
  queryMessages(
    client,
    `select ${MESSAGE_COLUMNS} from ingestion.messages m ${joinBodies(MAX_BODY_BYTES)} ${clauses}`,
    values,
  );

/** Runs a query that selects `MESSAGE_COLUMNS`. */
export async function queryMessages(database: Database, text: string, values: unknown[]): Promise<KeptMessage[]> {
  const messageOf = messageReader();
  return (await rowsOf<MessageColumns>(database, { rowMode: 'array', text, values })).map((row) => messageOf(...row));
}

const IDS = bulkOf<string>({ message_id: ['uuid', (id) => id] });

/** For fewer rows than this, planning the COPY takes longer than it saves. */
const FEWEST_READ_BY_COPY = 100;

/**
 * Reads messages by ID. `expected` is a performance hint: how many are likely to exist. Bodies from webhooks and other programs' queues are
 * omitted above `largestReceived` bytes.
 */
export async function readMessages(
  pool: Pool,
  messageIds: readonly string[],
  expected = messageIds.length,
  largestReceived = MAX_BODY_BYTES,
): Promise<Map<string, KeptMessage>> {
  const messages = new Map<string, KeptMessage>();
  if (messageIds.length === 0) return messages;
  const messageOf = messageReader();
  const add = (row: MessageColumns) => void messages.set(row[0], messageOf(...row));
  if (expected >= FEWEST_READ_BY_COPY) {
    await withClient(pool, (client) => runTogether(client, copyMessages(messageIds, largestReceived, add)));
  } else {
    const text = `select ${MESSAGE_COLUMNS} from ingestion.messages m ${joinBodies(LARGEST_BODY, largestReceived)}
                   where m.message_id = any ($1::uuid[])`;
    const query = { name: `read_messages_${largestReceived}`, rowMode: 'array', text, values: IDS.values(messageIds) };
    for (const row of await rowsOf<MessageColumns>(pool, query)) add(row);
  }
  return messages;
}

/** COPY takes no parameters, so pass the IDs in a transaction-local setting. */
const setIds = (messageIds: readonly string[]): Statement => ({
  name: 'set_message_ids',
  text: `select from set_config('ingestion.message_ids', $1, true)`,
  values: [`{${messageIds.join()}}`],
});

const copyMessages = (
  messageIds: readonly string[],
  largestReceived: number,
  onRow: (row: MessageColumns) => void,
): Statement[] => [
  setIds(messageIds),
  // A full join scans each index once, while a left join looks up each body separately. We filter out orphaned bodies with `num_nulls`,
  // because IS NOT NULL would let the planner switch to a left join.
  MESSAGE.copy(
    (list) => `
      with wanted as materialized (select current_setting('ingestion.message_ids')::uuid[])
      select ${list} from (select * from ingestion.messages where message_id = any ((table wanted)::uuid[])) m
        full join (${bodiesUpTo(LARGEST_BODY, largestReceived)}
                    where message_id = any ((table wanted)::uuid[])) b using (message_id)
       where num_nulls(m.message_id) = 0`,
    onRow,
  ),
];

const BODY = selectionOf<[body: Buffer]>([['b.body', 'bytea']]);

/**
 * Loads a body that was too large to read with its row, and resolves with a copy of the message. If the message has since started a new
 * cycle, the body is left undefined, because an edit may have replaced it.
 */
export async function withLargeBody<Some extends Message>(pool: Pool, message: Some): Promise<Some> {
  const { messageId, cycle, largeBytes } = message;
  if (largeBytes === undefined || largeBytes > MAX_KEPT_BYTES || crashesReaders(message.content)) return message;
  let body: Buffer | undefined;
  // An ordinary query would return hexadecimal text, which takes several times as much memory.
  const copy = BODY.copy(
    (list) => `
      select ${list} from ingestion.messages m join ingestion.message_bodies b using (message_id)
       where message_id = (current_setting('ingestion.message_ids')::uuid[])[1] and m.cycle = ${cycle}`,
    ([bytes]) => void (body = Buffer.from(bytes)),
  );
  await withClient(pool, (client) => runTogether(client, [setIds([messageId]), copy]));
  return { ...message, body: () => body, content: undefined };
}

/** Hands waiting messages over to the scheduler, and resolves with their IDs. Skips messages that have changed since they were read. */
export async function adoptMessages(pool: Pool, messages: readonly Message[]): Promise<string[]> {
  const adopted = await writeOrEscape(messages, escapeMessage, (some) => change(pool, adopt, some));
  return adopted.map(({ id }) => id);
}

/** Schedules each message's next attempt for `delay` ms from now. Skips messages that have changed since they were read. */
export async function postponeMessages(pool: Pool, messages: readonly Message[], delay: number): Promise<void> {
  const fresh = messages.filter(({ state }) => state === 'new');
  if (fresh.length > 0) await insertAllWaiting(pool, fresh);
  await change(pool, postpone(delay), messages);
}

/** A cheap check of whether `sweepOverdue` could find anything. */
export const hasOverdue = (pool: Pool, overdue: number): Promise<boolean> =>
  hasRow(
    pool,
    `select from ingestion.messages where due_at < now() - $1 * interval '1 ms' and lane is null and died_in is null order by due_at limit 1`,
    [overdue],
  );

/**
 * Passes overdue messages to `publishAgain`, then resets their due time so that the next sweep skips them. `overdue` is the minimum
 * lateness in ms. Ignores the excluded kinds, running attempts, and the messages that need no tickets: letters, and those in the
 * scheduler. Resolves with the number swept, or 0 if another process is already sweeping.
 */
export const sweepOverdue = (
  pool: Pool,
  { overdue, limit, except = [] }: { overdue: number; limit: number; except?: readonly string[] },
  publishAgain: (messages: KeptMessage[], client: PoolClient) => Promise<void>,
): Promise<number> =>
  inTransaction(poolFor(pool, 'outer'), async (client) => {
    if (!(await takesLock(client, 'order-ingestion sweep of overdue messages'))) return 0;
    // Publishing may exceed the usual idle-in-transaction timeout.
    await client.query(`set local idle_in_transaction_session_timeout to '2min'`);
    const oldest = `where m.due_at < now() - $1 * interval '1 ms' and m.kind <> all ($3::text[]) and m.lane is null and m.died_in is null
                      and m.message_id not in (${CLAIMED_IDS}) and not ${AT_BREAKPOINT} order by m.due_at limit $2`;
    const messages = await selectMessages(client, oldest, [overdue, limit, except]);
    if (messages.length === 0) return 0;
    await publishAgain(messages, client);
    await change(client, markSwept(overdue), messages);
    return messages.length;
  });

/** Returns those of the messages that were discarded since they were read, even if their keys have been sent again. */
export async function findCanceled(pool: Pool, messages: readonly Message[]): Promise<Message[]> {
  const rows = await rowsOf<{ n: number }>(
    pool,
    `select n::int from unnest($1::uuid[], $2::int[]) with ordinality i (id, cycle, n)
      where (select m.state = 'discarded' or m.cycle > i.cycle from ingestion.messages m where m.message_id = i.id)`,
    [messages.map(({ messageId }) => messageId), messages.map(({ cycle }) => cycle)],
  );
  return rows.flatMap(({ n }) => messages[n - 1] ?? []);
}
