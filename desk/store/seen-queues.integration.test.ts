import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createEndput } from '../../test/harness/databases.ts';
import { createCountingPool } from '../../db/destination/pool.ts';
import { noteOtherProtocols, readOtherProtocols, readSeenQueues } from './seen-queues.ts';

async function openPool() {
  const database = await createEndput();
  const pool = createCountingPool(database.url, { name: 'test', logger: pino({ level: 'silent' }), max: 1 });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  return pool;
}

test('the migration forgets only those readers that may have been our own hanging connection', async () => {
  const pool = await openPool();
  const [hung, neverRead, longAfter] = [randomUUID(), randomUUID(), randomUUID()];
  await pool.query(
    `insert into ingestion.seen_queues (id, reader_seen_at, ours_until)
     values ($1, now() - interval '9 days', now() - interval '9 days 5 seconds'), ($2, now(), null), ($3, now(), now() - interval '9 days')`,
    [hung, neverRead, longAfter],
  );
  const folder = new URL('../../db/destination/migrations/', import.meta.url);
  const file = readdirSync(folder).find((name) => name.endsWith('_queue_history.sql')) ?? expect.unreachable();
  await pool.query(
    'drop table ingestion.given_back_queues, ingestion.other_protocol_queues, ingestion.matched_patterns',
  );
  await pool.query(readFileSync(new URL(file, folder), 'utf8'));

  const seen = await readSeenQueues(pool, [hung, neverRead, longAfter]);
  expect([hung, neverRead, longAfter].map((id) => seen.get(id)?.readerSeenAgo === null)).toEqual([true, false, false]);
});

test("a service's protocol is remembered until it changes", async () => {
  const pool = await openPool();
  const [stays, changes] = [randomUUID(), randomUUID()];
  await noteOtherProtocols(pool, [stays, changes], []);
  await noteOtherProtocols(pool, [stays], [changes]);
  expect(await readOtherProtocols(pool)).toEqual(new Set([stays]));
});
