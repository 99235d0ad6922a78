// Erasure, expiry, deletion and masking must reach every table that has a part of a letter.
import { beforeEach, describe, expect, test } from 'vitest';
import { createMasking } from '../../apis/web/masking.ts';
import { eraseMessages } from '../../db/destination/erasure/erase.ts';
import { findInGroup, findNearGroup } from '../../db/destination/erasure/find.ts';
import { deadLettersOf } from '../../index.ts';
import { ERASED_TEXT } from '../../messages/erased.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { expiryTask } from './expiry.ts';
import { writeFields } from './fields.ts';
import { readLetter } from './letters.ts';
import { insertRetriedLetter, rowsOfLetter } from './rows.fixture.ts';

const { pool } = await openEndput();
const { signal: stop } = new AbortController();
const kindsWith = (options: DeadLettersOptions) =>
  kindsOf(deadLettersOf('billing.dlq', { name: 'letters', ...options }));
beforeEach(() => pool.query('delete from ingestion.messages; delete from ingestion.masked_kinds'));

/** The letter has its fields, and had the card `4242-earlier` before an edit. */
async function insertEdited(given: Parameters<typeof insertRetriedLetter>[1] = {}): Promise<string> {
  const id = await insertRetriedLetter(pool, { body: { card: '4111-current' }, ...given });
  await writeFields(pool, {}, [(await readLetter(pool, id)) ?? expect.unreachable()]);
  await pool.query(
    `insert into ingestion.letter_edits (message_id, operation, properties, body, edited_properties, edited_body)
     select $1, $1, properties, $2, properties, body from ingestion.letters where message_id = $1`,
    [id, Buffer.from(JSON.stringify({ card: '4242-earlier' }))],
  );
  return id;
}

const TABLES = ['letters', 'letter_edits', 'letter_fields', 'letter_deaths', 'letter_sends'];
async function read(id: string) {
  const tables = TABLES.map(async (table) => [table, await rowsOfLetter(pool, table, id)] as const);
  return Object.fromEntries(await Promise.all(tables));
}
const WITHOUT_CONTENT = {
  letters: [{ route: null, properties: null, body: null, body_hash: expect.any(String) as string }],
  letter_edits: [],
  letter_fields: [],
};

describe('an erasure', () => {
  const by = { actor: 'ann', comment: 'asked' };
  const erase = (id: string) =>
    eraseMessages(pool, { messageIds: [id], orphans: [], backlogged: [], withFollowUps: false, by });

  test('deletes the content and the errors of a letter, and the send that was due', async () => {
    const [id, other] = [await insertEdited(), await insertEdited()];
    const before = await read(other);
    await erase(id);
    expect(await read(id)).toMatchObject({ ...WITHOUT_CONTENT, letter_deaths: [], letter_sends: [] });
    expect(await read(other)).toEqual(before);
  });

  test.each(['sending', 'queued', 'delivered', 'watching'] as const)('abandons a send that is %s', async (send) => {
    const id = await insertEdited({ send });
    await erase(id);
    expect((await read(id)).letter_sends).toMatchObject([
      { state: 'abandoned', route: null, ended_at: expect.any(Date) as Date },
    ]);
  });

  test('leaves the state of an ended send, but neither its route nor its reason', async () => {
    const id = await insertEdited({ send: 'unknown' });
    await erase(id);
    expect((await read(id)).letter_sends).toMatchObject([{ state: 'unknown', route: null, why: ERASED_TEXT }]);
  });

  test('of a group selects the letters that have died in the queue of that name', async () => {
    const id = await insertEdited();
    expect(await findInGroup(pool, ['letters'], 'billing')).toEqual([id]);
    expect(await findInGroup(pool, ['letters'], 'mail')).toEqual([]);
    expect(await findNearGroup(pool, ['letters'], 'mail')).toEqual([]);
  });
});

describe('the content of a stored letter', () => {
  const storedAgo = (time: string) => insertEdited({ send: 'not_seen_again', dueIn: `-${time}` });
  const hasContent = async (id: string) => (await readLetter(pool, id)) !== undefined;

  test('is dropped after seven days, and its history stays', async () => {
    const [old, recent] = [await storedAgo('169 hours'), await storedAgo('167 hours')];
    await expiryTask(pool, kindsWith({})).runOnce(stop);
    expect(await read(old)).toMatchObject({ ...WITHOUT_CONTENT, letter_deaths: [{}], letter_sends: [{}] });
    expect(await hasContent(recent)).toBe(true);
  });

  test("stays as long as the kind's own keep says", async () => {
    const [old, recent] = [await storedAgo('31 days'), await storedAgo('29 days')];
    await expiryTask(pool, kindsWith({ keep: 'forever' })).runOnce(stop);
    expect(await hasContent(old)).toBe(true);
    await expiryTask(pool, kindsWith({ keep: { stored: '30d' } })).runOnce(stop);
    expect([await hasContent(old), await hasContent(recent)]).toEqual([false, true]);
  });

  test('is found by a later run of the same task', async () => {
    const task = expiryTask(pool, kindsWith({}));
    await storedAgo('9 days');
    await task.runOnce(stop);
    const id = await storedAgo('8 days');
    await task.runOnce(stop);
    expect(await hasContent(id)).toBe(false);
  });

  test('is the only content that expires', async () => {
    const dead = await insertEdited({ send: 'died_again', dueIn: '-99 days' });
    const waiting = await insertEdited({ dueIn: '-99 days' });
    await expiryTask(pool, kindsWith({})).runOnce(stop);
    expect([await hasContent(dead), await hasContent(waiting)]).toEqual([true, true]);
  });
});

test('deleting the message of a letter deletes all its rows', async () => {
  const id = await insertEdited();
  await pool.query('delete from ingestion.messages');
  expect(Object.values(await read(id)).flat()).toEqual([]);
});

test("a new hide masks the stored errors that quote a letter's body, now or before an edit", async () => {
  const id = await insertEdited({ send: 'not_sent', error: 'declined 4111-current and 4242-earlier' });
  const attemptLog = { prepare: () => Promise.resolve(), rewrite: () => Promise.resolve() };
  await createMasking({ pool, kinds: kindsWith({ hide: ['card'] }), attemptLog, stop }).task.runOnce(stop);
  const masked = 'declined [hidden] and [hidden]';
  expect(await rowsOfLetter(pool, 'messages', id)).toMatchObject([{ error_message: masked }]);
  expect(await read(id)).toMatchObject({
    letter_deaths: [{ error: masked, stack: masked }],
    letter_sends: [{ why: masked }],
  });
});
