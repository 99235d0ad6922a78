import { afterAll, beforeAll, expect, test } from 'vitest';
import { readLetterDetails } from '../../../db/destination/dead-letters/dead-letters.ts';
import { installedBroker } from '../../../test/harness/vhosts.ts';
import { whyNotEditable } from './editable.ts';
import { bodyOf, createDeskWithLetters, kinds } from './letters.fixture.ts';

let desk: Awaited<ReturnType<typeof createDeskWithLetters>>;
beforeAll(async () => {
  desk = await createDeskWithLetters(installedBroker());
});
afterAll(() => desk.stop());

async function addLetter(body: (id: string) => unknown = bodyOf) {
  const [id = ''] = await desk.addLetters(1, { body: (own) => Buffer.from(JSON.stringify(body(own))) });
  return id;
}

async function whyNot(id: string) {
  const letter = await readLetterDetails(desk.pool, id);
  if (!letter) throw new Error(`there is no letter ${id}`);
  return whyNotEditable(desk.pool, kinds, letter);
}

test.each<[string, (id: string) => unknown]>([
  ['a valid body', bodyOf],
  ['an invalid price', (id) => bodyOf(id, '-1')],
  ['a body that is not an object', () => 'text'],
])('a job with %s can be edited', async (_, body) => {
  expect(await whyNot(await addLetter(body))).toBeUndefined();
});

test('a job with finished steps cannot be edited', async () => {
  const id = await addLetter();
  await desk.query(`update message_bodies set progress = '{"results":{"first":1}}' where message_id = $1`, [id]);
  expect(await whyNot(id)).toBe('STEPS_DONE');
});

test('a job whose kind is not in the config cannot be edited', async () => {
  const id = await addLetter();
  await desk.query(`update messages set kind = 'removed' where message_id = $1`, [id]);
  expect(await whyNot(id)).toBe('NO_HANDLER');
});

test('a copy of another message cannot be edited', async () => {
  const original = await addLetter();
  expect(await whyNot(await addLetter(() => bodyOf(original)))).toBe('LETTER_IS_COPY');
});

test('a job whose row another message has stored cannot be edited', async () => {
  const stored = await addLetter();
  const redrive = `update messages set state = 'waiting', cycle = 1, attempt = 0, died_at = null, due_at = now() where message_id = $1`;
  await desk.query(redrive, [stored]);
  await desk.settle([stored], 'stored');
  expect(await whyNot(await addLetter((id) => ({ ...bodyOf(stored), message_id: id })))).toBe('ORDER_STORED');
});
