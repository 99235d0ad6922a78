import pg from 'pg';
import { afterAll, expect, test } from 'vitest';
import { defineConfig } from '../plugins/preset/config.ts';
import { copyOf, type SourceTable } from '../messages/source-table.ts';
import { createDatabase, createEndput, queryOnce } from '../test/harness/databases.ts';
import { checkCopies, rounds } from './copies.ts';
import { createReport, type Finding } from './finding.ts';

const [source, destination] = [await createDatabase(), await createEndput()];
const client = new pg.Client(destination.url);
await client.connect();
afterAll(async () => {
  await client.end();
  await Promise.all([source.drop(), destination.drop()]);
});

const kept = (...columns: string[]): SourceTable => ({ kind: copyOf({ columns }), deletes: 'keep' });
const followed = (...columns: string[]): SourceTable => ({ ...kept(...columns), deletes: 'follow' });

/** Changes the destination, and resolves with the warnings about these tables. */
async function warningsOf(statements: string, tables: Record<string, SourceTable>): Promise<string[]> {
  await client.query(statements);
  const findings: Finding[] = [];
  const config = defineConfig({ sources: { app: { url: source.url, tables } } });
  await checkCopies(createReport('destination database', findings), client, config);
  return findings.flatMap(({ status, message }) => (status === 'ok' ? [] : message));
}

test('two copies into one table are reported once, however they spell its name', async () => {
  const tables = {
    'north.users': { kind: copyOf({ columns: [], table: 'users' }), deletes: 'keep' as const },
    'south.users': { kind: copyOf({ columns: [], table: 'public."users"' }), deletes: 'keep' as const },
  };
  expect(await warningsOf('create table users (id int primary key)', tables)).toEqual([
    expect.stringContaining('north.users of source app and south.users of source app are copied to the same table'),
  ]);
});

test('a column that except names is reported until the suggested statement has dropped it', async () => {
  const tables = { staff: { kind: copyOf({ except: ['Phone', 'never_copied'] }), deletes: 'keep' as const } };
  const warnings = await warningsOf('create table staff (id int primary key, name text, "Phone" text)', tables);
  expect(warnings).toEqual([expect.stringContaining('table public.staff has column Phone, which except leaves out')]);
  expect(await warningsOf(warnings.join().replace(/.*run: /, ''), tables)).toEqual([]);
});

test('a column that except names is also reported for a table that a pattern has matched', async () => {
  const statements = `create table crew (id int primary key, pin text);
    insert into ingestion.descriptions (id, source, table_name, kind, description, sent_at) values ('1', 'app', 'public.crew', 'crew', '{}', now())`;
  expect(await warningsOf(statements, { 'public.*': { kind: copyOf({ except: ['pin'] }), deletes: 'keep' } })).toEqual([
    expect.stringContaining('table public.crew has column pin, which except leaves out'),
  ]);
});

test('a unique constraint is reported if deleted rows are kept', async () => {
  const schema = `create table a (id int primary key, email text, unique (id, email)); create unique index lower_email on a (lower(email));
                  create table b (id int primary key, email text unique)`;
  expect(await warningsOf(schema, { missing: kept(), a: kept('email'), b: followed('email') })).toEqual([
    expect.stringContaining('unique constraint lower_email becomes a dead letter'),
  ]);
});

test('a foreign key to a followed table is reported unless its own table is followed', async () => {
  const children = ['good', 'keeps', 'other'].map(
    (name) => `create table ${name} (id int primary key references parents on delete cascade)`,
  );
  const tables = { parents: followed(), good: followed(), keeps: kept() };
  expect(await warningsOf(`create table parents (id int primary key); ${children.join(';')}`, tables)).toEqual([
    expect.stringMatching(/keeps_id_fkey.*keeps deleted rows/),
    expect.stringMatching(/other_id_fkey.*not a copy.*deletes its rows/),
  ]);
});

test('a trigger is reported if it sets a copied column or writes to a copied table', async () => {
  const trigger = (name: string, when: string, body: string) => `
    create function ${name}() returns trigger language plpgsql as 'begin ${body}; return new; end';
    create trigger ${name} ${when} update on films for each row execute function ${name}();`;
  const schema = `
    create table films (id int primary key, changed timestamptz, own int); create table counts (id int primary key, n int);
    ${trigger('touch', 'before', 'NEW.changed = now()')} ${trigger('tally', 'after', 'update public.counts set n = n + 1')}
    ${trigger('harmless', 'before', 'if new.changed = old.changed then new.own := 1; end if')}`;
  expect(await warningsOf(schema, { films: kept('changed'), counts: kept('n') })).toEqual([
    expect.stringContaining('trigger tally of table films seems to change the copied table public.counts'),
    expect.stringContaining('trigger touch of table films seems to change the copied column changed'),
  ]);
});

test('a column that rounds the values of the source is reported, also behind a domain', async () => {
  await queryOnce(source.url, 'create table prices (id int primary key, net numeric(9, 4), gross numeric(9, 2))');
  const schema =
    'create domain cents as numeric(12, 2); create table prices (id bigint primary key, net cents, gross cents)';
  expect(await warningsOf(schema, { prices: kept('net', 'gross') })).toEqual([
    expect.stringContaining('column net of table public.prices has type numeric(12,2), which rounds'),
  ]);
});

test.each([
  ['double precision', 'real', true],
  ['bigint', 'double precision', true],
  ['integer', 'double precision', false],
  ['numeric[]', 'numeric(9,2)[]', true],
  ['bigint', 'numeric(20,0)', false],
  ['timestamp with time zone', 'timestamp(0) with time zone', true],
  ['timestamp(3) without time zone', 'timestamp with time zone', false],
  ['timestamp without time zone', 'date', true],
  ['date', 'timestamp(0) without time zone', false],
  ['text', 'character varying(5)', false],
])('whether %s is rounded by %s: %s', (from, to, expected) => {
  expect(rounds(from, to)).toBe(expected);
});

test('a sequence is reported until the suggested statement has advanced it', async () => {
  const [warning = ''] = await warningsOf('create table "Tags" (id serial primary key, own serial)', {
    '"Tags"': kept(),
  });
  expect(warning).toContain('do not advance the sequences "Tags_id_seq". ');
  const setval = warning.slice(warning.indexOf('select setval'));
  expect(await warningsOf(`insert into "Tags" values (7); ${setval}`, { '"Tags"': kept() })).toEqual([]);
  expect(await warningsOf('insert into "Tags" values (8)', { '"Tags"': kept() })).toHaveLength(1);
});
