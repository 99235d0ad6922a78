// An operator can pause or stop the retries of the letters that die in a queue. Both keep the sender from claiming them. After a stop,
// they also become dead letters, so the reader does not need to know of it.
import { writeAudit } from '../../db/destination/access/users.ts';
import { type Database, inTransaction, type Pool, rowsOf } from '../../db/pool.ts';
import { IS_RETRYING } from './counts-by-queue.ts';
import { failDueRetries } from './sends.ts';

export interface RetryControl {
  /** The shown name. */
  queue: string;
  state: 'paused' | 'stopped';
  since: Date;
  actor: string;
  comment: string | null;
}

export const readRetryControls = (database: Database): Promise<RetryControl[]> =>
  rowsOf(database, {
    name: 'read_retry_controls',
    text: 'select queue, state, since, actor, comment from ingestion.retry_controls order by queue',
  });

const IS_DUE_RETRY = `s.origin = 'retry' and s.state = 'due'`;

/** SQL condition on `letter_sends s`. A send that a crash has left as `sending` began before the pause, and is completed. */
export const IS_HELD = `${IS_DUE_RETRY} and exists (select from ingestion.retry_controls) and exists (
  select from ingestion.retry_controls where queue = (select died_in from ingestion.messages where message_id = s.message_id))`;

export const RETRY_CHANGES = ['pause', 'stop', 'resume'] as const;
export type RetryChange = (typeof RETRY_CHANGES)[number];

const SET = `
  insert into ingestion.retry_controls as c (queue, state, actor, comment) select queue, $2, $3, $4 from unnest($1::text[]) queue order by 1
      on conflict (queue) do update set state = $2, since = now(), actor = $3, comment = $4 where c.state <> $2
  returning queue`;
const REMOVE = 'delete from ingestion.retry_controls where queue = any ($1::text[]) returning queue';

/** Resolves with the queues whose state has changed. Each gets its own entry in the audit log, so that its team can read it. */
export const changeRetries = (
  pool: Pool,
  change: RetryChange,
  queues: readonly string[],
  { actor, comment }: Pick<RetryControl, 'actor' | 'comment'>,
): Promise<string[]> =>
  inTransaction(pool, async (client) => {
    const state = change === 'pause' ? 'paused' : 'stopped';
    const changed = await (change === 'resume'
      ? rowsOf<{ queue: string }>(client, REMOVE, [queues])
      : rowsOf<{ queue: string }>(client, SET, [queues, state, actor, comment]));
    const detail = comment === null ? {} : { comment };
    for (const { queue } of changed)
      await writeAudit(client, { actor, action: `${change}_retries`, detail, queues: [queue] });
    return changed.map(({ queue }) => queue);
  });

const IS_STOPPED = `m.died_in in (select queue from ingestion.retry_controls where state = 'stopped')`;

const STOPPED_LETTERS = `
  select message_id from ingestion.messages m
   where ${IS_RETRYING} and ${IS_STOPPED} and ($2::text[] is null or died_in = any ($2))
     and exists (select from ingestion.letter_sends s where s.message_id = m.message_id and s.cycle = m.cycle and ${IS_DUE_RETRY} offset 0)
   order by due_at`;
const LOCK_LETTERS = `select message_id from ingestion.messages m where message_id = any ($1::uuid[]) and ${IS_STOPPED} order by 1 for update`;

const WHY = 'an operator has stopped the retries of its queue';
const AT_ONCE = 1_000;

/** Makes the waiting retries of all stopped queues dead letters, or only those of `queues`. Resolves with their number. */
export async function endStoppedRetries(
  pool: Pool,
  { kinds, queues }: { kinds: readonly string[]; queues?: readonly string[] },
  stop?: AbortSignal,
): Promise<number> {
  const idsOf = async (database: Database, text: string, values: unknown[]) =>
    (await rowsOf<[string]>(database, { rowMode: 'array', text, values })).flat();
  const ids = await idsOf(pool, STOPPED_LETTERS, [kinds, queues]);
  let ended = 0;
  for (let start = 0; start < ids.length && !stop?.aborted; start += AT_ONCE)
    ended += await inTransaction(pool, async (client) => {
      const locked = await idsOf(client, LOCK_LETTERS, [ids.slice(start, start + AT_ONCE)]);
      return (await failDueRetries(client, locked, WHY)).length;
    });
  return ended;
}
