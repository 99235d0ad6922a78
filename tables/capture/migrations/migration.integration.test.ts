import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { hasRow, rowsOf, withClient } from '../../../db/pool.ts';
import { createDatabase } from '../../../test/harness/databases.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { readDump } from '../../../test/releases/restore.ts';
import { openTables } from '../../read/tables.ts';
import { planAttach } from '../attach.ts';
import { planDetach } from '../detach.ts';
import { createSourcePool } from '../pool.ts';
import { runPlan } from '../steps.ts';
import { migrateAtStart } from './at-start.ts';
import { adviseMigration } from './old-form.ts';
import { planMigration } from './plan.ts';

const logger = pino({ level: 'silent' });
const ADVICE = /As role \w+, run: order-ingestion attach DATABASE_URL/;
/** The changes of `invoices` that wait in each dump. */
const WAITING = ['2: 0', '3: -1', '5: 1'];

async function createSource(sql: string) {
  const database = await createDatabase();
  const pool = createSourcePool(database.url, { name: 'test', logger });
  onTestFinished(() => pool.end().then(database.drop));
  await pool.query(sql);
  const column = async (text: string) => (await rowsOf<{ value: string }>(pool, text)).map(({ value }) => value);
  return {
    pool,
    column,
    start: (migrates = true) => migrateAtStart({ pool, migrates, logger }),
    plan: (...names: string[]) => withClient(pool, (client) => planAttach(client, names)),
    attach: (...names: string[]) =>
      withClient(pool, async (client) => runPlan(client, await planAttach(client, names))),
    detach: (...names: string[]) =>
      withClient(pool, async (client) => runPlan(client, await planDetach(client, names))),
    entries: () =>
      column(`select k1 || ': ' || sum(rows) as value from ingestion.changes_public_invoices group by k1 order by k1`),
  };
}

const restore = (release: string, change = '') => createSource(`${readDump(release).sql('billing')}; ${change}`);

const STRUCTURE = `
  select concat_ws(' ', relname, relreplident, attname, format_type(atttypid, atttypmod), attnotnull, attidentity, pg_get_expr(adbin, adrelid)) as value
    from pg_class c join pg_attribute on attrelid = c.oid left join pg_attrdef on (adrelid, adnum) = (attrelid, attnum)
   where relnamespace = 'ingestion'::regnamespace and attnum > 0 and not attisdropped
   union all select proname || ' ' || md5(prosrc) from pg_proc
              where pronamespace = 'ingestion'::regnamespace and proname !~ '^(mark_of_|key_columns|merge_entries)'
   union all select tgrelid::regclass || ' ' || tgname from pg_trigger
   union all select concat_ws(' ', name, stem, key, key_numbers) from ingestion.attached_tables order by 1`;

test.each(['1.2.0', '1.3.0'])('a database of release %s gets the structure of a new one', async (release) => {
  const [old, fresh] = await Promise.all([
    restore(release),
    createSource(`create table invoices (id integer primary key); create table overdue (invoice integer primary key)`),
  ]);
  await Promise.all([old.start(), fresh.attach('invoices', 'overdue')]);
  expect(await old.column(STRUCTURE)).toEqual(await fresh.column(STRUCTURE));
  expect(await old.plan('invoices', 'overdue')).toEqual([]);
});

test('until the migration, every reader says what to run, and the old triggers keep recording', async () => {
  const { pool, start, plan, detach, entries } = await restore('1.2.0');
  await expect(start(false)).rejects.toThrow(/attach DATABASE_URL.*MIGRATE is off/);
  await expect(openTables(pool, { system: 'billing', tables: [] })).rejects.toThrow(ADVICE);
  await expect(plan('invoices')).rejects.toThrow(ADVICE);
  await expect(detach('invoices')).rejects.toThrow(ADVICE);
  await pool.query('update invoices set id = 6 where id = 1');
  await start();
  await pool.query('update invoices set id = 7 where id = 4');
  expect(await entries()).toEqual(['1: -1', '2: 0', '3: -1', '4: -1', '5: 1', '6: 1', '7: 1']);
});

test('a source leaves a long list to attach', async () => {
  const fill = 'insert into ingestion.changes_public_overdue (k1, rows) select generate_series(0, 100000), 0';
  const { pool, start } = await restore('1.2.0', fill);
  await expect(start()).rejects.toThrow('changes_public_overdue has more than 100000 entries');
  await withClient(pool, async (client) => runPlan(client, await planMigration(client)));
  await start(false);
});

