import { beforeEach, expect, test } from 'vitest';
import { EVERYTHING } from '../../db/destination/dead-letters/scope.ts';
import { inTransaction } from '../../db/pool.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { readEndedSends } from './ended-sends.ts';
import { insertRetriedLetter } from './rows.fixture.ts';

const { pool } = await openEndput();
beforeEach(() => pool.query('delete from ingestion.letter_sends'));

test('reads each ended send once, and no open one', async () => {
  const messageId = await insertRetriedLetter(pool, { send: 'not_seen_again' });
  await insertRetriedLetter(pool, { send: 'watching' });
  const first = await readEndedSends(pool, EVERYTHING, undefined, 10);
  expect(first).toMatchObject({ count: 1, latest: [{ messageId, origin: 'retry', error: null, retryAt: null }] });
  expect(await readEndedSends(pool, EVERYTHING, first.cursor, 10)).toMatchObject({ count: 0, latest: [] });
});

test('reads a send whose end commits after a later one has been read', async () => {
  const messageId = await insertRetriedLetter(pool, { send: 'watching' });
  const during = await inTransaction(pool, async (slow) => {
    await slow.query(`update ingestion.letter_sends set state = 'not_seen_again', ended_at = now() - interval '3 s'`);
    await insertRetriedLetter(pool, { send: 'died_again' });
    return readEndedSends(pool, EVERYTHING, undefined, 10);
  });
  expect(during.count).toBe(1);
  expect(await readEndedSends(pool, EVERYTHING, during.cursor, 10)).toMatchObject({
    count: 1,
    latest: [{ messageId }],
  });
});

test('counts all sends, and reads only the latest', async () => {
  await insertRetriedLetter(pool, { send: 'died_again' });
  const messageId = await insertRetriedLetter(pool, { send: 'died_again' });
  expect(await readEndedSends(pool, EVERYTHING, undefined, 1)).toMatchObject({ count: 2, latest: [{ messageId }] });
});

test('leaves out the queues of other teams', async () => {
  await insertRetriedLetter(pool, { send: 'died_again' });
  expect(await readEndedSends(pool, ['mail'], undefined, 10)).toMatchObject({ count: 0, latest: [] });
  expect(await readEndedSends(pool, ['billing'], undefined, 10)).toMatchObject({ count: 1 });
});
