import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { newOrder } from '../demo/kinds/new-order/kind.ts';
import { order } from '../plugins/orders/kind.ts';
import { kindsOf } from '../messages/message-kind.ts';
import { FORMAT } from '../runtime/format.ts';
import { createDatabase, createEndput, queryOnce } from '../test/harness/databases.ts';
import { readDump } from '../test/releases/restore.ts';
import { openAttemptLog } from './attempt-log/open.ts';
import { readStoredRows } from '../plugins/orders/db/own-messages.ts';
import { prepareDestination } from './destination/prepare.ts';
import { createPool } from './pool.ts';

const logger = pino({ level: 'silent' });
const ID = '00000000-0000-4000-8000-0000000000ff';

async function newDatabase(create = createDatabase): Promise<string> {
  const { url, drop } = await create();
  onTestFinished(() => drop());
  return url;
}

/** Runs statements in a session that finds only what is in schema public. */
async function inPublic(url: string, ...statements: string[]): Promise<unknown[]> {
  const client = new pg.Client({ connectionString: url, options: '-c search_path=public' });
  await client.connect();
  try {
    let rows: unknown[] = [];
    for (const statement of statements) ({ rows } = await client.query(statement));
    return rows;
  } finally {
    await client.end();
  }
}

test('tables of an earlier release move without being copied, and its statements and permissions keep working', async () => {
  const url = await newDatabase();
  await queryOnce(url, readDump('1.0.0').sql('endput'));
  await queryOnce(url, 'grant select on messages to pg_read_all_stats');
  const files = (schema: string) =>
    queryOnce<{ name: string; file: number }>(
      url,
      `select relname as name, pg_relation_filenode(oid) as file from pg_class
        where relnamespace = $1::regnamespace and relname ~ '^(messages|message_bodies|operations|users|audit)' order by 1`,
      [schema],
    );
  const before = await files('public');
  expect(before.length).toBeGreaterThan(5);
  await prepareDestination(url, kindsOf(order), logger);
  expect(await files('ingestion')).toEqual(expect.arrayContaining(before));

  // Consumers of release 1.0.0 run these.
  const upsert = `
    insert into messages as m (message_id, kind, source, state, attempt, due_at) values ('${ID}', 'order', 'x', 'waiting', 1, now())
    on conflict (message_id) do update set attempt = m.attempt + 1 where m.state = 'waiting' returning attempt`;
  expect(await inPublic(url, upsert, upsert)).toEqual([{ attempt: 2 }]);
  await inPublic(
    url,
    `select from messages where message_id = '${ID}' for update`,
    `update messages m set state = 'dead', due_at = null, died_at = now(), title = 'green tea'
       from unnest(array['${ID}'::uuid]) i (message_id) where m.message_id = i.message_id`,
    `insert into audit (actor, action) values ('olga', 'login')`,
    `with taken as (delete from totals_changes returning *)
     insert into totals as t select kind, source, state, attempt, reason, cause_key, operation, sum(messages), sum(amount)
       from taken group by 1, 2, 3, 4, 5, 6, 7
     on conflict (kind, source, state, attempt, reason, cause_key, operation) do update set messages = t.messages + excluded.messages`,
  );
  const found = `select source from messages where array_to_tsvector(words_of(title)) @@ words_query('gre tea') and died_at is not null`;
  expect(await inPublic(url, found)).toEqual([{ source: 'x' }]);
  expect(await inPublic(url, `select sum(messages)::int as n from totals where source = 'x'`)).toEqual([{ n: 1 }]);
  const count = 'select count(*)::int > 20 as "hasAll" from messages';
  expect(await inPublic(url, 'set role pg_read_all_stats', count)).toEqual([{ hasAll: true }]);
});

test('a user who may only delete orders can do so, wherever the session looks for tables', async () => {
  const url = await newDatabase(createEndput);
  await queryOnce(url, `insert into orders values (gen_random_uuid(), 'system_1', 1, 'Tea', 2, true, now())`);
  await queryOnce(url, 'grant select, delete on orders to pg_read_all_stats');
  await inPublic(url, 'set role pg_read_all_stats', `set search_path to ''`, 'delete from public.orders');
  const text = 'select sum(amount)::int as amount, count(*)::int as changes from ingestion.totals_changes';
  expect(await queryOnce(url, text)).toEqual([{ amount: 0, changes: 2 }]);
});

test('the results of messages are left out for a role that may only insert them', async () => {
  const url = await newDatabase(createEndput);
  await queryOnce(url, `insert into orders values ('${ID}', 'system_1', 1, 'Tea', 2, true, now())`);
  const read = async (address: string) => {
    const pool = createPool(address, { name: 'test', logger });
    return readStoredRows(pool, order, [ID]).finally(() => pool.end());
  };
  expect((await read(url)).get(ID)).toMatchObject({ product: 'Tea' });
  await queryOnce(url, 'grant insert on orders to pg_read_all_stats');
  expect(await read(`${url}?options=-c%20role%3Dpg_read_all_stats`)).toEqual(new Map());
});

