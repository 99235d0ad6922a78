import fc from 'fast-check';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createDatabase } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createPool, type Pool, withClient } from '../../db/pool.ts';
import { planAttach } from './attach.ts';
import { planDetach } from './detach.ts';
import { runPlan, type Step } from './steps.ts';
import { confirmChanges, countRows, lastChange } from './changes.ts';
import { isLocked, listRows, type Page, type Publishable, readChanges, readRows } from './pages.ts';
import { tablesToAttach, tablesToDetach } from './patterns.ts';
import { advanceSnapshot, continueSnapshot, endSnapshot, requestSnapshot } from './snapshots.ts';
import { describeTable } from './table.ts';
import { findWork } from './watching.ts';

let database: Awaited<ReturnType<typeof createDatabase>>;
let pool: Pool;
beforeEach(async () => {
  database = await createDatabase();
  pool = createPool(database.url, { name: 'test', logger: pino({ level: 'silent' }), max: 20 });
});
afterEach(async () => {
  await pool.end();
  await database.drop();
});

const run = (plan: (client: never) => Promise<Step[]>) =>
  withClient(pool, async (client) => runPlan(client, await plan(client as never)));
const attach = (...names: string[]) => run((client) => planAttach(client, names));
const detach = (...names: string[]) => run((client) => planDetach(client, names));

async function open(name: string): Promise<Publishable> {
  const shape = await describeTable(pool, name);
  const values = shape.columns.map((column) => [column.plainName, `t.${column.name}::text`] as const);
  return { shape, targets: [{ values: Object.fromEntries(values) }] };
}

async function hasWork({ shape }: Publishable): Promise<boolean> {
  const { changes, snapshots } = await findWork(pool, [{ shape }], false);
  return changes.size + snapshots.size > 0;
}

/** What the destination knows of a table: the newest version of each row, and its content unless it was deleted. */
function createDestination() {
  const rows = new Map<string, { version: number; json: string | undefined }>();
  return {
    take({ version, rows: page }: Page): void {
      for (const { key, text: json } of page) {
        const id = JSON.stringify(key);
        if ((rows.get(id)?.version ?? 0) < version) rows.set(id, { version, json });
      }
    },
    contents: () =>
      new Map([...rows].flatMap(([id, { json }]) => (json === undefined ? [] : [[id, JSON.parse(json) as unknown]]))),
  };
}

/** Publishes one page after another until nothing is left. `deliver` may keep a page for later. */
async function publishAll(table: Publishable, deliver: (page: Page) => void): Promise<void> {
  const last = await lastChange(pool, table);
  for (let after: readonly string[] | undefined; last !== undefined;) {
    const page = await readChanges(pool, table, { after, limit: 7, last });
    deliver(page);
    if (page.rows.length > 0) await confirmChanges(pool, table, page.entries);
    if (!page.isFull) break;
    after = page.rows.at(-1)?.key;
  }
  const walk = await continueSnapshot(pool, table);
  for (let after = walk?.after; walk;) {
    const page = await readRows(pool, table, { after, limit: 7 });
    deliver(page);
    if (page.rows.length > 0) await advanceSnapshot(pool, table, walk, page.rows);
    if (!page.isFull) break;
    after = [...(page.rows.at(-1)?.key ?? [])];
  }
  if (walk) await endSnapshot(pool, table, walk);
}

/** The rows of the table, as the destination should know them. */
async function actual({ shape }: Publishable): Promise<Map<string, unknown>> {
  const { rows } = await pool.query<{ key: string[]; row: unknown }>(
    `select array[${shape.key.map(({ name }) => `${name}::text`).join(', ')}] as key,
            json_build_object(${shape.columns.map(({ name, plainName }) => `'${plainName}', ${name}::text`).join(', ')}) as row
       from ${shape.name}`,
  );
  return new Map(rows.map(({ key, row }) => [JSON.stringify(key), row]));
}

