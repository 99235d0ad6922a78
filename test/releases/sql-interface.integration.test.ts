// Applications and KEDA call some of our SQL functions, and keep doing so during an upgrade.
import { expect, onTestFinished, test } from 'vitest';
import { CLIENTS, DATA_READER, type Needs, OUTBOX_SENDER } from '../../db/schema/roles.ts';
import { createAttached } from '../../tables/read/attached.fixture.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { releases } from './released-files.ts';
import { readDump } from './restore.ts';
import { findBreaks, readInterface } from './sql-interface.ts';

/** Runs the scripts in a new database, and returns its interface after each. */
async function interfacesAfter(...scripts: string[]) {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  const found = [];
  for (const script of scripts) found.push(await queryOnce(url, script).then(() => readInterface(url)));
  return found;
}

async function readDestination() {
  const { url, drop } = await createDestination();
  return readInterface(url).finally(drop);
}

async function readSource() {
  const { url, attach } = await createAttached('create table invoices (id integer primary key)', {});
  await attach('invoices');
  return readInterface(url);
}

const namesIn = (roles: readonly Needs[]) =>
  roles.flatMap(({ tables, functions }) => [...Object.keys(tables), ...functions]).map((name) => `ingestion.${name}`);

const lastRelease = releases.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })).at(-1) ?? '';

test.each([
  { database: 'destination', dump: 'endput', roles: [...Object.values(CLIENTS), DATA_READER], read: readDestination },
  { database: 'source', dump: 'billing', roles: [OUTBOX_SENDER], read: readSource },
])('the functions and views that applications use in a $database work as in the last release', async (row) => {
  const [released = []] = await interfacesAfter(readDump(lastRelease).sql(row.dump));
  const used = released.filter(({ name }) => namesIn(row.roles).includes(name));
  expect(used).not.toHaveLength(0);
  expect(findBreaks(used, await row.read())).toEqual([]);
});

const scriptOf = ({
  inputs = 'a int, b text default null',
  result = 'table (x int, y text)',
  view = '1 as x, 2 as y',
}) => `
  drop schema if exists ingestion cascade; create schema ingestion;
  create function ingestion.f(${inputs}) returns ${result} language plpgsql as 'begin end';
  create view ingestion.v as select ${view};`;
const F = 'ingestion.f(integer, text)';

test('only additions pass the comparison', async () => {
  const overload = `create function ingestion.f(a int, b text, c int default 0) returns void language sql as ''`;
  const cases: [script: string, ...breaks: string[]][] = [
    [scriptOf({ inputs: 'a int default 0, b text default null, c int default 0' })],
    [scriptOf({ result: 'table (x int, y text, z int)', view: '1 as x, 2 as y, 3 as z' })],
    ['drop function ingestion.f; drop view ingestion.v', `${F} is gone`, 'ingestion.v is gone'],
    [scriptOf({ inputs: 'a bigint, b text default null' }), `${F} takes other arguments`],
    [scriptOf({ inputs: 'a int, b text, c int' }), `${F} takes other arguments`],
    [scriptOf({ inputs: 'c int, b text default null' }), `${F} has lost the argument a integer`],
    [scriptOf({ inputs: `a int, b text default ''` }), `${F} has lost the default of b text`],
    [scriptOf({}) + overload, `${F} is ambiguous`],
    [scriptOf({ result: 'table (x int, y int)' }), `${F} has lost the column y text`],
    [scriptOf({ result: 'table (x int)' }), `${F} no longer returns setof record`, `${F} has lost the column y text`],
    [scriptOf({ view: '1 as x' }), 'ingestion.v has lost the column y integer'],
    [scriptOf({ view: '2 as y, 1 as x' }), 'ingestion.v has its columns in other positions'],
  ];
  const [released = [], ...changed] = await interfacesAfter(scriptOf({}), ...cases.map(([script]) => script));
  expect(changed.map((current) => findBreaks(released, current))).toEqual(cases.map(([, ...breaks]) => breaks));
});