test('the SQL of a message kind may use our tables and functions without naming their schema', async () => {
  const url = await newDatabase();
  const folder = await mkdtemp(join(tmpdir(), 'kind-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(
    join(folder, 'table.sql'),
    `create table readings (message_id uuid primary key, sensor text not null);
     create index readings_by_word on readings using gin (array_to_tsvector(words_of(sensor)));
     create function forget_message() returns trigger language plpgsql as $$
       begin delete from messages where message_id = old.message_id; return old; end $$;
     create trigger forget_message after delete on readings for each row execute function forget_message();
     create trigger no_truncate before truncate on readings for each statement execute function refuse_truncate();`,
  );
  const reading = { ...newOrder, name: 'reading', table: 'readings', schema: pathToFileURL(join(folder, 'table.sql')) };
  await prepareDestination(url, kindsOf(reading), logger);
  await queryOnce(
    url,
    `with one as (insert into public.readings values (gen_random_uuid(), 'roof') returning message_id)
     insert into ingestion.messages (message_id, kind, source, state) select message_id, 'reading', 'x', 'stored' from one`,
  );
  await inPublic(url, 'delete from readings');
  expect(await queryOnce(url, 'select from ingestion.messages')).toEqual([]);
  await expect(inPublic(url, 'truncate readings')).rejects.toThrow('cannot be truncated');
});

test('a table that the user finds in another schema than public is named, instead of creating a second one', async () => {
  const url = await newDatabase();
  await queryOnce(url, 'create schema ingestion_log create table new_orders ()');
  await expect(prepareDestination(url, kindsOf(newOrder), logger)).rejects.toMatchObject({
    code: 'TABLE_ELSEWHERE',
    message: expect.stringContaining('alter table ingestion_log.new_orders set schema public') as string,
  });
});

test('the attempt log can be in the same database as the destination, also after an upgrade', async () => {
  const release = readDump('1.0.0');
  const old = await newDatabase();
  await queryOnce(old, release.sql('endput'));
  const log = release.sql('attempt-log').replaceAll(/^CREATE TABLE migrations.*|^SELECT setval.*/gm, '');
  // One list for both, as release 1.0.0 wrote it.
  const attempts = /^CREATE TABLE attempts [^]*?(?=^CREATE TABLE )/m.exec(log)?.[0] ?? '';
  await queryOnce(old, `${attempts}; insert into migrations (name, run_on) values ('0001_attempts', now())`);
  for (const url of [old, await newDatabase()]) {
    const opened = await openAttemptLog(url, 3_600_000, logger);
    onTestFinished(() => opened.close());
    await Promise.all([opened.prepare(), prepareDestination(url, new Map(), logger)]);
    expect(await opened.attemptsOf('00000000-0000-4000-8000-000000000001')).toEqual([]);
    expect(await queryOnce(url, 'select release from ingestion_log.store_format')).toEqual([{ release: '1.0.0' }]);
    expect(await queryOnce(url, 'select release from ingestion.store_format')).toEqual([{ release: FORMAT.release }]);
  }
});

test('a destination on PostgreSQL 14 is refused with the version that it needs', async () => {
  const url = new URL(await newDatabase());
  // Hides the built-in function, so that the server reports another version.
  await queryOnce(url.href, `create function public.current_setting(text) returns text language sql return '140023'`);
  url.searchParams.set('options', '-c search_path=public,pg_catalog');
  await expect(prepareDestination(url.href, new Map(), logger)).rejects.toThrow(
    'needs PostgreSQL 15 or later, but runs on 14',
  );
});

test('tables and functions of an application that have our names are refused, and left as they are', async () => {
  const url = await newDatabase();
  await queryOnce(
    url,
    `create schema ingestion; create table ingestion.runs ();
     create function ingestion.storable(quoted text) returns text language sql return 'theirs';
     create schema ingestion_log; create table ingestion_log.migrations (name text, run_on timestamp)`,
  );
  const log = await openAttemptLog(url, 3_600_000, logger);
  onTestFinished(() => log.close());
  await expect(log.prepare()).rejects.toThrow('whose names it needs: ingestion_log.migrations.');
  await expect(prepareDestination(url, new Map(), logger)).rejects.toThrow('whose names it needs: ingestion.storable.');
  expect(await queryOnce(url, `select ingestion.storable('')`)).toEqual([{ storable: 'theirs' }]);
  await queryOnce(url, 'drop function ingestion.storable');
  await prepareDestination(url, new Map(), logger);
});
