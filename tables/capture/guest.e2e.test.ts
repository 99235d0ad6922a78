import pg from 'pg';
import { expect, test } from 'vitest';
import { PASSWORD } from '../../test/harness/secret.ts';
import { planAttach, planGrants } from './attach.ts';
import { planDetach, warnOfWaitingChanges } from './detach.ts';
import { createApplication, useServer } from './guest.fixture.ts';
import { listTables } from './listing.ts';
import { asScript, runPlan } from './steps.ts';
import { warnOfPublications, warnOfSetup } from './warnings.ts';

useServer();

test.each(['attach', 'detach'])('%s holds no table while it waits for the next one', async (command) => {
  const { admin, app, clerk, attach, untilWaiting } = await createApplication(
    'create table a (id int primary key); create table b (id int primary key)',
  );
  if (command === 'detach') await attach('a', 'b');
  const steps = await (command === 'attach' ? planAttach : planDetach)(clerk, ['a', 'b']);
  await app.query('begin; insert into b values (1)');
  const running = runPlan(clerk, steps);
  await untilWaiting('b');
  await app.query('lock table a in row exclusive mode nowait; insert into a values (1); commit');
  await running;
  const { rowCount } = await admin.query(`select from pg_trigger where tgname = 'ingestion_insert'`);
  expect(rowCount).toBe(command === 'attach' ? 2 : 0);
});

test('attaching gives way to a transaction that writes to a partition, and then to its table', async () => {
  const { app, as, attach, take, untilWaiting } = await createApplication(
    'create table t (id int primary key) partition by list (id); create table t_1 partition of t default',
  );
  await attach();
  const other = await as('app');
  await other.query('begin; lock table only t in row exclusive mode');
  await app.query('begin; insert into t_1 values (1)');
  const attaching = attach('t');
  await untilWaiting('t');
  // It queues behind us. Once we have the table, we need its partition.
  const writing = app.query('insert into t values (2); commit');
  await other.query('commit');
  await Promise.all([writing, attaching]);
  await app.query('insert into t_1 values (3)');
  expect(await take('t')).toEqual(['3: 1']);
});

test('the owner can read all that a dump needs, and a restore needs no operator of an extension', async () => {
  const { admin, app, attach, take } = await createApplication(
    'create extension ltree; create table t (path ltree primary key)',
  );
  await attach('t');
  const own = await admin.query<{ name: string }>(
    `select 'ingestion.' || relname as name from pg_class where relnamespace = 'ingestion'::regnamespace and relkind in ('r', 'S')`,
  );
  for (const { name } of own.rows) await app.query(`select * from ${name}`);
  await admin.query(`set search_path to ''`);
  const triggers = await admin.query<{ sql: string }>(
    `select format('drop trigger %I on public.t; %s', tgname, pg_get_triggerdef(oid)) as sql from pg_trigger`,
  );
  for (const { sql } of triggers.rows) await admin.query(sql);
  await app.query(`set search_path to ''; insert into public.t values ('a.b'); update public.t set path = 'a.c'`);
  expect(await take('t')).toEqual(['a.b: 0', 'a.c: 1']);
});

const UUID = '00000000-0000-0000-0000-00000000000';
test.each([
  ['int', 'bigint', ['1', '2', '3'], '5000000000'],
  ['int', 'text', ['1', '2', '3'], 'a'],
  ['int', 'numeric', ['1', '2', '3'], '1.5'],
  ['varchar(1)', 'varchar(9)', ['a', 'b', 'c'], 'longer'],
  ['small', 'bigint', ['1', '2', '3'], '5000000000'],
  ['text', 'uuid using id::uuid', [`${UUID}1`, `${UUID}2`, `${UUID}3`], `${UUID}4`],
])('the application can change a key from %s to %s, and no change is lost', async (from, to, [a, b, c], beyond) => {
  const { app, attach, take } = await createApplication(
    `create domain small as int check (value < 10); create table t (id ${from} primary key, value int);
     insert into t values ('${a}'), ('${b}')`,
  );
  await attach('t');
  // This session has compiled all functions with the old type.
  await app.query(
    `insert into t values ('${c}'); update t set value = 1 where id = '${c}'; delete from t where id = '${a}'`,
  );
  await app.query(
    `alter table t alter id type ${to}; drop domain small; insert into t values ('${beyond}'); delete from t where id = '${b}'`,
  );
  expect(await take('t')).toEqual([`${a}: -1`, `${b}: -1`, `${c}: 1`, `${beyond}: 1`].sort());
  await app.query(`update t set value = 2 where id = '${beyond}'; update t set id = '${a}' where id = '${c}'`);
  expect((await app.query('select from ingestion.unlisted_changes')).rowCount).toBe(0);
  expect(await take('t')).toEqual([`${a}: 1`, `${c}: -1`, `${beyond}: 0`].sort());
});

