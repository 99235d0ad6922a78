import { MAX_BODY_BYTES } from '../../messages/body.ts';
import type { FailureKind } from '../../messages/failure.ts';
import type { Arrived, DeadLetterReason, KeptMessage, MessageState } from '../../messages/message.ts';
import type { Progress } from '../../messages/steps.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import { bulkOf, type Columns } from '../bulk.ts';
import { isDatabaseError } from '../errors.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf, takesLock, withClient } from '../pool.ts';
import { keepBodies } from './bodies.ts';

/**
 * Table `messages` is the only authority on the state of a message. Every change is a compare-and-swap on the previous position, so
 * duplicates, repeated statements and late processes change nothing.
 */

const columnsWith = (body: string) => `
  m.message_id, m.kind, m.source, m.state, m.cycle, m.attempt,
  floor(date_part('epoch', coalesce(m.died_at, m.changed_at)) * 1000),
  floor(date_part('epoch', m.due_at - (select clock_timestamp())) * 1000), m.reason, m.error_kind, m.error_message,
  b.traceparent, ${body}, b.progress, m.version::float8, encode(uuid_send(m.content), 'hex'), m.row_key`;

/** Columns of `messages m` and `message_bodies b`. They are read with `rowMode: 'array'`, which is much cheaper than an object for each row. */
export const MESSAGE_COLUMNS = columnsWith(`null, encode(b.body, 'escape')`);
/** The conversion to another encoding and back could change characters. */
const IS_UTF8 = `(select getdatabaseencoding() = 'UTF8')`;
/** The same columns without the cost of escaping. The statement fails if a body has a NUL or is not UTF-8. */
const TEXT_COLUMNS = columnsWith(
  `case when ${IS_UTF8} then convert_from(b.body, 'UTF8') end, case when not ${IS_UTF8} then encode(b.body, 'escape') end`,
);

/** A row with `MESSAGE_COLUMNS`. */
export type MessageColumns = Parameters<ReturnType<typeof messageReader>>;

/**
 * Returns a function that converts the rows of one result to messages. This is the only place that converts the nulls of the database.
 * Messages share their equal values, because every object that lives as long as an attempt is copied by the garbage collector.
 */
export function messageReader() {
  const now = Date.now();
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
    dueIn: number | null,
    reason: DeadLetterReason | null,
    errorKind: FailureKind | null,
    errorMessage: string | null,
    traceparent: string | null,
    textBody: string | null,
    escapedBody: string | null,
    progress: Progress | null,
    version: number | null,
    digest: string | null,
    key: string | null,
  ) =>
    ({
      messageId,
      kind: shared(kind),
      source: shared(source),
      cycle,
      attempt,
      traceparent: traceparent ?? undefined,
      // Not cached: most messages need their bytes only once, and a buffer that outlives an attempt is expensive to collect.
      body: () =>
        textBody !== null ? Buffer.from(textBody) : escapedBody !== null ? unescaped(escapedBody) : undefined,
      asciiBody: textBody !== null && Buffer.byteLength(textBody) === textBody.length ? textBody : undefined,
      version: version === null ? undefined : { number: version, digest: digest ?? undefined, key: key ?? undefined },
      content: undefined,
      progress: progress ?? undefined,
      state: shared(state),
      settledAt: dateOf(settledAt),
      dueAt: dueIn === null ? undefined : dateOf(now + dueIn),
      reason: reason ?? undefined,
      error: errorKind === null ? undefined : errorsOf(errorKind)(errorMessage ?? ''),
    }) as KeptMessage;
}

/** Decodes the output of `encode(..., 'escape')`, which for JSON is half as long as hexadecimal. */
function unescaped(text: string): Buffer {
  const bytes = Buffer.from(text, 'latin1');
  let from = text.indexOf('\\');
  if (from === -1) return bytes;
  // Works in place and without function calls, because every byte above 127 is escaped and a body may have millions of them.
  let to = from;
  for (; from < bytes.length; to += 1) {
    const [byte = 0, next = 0] = [bytes[from], bytes[from + 1]];
    if (byte !== BACKSLASH || next === BACKSLASH) {
      bytes[to] = byte;
      from += byte === BACKSLASH ? 2 : 1;
    } else {
      // Three octal digits. `& 7` turns a digit's character code into its value.
      bytes[to] = ((next & 7) << 6) | (((bytes[from + 2] ?? 0) & 7) << 3) | ((bytes[from + 3] ?? 0) & 7);
      from += 4;
    }
  }
  return bytes.subarray(0, to);
}
const BACKSLASH = '\\'.charCodeAt(0);

/** Changes a row of `messages m` so that it waits for the first attempt of a new cycle. */
export const BEGINS_CYCLE = `state = 'waiting', cycle = m.cycle + 1, attempt = 0, deaths = 0, due_at = now(), died_at = null, reason = null,
               error_kind = null, error_message = null, cause_key = null`;

/** Joins the bodies of `messages m` as `b`, without those above `largest` bytes: escaped, 128 MiB exceed the longest string. */
export const joinBodies = (largest = 16 * 1024 * 1024): string =>
  `left join ingestion.message_bodies b on b.message_id = m.message_id and octet_length(b.body) <= ${largest}`;

