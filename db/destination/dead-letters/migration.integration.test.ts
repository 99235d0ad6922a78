import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { dead } from '../../../test/harness/settlements.ts';
import { rowsOf } from '../../pool.ts';
import { settle } from '../messages/settle.ts';
import { createWebPool } from '../pool.ts';

const { pool } = await openEndput(createWebPool);
const letter = dead();
await settle(pool, [letter]);
await pool.query(
  `insert into letter_sends (message_id, cycle, attempt, origin, state, kind, queue, dead_letter_queue)
   select unnest($1::uuid[]), 1, 0, 'redrive', 'watching', 'order', 'billing', 'billing.dlq'`,
  [[letter.messageId, randomUUID()]],
);
await pool.query(`
  alter table operations add redirected integer;
  insert into configs values (gen_random_uuid(), '{"kinds":[{"name":"dead-letters","checksHazards":true}]}')`);
await pool.query(await readFile(new URL('../migrations/0114_letters_of_one_release.sql', import.meta.url), 'utf8'));

test('the migration deletes only the sends whose letter is gone', async () => {
  expect(await rowsOf(pool, 'select message_id from letter_sends')).toEqual([{ message_id: letter.messageId }]);
});

test('a stored config still says which kinds hold dead letters', async () => {
  expect(await rowsOf(pool, 'select summary::json from configs')).toEqual([
    { summary: { kinds: [{ name: 'dead-letters', sendsBack: true }] } },
  ]);
});