const TABLES: [string, string][] = [
  ['public.numbered', 'create table numbered (id bigint primary key, value int)'],
  ['public.named', 'create table named (value int, "the Name" text collate "C", id int, primary key ("the Name", id))'],
  [
    'public.parted',
    `create table parted (value int, id uuid default gen_random_uuid(), year int, primary key (year, id)) partition by list (year);
     create table parted_1 partition of parted for values in (1); create table parted_2 partition of parted default`,
  ],
];
const INSERT: Record<string, string> = {
  'public.numbered':
    'insert into numbered select n, n from generate_series(1, 20) n on conflict (id) do update set value = numbered.value + 1',
  'public.named': `insert into named select n, 'row ' || n % 3, n from generate_series(1, 20) n on conflict ("the Name", id) do nothing`,
  'public.parted': 'insert into parted (value, year) select n, n % 3 from generate_series(1, 5) n',
};
const MOVE: Record<string, string> = {
  'public.numbered':
    'update numbered set id = id + 100 where id in (select id from numbered where id < 50 order by random() limit 2)',
  'public.named': `update named set "the Name" = "the Name" || '!' where value % 7 = 3`,
  'public.parted': 'update parted set year = 3 - year where value % 4 = 1 and year in (1, 2)',
};

test.each(TABLES)(
  '%s: the destination has the same rows in the end, whatever many writers and two publishers do',
  async (name, sql) => {
    await pool.query(sql);
    await pool.query(INSERT[name] ?? '');
    await attach(name);
    const table = await open(name);
    const destination = createDestination();
    const statements = [
      INSERT[name] ?? '',
      MOVE[name] ?? '',
      `update ${name} set value = value + 1 where value % 3 = 1`,
      `delete from ${name} where value % 5 = 2`,
      `truncate ${name}`,
    ];
    const anyWork = fc.array(fc.record({ which: fc.nat(18), isUndone: fc.boolean(), pause: fc.nat(15) }), {
      minLength: 5,
      maxLength: 25,
    });
    await fc.assert(
      fc.asyncProperty(fc.array(anyWork, { minLength: 2, maxLength: 6 }), async (writers) => {
        const writing = writers.map(async (work) => {
          for (const { which, isUndone, pause } of work) {
            // TRUNCATE is rare.
            const statement = statements[which === 18 ? 4 : which % 4] ?? '';
            const text = `do $$ begin ${statement}; perform pg_sleep(${pause / 1000}); assert ${!isUndone}; end $$`;
            // Undone on purpose, or by a deadlock.
            await pool.query(text).catch(() => undefined);
          }
        });
        let isOver = false;
        const late: Page[] = [];
        const publishing = [0, 1].map(async (n) => {
          while (!isOver)
            await publishAll(table, (page) => (n === 0 ? destination.take(page) : void late.push(page))).catch(
              (error: unknown) => {
                // A source gives up on a table that TRUNCATE keeps locked, and comes back to it.
                if (!isLocked(error)) throw error;
              },
            );
        });
        await Promise.all(writing);
        isOver = true;
        await Promise.all(publishing);
        await publishAll(table, (page) => destination.take(page));
        // The pages of the second publisher arrive last, in the wrong order.
        for (const page of late.reverse()) destination.take(page);
        const rows = await actual(table);
        expect(destination.contents()).toEqual(rows);
        expect(await countRows(pool, table)).toMatchObject({ rows: rows.size, unpublished: 0, walk: undefined });
        expect(await hasWork(table)).toBe(false);
      }),
      { numRuns: 6, endOnFailure: true },
    );
  },
);

test('the books count new, changed and deleted rows before they are published', async () => {
  await pool.query(
    'create table t (id int primary key, value int); insert into t select n, n from generate_series(1, 10) n',
  );
  await attach('t');
  const table = await open('t');
  const ignore = () => undefined;
  await publishAll(table, ignore);
  const count = async () => {
    const { rows, unpublished } = await countRows(pool, table);
    return [rows, unpublished];
  };
  expect(await count()).toEqual([10, 0]);
  await pool.query('insert into t select n, n from generate_series(11, 13) n');
  await pool.query('update t set value = 0 where id < 5');
  expect(await count()).toEqual([13, 3]);
  await pool.query('delete from t where id in (1, 2, 11)');
  expect(await count()).toEqual([10, 0]);
  await pool.query('delete from t where id = 3');
  expect(await count()).toEqual([9, -1]);
  await pool.query('truncate t');
  expect(await count()).toEqual([0, -10]);
  await publishAll(table, ignore);
  expect(await count()).toEqual([0, 0]);
  expect(await hasWork(table)).toBe(false);
  await requestSnapshot(pool, table);
  expect(await hasWork(table)).toBe(true);
});

