// Commands for waiting messages. The rules are in ../functions/commands.sql, reuse.sql and holds.sql.
import { setTimeout as sleep } from 'node:timers/promises';
import { parsedOfKept } from '../../../messages/body.ts';
import { causeKey } from '../../../messages/cause.ts';
import { titleOf } from '../../../messages/content.ts';
import { escapeUnicode } from '../../../messages/failure.ts';
import type { Lanes } from '../../../messages/lanes.ts';
import { NO_LANE } from '../../../messages/placement.ts';
import type { Message, Placement } from '../../../messages/message.ts';
import { ABORTED_BY, type RecordContext, recordLastAttempts } from '../../../messages/record.ts';
import { currentStepName } from '../../../messages/saved-steps.ts';
import { keptTitleOf } from '../../../messages/title.ts';
import { waitingStepOf } from '../../../messages/waiting.ts';
import { inTime } from '../../../runtime/abort.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { hasRow, type Pool, rowsOf } from '../../pool.ts';
import { writeOrEscape } from '../messages/encoding.ts';
import { readMessages } from '../messages/messages.ts';
import { LONGEST_AHEAD } from './ahead.ts';
import { REPORT_INTERVAL } from './jobs.ts';

export interface LaterContext extends RecordContext {
  pool: Pool;
  lanes: Pick<Lanes, 'of'>;
}

/** All canceled messages share one cause, regardless of who canceled them. */
const CAUSE = causeKey('canceled', 'canceled', 'canceled');

type CancelOutcome = 'canceled' | 'too_late' | 'unknown' | 'table_row';
const CANCEL = 'ingestion.cancel_message($1, $2, $3, $4, $5, $6, $7)';
const RECALL_OR_CANCEL = `case when ingestion.recall_job($1) then 'recalled' else ${CANCEL} end`;
/** How often a cancel looks for the answer of a consumer that has leased its job ahead, in milliseconds. */
const RECALL_INTERVAL = 20;

/**
 * Permanently discards a waiting message and writes an audit entry. On success, no further attempt starts. It is too late if an attempt may
 * be running or the message has finished. Table rows cannot be canceled, because that would also discard all their later changes. `issued`
 * is the timestamp of a publisher's command, which lets a retry get the original result.
 */
export async function cancelMessage(
  messageId: string,
  actor: string,
  context: LaterContext,
  issued?: number,
): Promise<CancelOutcome> {
  const deadline = performance.now() + responseTimeout(2 * LONGEST_AHEAD);
  for (;;) {
    const message = await readAndRecord(messageId, context);
    if (message?.version) return 'table_row';
    const body = message?.body();
    const title = message && body && titleOf(message.kind, parsedOfKept(messageId, body), context.kinds);
    const values = [messageId, message?.cycle, message?.attempt, actor, issued, title, CAUSE];
    const call = performance.now() < deadline ? RECALL_OR_CANCEL : CANCEL;
    const outcome = await outcomeOf<CancelOutcome | 'recalled'>(context.pool, call, values);
    if (outcome !== 'recalled') return outcome;
    await sleep(RECALL_INTERVAL);
  }
}

/** Whether a message is another program's letter that we have sent back, so that it can no longer be canceled or run. */
const isSentLetter = (pool: Pool, messageId: string): Promise<boolean> =>
  hasRow(pool, 'select from ingestion.messages m where message_id = $1 and ingestion.is_sent_letter(m)', [messageId]);

/** Like `cancelMessage`, but also cancels a job that runs under a lease. Only operators may do that. */
export async function cancelOrAbort(
  messageId: string,
  actor: string,
  context: LaterContext,
): Promise<CancelOutcome | 'sent'> {
  const { pool } = context;
  // A job that has just started can only be aborted after its first report.
  const deadline = performance.now() + 3 * REPORT_INTERVAL;
  for (;;) {
    const outcome = await cancelMessage(messageId, actor, context);
    if (outcome !== 'too_late') return outcome;
    if (await isSentLetter(pool, messageId)) return 'sent';
    const values = [messageId, actor, ABORTED_BY + actor, CAUSE];
    const isAborted = await outcomeOf<boolean>(pool, 'ingestion.abort_job($1, $2, $3, $4)', values);
    const message = (await readMessages(pool, [messageId])).get(messageId);
    // Best effort, for the case that no consumer runs. Whoever has the lease, or gets it next, records the attempt too.
    if (isAborted && message)
      await inTime(recordLastAttempts([message], context), REPORT_INTERVAL).catch(() => undefined);
    if (isAborted || message?.reason === 'canceled') return 'canceled';
    if (message?.state !== 'waiting' || !message.placement || performance.now() > deadline) return outcome;
    await sleep(REPORT_INTERVAL / 5);
  }
}

/**
 * Makes a waiting message due now, so the lane's next poll picks it up. Group order is preserved. Writes an audit entry unless the message
 * was already due. `too_late` means the message has already finished. `step` names the wait to end, or is empty if the caller expects none.
 */
