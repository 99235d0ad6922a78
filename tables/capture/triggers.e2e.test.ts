import { expect, test } from 'vitest';
import { rowsOf } from '../../db/pool.ts';
import { planDetach } from './detach.ts';
import { createApplication, useServer } from './guest.fixture.ts';
import { runPlan } from './steps.ts';

useServer();

test('nothing that runs in a session of the application changes lastval()', async () => {
  const { app, attach } = await createApplication(
    'create table t (id int primary key, v int); create sequence own start 7',
  );
  await attach('t');
  const statements = `
    insert into t values (1), (2); update t set id = 3 where id = 2; delete from t where id = 3;
    do $$ begin for n in 1..1000 loop update t set v = n; end loop; end $$; truncate t;
    select ingestion.cancel('mail', ingestion.send('mail', '{}', delay => '1 day'));`;
  await app.query(statements);
  await expect(app.query('select lastval()')).rejects.toThrow('lastval is not yet defined');
  // The new type makes the triggers take their other path.
  await app.query(`select nextval('own'); alter table t alter id type bigint; ${statements}`);
  expect(await rowsOf(app, 'select lastval()::int')).toEqual([{ lastval: 7 }]);
});

test('concurrent senders do not wait for each other, and keep their order if the clock is behind', async () => {
  const { app, clerk, as, attach } = await createApplication('select');
  await attach();
  await clerk.query(`select setval('ingestion.outbox_n_seq', 4e15::bigint)`);
  await app.query(`begin; select ingestion.send('open', '1')`);
  const send = `select ingestion.send($1, to_json(n)) from generate_series(1, 2000) n`;
  await Promise.all(['a', 'b', 'c'].map(async (kind) => (await as('app')).query(send, [kind])));
  const numbers = Array.from({ length: 2_000 }, (_, n) => n + 1);
  expect(
    await rowsOf(clerk, 'select json_agg(data order by n) as numbers from ingestion.outbox group by kind'),
  ).toEqual(Array(3).fill({ numbers }));
});

test('a sender does not deadlock with a statement that alters the outbox and its sequence', async () => {
  const { admin, app, clerk, attach, untilWaiting } = await createApplication('select');
  await attach();
  await admin.query('create role heirs role clerk; begin; lock table ingestion.outbox');
  const sending = app.query(`select ingestion.send('mail', '{}')`);
  await untilWaiting('ingestion.outbox');
  await Promise.all([sending, admin.query('alter table ingestion.outbox owner to heirs; commit')]);
  expect(await rowsOf(clerk, 'select kind from ingestion.outbox')).toEqual([{ kind: 'mail' }]);
});

test('the owner can create a partition, and attach one that has our triggers', async () => {
  const { app, attach, take } = await createApplication(`
    create table t (id int primary key) partition by list (id); create table loaded (like t including all);
    create table nested (like t including all) partition by list (id); create table leaf partition of nested default`);
  await attach('t', 'loaded', 'nested');
  await app.query(`
    create table made partition of t for values in (1); alter table t attach partition loaded for values in (2);
    alter table t attach partition nested for values in (3); insert into t values (1), (2), (3)`);
  expect(await take('t')).toEqual(['1: 1', '2: 1', '3: 1']);
});

test('a partition that is created while its table is detached keeps no trigger', async () => {
  const { app, clerk, attach, untilWaiting } = await createApplication(
    'create table t (id int primary key) partition by list (id)',
  );
  await attach('t');
  const steps = await planDetach(clerk, ['t']);
  await app.query('begin; create table made partition of t default');
  const detaching = runPlan(clerk, steps);
  await untilWaiting('t');
  await app.query('commit');
  await detaching;
  expect(await rowsOf(app, 'select tgname from pg_trigger')).toEqual([]);
});

test.each([
  [`type own as enum ('a', 'b')`, 'own', ['a', 'b'], 'type own'],
  [`type own as enum ('a', 'b')`, 'own[]', ['{a}', '{b}'], 'type own'],
  ['type own as (day date, n int)', 'own', ['(2020-01-31,)', '(,)'], 'type own'],
  ['extension citext', 'citext', ['Ana', 'Bo'], 'extension citext'],
])('the application can drop %s, which a key of type %s has used', async (created, type, [a = '', b = ''], dropped) => {
  const { app, attach, take } = await createApplication(`create ${created}; create table t (id ${type} primary key)`);
  await attach('t');
  await app.query(
    `set datestyle = 'German'; insert into t values ('${a}'); update t set id = '${b}'; update t set id = id`,
  );
  await app.query(`alter table t alter id type text; drop ${dropped}; insert into t values ('z')`);
  expect(await take('t')).toEqual([`${a}: 0`, `${b}: 1`, 'z: 1'].sort());
});

test.each([
  ['select', false],
  ['alter table t enable row level security', true],
  ['set transaction isolation level repeatable read', true],
])('after "%s", TRUNCATE may miss rows, and so requests a snapshot: %s', async (statement, isRequested) => {
  const { app, clerk, attach, take } = await createApplication(
    'create table t (id int primary key); insert into t values (1)',
  );
  await attach('t');
  await clerk.query('update ingestion.attached_tables set walk_requested = false');
  await app.query(`begin; ${statement}; truncate t; commit`);
  await take('t');
  expect(await rowsOf(clerk, 'select walk_requested from ingestion.attached_tables')).toEqual([
    { walk_requested: isRequested },
  ]);
});
