import Type from 'typebox';
import { expect, test } from 'vitest';
import { copyOf, defineKind } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { rowsOf } from '../../db/pool.ts';
import { created, open } from './follow.fixture.ts';

/** The values of `a` are those of `id` in other rows, so a message with the wrong key would do harm. */
const TABLE =
  'create table t (id int primary key, a int, v int); insert into t values (1, 2, 0), (2, 3, 0), (3, 1, 0);';
const rekey = (key: string) => `alter table t drop constraint t_pkey, add primary key (${key});`;
const CHANGE = 'update t set v = v + 1';

async function start(tables: ReturnType<typeof created>, create = TABLE, attached = ['t']) {
  const copy = await open(create, attached);
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  for (const table of attached) await copy.isCopied(table);
  return copy;
}

test.for(['t', 'public.*'])(
  'a copy of %s is rebuilt for each new key, and keeps its grants and views',
  async (name) => {
    const copy = await start(created(name));
    await copy.destination.query('grant select on t to public; create view report as select v from t');
    const migrations = [
      rekey('a'),
      rekey('id, a'),
      rekey('id'),
      'alter table t alter id type uuid using gen_random_uuid();',
      'alter table t drop id, add id uuid primary key default gen_random_uuid();',
      `drop table t; ${TABLE}`,
      `create table u as select 'k' || id as code, v from t; alter table u add primary key (code);
     create schema archive; alter table t set schema archive; alter table u rename to t;`,
    ];
    const listKept = () =>
      rowsOf<{ name: string }>(
        copy.destination,
        `select tablename as name from pg_tables where tablename ~ '^t_old_' and rowsecurity order by 1`,
      );
    for (const [n, migration] of migrations.entries()) {
      await copy.source.query(migration + CHANGE);
      await eventually(async () => expect(await listKept(), migration + copy.errors.join()).toHaveLength(n + 1));
      await copy.isCopied();
    }
    await copy.source.query(`delete from t where code = 'k1'`);
    await copy.isBalanced(created(name), 2);
    expect(
      await rowsOf(copy.destination, `select v, has_table_privilege('public', 't', 'select') as open from report`),
    ).toEqual(Array(2).fill({ v: 2, open: true }));
    expect(await rowsOf(copy.destination, `select a from ${(await listKept())[0]?.name ?? ''} order by id`)).toEqual([
      { a: 2 },
      { a: 3 },
      { a: 1 },
    ]);
  },
);

test.for([
  ['exact entries', { ...created('t'), ...created('u') }],
  ['a pattern', created('public.*')],
  ['both', { ...created('t'), ...created('public.*') }],
] as const)('tables with different keys can swap their names under %s', async ([, tables]) => {
  const copy = await start(tables, `${TABLE} create table u (code text primary key); insert into u values ('a')`, [
    't',
    'u',
  ]);
  await copy.source.query('alter table t rename to x; alter table u rename to t; alter table x rename to u');
  await copy.isCopied('t');
  await copy.isCopied('u');
  await copy.isBalanced(tables, 4);
});

test.for([
  ['pair', `('(1)'), ('(2)')`, 'select', 'alter type pair add attribute b int'],
  ['numeric(4, 2)', '(1), (2)', 'alter table t alter id type int', 'alter table t alter id type text'],
] as const)(
  'a deletion is not lost if converting the copy would change its key of type %s',
  async ([type, keys, first, second]) => {
    const copy = await start(
      created('t'),
      `create type pair as (a int); create table t (id ${type} primary key, v serial); insert into t values ${keys}`,
    );
    await copy.source.query(`${first}; update t set v = v + 10`);
    await eventually(async () => expect(await rowsOf(copy.destination, 'select from t where v > 10')).toHaveLength(2));
    await copy.source.query(`delete from t where v = 11; ${second}`);
    await copy.isCopied();
  },
);

