import { pino } from 'pino';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readLetterDetails } from '../../db/destination/dead-letters/dead-letters.ts';
import { changeOperation, readActed } from '../../db/destination/dead-letters/operations.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { deadLettersOf } from '../../index.ts';
import { createEndput, type TestDatabase } from '../../test/harness/databases.ts';
import type { StoredLetter } from '../letter.ts';
import { readEditedLetter } from '../store/edits.ts';
import { insertLetter, letterWith } from '../store/letters.fixture.ts';
import { readLetter } from '../store/letters.ts';
import { nameOfQueue } from '../store/queues.ts';
import { applyChanges, type Changes } from './edit.ts';
import { startLetterEdit } from './start.ts';

const kind = deadLettersOf('billing.dlq');
const [BEFORE, AFTER] = ['{"fruit":"apple"}', '{"fruit":"quince"}'];

let database: TestDatabase;
let pool: Pool;
beforeAll(async () => {
  database = await createEndput();
  pool = createWebPool(database.url, { name: 'test', logger: pino({ level: 'silent' }) });
});
afterAll(async () => {
  await pool.end();
  await database.drop();
});

function edit(letter: StoredLetter, changes: Changes = { text: AFTER }, cycle = 0) {
  const edited = { letter: applyChanges(kind, letter, changes), returnsTo: changes.queue ?? 'billing' };
  return startLetterEdit(pool, kind, edited, { cycle, actor: 'ada', comment: null });
}

async function insertEdited(changes?: Changes) {
  const letter = await insertLetter(pool, kind, { body: BEFORE });
  const operation = await edit(letter, changes);
  if ('refused' in operation) throw new Error(`the edit was refused: ${operation.refused}`);
  return { letter, messageId: letter.messageId, operationId: operation.id };
}

const bodyOf = async (messageId: string) => (await readLetter(pool, messageId))?.body.toString();

const dieAgain = (messageId: string) =>
  pool.query(
    `update ingestion.letters set body = 'later', chosen_queue = null, death_hash = gen_random_uuid() where message_id = $1`,
    [messageId],
  );

test('an edit updates the hash, the queue and the stored fields of its letter', async () => {
  const { messageId } = await insertEdited({ text: AFTER, queue: 'mail' });
  const { body } = letterWith({ body: AFTER }).hashes;
  expect(await readLetter(pool, messageId)).toMatchObject({ sendTo: 'mail', hashes: { body } });
  const text = `select ${nameOfQueue('returns_to')} as queue, lines from ingestion.letters join ingestion.letter_fields using (message_id) where message_id = $1`;
  expect(await rowsOf(pool, text, [messageId])).toEqual([
    { queue: 'mail', lines: expect.stringContaining('quince') as string },
  ]);
});

test('both sides of an edit outlive the next death', async () => {
  const edited = await insertEdited({ text: AFTER, queue: 'mail' });
  await dieAgain(edited.messageId);
  expect(await readEditedLetter(pool, edited, 'before')).toMatchObject({
    body: Buffer.from(BEFORE),
    sendTo: undefined,
  });
  expect(await readEditedLetter(pool, edited, 'after')).toMatchObject({ body: Buffer.from(AFTER), sendTo: 'mail' });
});

test('the history has an edit whose operation was canceled before it took the letter', async () => {
  const { messageId, operationId } = await insertEdited();
  await changeOperation(pool, operationId, 'cancel', 'ada');
  expect(await bodyOf(messageId)).toBe(AFTER);
  expect(await readLetterDetails(pool, messageId)).toMatchObject({
    state: 'dead',
    events: [{ act: 'edit', actor: 'ada', operationId }],
  });
  expect(await readActed(pool, operationId, { state: undefined, after: undefined, limit: 1 })).toEqual([]);
});

test('a second edit is refused until the first one is canceled', async () => {
  const { letter, operationId } = await insertEdited();
  expect(await edit(letter, { text: '{}' })).toEqual({ refused: 'changed' });
  expect(await bodyOf(letter.messageId)).toBe(AFTER);
  await changeOperation(pool, operationId, 'cancel', 'ada');
  expect(await edit(letter, { text: '{}' })).toMatchObject({ act: 'edit' });
});

test('an edit of another cycle changes nothing', async () => {
  const letter = await insertLetter(pool, kind, { body: BEFORE });
  expect(await edit(letter, { text: AFTER }, 1)).toMatchObject({ refused: 'cycle', cycle: 0 });
  expect(await bodyOf(letter.messageId)).toBe(BEFORE);
});

test('an edit does not overwrite a death that has arrived since the letter was read', async () => {
  const letter = await insertLetter(pool, kind, { body: BEFORE });
  await dieAgain(letter.messageId);
  expect(await edit(letter)).toEqual({ refused: 'changed' });
  expect(await bodyOf(letter.messageId)).toBe('later');
});
