import { beforeEach, expect, test } from 'vitest';
import { openEndput } from '../../test/harness/databases.ts';
import { readBacklogs, readDueSends } from './due-sends.ts';
import { BATCH } from './letters.ts';
import { insertRetriedLetter } from './rows.fixture.ts';

const { pool } = await openEndput();
beforeEach(() => pool.query('delete from ingestion.messages'));

/** Returns numbers whose JSON has about this many bytes. No two parts of it are equal. */
const bodyOf = (bytes: number) => Array.from({ length: Math.round(bytes / 9) }, (_, n) => 10_000_000 + n);

async function readBatch(mayBeLarge: boolean) {
  const [backlog] = await readBacklogs(pool);
  if (!backlog) throw new Error('no send is due');
  return readDueSends(pool, backlog, BATCH.letters, mayBeLarge);
}

test('a batch ends before the letter that would make it too large', async () => {
  const body = bodyOf(0.4 * BATCH.bytes);
  const ids: string[] = [];
  for (const dueIn of ['-3 s', '-2 s', '-1 s']) ids.push(await insertRetriedLetter(pool, { body, dueIn }));
  expect(await readBatch(false)).toMatchObject(ids.slice(0, 2).map((messageId) => ({ messageId })));
});

test('a letter that is larger than a batch is only read on request, alone and with all its bytes', async () => {
  const body = bodyOf(1.3 * BATCH.bytes);
  await insertRetriedLetter(pool, { body, dueIn: '-1 s' });
  await insertRetriedLetter(pool);
  expect(await readBatch(false)).toBe('large letter');
  const sends = await readBatch(true);
  const expected = Buffer.from(JSON.stringify(body));
  expect(Array.isArray(sends) && sends.map(({ letter }) => letter?.body.equals(expected))).toEqual([true]);
});

test('a send whose content is gone has no letter', async () => {
  const messageId = await insertRetriedLetter(pool);
  await pool.query('update ingestion.letters set route = null, properties = null, body = null');
  expect(await readBatch(false)).toMatchObject([{ messageId, letter: undefined }]);
});
