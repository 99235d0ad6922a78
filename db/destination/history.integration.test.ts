import { expect, test } from 'vitest';
import { openEndput } from '../../test/harness/databases.ts';
import { addHistory, addTime, emptySums, pruneHistory, readHistory } from './history.ts';

const { pool } = await openEndput();
const HOUR = 3_600_000;
const DAYS = { count: 8, minutes: 24 * 60, alignment: 1 };

function add(kind: string, at: number, durations: number[]) {
  const sums = { ...emptySums(), succeeded: durations.length, failed: 2, dead: 1 };
  for (const time of durations) addTime(sums.durations, time);
  addTime(sums.waits, -5);
  return addHistory(pool, new Map([[kind, sums]]), new Date(at));
}
const about = (time: number): unknown => expect.toSatisfy((found: number) => Math.abs(found / time - 1) < 0.05);

test('percentiles hold across consumers, minutes and aliases, and a minute has one row', async () => {
  const now = Date.now();
  const times = Array.from({ length: 1_000 }, (_, n) => n + 1);
  await Promise.all([add('mail', now, times.slice(0, 450)), add('mail', now, times.slice(450, 900))]);
  await add('email', now - HOUR, times.slice(900));
  await add('mail', now - 30 * HOUR, [0.2, 0.2, 48 * HOUR]);
  await add('other', now, [1]);
  expect((await readHistory(pool, ['mail', 'email'], DAYS)).slice(-3)).toMatchObject([
    { succeeded: 0, failed: 0, durations: [null, null] },
    { succeeded: 3, durations: [about(0.2), about(48 * HOUR)] },
    { succeeded: 1_000, failed: 6, dead: 3, durations: [about(500), about(950)], waits: [0, 0] },
  ]);
  expect((await pool.query(`select from ingestion.history where kind = 'mail' and minutes = 1`)).rowCount).toBe(2);
});

test('hours are kept for a week, and minutes for two days', async () => {
  for (const hours of [47, 49, 166, 169]) await add('old', Date.now() - hours * HOUR, [1]);
  await pruneHistory(pool);
  const inOnePeriod = (alignment: number) => readHistory(pool, ['old'], { count: 1, minutes: 200 * 60, alignment });
  expect(await inOnePeriod(60)).toMatchObject([{ succeeded: 3 }]);
  expect(await inOnePeriod(1)).toMatchObject([{ succeeded: 1 }]);
});
