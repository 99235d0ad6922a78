import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { openEndput } from '../test/harness/databases.ts';
import { createOutageHold } from './outage-hold.ts';
import { openQueries } from './queries.ts';

const logger = pino({ level: 'silent' });
const never = new AbortController().signal;
const { url, pool } = await openEndput();

test('a statement that waits for a connection ends with its attempt, but the handler can clean up afterwards', async () => {
  const hold = createOutageHold({ limit: 1_000, cutOff: never, logger, onOutage: () => undefined });
  const { query, close } = openQueries(url, 'test', { pool, hold, logger });
  onTestFinished(close);
  await pool.query('create table written (what text)');
  const slow = Array.from({ length: 5 }, () => query('select pg_sleep(0.1)', [], never));
  const attempt = new AbortController();
  const write = (what: string) => query('insert into written values ($1)', [what], attempt.signal);
  const waiting = write('too late');
  attempt.abort();
  await expect(waiting).rejects.toThrow('the attempt ended before the statement could start');
  await Promise.all([write('cleanup'), ...slow]);
  expect((await pool.query('select what from written')).rows).toEqual([{ what: 'cleanup' }]);
});
