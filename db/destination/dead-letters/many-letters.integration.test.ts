// A small request must not read all dead letters. The tests count the index entries that PostgreSQL reads, because times vary.
import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { dead } from '../../../test/harness/settlements.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { startOperation } from './commands.ts';
import { readDeadLetters } from './dead-letters.ts';
import { findInvalid } from '../erasure/find.ts';
import { readNextLetters } from './act.ts';
import { createWebPool } from '../pool.ts';
import { settle } from '../messages/settle.ts';

const LETTERS = 5_000;
const { pool } = await openEndput(createWebPool);
await pool.query(`
  insert into messages (message_id, kind, source, state, reason, cause_key, title, died_at)
  select md5(n::text)::uuid, 'mail', 'app', 'dead', 'attempts_exhausted', md5('')::uuid, 'Mail n' || n,
         timestamptz '2020-01-01' + n * interval '1 s'
    from generate_series(1, ${LETTERS}) n`);
await pool.query('vacuum analyze messages');

/** Resolves with the result of `read`, and the number of entries that it has read from the indexes of `messages`. */
const measured = <T>(read: (client: PoolClient) => Promise<T>) =>
  inTransaction(pool, async (client) => {
    const text = `select sum(pg_stat_get_xact_tuples_returned(indexrelid))::int as entries from pg_index where indrelid = 'messages'::regclass`;
    const count = async () => (await rowsOf<{ entries: number }>(client, text))[0]?.entries ?? NaN;
    const before = await count();
    const result = await read(client);
    return { result, entries: (await count()) - before };
  });

test.each([
  ['a rare word', 'n1234', ['Mail n1234']],
  ['a word that none has', 'parcel', []],
  ['a common word', 'mail', [`Mail n${LETTERS}`]],
])('a list of the titles with %s reads few letters', async (_, product, titles) => {
  const { result, entries } = await measured((client) =>
    readDeadLetters(
      client as unknown as Pool,
      { scope: null, filter: { product } },
      { order: 'newest', limit: 1, after: undefined },
    ),
  );
  expect(result.map(({ title }) => title)).toEqual(titles);
  expect(entries).toBeLessThan(LETTERS / 10);
});

test('an operation does not read the letters that it has passed again', async () => {
  const command = { actor: 'ada', comment: null, rate: null, maxDeadShare: null };
  const operation = await startOperation(pool, { ...command, act: 'rebuild', selection: { scope: null, filter: {} } });
  if (!operation) throw new Error('no letter matches');
  await pool.query(
    `update operations set after_died_at = m.died_at, after_message_id = m.message_id from messages m where m.title = 'Mail n4000'`,
  );
  const { result, entries } = await measured((client) => readNextLetters(client, operation, 2, 1_000_000));
  const next = await rowsOf<{ messageId: string }>(
    pool,
    `select message_id as "messageId" from messages where title in ('Mail n4001', 'Mail n4002') order by died_at`,
  );
  expect(result).toMatchObject(next);
  expect(entries).toBeLessThan(LETTERS / 10);
});

test('an erasure finds the invalid letters that claim an ID in their envelope, and no others', async () => {
  const id = randomUUID();
  const letter = (body: string, reason: 'invalid_message' | 'attempts_exhausted' = 'invalid_message') =>
    dead({ reason, body: Buffer.from(body) });
  const claiming = [letter(`{"message_id":"${id}"}`), letter(`\n{ "about": "message_id",\n\t"message_id" : "${id}", `)];
  const others = [
    letter(`{"data":{"message_id":"${id}"}}`),
    letter(`{"message_id":"${randomUUID()}","parent":"${id}"}`),
    letter(`{"message_id":"${id}"}`, 'attempts_exhausted'),
  ];
  await settle(pool, [...claiming, ...others]);
  expect((await findInvalid(pool, [id])).sort()).toEqual(claiming.map(({ messageId }) => messageId).sort());
  await pool.query(`delete from messages where kind <> 'mail'`);
});
