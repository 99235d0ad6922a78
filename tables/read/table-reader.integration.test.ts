import { pino } from 'pino';
import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { planAttach } from '../capture/attach.ts';
import { countRows, lastChange } from '../capture/changes.ts';
import { readChanges, readRows, TableChangedError } from '../capture/pages.ts';
import { createSourcePool } from '../capture/pool.ts';
import { runPlan } from '../capture/steps.ts';
import { withClient } from '../../db/pool.ts';
import { defineKind } from '../../messages/define-kind.ts';
import type { Outgoing } from '../../messages/outgoing.ts';
import { copyOf, type SourceTable, type SourceTables } from '../../messages/source-table.ts';
import { configuredTablesOf } from '../../messages/table-patterns.ts';
import { createDatabase } from '../../test/harness/databases.ts';
import type { Batches } from './inlet.ts';
import { createTableReader } from './table-reader.ts';
import { openTables, type PublishedTable } from './tables.ts';

const logger = pino({ level: 'silent' });
const search: SourceTable = { kind: defineKind({ name: 'search', data: Type.Object({}), handle: () => undefined }) };
const copy = (options: Parameters<typeof copyOf>[0] = {}): SourceTable => ({
  kind: copyOf(options),
  deletes: 'follow',
});

/** An attached table of three users, which the test publishes without a broker. */
async function createUsers() {
  const database = await createDatabase();
  const pool = createSourcePool(database.url, { name: 'test', logger });
  onTestFinished(() => pool.end().then(database.drop));
  await pool.query(`
    create type role as enum ('user');
    create table users (id int primary key, text text, password text, is_test bool, role role);
    insert into users values (1, 'ana', 'secret', false), (2, 'bo', 'secret', true), (3, 'cy', 'secret', null)`);
  await withClient(pool, async (client) => runPlan(client, await planAttach(client, ['users'])));
  const reader = createTableReader(
    { pool, pageSize: 2 },
    {
      isRequested: true,
      retry: (step) => step(),
      waitFor: () => undefined,
      signal: new AbortController().signal,
      logger,
    },
  );
  const open = (given: SourceTables) => openTables(pool, { system: 'app', ...configuredTablesOf(given), claims: true });
  async function openUsers(...entries: SourceTable[]): Promise<PublishedTable> {
    const { tables, stopped } = await open({ users: entries });
    if (!tables[0]) throw new Error(stopped[0]?.reason);
    return tables[0];
  }
  async function publish(table: PublishedTable): Promise<Outgoing[]> {
    const messages: Outgoing[] = [];
    const take = async (batches: Batches) => {
      for await (const batch of batches) {
        messages.push(...batch.messages());
        await batch.confirm();
      }
    };
    await take(reader.changes(table));
    await take(reader.snapshot(table, { current: () => Promise.resolve(table), between: () => reader.changes(table) }));
    return messages;
  }
  /** Starts a source with these kinds, and resolves with what it publishes. */
  const run = async (...entries: SourceTable[]) => publish(await openUsers(...entries));
  return { pool, open, openUsers, publish, run };
}

const shown = (messages: Outgoing[]) =>
  messages.map(({ kind, row, json, notice }) => `${kind} ${row?.key.id ?? ''} ${json ?? JSON.stringify(notice)}`);
const kindsIn = (messages: Outgoing[]) => messages.map(({ kind }) => kind).sort();
const FILTERED = '{"deleted":"follow","filtered":true}';