test('a waiting key that the new type rejects does not hold back the others', async () => {
  const { app, attach, take } = await createApplication(
    `create table t (id text primary key); insert into t values ('junk'), ('1'), ('2')`,
  );
  await attach('t');
  await app.query(`delete from t where id <> '2'; alter table t alter id type int using id::int; truncate t`);
  expect(await take('t')).toEqual(['1: -1', '2: -1']);
});

test('writes succeed after the primary key is replaced, and the source says what to do', async () => {
  const { app, attach, take } = await createApplication('create table t (id int primary key, a int, b int)');
  await attach('t');
  await app.query('alter table t drop constraint t_pkey, add primary key (a); insert into t values (1, 1, 1)');
  await expect(take('t')).rejects.toThrow('detach the table and attach it again');
  await app.query(
    'alter table t drop id, drop constraint t_pkey, add primary key (a, b); update t set a = 2; delete from t',
  );
  await expect(take('t')).rejects.toThrow('detach the table and attach it again');
});

test('a unique key stands in for a primary key and stays the key, and writes succeed once it is gone', async () => {
  const { app, clerk, attach, take } = await createApplication(`
    create table t (id int not null, a text not null, b int not null, maybe int unique, unique (b, a));
    create unique index on t (id) where b > 0; create unique index on t ((id + 1)); create table u (id int unique)`);
  expect(await listTables(clerk)).toMatchObject([
    { name: 'public.t', key: ['b', 'a'], hasPrimaryKey: false, obstacle: undefined },
    { name: 'public.u', key: [], obstacle: { reason: expect.stringContaining('NOT NULL') as string } },
  ]);
  await attach('t');
  await app.query(`
    create unique index on t (id); alter table t drop constraint t_b_a_key, add primary key (a, b);
    insert into t values (1, 'x', 2); alter table t rename b to c; insert into t values (2, 'y', 3); alter table t rename c to b`);
  expect(await take('t')).toEqual(['2 x: 1', '3 y: 1']);

  await app.query(`
    alter table t drop constraint t_pkey, alter a drop not null; update t set a = null where id = 1; insert into t values (3, null, 4);
    insert into t select 4, string_agg(md5(n::text), ''), 5 from generate_series(1, 1000) n`);
  await expect(take('t')).rejects.toThrow(
    'attached with the key (b, a), which is now gone, not unique, or allows nulls',
  );
  await app.query(`delete from t where id in (1, 4); update t set a = 'z' where id = 3`);
  // The rewrite removes the deleted row, whose key an index would reject.
  await app.query('vacuum full t');
  await app.query('alter table t alter a set not null, add unique (a, b)');
  expect(await take('t')).toEqual(['2 x: -1', '4 z: 1']);
});

test('names stay text, also in the script for an administrator', async () => {
  const hostile = `$$ $_$ %s %1$I ' " \\ \n-- ; */ $&`;
  const [table, part, key, renamed] = ['t', 'p', 'k', 'r'].map((start) => pg.escapeIdentifier(start + hostile)) as [
    string,
    string,
    string,
    string,
  ];
  const { admin, app, clerk, take } = await createApplication(
    `create table ${table} (${key} int primary key) partition by list (${key}); create table ${part} partition of ${table} default`,
  );
  await admin.query(asScript([...(await planAttach(clerk, [table])), await planGrants(clerk, [table])]));
  expect(await planAttach(clerk, [table])).toEqual([]);
  expect(await warnOfSetup(clerk, [table])).not.toContainEqual(expect.stringContaining('triggers'));
  await app.query(`insert into ${table} values (1), (2); update ${table} set ${key} = 3 where ${key} = 2`);
  expect(await take(table)).toEqual(['1: 1', '2: 0', '3: 1']);
  await app.query(
    `alter table ${table} rename ${key} to ${renamed}; alter table ${table} rename to ${renamed}; truncate ${part}`,
  );
  expect(await take(renamed)).toEqual(['1: -1', '3: -1']);
  await admin.query(asScript(await planDetach(clerk, [renamed])));
  expect((await admin.query('select from pg_trigger')).rowCount).toBe(0);
});

test('the warning of triggers that miss changes has the statement that corrects them', async () => {
  const { admin, app, clerk, attach, take } = await createApplication(
    'create table t (id int primary key) partition by list (id); create table t_1 partition of t default',
  );
  await attach('t');
  const warnings = async () => (await warnOfSetup(clerk, ['t'])).filter((text) => /triggers/i.test(text));
  const follow = async (reason: string) => {
    const [warning = ''] = await warnings();
    expect(warning).toContain(reason);
    await app.query(warning.split(/run: /i)[1] ?? '');
    expect(await warnings()).toEqual([]);
  };
  await follow('session_replication_role = replica');
  await app.query('alter table t_1 disable trigger user');
  await follow('are disabled');
  await admin.query('set session_replication_role = replica; insert into t values (1)');
  expect(await take('t')).toEqual(['1: 1']);
});

