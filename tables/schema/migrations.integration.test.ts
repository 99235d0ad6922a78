import { expect, test } from 'vitest';
import { openCopies } from '../../consumer/tables/copies.fixture.ts';
import { copyOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { rowsOf, withClient } from '../../db/pool.ts';
import { planMigrations } from '../../plugins/preset/migrate.ts';
import { readDrift } from './drift.ts';
import { created, open } from './follow.fixture.ts';

test('a copy follows the migrations of its table, and only publishes all rows again if they have changed', async () => {
  const copy =
    await open(`create type mood as enum ('sad'); create table t (id int primary key, mood mood, n numeric(3, 1));
                           insert into t values (1, 'sad', 1.5), (2, 'sad', 2.5)`);
  await copy.startConsumer(created('t'));
  await copy.startSource(created('t'));
  await copy.isCopied();
  const snapshots = 'select walk, walk_requested, last_walk from ingestion.attached_tables';
  const before = await eventually(async () => {
    const found = await rowsOf(copy.source, snapshots);
    expect(found).toMatchObject([{ walk: null, walk_requested: false }]);
    return found;
  });
  await copy.source.query(`alter table t add note text; update t set note = 'new' where id = 2`);
  await copy.isCopied();
  expect(await rowsOf(copy.source, snapshots)).toEqual(before);

  for (const migration of [
    `alter table t add plan text default 'free'`,
    'alter table t add luck float8 default random()',
    'alter table t alter n type numeric(9, 4) using n / 4, drop plan',
    `alter table t add plan text; alter type mood rename value 'sad' to 'blue'`,
    'alter table t rename id to t_id; alter table t rename note to remark; delete from t where t_id = 1',
  ]) {
    await copy.source.query(migration);
    await copy.isCopied();
  }

  await copy.stop();
  await copy.source.query('alter table t rename to u');
  await copy.startConsumer(created('u'));
  await copy.startSource(created('u'));
  await copy.isCopied('u');
});

test('with MIGRATE=off, a column that the source adds and drops again no longer blocks its table', async () => {
  const copy = await open(`create table t (id int primary key, v text); insert into t values (1, 'a'), (2, 'b')`);
  const tables = created('t');
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  await copy.isCopied();
  await copy.stop();
  const consumer = await copy.startConsumer(tables, { MIGRATE: 'off' });
  await copy.startSource(tables);
  await copy.source.query(
    `alter table t add extra int default 1; insert into t values (3, 'c'); delete from t where id = 2`,
  );
  await eventually(async () => {
    expect(consumer.notReady()).toContain('MIGRATE is off');
    expect(await rowsOf(copy.destination, `select from ingestion.messages where state = 'waiting'`)).toHaveLength(3);
  });

  await copy.source.query(`alter table t drop extra; update t set v = 'new' where id = 1`);
  await copy.isCopied();
  await copy.isBalanced(tables, 2);
  await eventually(() => expect(consumer.notReady()).toBeUndefined());
  const planned = await planMigrations({ ...copy, kinds: copy.configOf(tables).kinds });
  expect(planned.flatMap(({ steps }) => steps)).toEqual([]);
});

test('without create, drift names what the copy lacks, and statements that add it', async () => {
  const copy = await open(`create type mood as enum ('sad', 'glad');
                           create table t (id bigint primary key, mood mood, note text, secret text, extra text)`);
  await copy.destination.query(`create type mood as enum ('sad'); create table t (id int primary key, mood mood)`);
  const tables = { t: { kind: copyOf({ columns: ['mood', 'note'], except: ['secret'] }), deletes: 'keep' as const } };
  await copy.startConsumer(tables);
  await copy.startSource(tables);
  const drift = () => withClient(copy.destination, (client) => readDrift(client, copy.configOf(tables).kinds));
  await eventually(async () => expect(await drift()).toHaveLength(2));
  const [ofTable, ofList] = await drift();
  expect(ofTable).toMatchObject({ source: 'app', table: 'public.t', isStopped: true });
  expect(ofTable?.reason).toMatch(/id has type integer, .*mood lacks 'glad', .*note is missing/);
  expect(ofList?.reason).toContain('not copied: extra.');
  await copy.destination.query(ofTable?.reason.split('or run: ')[1] ?? '');
  expect(await drift()).toEqual([ofList]);
  await copy.destination.query('drop table t; drop type mood');
  await copy.destination.query((await drift())[0]?.reason.split('or run: ')[1] ?? '');
  expect(await drift()).toEqual([ofList]);
});

test('messages with the previous name of a key still change their rows', async () => {
  const copies = await openCopies('create table t (shop int, id int, v text, primary key (shop, id))', {
    options: { create: true },
  });
  await copies.source.query(`insert into t values (1, 1, 'a'), (1, 2, 'b')`);
  await copies.catchUp();
  await copies.destination.query('alter table t rename id to t_id');
  await copies.source.query(`delete from t where id = 1; update t set v = 'c'; insert into t values (1, 3, 'd')`);
  await copies.catchUp();
  await copies.destination.query('alter table t rename t_id to id');
  expect(await copies.inDestination()).toEqual(await copies.inSource());
});