test('dead and waiting messages of a key that was replaced while nothing ran leave the books', async () => {
  const tables = created('t');
  const copy = await start(tables);
  const hasStates = (...states: string[]) =>
    eventually(async () =>
      expect(await rowsOf(copy.destination, 'select state from ingestion.messages order by 1')).toEqual(
        states.map((state) => ({ state })),
      ),
    );
  await copy.destination.query('alter table t add check (v >= 0); create view report as select v from t');
  await copy.source.query('update t set v = -1 where id = 1');
  await hasStates('dead', 'stored', 'stored');
  await copy.source.query(
    'alter table t alter v type bigint; delete from t where id = 2; insert into t values (4, 4, 4)',
  );
  await hasStates('dead', 'stored', 'waiting', 'waiting');
  await copy.stop();
  await copy.source.query(`${rekey('a')} alter table t alter v type int; delete from t where id = 4; ${CHANGE}`);
  await copy.startSource(tables);
  await copy.startConsumer(tables);
  await copy.isBalanced(tables, 2);
  await copy.isCopied();
});

test('the advice works for handlers and for copies without create', async () => {
  const seen: unknown[] = [];
  const kind = defineKind({ name: 'seen', data: Type.Object({}), handle: (data) => void seen.push(data) });
  const tables = {
    t: [
      { kind: copyOf(), deletes: 'keep' as const },
      { kind: copyOf({ create: true, name: 'made', table: 'made' }), deletes: 'keep' as const },
      { kind },
    ],
  };
  const copy = await open(TABLE);
  await copy.destination.query(TABLE);
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  for (const migration of [rekey('a'), 'alter table t alter a type uuid using gen_random_uuid()']) {
    await copy.isBalanced(tables, 9);
    await copy.source.query(migration);
    const advice = await copy.adviceAfter('empty public.t in the destination and give it that key');
    await copy.destination.query(`truncate t; ${migration}`);
    await copy.runCommands(advice, tables);
  }
  await copy.isBalanced(tables, 9);
  expect(seen).toHaveLength(9);
});

test.for<NonNullable<Parameters<typeof copyOf>[0]>>([{ columns: ['v'] }, { map: (row) => ({ ...row, a: '0' }) }])(
  'a column that %o hides does not become the key',
  async (options) => {
    const tables = { t: { kind: copyOf({ create: true, ...options }), deletes: 'keep' as const } };
    const copy = await open(TABLE);
    await copy.startConsumer(tables);
    await copy.startSource(tables);
    await copy.isBalanced(tables, 3);
    await copy.source.query(rekey('a'));
    await copy.adviceAfter('has become part of the key');
    expect(await rowsOf(copy.destination, `select from ingestion.messages where row_key ~ '"a"'`)).toEqual([]);
  },
);

test('the advice works with MIGRATE=off, for a restored source, for a foreign key, and for a dropped copy', async () => {
  const tables = created('t');
  const copy = await start(tables);
  await copy.stop();
  await copy.source.query(rekey('a') + CHANGE);
  await copy.startConsumer(tables, { MIGRATE: 'off' });
  await copy.startSource(tables, { MIGRATE: 'off' });
  await copy.runCommands(await copy.adviceAfter('As its owner, run: '), tables);
  await copy.destination.query(await copy.adviceAfter('order-ingestion migrate, or: '));
  await copy.isBalanced(tables, 3);

  await copy.stop();
  await copy.destination.query('create table notes (a int references t)');
  await copy.source.query(
    `update ingestion.attached_tables set key_since = null, namespace = former_namespaces[1]; ${CHANGE}`,
  );
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  await copy.source.query(await copy.adviceAfter('run in the source database: '));
  await copy.destination.query(`drop table notes; ${await copy.adviceAfter('create it again after: ')}`);
  await copy.isBalanced(tables, 3);

  await copy.destination.query('drop table t');
  await copy.source.query('alter table t add w int');
  await copy.runCommands(await copy.adviceAfter('was dropped. Restore it, or '), tables);
  await copy.isCopied();
});