export async function runMessageNow(
  messageId: string,
  actor: string,
  context: LaterContext,
  issued?: number,
  step?: string,
): Promise<'due' | 'too_late' | 'unknown' | 'other_wait'> {
  const message = await readAndRecord(messageId, context);
  if (message?.state === 'waiting' && (await meansOtherWait(context, message, issued, step))) return 'other_wait';
  const values = [
    messageId,
    message?.cycle,
    message?.attempt,
    actor,
    issued,
    message && context.lanes.of(message.kind),
  ];
  return outcomeOf(context.pool, 'ingestion.run_message_now($1, $2, $3, $4, $5, $6)', values);
}

/** Like `runMessageNow`, but tells an operator if the message is a letter that we have already sent back. */
export async function runNowForOperator(messageId: string, actor: string, context: LaterContext, step?: string) {
  const outcome = await runMessageNow(messageId, actor, context, undefined, step);
  return outcome === 'too_late' && (await isSentLetter(context.pool, messageId)) ? 'sent' : outcome;
}

const IS_REDELIVERED = `select from ingestion.commands where (message_id, action, issued) = ($1, 'run_now', $2)`;
/** Finds an action of the last minute that has led to the message's current wait. */
const WAS_JUST_RUN = `
  select from ingestion.commands join ingestion.messages m using (message_id)
   where message_id = $1 and action = 'made_due' and to_timestamp(issued / 1e6) between now() - interval '1 min' and m.changed_at`;

/** Whether an action was meant for another wait than the current one. Without a step, we can only recognize a quick repetition. */
async function meansOtherWait(
  { pool, kinds }: LaterContext,
  message: Message,
  issued?: number,
  step?: string,
): Promise<boolean> {
  const current = waitingStepOf(message);
  const isOther =
    step === undefined
      ? current !== '' && (await hasRow(pool, WAS_JUST_RUN, [message.messageId]))
      : ![current, currentStepName(kinds.get(message.kind) ?? {}, current)].includes(step);
  return isOther && !(await hasRow(pool, IS_REDELIVERED, [message.messageId, issued]));
}

/** Lifts the hold on a message's group, makes the group's retries due, and writes an audit entry. Resolves with false if there is no hold. */
export const releaseGroup = (pool: Pool, messageId: string, actor: string): Promise<boolean> =>
  outcomeOf(pool, 'ingestion.release_group($1, $2)', [messageId, actor]);

/** Calls an SQL function. String arguments are escaped if the database encoding cannot represent them. */
async function outcomeOf<Outcome>(pool: Pool, call: string, values: unknown[]): Promise<Outcome> {
  const escape = (given: unknown[]) => given.map((value) => (typeof value === 'string' ? escapeUnicode(value) : value));
  const [row] = await writeOrEscape([values], escape, ([escaped]) =>
    rowsOf<{ outcome: Outcome }>(pool, `select ${call} as outcome`, escaped),
  );
  return row?.outcome as Outcome;
}

/**
 * Reads a message and logs its last attempt before a command such as a cancel overwrites it, in case the consumer crashed before logging
 * it. In the scheduler, only a message that still has its lease needs this, because a lease is held until the record is written.
 */
async function readAndRecord(messageId: string, context: LaterContext) {
  const message = (await readMessages(context.pool, [messageId])).get(messageId);
  if (message?.state !== 'waiting' || message.attempt === 0) return message;
  const isLeased = 'select from ingestion.line where message_id = $1 and lease is not null';
  if (!message.placement || (await hasRow(context.pool, isLeased, [messageId])))
    await recordLastAttempts([message], context);
  return message;
}

export async function findCanceled(pool: Pool, messageIds: readonly string[]): Promise<Set<string | undefined>> {
  const rows = await rowsOf<{ message_id: string }>(pool, {
    name: 'find_canceled',
    text: `select message_id from unnest($1::uuid[]) as i (id)
            cross join lateral (select message_id, reason from ingestion.messages where message_id = i.id limit 1) m where reason = 'canceled'`,
    values: [messageIds],
  });
  return new Set(rows.map((row) => row.message_id));
}

/**
 * Replaces a canceled message with a new one under the same ID, and schedules it. Resolves with false if the new message was sent before
 * the cancel command, or if another process has already made the replacement.
 */
export function replaceCanceled(
  pool: Pool,
  message: Message,
  issued: number,
  { lane, group, at, priority, debounce }: Placement,
): Promise<boolean> {
  const { messageId, kind, body, traceparent } = message;
  const values = [
    messageId,
    issued,
    kind,
    body(),
    traceparent,
    ...(lane === NO_LANE ? [null, null] : [lane, group]),
    at,
    keptTitleOf(message),
    priority,
    debounce,
  ];
  return outcomeOf(pool, 'ingestion.replace_canceled($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)', values);
}
