import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import { erasedRecord } from '../../messages/erased.ts';
import { createDatabase } from '../../test/harness/databases.ts';
import { createPool, inTransaction } from '../pool.ts';
import type { SnapshotCursor } from '../snapshot-cursor.ts';
import { readSince } from './follow.ts';
import { openAttemptLog } from './open.ts';

const attempt = (): AttemptRecord => ({
  message_id: randomUUID(),
  cycle: 0,
  processing: { processing_attempts: 1, processing_info: 'a \0 in the text' },
  processed_at: new Date().toISOString(),
  outcome: 'succeeded',
  consumer: 'host:1',
});

test('each record is read once, even if it commits late or is erased, and a burst is sampled', async () => {
  const logger = pino({ level: 'silent' });
  const { url, drop } = await createDatabase();
  const pool = createPool(url, { name: 'test', logger });
  const log = await openAttemptLog(url, 3_600_000, logger);
  onTestFinished(() => Promise.all([log.close(), pool.end()]).then(drop));
  let cursor: SnapshotCursor | undefined;
  const next = async () => {
    const read = await readSince(pool, cursor, 3);
    cursor = read.cursor;
    return read;
  };
  await next();
  expect(await next()).toMatchObject({ count: 0 });
  await log.prepare();

  const [slow, fast] = [attempt(), attempt()];
  await inTransaction(pool, async (client) => {
    const values = [slow.message_id, slow.processed_at, JSON.stringify(slow)];
    await client.query('insert into ingestion_log.attempts values ($1, 0, 1, $2, $3)', values);
    await log.write([fast]);
    expect((await next()).records).toEqual([fast]);
  });
  expect((await next()).records).toEqual([slow]);
  await log.write([fast]);
  await log.rewrite([slow.message_id], erasedRecord);
  expect(await next()).toMatchObject({ count: 0, records: [] });

  await log.write(Array.from({ length: 10 }, attempt));
  expect(await next()).toMatchObject({ count: 10, records: [{}, {}, {}] });
});
