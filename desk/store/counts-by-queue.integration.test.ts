import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createEndput } from '../../test/harness/databases.ts';
import { createCountingPool } from '../../db/destination/pool.ts';
import { countRetriesByQueue } from './counts-by-queue.ts';

test('a retry that was not sent, or whose fate is unknown, has neither succeeded nor failed', async () => {
  const database = await createEndput();
  const pool = createCountingPool(database.url, { name: 'test', logger: pino({ level: 'silent' }), max: 1 });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  await pool.query(
    `with sends as materialized (
       select gen_random_uuid() as id, state from unnest('{not_seen_again,died_again,not_sent,unknown}'::text[]) state
     ), letters as (
       insert into ingestion.messages (message_id, kind, source, state, cycle, attempt, died_in, died_at, reason, error_kind, error_message, cause_key)
       select id, 'letters', 'queue:dlq', 'stored', 1, 2, 'billing', null, null, null, null, null from sends where state = 'not_seen_again'
        union all
       select id, 'letters', 'queue:dlq', 'dead', 1, 2, 'billing', now(), 'attempts_exhausted', 'transient', 'closed', id
         from sends where state <> 'not_seen_again'
     )
     insert into ingestion.letter_sends (message_id, cycle, attempt, origin, state, kind, queue, dead_letter_queue)
     select id, 1, 1, 'retry', state, 'letters', 'billing', 'dlq' from sends`,
  );
  expect(await countRetriesByQueue(pool, ['letters'], 60_000)).toEqual([
    { queue: 'billing', retrying: 0, succeeded: 1, failed: 1 },
  ]);
});