const IDS = bulkOf<string>({ message_id: ['uuid', (id) => id] });

export async function readMessages(pool: Pool, messageIds: readonly string[]): Promise<Map<string, KeptMessage>> {
  if (messageIds.length === 0) return new Map();
  const values = IDS.values(messageIds);
  const read = (client: PoolClient, name: string, columns: string) => {
    const text = `select ${columns} from ingestion.messages m ${joinBodies()} where m.message_id = any ($1::uuid[])`;
    return rowsOf<MessageColumns>(client, { name, rowMode: 'array', text, values });
  };
  // `pool.query` would close the connection before the second read.
  const rows = await withClient(pool, (client) =>
    read(client, 'read_messages', TEXT_COLUMNS).catch((error: unknown) => {
      if (!isDatabaseError(error, 'data_exception')) throw error;
      return read(client, 'read_escaped_messages', MESSAGE_COLUMNS);
    }),
  );
  const messageOf = messageReader();
  const messages = new Map<string, KeptMessage>();
  for (const row of rows) messages.set(row[0], messageOf(...row));
  return messages;
}

/** To avoid deadlocks, every process changes rows in this order. */
export const byMessageId = (a: { messageId: string }, b: { messageId: string }): number =>
  a.messageId < b.messageId ? -1 : 1;

/** The columns that are set when a message arrives. Every statement that inserts messages writes all of them. */
export const ARRIVED: Columns<Arrived> = {
  message_id: ['uuid', ({ messageId }) => messageId],
  kind: ['text', ({ kind }) => kind],
  source: ['text', ({ source }) => source],
  version: ['int8', ({ version }) => version?.number],
  content: ['uuid', ({ version }) => version?.digest],
  row_key: ['text', ({ version }) => version?.key],
};

/** The additional fields are for messages that arrived by HTTP. */
type Waiting = Arrived & { owner?: string | undefined; requestHash?: string; title?: string | undefined };
const WAITING = bulkOf<Waiting>({
  ...ARRIVED,
  owner: ['text', ({ owner }) => owner],
  request_hash: ['uuid', ({ requestHash }) => requestHash],
  title: ['text', ({ title }) => title],
});

/**
 * Inserts messages that wait for their first attempt, and leaves those that exist as they are. Resolves with the IDs of the new ones.
 * `client` must be in a transaction.
 */
export async function insertWaiting(client: PoolClient, messages: readonly Waiting[]): Promise<string[]> {
  const sorted = messages.toSorted(byMessageId);
  const inserted = await rowsOf<{ message_id: string }>(client, {
    name: 'insert_waiting',
    text: `
      insert into ingestion.messages (${WAITING.names}, state, due_at) select *, 'waiting', now() from ${WAITING.unnest()}
      on conflict (message_id) do nothing returning message_id`,
    values: WAITING.values(sorted),
  });
  const ids = new Set(inserted.map((row) => row.message_id));
  await keepBodies(
    client,
    sorted.filter(({ messageId }) => ids.has(messageId)),
  );
  return [...ids];
}

/** Runs `insertWaiting` in its own transaction. */
export const insertAllWaiting = (pool: Pool, messages: readonly Arrived[]): Promise<string[]> =>
  inTransaction(pool, (client) => insertWaiting(client, messages));

/**
 * Passes messages that are overdue by more than `overdue` ms to `publishAgain`, and then sets their due time to now, so that the next
 * sweep skips them. `except` are kinds of messages that have a reason to be late. Resolves with the number of messages, which is 0 while
 * another process sweeps.
 */
export const sweepOverdue = (
  pool: Pool,
  { overdue, limit, except = [] }: { overdue: number; limit: number; except?: readonly string[] },
  publishAgain: (messages: KeptMessage[]) => Promise<void>,
): Promise<number> =>
  inTransaction(pool, async (client) => {
    if (!(await takesLock(client, 'order-ingestion sweep of overdue messages'))) return 0;
    // Publishing may take longer than the timeout of an idle transaction.
    await client.query(`set local idle_in_transaction_session_timeout to '2min'`);
    const { rows } = await client.query<MessageColumns>({
      rowMode: 'array',
      // Larger bodies are not needed, and 200 of them could exceed the memory of the process.
      text: `select ${MESSAGE_COLUMNS} from ingestion.messages m ${joinBodies(MAX_BODY_BYTES)}
        where m.due_at < now() - $1 * interval '1 ms' and m.kind <> all ($3::text[]) order by m.due_at limit $2`,
      values: [overdue, limit, except],
    });
    if (rows.length === 0) return 0;
    const messageOf = messageReader();
    await publishAgain(rows.map((row) => messageOf(...row)));
    await client.query(
      // Some messages may have been attempted meanwhile and wait for a retry.
      `update ingestion.messages m set due_at = now() from ${IDS.unnest()}
        where m.message_id = i.message_id and m.due_at < now() - $2 * interval '1 ms'`,
      [...IDS.values(rows.map(([messageId]) => messageId).sort()), overdue],
    );
    return rows.length;
  });