test('a trigger that was dropped is added again, and waiting changes stay', async () => {
  const { app, attach, take } = await createApplication('create table t (id int primary key)');
  await attach('t');
  await app.query('insert into t values (1); drop trigger ingestion_insert on t');
  await attach('t');
  await app.query('insert into t values (2)');
  expect(await take('t')).toEqual(['1: 1', '2: 1']);
});

test('there are warnings of the encoding SQL_ASCII, and of publications that include our tables', async () => {
  const { admin, clerk } = await createApplication(
    'create table t (id int primary key)',
    `encoding 'SQL_ASCII' locale_provider libc locale 'C' template template0`,
  );
  expect(await warnOfSetup(clerk, [])).toContainEqual(expect.stringContaining('SQL_ASCII'));
  await admin.query(`
    create publication everything for all tables; create publication ours for tables in schema ingestion;
    create publication theirs for tables in schema public`);
  expect((await warnOfPublications(clerk)).map((text) => text.split(' ')[1])).toEqual(['everything', 'ours']);
});

test('ingestion.send refuses a kind that no message can have', async () => {
  const { clerk, attach } = await createApplication('select');
  await attach();
  const send = (kind: string | null) => clerk.query(`select ingestion.send($1, '{}')`, [kind]);
  for (const kind of ['', null, 'é'.repeat(128)])
    await expect(send(kind)).rejects.toThrow('the name of a kind of message');
  await send('k'.repeat(255));
});

test('a role named ingestion goes on creating its tables in schema public', async () => {
  const schemaOfNewTable = async ({ as }: Awaited<ReturnType<typeof createApplication>>) => {
    const role = await as('ingestion');
    await role.query('create table new_one ()');
    const { rows } = await role.query(`select schemaname from pg_tables where tablename = 'new_one'`);
    return rows[0] as unknown;
  };
  const byAdministrator = await createApplication('grant create on schema public to ingestion');
  await runPlan(byAdministrator.admin, await planAttach(byAdministrator.admin, []));
  expect(await warnOfSetup(byAdministrator.clerk, [])).toEqual([]);
  expect(await schemaOfNewTable(byAdministrator)).toEqual({ schemaname: 'public' });

  // Another user may not change the role.
  const byClerk = await createApplication('grant create on schema public to ingestion');
  await byClerk.attach();
  const [warning = ''] = await warnOfSetup(byClerk.clerk, []);
  await byClerk.admin.query(warning.split(/run: /i)[1] ?? '');
  expect(await schemaOfNewTable(byClerk)).toEqual({ schemaname: 'public' });
});

test('a renamed table keeps its namespace and its changes, even if a new table takes its name', async () => {
  const { app, clerk, attach, take } = await createApplication(
    'create table t (id int primary key); insert into t values (1), (2)',
  );
  await attach('t');
  const namespaces = async () =>
    Object.fromEntries(
      (
        await clerk.query<[string, string]>({
          text: 'select name, namespace from ingestion.attached_tables',
          rowMode: 'array',
        })
      ).rows,
    );
  const { 'public.t': namespace } = await namespaces();
  await app.query(`
    delete from t where id = 1; create schema archive; grant usage on schema archive to clerk; alter table t set schema archive;
    delete from archive.t; create table t (id int primary key); grant select, trigger on t to clerk`);
  await attach('t', 'archive.t');
  await app.query('insert into t values (3)');
  expect(await namespaces()).toEqual({
    'archive.t': namespace,
    'public.t': expect.not.stringMatching(namespace ?? '') as string,
  });
  expect(await warnOfWaitingChanges(clerk, ['archive.t'])).toEqual([
    expect.stringContaining(': 2, of which 2 are deletions'),
  ]);
  expect([await take('archive.t'), await take('t')]).toEqual([['1: -1', '2: -1'], ['3: 1']]);

  await app.query('alter table archive.t rename to u');
  await runPlan(clerk, await planDetach(clerk, ['archive.t']));
  await attach('archive.u');
  expect(await namespaces()).toMatchObject({ 'archive.u': namespace });
  await app.query('insert into t values (4); insert into archive.u values (5)');
  expect([await take('t'), await take('archive.u')]).toEqual([['4: 1'], ['5: 1']]);
});

test('both remedies for row-level security let the source read the table, and a new role leaves the policies in force', async () => {
  const { admin, app, as } = await createApplication(
    'create table t (id int primary key); insert into t values (1); alter table t enable row level security, force row level security',
  );
  const [table] = await listTables(app);
  const [, alter = '', create = ''] = /run: (.*?)\. .*: (.*)/.exec(table?.obstacle?.reason ?? '') ?? [];
  await admin.query(create.replace('PASSWORD', PASSWORD));
  const copier = await as('copier');
  expect(await listTables(copier)).toMatchObject([{ obstacle: undefined }]);
  expect([(await copier.query('table t')).rowCount, (await app.query('table t')).rowCount]).toEqual([1, 0]);
  await admin.query(alter);
  expect(await listTables(app)).toMatchObject([{ obstacle: undefined }]);
  await admin.query('alter role app nobypassrls');
});
