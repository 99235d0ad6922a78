import { expect, test } from 'vitest';
import { openCopies } from '../../consumer/tables/copies.fixture.ts';
import { copyOf, republish, verify } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { rowsOf } from '../../db/pool.ts';
import { created, open } from './follow.fixture.ts';

test('keys, filters and foreign keys work with operators outside the search path', async () => {
  const schema = `
    create schema "Ext"; create extension ltree schema "Ext"; create extension hstore schema "Ext"; create schema other; create extension citext schema other;
    create table t (n int, path "Ext".ltree, name other.citext, tags "Ext".hstore, primary key (name, path));
    create table tree (path "Ext".ltree primary key, parent "Ext".ltree references tree on delete cascade);`;
  const copy = await open(
    `${schema} insert into t select n, ('p' || n)::"Ext".ltree, (array['a', 'B', 'c', 'D'])[n % 4 + 1], 'a=>1' from generate_series(1, 400) n;
     insert into tree select ('p' || n)::"Ext".ltree, ('p' || least(n + 1, 150))::"Ext".ltree from generate_series(1, 150) n`,
    ['t', 'tree'],
  );
  await copy.destination.query(`${schema} drop table t`);
  const tables = { ...created('t'), tree: { kind: copyOf({ where: `path <> 'x'` }), deletes: 'follow' as const } };
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  await copy.isBalanced(tables, 550);
  await copy.source
    .query(`update t set tags = 'b=>2' where n < 200; update t set path = 'moved' where n = 1; delete from t where n > 396;
                           delete from tree where path::text = 'p6'`);
  await copy.isCopied();
  await copy.isBalanced(tables, 540);

  await copy.destination.query(`update t set tags = null where name::text in ('a', 'B')`);
  await republish(copy.env, copy.configOf(tables), { table: 't', from: ['A'], to: ['b'], rerun: true });
  await copy.isCopied();
  await copy.destination.query(`delete from t where n = 7; insert into t values (0, 'surplus', 'e')`);
  await verify(copy.env, copy.configOf(tables), { repair: true });
  await copy.isCopied();
});

test('a changed type causes no dead letter, and a row that was refused is retried once its table has followed', async () => {
  const copy = await open(
    `create type pair as (a int, b int); create table t (id int primary key, p pair, v varchar(3)); insert into t values (1, (1, 2), 'abc')`,
  );
  const tables = {
    t: { kind: copyOf({ create: true, map: (row) => ({ ...row, v: `${row.v ?? ''}!` }) }), deletes: 'keep' as const },
  };
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  await eventually(async () =>
    expect(await rowsOf(copy.destination, 'select state from ingestion.messages')).toEqual([{ state: 'dead' }]),
  );
  await copy.source.query('alter table t alter v type varchar(4)');
  await copy.isBalanced(tables, 1);
  await copy.source.query('alter type pair drop attribute a; insert into t values (2, row(3))');
  await copy.isBalanced(tables, 2);
  expect(await rowsOf(copy.destination, `select cycle from ingestion.messages where row_key = '{"id":"2"}'`)).toEqual([
    { cycle: 0 },
  ]);
});

test('a key can take the name of a dropped column, whose values stay', async () => {
  const copy = await open('create table t (id int primary key, code int); insert into t values (1, 7)');
  await copy.startConsumer(created('t'));
  await copy.startSource(created('t'));
  await copy.isCopied();
  await copy.source.query('alter table t drop code; alter table t rename id to code; insert into t values (2)');
  await copy.isBalanced(created('t'), 2);
  expect(await rowsOf(copy.destination, 'select * from t where code = 1')).toEqual([{ code: 1, code_old: 7 }]);

  const late = await openCopies('create table t (id int primary key, code int)', { options: { create: true } });
  await late.destination.query('alter table t drop code; alter table t rename id to code');
  await late.source.query('insert into t values (1, 7)');
  await late.catchUp();
  expect(await rowsOf(late.destination, 'table t')).toEqual([{ code: 1 }]);
});

test('only tables that create has made get row-level security, which never hides a deletion', async () => {
  const table = (name: string) => `create table ${name} (id int primary key); insert into ${name} values (1);`;
  const secure = (name: string) => `alter table ${name} enable row level security; insert into ${name} values (2);`;
  const copy = await open(['t', 'later', 'plain', 'own'].map(table).join('') + secure('t'));
  const tables = created('public.*');
  await copy.destination.query(table('own'));
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  await copy.isBalanced(tables, 5);
  await copy.source.query(secure('later') + secure('own'));
  await copy.isBalanced(tables, 7);
  expect(await rowsOf(copy.destination, 'select tablename from pg_tables where rowsecurity order by 1')).toEqual([
    { tablename: 'later' },
    { tablename: 't' },
  ]);

  await copy.destination.query('alter table t force row level security');
  await copy.source.query('delete from t where id = 1');
  const advice = await copy.adviceAfter('as an administrator, run: ');
  expect(JSON.stringify(await verify(copy.env, copy.configOf(tables), { tables: ['t'] }))).toContain(advice);
  await copy.destination.query(advice);
  await copy.isCopied();
});
