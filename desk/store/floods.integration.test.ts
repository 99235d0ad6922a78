import { beforeEach, expect, test } from 'vitest';
import { MAX_HELD_LETTERS } from '../../messages/foreign-death.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { readFloods } from './floods.ts';
import { insertRetriedLetter } from './rows.fixture.ts';

const { pool } = await openEndput();
const SOURCE = 'queue:billing.dlq';
beforeEach(() => pool.query('delete from ingestion.messages; truncate ingestion.totals, ingestion.totals_changes'));

const addTotal = (state: string, messages: number, source = SOURCE) =>
  pool.query(`insert into ingestion.totals (kind, source, state, messages, amount) values ('letters', $1, $2, $3, 0)`, [
    source,
    state,
    messages,
  ]);
const floods = async () => Object.fromEntries(await readFloods(pool, ['letters']));

test('dead and waiting letters count toward the limit, separately for each queue', async () => {
  for (const state of ['stored', 'discarded']) await addTotal(state, MAX_HELD_LETTERS);
  await addTotal('dead', MAX_HELD_LETTERS - 1);
  await addTotal('dead', 1, 'queue:mail.dlq');
  expect(await floods()).toEqual({});
  await addTotal('waiting', 1);
  expect(await floods()).toEqual({ [SOURCE]: MAX_HELD_LETTERS });
});

test.each([
  ['queued', {}],
  ['delivered', {}],
  ['watching', {}],
  ['sending', { [SOURCE]: MAX_HELD_LETTERS }],
  ['died_again', { [SOURCE]: MAX_HELD_LETTERS }],
] as const)('if the send of the letter that reaches the limit is %s, the floods are %o', async (send, expected) => {
  await addTotal('dead', MAX_HELD_LETTERS - 1);
  await insertRetriedLetter(pool, { send });
  expect(await floods()).toEqual(expected);
});
