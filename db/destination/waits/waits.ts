// Registers, reviews and reads the waits of steps. See ../functions/waits.sql for how they end.
import type { Kinds } from '../../../messages/message-kind.ts';
import type { Attempt, Message, NewWait, WaitEntry } from '../../../messages/message.ts';
import { type WaitResult, waitResultOf } from '../../../messages/wait.ts';
import { bulkOf } from '../../bulk.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { type JobRow, outcomeOf } from '../outcomes/read.ts';
import { holdRetention } from '../retention/step.ts';
import { quoted } from '../send-in.ts';

/** A wake-up with this name in place of a lane tells all consumers that there are waits to review. */
export const WAITS_WAKE_UP = '(waits)';

const WAITS = bulkOf<NewWait & { message: Message }>({
  id: ['uuid', ({ id }) => id],
  waiter: ['uuid', ({ message }) => message.messageId],
  cycle: ['int4', ({ message }) => message.cycle],
  attempt: ['int4', ({ message }) => message.attempt + 1],
  size: ['int4', ({ entries }) => entries.length],
  passes_dead: ['int4', ({ passesDead }) => Number(passesDead)],
});
const INSERT_WAITS = `
  with added as (
    insert into ingestion.waits (${WAITS.names}) select id, waiter, cycle, attempt, size, passes_dead = 1 from ${WAITS.unnest()} returning waiter
  )
  insert into ingestion.wait_changes (queued) select array(table added) from pg_notify('ingestion_sent', '${WAITS_WAKE_UP}')`;

const AWAITED = bulkOf<{ waitId: string; nth: number; choice: number; entry: WaitEntry }>({
  wait_id: ['uuid', ({ waitId }) => waitId],
  nth: ['int4', ({ nth }) => nth],
  choice: ['int4', ({ choice }) => choice],
  message_id: ['uuid', ({ entry, choice }) => entry.ids[choice]],
  kind: ['text', ({ entry }) => quoted(entry.kind)],
  key: ['text', ({ entry }) => quoted(entry.key)],
});
const INSERT_AWAITED = `
  insert into ingestion.awaited (${AWAITED.names})
  select wait_id, nth, choice, message_id, ingestion.storable(kind), ingestion.storable(key) from ${AWAITED.unnest()}`;
const AWAITED_AT_ONCE = 20_000;

/** Call inside the settling transaction, before its follow-ups are checked for duplicates. */
export async function registerWaits(client: PoolClient, settled: readonly Attempt[]): Promise<void> {
  const waits = [];
  for (const { message, outcome } of settled)
    if (outcome.wait?.entries.length) waits.push({ ...outcome.wait, message });
  if (waits.length === 0) return;
  // A step of retention that has already begun would not see these waits.
  if (waits.some(({ mayExist }) => mayExist)) await holdRetention(client);
  await client.query({ name: 'insert_waits', text: INSERT_WAITS, values: WAITS.values(waits) });
  const rows = waits.flatMap(({ id: waitId, entries }) =>
    entries.flatMap((entry, nth) => entry.ids.map((_, choice) => ({ waitId, nth, choice, entry }))),
  );
  while (rows.length > 0)
    await client.query({
      name: 'insert_awaited',
      text: INSERT_AWAITED,
      values: AWAITED.values(rows.splice(0, AWAITED_AT_ONCE)),
    });
}

type Review = 'more' | 'done' | 'quiet' | 'unused';

/** Makes the messages due whose waits have ended. */
export async function reviewWaits(pool: Pool): Promise<Review> {
  const [row] = await rowsOf<{ review: Review }>(pool, {
    name: 'review_waits',
    text: 'select ingestion.review_waits() as review',
  });
  return row?.review ?? 'unused';
}

/** Resolves with the waiters that have to wait beyond their deadlines. `age` is the time since then. Both it and `uptime` are in milliseconds. */
export const extendWaits = (pool: Pool, waitIds: readonly string[], uptime: number) =>
  rowsOf<{ id: string; age: number }>(pool, {
    name: 'extend_waits',
    text: `select waiter as id, date_part('epoch', now() - deadline) * 1000 as age from ingestion.extend_waits($1, $2 * interval '1 ms')`,
    values: [waitIds, uptime],
  });

/** The limit for all results of one wait, which could otherwise exhaust the consumer's memory. */
export const MAX_RESULT_BYTES = 64 * 1024 * 1024;
const OUTCOME = 'kind, state, attempt, progress, due_at, result::text, result_not_kept, error, reason';
const READ_ENDED = `
  select timed_out as "timedOut", case when is_latest then deadlocked_by end as "deadlockedBy", id, kind, state, attempt, progress,
         floor(date_part('epoch', due_at) * 1000) as "dueAt", case when fits then result end as result, error, reason,
         case when fits then result_not_kept else 'too_large' end as "resultNotKept",
         case when state = 'replaced' then (select replaced_by from ingestion.messages where message_id = id) end as "replacedBy"
    from (select w.timed_out, w.deadlocked_by, (w.cycle, w.attempt) = ($3, $4) as is_latest, a.nth, a.message_id as id, j.*,
                 j.result is null or sum(octet_length(j.result)) over (order by a.nth rows unbounded preceding) <= ${MAX_RESULT_BYTES} as fits
            from ingestion.waits w join ingestion.awaited a on a.wait_id = w.id
            left join lateral (select ${OUTCOME} from (select a.*) copied where a.state is not null
                                union all (select ${OUTCOME} from ingestion.jobs where id = a.message_id and a.state is null limit 1)) j on true
           where w.id = $1 and w.waiter = $2 and w.timed_out is not null) outcomes order by nth`;
const END_NOW = 'select ingestion.end_wait(id, true, null) from ingestion.waits where id = $1 and waiter = $2';

/**
 * Reads a wait of a message that is due. If the wait is still open, its time is up, so this ends it. `deadlockedBy` is only set for the
 * attempt right after the wait. Resolves with undefined if the wait is gone, as after a cancel.
 */
export async function finishWait(
  pool: Pool,
  { messageId, cycle, attempt }: Message,
  waitId: string,
  kinds: Kinds,
): Promise<{ result: WaitResult; deadlockedBy: string | null } | undefined> {
  type Row = { timedOut: boolean; deadlockedBy: string | null; kind: string | null };
  const read = () =>
    rowsOf<Row>(pool, { name: 'read_wait', text: READ_ENDED, values: [waitId, messageId, cycle, attempt] });
  let rows = await read();
  if (rows.length === 0)
    rows = await pool.query({ name: 'end_wait', text: END_NOW, values: [waitId, messageId] }).then(read);
  const outcomes = rows.map((row) => outcomeOf(jobOf(row), row.kind ? kinds.get(row.kind) : undefined));
  return rows[0] && { result: waitResultOf(rows[0].timedOut, outcomes), deadlockedBy: rows[0].deadlockedBy };
}

function jobOf(row: Record<string, unknown>): JobRow {
  const job: Record<string, unknown> = {};
  for (const name in row)
    if (row[name] !== null && name !== 'timedOut' && name !== 'deadlockedBy') job[name] = row[name];
  return job as JobRow;
}
