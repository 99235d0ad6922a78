import { defineKind, Type } from 'order-ingestion';
import { expect, test } from 'vitest';
import { FEWEST_COPIED } from '../../db/destination/sinks/copy-rows.ts';
import { inTransaction } from '../../db/pool.ts';
import { type Compared, describeColumns, findKeys } from '../../tables/capture/compare.ts';
import { openConsumers } from '../consumers.fixture.ts';
import { openCopies } from './copies.fixture.ts';

const ONLY_IN_SOURCE = `
  create view v as select 1; create schema s; create view s.v as select 1; create collation l from "C";
  create function f(int) returns int return 1; create operator !!! (function = f, rightarg = int);
  create text search configuration c (copy = simple); create text search dictionary d (template = simple)`;
const VALUES = Object.entries({
  ...{
    regclass: 'v',
    regtype: 'v',
    regproc: 'f',
    regprocedure: 'f(int)',
    regoper: '!!!',
    regoperator: '!!!(none,int)',
  },
  ...{
    regconfig: 'c',
    regdictionary: 'd',
    regcollation: 'l',
    regnamespace: 's',
    'regclass[]': '{s.v}',
    relation: 'v',
    pair: '(1,s.v)',
  },
});

test('a value that names a missing object fails only its own row', async () => {
  const { source, destination, catchUp, unfinished } = await openCopies(
    `
    create domain relation as regclass; create type pair as (n int, r regclass);
    create table t (id serial primary key, ${VALUES.map(([type], n) => `c${n} ${type}`).join()})`,
    { retries: true },
  );
  await source.query(`${ONLY_IN_SOURCE}; insert into t select from generate_series(1, ${FEWEST_COPIED})`);
  for (const [n, [, value]] of VALUES.entries()) await source.query(`insert into t (c${n}) values ($1)`, [value]);
  await catchUp();
  const error = expect.stringMatching(/a value is invalid: .*does not exist/) as string;
  expect(await unfinished()).toMatchObject(VALUES.map(() => ({ state: 'dead', error })));
  expect((await destination.query('table t')).rowCount).toBe(FEWEST_COPIED);
});

test('a row is stored if the object that it names appears before its retry', async () => {
  const { source, destination, catchUp, unfinished } = await openCopies(
    'create table t (id int primary key, c regclass)',
  );
  await source.query(`${ONLY_IN_SOURCE}; insert into t values (1, 'v'), (2, 's.v')`);
  await catchUp();
  await destination.query('create view v as select 1');
  await catchUp();
  expect((await destination.query('table t')).rows).toEqual([{ id: 1, c: 'v' }]);
  expect(await unfinished()).toHaveLength(1);
});

test('such a value in the result of a handler fails only its own message', async () => {
  const { query, start, publisher, untilStates } = await openConsumers();
  await query('create table public.grants (message_id uuid primary key, role regrole, words tsquery)');
  const data = Type.Object({ role: Type.String(), words: Type.String() });
  await start([
    defineKind({ name: 'grant', data, table: 'public.grants', columns: ['role', 'words'], handle: (row) => row }),
  ]);
  const valid = { role: 'pg_monitor', words: 'a & b' };
  await publisher.sendMany('grant', [
    { data: { ...valid, role: 'missing' } },
    { data: valid },
    { data: { ...valid, words: 'a b' } },
  ]);
  await untilStates({ stored: 1, dead: 2 });
  expect(await query('select role from public.grants')).toEqual([{ role: 'pg_monitor' }]);
});

test('a key that names a missing object can be looked up and deleted, and a missing table is still an error', async () => {
  const { source, pool, catchUp, unfinished } = await openCopies('create table t (id regclass primary key)');
  await source.query(`${ONLY_IN_SOURCE}; insert into t values ('s.v'), ('pg_class')`);
  await catchUp();
  const key = await describeColumns(pool, 'app.t');
  const side: Compared = { table: 'app.t', key, columns: [], transact: (work) => inTransaction(pool, work) };
  expect(await findKeys(side, [['s.v'], ['pg_class']])).toEqual([null, ['pg_class']]);
  await expect(findKeys({ ...side, table: 'app.gone' }, [['pg_class']])).rejects.toThrow('app.gone');
  await source.query('delete from t');
  await catchUp();
  expect(await unfinished()).toEqual([]);
});