test('the migration gives way to a writer that uses the tables in another order, and changes nothing', async () => {
  const { pool, start, column } = await restore('1.2.0');
  await withClient(pool, async (writer) => {
    await writer.query('begin; update overdue set amount = 1');
    const attempt = { hasEnded: false };
    const refused = expect(start().finally(() => (attempt.hasEnded = true))).rejects.toThrow(ADVICE);
    const waits = `select from pg_locks where not granted and relation = 'overdue'::regclass`;
    await eventually(async () => expect(attempt.hasEnded || (await hasRow(pool, waits))).toBe(true));
    await writer.query('update invoices set paid = true');
    await refused;
    await writer.query('commit');
  });
  expect(await column(`select tgname as value from pg_trigger where tgname = 'ingestion_move'`)).toHaveLength(2);
  await start();
});

test.each([
  ['was renamed', 'alter table invoices rename to bills', 'bills', 'id', ''],
  ['has a renamed key', 'alter table invoices rename id to "No."', 'invoices', '"No."', ''],
  [
    'has lost its key for a while',
    'alter table invoices drop constraint invoices_pkey',
    ...['invoices', 'id', 'alter table invoices add primary key (id)'],
  ],
])('a table of release 1.2.0 that %s keeps its changes and its message IDs', async (_, change, name, key, repair) => {
  const { pool, start, attach, entries, column } = await restore('1.2.0', change);
  const read = () => column('select namespace as value from ingestion.attached_tables order by 1');
  const namespaces = await read();
  await start();
  await pool.query(`update ${name} set ${key} = 6 where ${key} = 1; ${repair}`);
  await attach(name);
  await pool.query(`delete from ${name} where ${key} = 4`);
  expect(await entries()).toEqual(['1: -1', '2: 0', '3: -1', '4: -1', '5: 1', '6: 1']);
  expect(await read()).toEqual(namespaces);
});

test('a dropped table of release 1.2.0 can be detached without leftovers', async () => {
  const { start, detach, column } = await restore('1.2.0', 'drop table overdue');
  await start();
  await detach('overdue');
  const names = `select proname as value from pg_proc where proname ~ '_overdue$' union select relname from pg_class where relname ~ '_overdue'`;
  expect(await column(names)).toEqual([]);
});

test('a database that release 1.2.0 has detached keeps its message IDs when it is attached again', async () => {
  const { start, attach, column } = await restore(
    '1.2.0',
    `do $$ begin execute (select 'drop function ' || string_agg(oid::regprocedure::text, ', ') || ' cascade'
                            from pg_proc where pronamespace = 'ingestion'::regnamespace); end $$;
     drop table ingestion.outbox, ingestion.changes_public_invoices, ingestion.changes_public_overdue; drop sequence ingestion.versions`,
  );
  await start();
  await attach('invoices');
  expect(await column('select namespace as value from ingestion.attached_tables where stem is not null')).toEqual([
    '1fcc520f-4189-4aa0-8692-b3399917e5fe',
  ]);
});

test('the tables that release 1.3.0 has hidden become part of the inventory', async () => {
  const { start, column } = await restore(
    '1.3.0',
    `create table renamed (id int); insert into ingestion.hidden_tables values ('billing', 'renamed'::regclass, 'public.secrets', null, '{}')`,
  );
  await start();
  const hiding = `select jsonb_path_query(inventory, '$.tables[*] ? (@.hides == true).name') as value
                    from ingestion.inventories where source = 'billing'`;
  expect(await column(hiding)).toContain('public.secrets');
});

test.each(['1.4.0', '1.5.0', '1.8.0'])('a database of release %s needs no migration', async (release) => {
  const { start, entries } = await restore(release);
  await start(false);
  expect(await entries()).toEqual(WAITING);
});

test('a database that release 1.8.0 has updated needs no migration, although it has leftovers of release 1.3.0', async () => {
  const leftover =
    'create table ingestion.hidden_tables (source text, id oid, name text, pattern text, columns text[])';
  expect(await adviseMigration((await restore('1.8.0', leftover)).pool)).toBeUndefined();
});
