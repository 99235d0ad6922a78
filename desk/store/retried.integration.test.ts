import { expect, test } from 'vitest';
import { useQueueLetters } from '../../apis/web/desk/letters.fixture.ts';
import { readDelayedRetries } from './retried.ts';
import { insertRetriedLetter } from './rows.fixture.ts';

const { pool } = useQueueLetters();
const readOver = (letters: number) => readDelayedRetries(pool(), letters, 0);

async function addRecovered(ago: string) {
  const id = await insertRetriedLetter(pool(), { send: 'not_seen_again' });
  const text = 'update ingestion.letter_sends set started_at = now() - $2::interval where message_id = $1';
  await pool().query(text, [id, ago]);
}

test('a short delay does not count', async () => {
  await insertRetriedLetter(pool(), { dueIn: '1 minute' });
  expect(await readOver(0)).toEqual([]);
});

test('a queue is listed once it has more delayed letters than the threshold', async () => {
  for (const dueIn of ['40 minutes', '40 minutes']) await insertRetriedLetter(pool(), { dueIn });
  expect(await readOver(2)).toEqual([]);
  expect(await readOver(1)).toEqual([{ kind: 'letters', queue: 'billing', letters: 2, survived: 0 }]);
});

test('recovered letters count for as long as the others have to wait', async () => {
  await insertRetriedLetter(pool(), { dueIn: '40 minutes' });
  for (const ago of ['1 minute', '20 minutes', '1 hour']) await addRecovered(ago);
  expect(await readOver(0)).toMatchObject([{ letters: 1, survived: 2 }]);
});
