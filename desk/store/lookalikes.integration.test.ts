import { randomUUID } from 'node:crypto';
import { afterAll, expect, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { readKnownLetters, readLookalikes } from './lookalikes.ts';
import { findQueueIds } from './queues.ts';

const database = await createEndput();
const pool = createDestinationPool(database.url, { name: 'test', logger: silent });
afterAll(() => pool.end().then(database.drop));

const [KIND, BODY] = ['billing.dlq', randomUUID()];
const queue = (await findQueueIds(pool, KIND, ['billing']))('billing');

/** Inserts waiting letters that all have the same body and no ID. Resolves with their IDs. */
async function insertRetries(count: number, state: string, cycle: number) {
  const { rows } = await pool.query<{ id: string }>(
    `with ids as (select gen_random_uuid() as id from generate_series(1, $1)),
     messages as (
       insert into ingestion.messages (message_id, kind, source, state, cycle, attempt, due_at, died_in)
       select id, $2, 'queue:billing.dlq', 'waiting', $5, 1, now(), 'billing' from ids),
     letters as (
       insert into ingestion.letters (message_id, virtual_host, body_hash, death_hash, read_from, returns_to) select id, id, $3, id, $4, $4 from ids)
     insert into ingestion.letter_sends (message_id, cycle, origin, state, queue, due_at, started_at)
     select id, $5, 'retry', $6::text, $4, now(), case when $6 <> 'due' then now() end from ids returning message_id as id`,
    [count, KIND, BODY, queue, cycle, state],
  );
  return rows.map(({ id }) => id);
}
await insertRetries(1_000, 'due', 1);
const [sent] = await insertRetries(1, 'watching', 2);

test('a parked letter is matched with the one that is out, although a thousand unsent ones have its body', async () => {
  const parked = [{ body: BODY, id: undefined, death: randomUUID() }];
  expect(await readKnownLetters(pool, [KIND], { marked: [], alike: [], parked })).toMatchObject([
    { messageId: sent, cycle: 2 },
  ]);
});

test('a republished letter finds its ancestor, although a thousand unsent ones have its body', async () => {
  const found = await readLookalikes(pool, [KIND], [{ body: BODY, id: undefined, queue: 'billing' }]);
  expect(found.filter(({ isOut }) => isOut)).toMatchObject([{ messageId: sent, cycle: 2 }]);
});
