// An operation only works on dead letters. So if it has selected retrying ones, it ends their retries when it starts. Otherwise, they would
// go on dying while a canary waits, and the operation would skip them as changed.
import { setTimeout as sleep } from 'node:timers/promises';
import { type PoolClient, rowsOf } from '../../pool.ts';
import { updateOf } from '../messages/change.ts';
import { endRetries } from '../messages/letter-transitions.ts';
import { IS_RETRYING_LETTER } from './selection.ts';

const WHY = 'an operator has ended its retries';

/** A letter that is with its service gets this long to fail again. All times are in milliseconds. */
const LONGEST_WAIT = 3_000;
const INTERVAL = 100;
const AT_ONCE = 5_000;

const STILL_RETRYING = `
  select message_id from ingestion.messages m where message_id = any ($1::uuid[]) and coalesce(${IS_RETRYING_LETTER}, false) order by 1`;

const OF_DUE_RETRY = `s.message_id = m.message_id and s.cycle = m.cycle and s.origin = 'retry' and (s.state = 'due') is true`;

// The reader and the sender lock these rows in other orders, so we never wait for one. The next round gets those that we skip.
const END = `
  with locked as materialized (
    select m.message_id from ingestion.messages m join ingestion.letter_sends s on ${OF_DUE_RETRY}
     where m.message_id = any ($1::uuid[]) and s.message_id = any ($1) for update skip locked
  ), changed as (
    ${updateOf(endRetries, 'm.message_id = any (array(table locked))')} returning m.message_id, m.cycle
  )
  update ingestion.letter_sends s set state = 'not_sent', why = '${WHY}', ended_by_operation = true, started_at = now(), ended_at = now()
    from changed m where ${OF_DUE_RETRY}`;

/** A subquery with the rows of `messages` whose retries a running operation has ended, and which it has yet to take. */
export const AWAITING_OPERATION = `(
  select m.* from (select distinct unnest(message_ids) as message_id from ingestion.operations
                    where finished_at is null and state = 'running' and (filter is null or filter ? 'state')) listed
   cross join lateral (select * from ingestion.messages where message_id = listed.message_id and state = 'dead' offset 0) m
   where m.operation is null and exists (
     select from ingestion.letter_sends s where s.message_id = m.message_id and s.cycle = m.cycle and s.ended_by_operation offset 0))`;

/** Makes the retrying letters among these dead letters. Those that stay with their service keep retrying. Call it in a transaction. */
export async function endRetriesOf(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  const readRetrying = async (ids: readonly string[]) =>
    (await rowsOf<[string]>(client, { rowMode: 'array', text: STILL_RETRYING, values: [ids] })).flat();
  let deadline: number | undefined;
  for (let open = await readRetrying(messageIds); open.length > 0;) {
    for (let start = 0; start < open.length; start += AT_ONCE)
      await client.query(END, [open.slice(start, start + AT_ONCE)]);
    open = await readRetrying(open);
    deadline ??= performance.now() + LONGEST_WAIT;
    if (performance.now() > deadline) return;
    if (open.length > 0) await sleep(INTERVAL);
  }
}
