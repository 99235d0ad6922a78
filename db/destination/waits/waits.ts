// Registers, reviews and reads the waits of steps. See ../functions/waits.sql for how they end.
import type { Kinds } from '../../../messages/message-kind.ts';
import type { Attempt, Message, NewWait, WaitEntry } from '../../../messages/message.ts';
import { type WaitResult, waitResultOf } from '../../../messages/wait.ts';
import { bulkOf } from '../../bulk.ts';
import { type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { JOB, type JobRow, outcomeOf } from '../outcomes/read.ts';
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

const OUTCOME_COLUMNS = [
  'kind',
  'state',
  'attempt',
  'progress',
  'due_at',
  'result',
  'result_not_kept',
  'error',
  'reason',
];
const READ_ENDED = `
  select w.timed_out as "timedOut", case when (w.cycle, w.attempt) = ($3, $4) then w.deadlocked_by end as "deadlockedBy", ${JOB} as job
    from ingestion.waits w
   cross join lateral (select message_id as id, * from ingestion.awaited where wait_id = w.id offset 0) i
    left join lateral (select i.${OUTCOME_COLUMNS.join(', i.')} where i.state is not null
                        union all (select ${OUTCOME_COLUMNS.join()} from ingestion.jobs where id = i.id and i.state is null limit 1)) j on true
   where w.id = $1 and w.waiter = $2 and w.timed_out is not null order by i.nth`;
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
  type Row = { timedOut: boolean; deadlockedBy: string | null; job: JobRow };
  const read = () =>
    rowsOf<Row>(pool, { name: 'read_wait', text: READ_ENDED, values: [waitId, messageId, cycle, attempt] });
  let rows = await read();
  if (rows.length === 0)
    rows = await pool.query({ name: 'end_wait', text: END_NOW, values: [waitId, messageId] }).then(read);
  const outcomes = rows.map(({ job }) => outcomeOf(job, job.kind ? kinds.get(job.kind) : undefined));
  return rows[0] && { result: waitResultOf(rows[0].timedOut, outcomes), deadlockedBy: rows[0].deadlockedBy };
}
