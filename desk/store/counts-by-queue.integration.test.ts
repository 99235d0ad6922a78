import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createEndput } from '../../test/harness/databases.ts';
import { createCountingPool } from '../../db/destination/pool.ts';
import { countRetriesByQueue } from './counts-by-queue.ts';
import { insertRetriedLetter } from './rows.fixture.ts';

test('a retry that was not sent, or whose fate is unknown, has neither succeeded nor failed', async () => {
  const database = await createEndput();
  const pool = createCountingPool(database.url, { name: 'test', logger: pino({ level: 'silent' }), max: 1 });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  for (const send of ['not_seen_again', 'died_again', 'not_sent', 'unknown'] as const)
    await insertRetriedLetter(pool, { send });
  expect(await countRetriesByQueue(pool, ['letters'], 60_000)).toEqual([
    { queue: 'billing', retrying: 0, succeeded: 1, failed: 1 },
  ]);
});
