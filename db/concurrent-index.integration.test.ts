import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase, queryOnce } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { recordingLogger } from '../test/harness/recording-logger.ts';
import { runSteps, type Store } from './migrate.ts';
import { findOwnSteps } from './own-schema.ts';

const logger = pino({ level: 'silent' });
const INDEX = '-- Finds items.\ncreate unique index concurrently if not exists "By n"\n  on items (n);\n';

/** Creates a store whose first migration creates table `own.items`. `released` are the migrations that a release before 1.1.0 has run. */
async function createStore(released: string[] = []) {
  const { url, drop } = await createDatabase();
  const folder = await mkdtemp(join(tmpdir(), 'migrations-'));
  onTestFinished(async () => {
    await Promise.all([drop(), rm(folder, { recursive: true })]);
  });
  const add = (name: string, sql: string) => writeFile(join(folder, `${name}.sql`), sql);
  await add('1_items', 'create table items (n integer)');
  const store: Store = {
    schemaFile: join(folder, '1_items.sql'),
    findSteps: async (client) => {
      const steps = await findOwnSteps(client, {
        schema: 'own',
        schemaFile: store.schemaFile,
        folder,
        first: '1_items',
        inPublic: { run: new Set(released), tables: ['items'] },
      });
      return steps.length > 0 ? [steps] : [];
    },
  };
  const query = (text: string) => queryOnce(url, text);
  const sessions = 'pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()';
  return {
    add,
    query,
    migrate: (options = {}) => runSteps(url, store, { logger, ...options }),
    indexes: () => query(`select indisvalid as valid from pg_index where indrelid = 'own.items'::regclass`),
    untilSessions: (condition: string, count = 1) =>
      eventually(async () => expect(await query(`select from ${sessions} and ${condition}`)).toHaveLength(count)),
    terminate: (condition: string) => query(`select pg_terminate_backend(pid) from ${sessions} and ${condition}`),
    connect: async () => {
      const client = new pg.Client({ connectionString: url });
      await client.connect();
      onTestFinished(() => client.end());
      return client;
    },
  };
}

/** Returns a store that lacks the index, and a `writer` whose open transaction keeps a build from finishing. */
async function createBusyStore() {
  const store = await createStore();
  await store.migrate();
  await store.add('2_index', INDEX);
  const writer = await store.connect();
  await writer.query('begin; insert into own.items values (1)');
  return { ...store, writer };
}

const BUILDING = `query like '%index concurrently%' and wait_event_type = 'Lock'`;

test('reads and writes continue during a build, and processes that start together run it once', async () => {
  const { migrate, query, writer, untilSessions, indexes } = await createBusyStore();
  const runs = Promise.all([migrate(), migrate(), migrate()]);
  await untilSessions(BUILDING);
  await untilSessions(`query like '%ingestion.migrate%'`, 2);
  await query('insert into own.items values (2); update own.items set n = 3');
  expect(await query('table own.items')).toEqual([{ n: 3 }]);
  expect(await indexes()).toEqual([{ valid: false }]);
  await writer.query('commit');
  expect((await runs).flat()).toEqual(['migration 2_index']);
  expect(await indexes()).toEqual([{ valid: true }]);
});

test('the invalid index of an interrupted build is replaced', async () => {
  const { migrate, writer, untilSessions, terminate, indexes } = await createBusyStore();
  const failure = migrate().catch((error: unknown) => error);
  await untilSessions(BUILDING);
  await terminate(BUILDING);
  expect(await failure).toMatchObject({ code: 'MIGRATION_FAILED' });
  await writer.query('commit');
  expect(await indexes()).toEqual([{ valid: false }]);
  expect(await migrate()).toEqual(['migration 2_index']);
  expect(await indexes()).toEqual([{ valid: true }]);
});

test('an index that was built but not recorded is kept', async () => {
  const { add, migrate, query } = await createStore();
  await add('2_index', INDEX);
  await migrate();
  const readId = () => query(`select 'own."By n"'::regclass::oid`);
  const id = await readId();
  await query(`delete from own.migrations where name = '2_index'`);
  expect(await migrate()).toEqual(['migration 2_index']);
  expect(await readId()).toEqual(id);
});

test('a failed build leaves no index, and tables that were moved before it have their views', async () => {
  const { add, migrate, query, indexes } = await createStore(['1_items']);
  await query('create table public.items (n integer); insert into public.items values (1), (1)');
  await add('2_index', INDEX);
  await expect(migrate()).rejects.toThrow('migration 2_index failed: could not create unique index');
  expect(await indexes()).toEqual([]);
  await query('delete from public.items');
  expect(await migrate()).toEqual(['migration 2_index']);
});

test('a build has no timeouts, and the migrations after it have them again', async () => {
  const { add, migrate, query } = await createStore();
  await add(
    '2_timeouts',
    `set statement_timeout to '1h'; insert into items values (1);
     create function expect_timeouts(n integer, expected text) returns integer immutable language plpgsql as $$ begin
       assert current_setting('lock_timeout') || ' ' || current_setting('statement_timeout') = expected;
       return n;
     end $$`,
  );
  await add('3_index', `create index concurrently if not exists checked on own.items (expect_timeouts(n, '0 0'))`);
  await add('4_after', `select expect_timeouts(1, '30s 1h')`);
  await migrate();
  expect(await query('table own.migrations')).toHaveLength(4);
});

test('a build that cannot be repeated, or that shares its file, is refused with the form to use', async () => {
  const { add, migrate } = await createStore();
  for (const sql of ['create index concurrently on items (n)', `${INDEX} select 1`, `select 1; ${INDEX}`]) {
    await add('2_index', sql);
    await expect(migrate()).rejects.toThrow('its only statement is "create index concurrently if not exists');
  }
});

test('a new schema takes one line in the log, even across an index build, and an upgrade a line for each migration', async () => {
  const { add, migrate } = await createStore();
  const recording = recordingLogger();
  const logged = () => recording.lines.splice(0).map(({ msg }) => msg);
  await Promise.all([add('2_index', INDEX), add('3_more', 'select')]);
  const steps = await migrate({ logger: recording.logger });
  expect(steps).toEqual(['schema own', 'migration 1_items', 'migration 2_index', 'migration 3_more']);
  expect(logged()).toEqual(['creating the tables in schema own']);
  await Promise.all([add('4_more', 'select'), add('5_more', 'select')]);
  await migrate({ logger: recording.logger });
  expect(logged()).toEqual(['migration 4_more', 'migration 5_more']);
});