test('each kind gets its own rows and columns, and only the kind whose options have changed gets all rows again', async () => {
  const { pool, run, openUsers } = await createUsers();
  const options = { except: ['password', 'is_test', 'role'], where: `not is_test and text <> '' -- no tests` };
  const masked = copy({ ...options, map: (row) => ({ ...row, text: row.text?.toUpperCase() ?? null }) });
  const first = await run(masked);
  expect(shown(first)).toEqual(['users 1 {"id":"1","text":"ANA"}', `users 2 ${FILTERED}`, `users 3 ${FILTERED}`]);

  const table = await openUsers(search, masked);
  const books = await Promise.all(table.targets.map(({ slot }) => countRows(pool, table, slot)));
  expect(books).toMatchObject([
    { rows: 3, unpublished: 3, lastWalk: undefined },
    { rows: 3, unpublished: 0, walk: undefined },
  ]);
  const added = await run(search, masked);
  expect(kindsIn(added)).toEqual(['search', 'search', 'search']);
  expect(new Set([...first, ...added].map(({ id }) => id)).size).toBe(6);
  // Older versions count as lost rows, so the snapshot of one kind must not show for another.
  expect((await countRows(pool, table, '')).lastWalk).toBe(books[1]?.lastWalk);

  await pool.query('update users set is_test = not is_test where id < 3; delete from users where id = 3');
  const changed = await run(masked, search);
  expect(shown(changed).filter((one) => one.startsWith('users'))).toEqual([
    `users 1 ${FILTERED}`,
    'users 2 {"id":"2","text":"BO"}',
    'users 3 {"deleted":"follow"}',
  ]);
  expect(changed.map(({ id }) => id).sort()).toEqual([...first, ...added].map(({ id }) => id).sort());

  expect(kindsIn(await run(copy(options), search))).toEqual(['users', 'users']);
  await pool.query('alter table users add age int default 7');
  expect(shown(await run(copy(options), search))).toEqual([
    `users 1 ${FILTERED}`,
    'users 2 {"id":"2","text":"bo","age":"7"}',
  ]);
});

test('options that do not fit stop the table, and the reason shows no hidden value', async () => {
  const { pool, open, run } = await createUsers();
  const reasonOf = async (given: SourceTables) => (await open(given)).stopped[0]?.reason;
  for (const [options, reason] of [
    [{ except: ['pasword'] }, 'has no column pasword, which except names'],
    [{ hide: ['pasword'] }, 'has no column pasword, which hide names'],
    [{ except: ['id'] }, 'Column id belongs to the key'],
    [{ where: 'is_tset' }, 'column "is_tset" does not exist'],
    [{ where: 'id' }, 'is not a valid condition'],
    [{ where: 'random() < 0.5' }, 'calls random()'],
    [{ where: `now() > '2020-01-01'` }, 'calls now()'],
  ] as const)
    expect(await reasonOf({ users: copy(options) })).toContain(reason);

  const failure = await run(copy({ except: ['password'], where: 'password::int > 0' })).catch(String);
  expect(failure).toContain('fails for a row of public.users with SQLSTATE 22P02');
  expect(failure).not.toContain('secret');

  const pattern = { 'public.*': copy({ except: ['password', 'token'] }) };
  expect(await reasonOf(pattern)).toBeUndefined();
  await pool.query('alter table users rename password to hash');
  expect(await reasonOf(pattern)).toContain('has been renamed to hash');
});

test('a published table whose kinds are not recorded keeps its messages, once the config names only one', async () => {
  const { pool, run } = await createUsers();
  const listed = copy({ columns: ['text'] });
  const first = await run(listed);
  await pool.query('update ingestion.attached_tables set targets = null');
  await expect(run(listed, search)).rejects.toThrow('Start the source once with only the kind that the table had');
  expect(await run(listed)).toEqual([]);
  const widened = await run(copy({ columns: ['text', 'role'] }));
  expect(widened.map(({ id }) => id)).toEqual(first.map(({ id }) => id));
  expect(widened).toHaveLength(3);
});

test('no page is published after a migration, or after another process has recorded other kinds', async () => {
  const { pool, openUsers, publish } = await createUsers();
  for (const change of [
    () => pool.query(`alter type role add value 'admin'`),
    () => pool.query('alter table users alter text type varchar(50)'),
    () => openUsers(copy(), search),
  ]) {
    const table = await openUsers(copy());
    await change();
    await expect(publish(table)).rejects.toThrow(TableChangedError);
  }
});

test('a page ends after 8 MiB, although it begins with small rows', async () => {
  const { pool, openUsers } = await createUsers();
  await pool.query(`update users set text = ''; insert into users select generate_series(4, 12), repeat('x', 3 << 20)`);
  const table = await openUsers(copy());
  const read = { after: undefined, limit: 1_000, last: (await lastChange(pool, table)) ?? '' };
  for (const { rows, isFull } of [await readRows(pool, table, read), await readChanges(pool, table, read)])
    expect([rows.map(({ key }) => key).join(), isFull]).toEqual(['1,2,3,4,5,6', true]);
});