test('attaching changes neither rows nor columns, can be repeated, and detaching leaves only the namespace', async () => {
  await pool.query('create table t (id int primary key, value int)');
  const triggers = async () =>
    (await pool.query(`select tgname from pg_trigger where tgrelid = 't'::regclass order by 1`)).rows.length;
  await attach('t', 'public.t');
  await attach('t');
  expect(await triggers()).toBe(4);
  const namespaceOf = async () =>
    (await pool.query<{ namespace: string }>('select namespace from ingestion.attached_tables')).rows;
  const before = await namespaceOf();
  await expect(detach()).rejects.toThrow('Detach these tables first: public.t');
  await detach('t');
  expect(await triggers()).toBe(0);
  await pool.query(`select ingestion.send('note', '{}')`);
  await expect(detach()).rejects.toThrow('ingestion.outbox has unpublished messages');
  await pool.query('delete from ingestion.outbox');
  await detach();
  const left = await pool.query(
    `select relname from pg_class where relnamespace = 'ingestion'::regnamespace and relkind <> 'i'
      union all select proname from pg_proc where pronamespace = 'ingestion'::regnamespace`,
  );
  expect(left.rows.map(({ relname }) => relname as string)).toEqual(['attached_tables']);
  await attach('t');
  expect(await namespaceOf()).toEqual(before);
});

test('a table that was dropped and created again can be attached again', async () => {
  const create = 'create table t (id int primary key, value int); insert into t values (1, 1)';
  await pool.query(create);
  await attach('t');
  await pool.query(`drop table t; ${create}`);
  await attach('t');
  await pool.query('insert into t values (2, 2)');
  const destination = createDestination();
  const table = await open('t');
  await publishAll(table, (page) => destination.take(page));
  expect(destination.contents()).toEqual(await actual(table));
  expect(await countRows(pool, table)).toMatchObject({ rows: 2, unpublished: 0 });
});

test('columns may have any name, and those that an index merely includes are no part of the key', async () => {
  await pool.query(
    `create table t (v int, c text, t json, r int, key text, rows int, primary key (key, v) include (c));
     insert into t values (1, 'a', '{"b": 1}', 2, 'x', 3)`,
  );
  await attach('t');
  const table = await open('t');
  expect(table.shape.key.map(({ name }) => name)).toEqual(['key', 'v']);
  await pool.query(`update t set c = 'b'`);
  const destination = createDestination();
  await publishAll(table, (page) => destination.take(page));
  expect(destination.contents()).toEqual(await actual(table));
});

test('keys and values are written in the same way, whatever the settings of the server are', async () => {
  await pool.query(`
    create table bookings (at timestamptz primary key, until date, share float8, code bytea);
    insert into bookings values ('2026-07-01 12:00:00.5+00', '2026-07-02', 0.30000000000000004, 'a');
    do $$ begin
      execute format('alter database %I set timezone to ''America/New_York''', current_database());
      execute format('alter database %I set datestyle to ''SQL, DMY''', current_database());
      execute format('alter database %I set extra_float_digits to 0', current_database());
      execute format('alter database %I set bytea_output to escape', current_database());
    end $$`);
  await attach('bookings');
  const table = await open('bookings');
  const other = createPool(database.url, { name: 'test', logger: pino({ level: 'silent' }) });
  try {
    const { rows } = await readRows(other, table, { after: undefined, limit: 10 });
    const key = ['2026-07-01 12:00:00.5+00'];
    const values = { at: key[0], until: '2026-07-02', share: '0.30000000000000004', code: '\\x61' };
    expect(rows).toMatchObject([{ key, text: JSON.stringify(values) }]);
    expect(await listRows(other, table, { after: undefined, limit: 10 })).toMatchObject([{ key }]);
    expect((await readRows(other, table, { after: key, limit: 10 })).rows).toEqual([]);
  } finally {
    await other.end();
  }
});

test('a row that has changed very often is published in parts', async () => {
  await pool.query('create table t (id int primary key); insert into t values (1), (2)');
  await attach('t');
  const table = await open('t');
  await publishAll(table, () => undefined);
  await pool.query('insert into ingestion.changes_public_t (k1, rows) select 1, 0 from generate_series(1, 60000)');
  await pool.query('update t set id = id where id = 2');
  const pages: Page[] = [];
  await publishAll(table, (page) => void pages.push(page));
  expect(pages.map(({ rows }) => rows.map(({ key }) => key[0]))).toEqual([['1'], ['2']]);
  await publishAll(table, (page) => void pages.push(page));
  expect(await hasWork(table)).toBe(false);
});

