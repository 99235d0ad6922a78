// `cancelIn` can discard a message at any moment, and cannot reach the attempt log. So consumers record the attempts that it affects.
import { change } from '../../db/destination/messages/change.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { countAborted } from '../../db/destination/messages/transitions.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';
import type { Failure } from '../../messages/failure.ts';
import { type Attempt, type KeptMessage, messageAfter } from '../../messages/message.ts';
import { ABORTED_BY, type RecordContext, recordLastAttempts } from '../../messages/record.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import type { Extension } from '../pipeline/extension.ts';

const ABORTED = {
  state: 'dead',
  reason: 'canceled',
  title: undefined,
  error: { kind: 'canceled', message: `${ABORTED_BY}a cancel` },
} as const;
/** A redrive also begins a cycle, but it has an operation. */
const IS_REUSED = 'select from ingestion.messages where message_id = $1 and operation is null and erased_cycle is null';

/** Counts an attempt whose message was canceled while it ran. Judging the message again records it, unless its ID has been reused. */
export function countCanceledAttempts(context: RecordContext & Needs<'pool' | 'hold'>): Extension {
  const { pool, hold } = context;
  const lost = new Map<string, Attempt>();
  return {
    async afterLosing(attempts) {
      const cancelable = attempts.filter(({ message }) => !message.version);
      for (const attempt of cancelable) lost.set(attempt.message.messageId, attempt);
      const messages = cancelable.map(({ message }) => message);
      await hold(() => change(pool, countAborted, messages));
    },
    async beforeJudging(messages, rows) {
      for (const { messageId } of lost.size > 0 ? messages : []) {
        const attempt = lost.get(messageId);
        lost.delete(messageId);
        if (!attempt || (rows.get(messageId)?.cycle ?? 0) <= attempt.message.cycle) continue;
        if (await hold(() => hasRow(pool, IS_REUSED, [messageId])))
          await recordLastAttempts([{ ...messageAfter({ ...attempt, outcome: ABORTED }), wasAborted: true }], context);
      }
    },
  };
}

type Unrecorded = Pick<KeptMessage, 'messageId' | 'cycle' | 'attempt' | 'settledAt' | 'dueAt'> & {
  error: Failure | null;
};
const PAGE = 200;
/** In milliseconds. The task rests while the table is empty. */
const INTERVAL = 1_000;
const UNRECORDED = `
  select message_id as "messageId", cycle, attempt, ended_at as "settledAt", due_at as "dueAt",
         case when error_kind is not null then json_build_object('kind', error_kind, 'message', error_message) end as error
    from ingestion.unrecorded order by message_id limit ${PAGE}`;
const FORGET = `
  delete from ingestion.unrecorded where (message_id, cycle, attempt) in (select * from unnest($1::uuid[], $2::integer[], $3::integer[]))`;

/** Records the finished attempts that a cancel has overwritten, in case their consumer crashed before it did. */
export const unrecordedTask = (context: RecordContext & Needs<'pool'>): Task => ({
  name: 'unrecorded attempts',
  interval: INTERVAL,
  async runOnce() {
    const found = await rowsOf<Unrecorded>(context.pool, UNRECORDED);
    if (found.length === 0) return;
    const ids = found.map(({ messageId }) => messageId);
    const rows = await readMessages(context.pool, ids);
    const before = found.flatMap((last) => {
      const row = rows.get(last.messageId);
      if (!row) return [];
      // After a reuse of the ID, the body belongs to another message.
      const reused = row.cycle !== last.cycle && { body: () => undefined, asciiBody: undefined, progress: undefined };
      return {
        ...row,
        ...last,
        ...reused,
        state: 'waiting',
        reason: undefined,
        error: last.error ?? undefined,
      } as KeptMessage;
    });
    await recordLastAttempts(before, context);
    await context.pool.query(FORGET, [ids, found.map(({ cycle }) => cycle), found.map(({ attempt }) => attempt)]);
    return { nextIn: found.length === PAGE ? 0 : INTERVAL };
  },
});
