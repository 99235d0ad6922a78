import { randomUUID } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import { countFates } from '../../db/destination/dead-letters/fates.ts';
import { openEndput } from '../../test/harness/databases.ts';
import {
  confirmReturns,
  findKindsWithLetters,
  listHeldIds,
  type NewReturn,
  readHeld,
  readReturned,
  startReturns,
  takeLettersBack,
  withdrawReturns,
} from './returns.ts';
import { insertRetriedLetter, rowsOfLetter } from './rows.fixture.ts';

const { pool } = await openEndput();
beforeEach(() => pool.query('delete from ingestion.messages'));

const dead = {
  reason: 'attempts_exhausted',
  error: { kind: 'transient', message: 'closed' },
  title: 'billing',
} as const;

const stateOf = async (id: string) => (await rowsOfLetter(pool, 'messages', id))[0]?.state;
const sendsOf = async (id: string) =>
  (await rowsOfLetter(pool, 'letter_sends', id))
    .map(({ origin, state }) => `${String(origin)} ${String(state)}`)
    .sort();

const returnsOf = async (id: string): Promise<NewReturn[]> =>
  (await readHeld(pool, [id])).map((held) => ({ ...held, deliveryHash: randomUUID() }));

/** Resolves with what a reader finds when RabbitMQ delivers the letter again. */
async function giveBack(id: string) {
  const started = await startReturns(pool, await returnsOf(id));
  await confirmReturns(pool, started);
  const hashes = started.map(({ deliveryHash }) => deliveryHash);
  return (await readReturned(pool, ['letters'], hashes))[0];
}

test('we hold the letters that are dead, or whose send is due', async () => {
  const held = [await insertRetriedLetter(pool), await insertRetriedLetter(pool, { send: 'died_again' })];
  for (const send of ['sending', 'queued', 'watching', 'not_seen_again'] as const)
    await insertRetriedLetter(pool, { kind: 'sent', send });
  expect(await listHeldIds(pool, ['letters', 'sent'])).toEqual(held);
  expect(await findKindsWithLetters(pool)).toEqual(['letters']);
});

test('giving back a waiting letter deletes its due send, and remembers the time of its retry', async () => {
  const id = await insertRetriedLetter(pool, { dueIn: '1 hour' });
  const [retry] = await rowsOfLetter(pool, 'letter_sends', id);
  expect(await giveBack(id)).toMatchObject({ messageId: id, retryDueAt: retry?.due_at });
  expect([await stateOf(id), await sendsOf(id)]).toEqual(['discarded', ['return given_back']]);
});

test('a redrive whose letter is given back counts it as not sent', async () => {
  const [id, operation] = [await insertRetriedLetter(pool), randomUUID()];
  await pool.query(`update ingestion.letter_sends set origin = 'redrive', operation = $1`, [operation]);
  expect(await giveBack(id)).toMatchObject({ messageId: id, retryDueAt: null });
  await takeLettersBack(pool, [{ messageId: id, dead, retryAt: undefined }]);
  expect((await countFates(pool, [operation])).get(operation)?.reasons).toEqual([
    { fate: 'not_sent', why: 'it was given back to its dead-letter queue', count: 1 },
  ]);
});

test('a letter that is taken back in time for its retry has a due send again', async () => {
  const id = await insertRetriedLetter(pool, { dueIn: '1 hour' });
  const [before] = await rowsOfLetter(pool, 'letter_sends', id);
  const retryAt = (await giveBack(id))?.retryDueAt ?? undefined;
  expect(await takeLettersBack(pool, [{ messageId: id, dead, retryAt }])).toEqual([id]);
  expect([await stateOf(id), await sendsOf(id)]).toEqual(['waiting', ['retry due', 'return taken_back']]);
  expect(await rowsOfLetter(pool, 'letter_sends', id)).toContainEqual(
    expect.objectContaining({ origin: 'retry', cycle: 1, queue: before?.queue, due_at: before?.due_at }),
  );
});

test('a letter that is taken back too late for its retry is dead, and has no due send', async () => {
  const id = await insertRetriedLetter(pool);
  await giveBack(id);
  await takeLettersBack(pool, [{ messageId: id, dead, retryAt: undefined }]);
  expect([await stateOf(id), await sendsOf(id)]).toEqual(['dead', ['return taken_back']]);
});

test('a letter can be given back again after it was taken back', async () => {
  const id = await insertRetriedLetter(pool, { send: 'died_again' });
  await giveBack(id);
  await takeLettersBack(pool, [{ messageId: id, dead, retryAt: undefined }]);
  expect(await giveBack(id)).toMatchObject({ messageId: id, retryDueAt: null });
  expect([await stateOf(id), await sendsOf(id)]).toEqual(['discarded', ['retry died_again', 'return given_back']]);
});

test('a refused return leaves the letter and its due send as they were', async () => {
  const id = await insertRetriedLetter(pool);
  await withdrawReturns(pool, await startReturns(pool, await returnsOf(id)));
  expect([await stateOf(id), await sendsOf(id)]).toEqual(['waiting', ['retry due']]);
});

test('a return does not start if the letter has changed since it was read', async () => {
  const id = await insertRetriedLetter(pool, { send: 'died_again' });
  const returns = await returnsOf(id);
  await pool.query('update ingestion.messages set cycle = cycle + 1');
  expect(await startReturns(pool, returns)).toEqual([]);
});

test('a letter that the sender has claimed during its return is not discarded', async () => {
  const id = await insertRetriedLetter(pool);
  const started = await startReturns(pool, await returnsOf(id));
  await pool.query(`update ingestion.letter_sends set state = 'sending' where origin = 'retry'`);
  await confirmReturns(pool, started);
  expect([await stateOf(id), await sendsOf(id)]).toEqual(['waiting', ['retry sending', 'return sending']]);
});