test('a table that cannot be a source is refused with the reason', async () => {
  await pool.query(
    'create table keyless (a int); create view v as select 1 as id; create table "Big" (id int primary key)',
  );
  await expect(attach('keyless')).rejects.toThrow('public.keyless has no primary key');
  await expect(attach('v')).rejects.toThrow('public.v is not a table');
  await expect(attach('Big')).rejects.toThrow('There is no table Big in this database. Names with capital letters');
  await expect(attach('a.b.c.d')).rejects.toThrow('is not the name of a table');
  await attach('"Big"');
  await pool.query('create table parent (id int primary key); create table child () inherits (parent)');
  await expect(attach('parent')).rejects.toThrow('Other tables inherit from public.parent');
  await expect(run((client) => planDetach(client, ['keyless']))).rejects.toThrow('keyless is not attached');
});

test('a pattern attaches the tables that can be sources, and also detaches those that were dropped', async () => {
  await pool.query(
    'create table a1 (id int primary key); create table a2 (id int primary key); create table a3 (id int)',
  );
  await withClient(pool, async (client) => {
    const { tables, skipped } = await tablesToAttach(client, ['public.a*']);
    expect(skipped).toEqual([expect.stringContaining('public.a3 has no primary key')]);
    await attach(...tables);
    await pool.query('drop table a2');
    expect(await tablesToDetach(client, ['*.*'])).toEqual(['public.a1', 'public.a2']);
    await expect(tablesToDetach(client, ['b*'])).rejects.toThrow('b* matches no attached table');
  });
});

test('attaching waits for a transaction that writes to the table, and lets other writers pass in the meantime', async () => {
  await pool.query('create table t (id int primary key)');
  await withClient(pool, async (writer) => {
    await writer.query('begin; insert into t values (1)');
    const attaching = attach('t');
    await eventually(async () => {
      const { rowCount } = await pool.query(`select from pg_locks where not granted and relation = 't'::regclass`);
      expect(rowCount).toBe(1);
    });
    await pool.query('insert into t values (2)');
    await writer.query('commit');
    await attaching;
  });
  expect((await continueSnapshot(pool, await open('t')))?.rows).toBe(0);
});

/** Attaches table `t`. The returned function runs SQL, publishes the changes, and compares the destination and the books with the table. */
async function follow() {
  await attach('t');
  const destination = createDestination();
  const change = async (sql: string) => {
    await pool.query(sql);
    const table = await open('t');
    await publishAll(table, (page) => destination.take(page));
    const rows = await actual(table);
    expect(destination.contents()).toEqual(rows);
    expect(await countRows(pool, table)).toMatchObject({ rows: rows.size, unpublished: 0 });
  };
  await change('select');
  return change;
}

test('an application can still write after it has renamed a column of the key, or the table', async () => {
  await pool.query('create table t (id int, year int, value int, primary key (year, id))');
  const change = await follow();
  await change(`
    insert into t select n, 2026, n from generate_series(1, 5) n; alter table t rename id to "No. %"; update t set value = 0`);
  await change(
    'insert into t values (6, 2026); update t set year = 2027 where "No. %" = 1; delete from t where "No. %" = 2',
  );
  await change('alter table t rename to u; truncate u; insert into u values (7, 2026); alter table u rename to t');
});

test('truncated partitions are noticed, including new ones once attach has been repeated', async () => {
  await pool.query(`
    create table t (id int primary key) partition by list (id);
    create table t_1 partition of t for values in (1); create table t_2 partition of t for values in (2, 3) partition by list (id);
    create table t_2_all partition of t_2 default; insert into t values (1), (2), (3)`);
  const change = await follow();
  await change('truncate t_1');
  await change('truncate t_2');
  await change('create table t_4 partition of t for values in (4); insert into t values (1), (4)');
  await change('truncate t');
  await attach('t');
  expect(await withClient(pool, (client) => planAttach(client, ['t']))).toEqual([]);
  await change('insert into t values (1), (4)');
  await change('truncate t_4');
  await change('alter table t detach partition t_4; insert into t_4 values (4); truncate t_4');
  await detach('t');
  expect((await pool.query('select tgname from pg_trigger')).rows).toEqual([]);
});

test('the progress of the first walk counts the rows of partitions once', async () => {
  await pool.query(`
    create table t (id int primary key) partition by list (id); create table t_1 partition of t default;
    insert into t values (1), (2); analyze t`);
  await attach('t');
  expect(await countRows(pool, await open('t'))).toMatchObject({ rows: 2 });
});
