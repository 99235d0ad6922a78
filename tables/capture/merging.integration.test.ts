import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase } from '../../test/harness/databases.ts';
import { createPool, rowsOf, withClient } from '../../db/pool.ts';
import { planAttach } from './attach.ts';
import { confirmChanges, countRows, lastChange } from './changes.ts';
import { type Page, readChanges } from './pages.ts';
import { continueSnapshot, endSnapshot } from './snapshots.ts';
import { runPlan } from './steps.ts';
import { describeTable } from './table.ts';

const LIST = 'ingestion.changes_public_t';

/** An attached table `t` with the rows 0 to 9, which wait in its list, and a copy that its pages go to. */
async function createTable(keyType = 'int') {
  const database = await createDatabase();
  const pool = createPool(database.url, {
    name: 'test',
    logger: pino({ level: 'silent' }),
    max: 8,
    queryTimeout: 600_000,
  });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  if (keyType === 'ltree') await pool.query('create extension ltree');
  await pool.query(`create table t (id ${keyType} primary key, v int)`);
  await withClient(pool, async (client) => runPlan(client, await planAttach(client, ['t'])));
  const table = { shape: await describeTable(pool, 't'), targets: [{ values: 't.v::text' }] };
  const snapshot = await continueSnapshot(pool, table);
  if (snapshot) await endSnapshot(pool, table, snapshot);
  await pool.query(`insert into t select n::text::${keyType}, 0 from generate_series(0, 9) n`);

  const copy = new Map<string | undefined, string>();
  const read = async () => {
    const page = await readChanges(pool, table, {
      after: undefined,
      limit: 100,
      last: (await lastChange(pool, table)) ?? '0',
    });
    for (const { key, text } of page.rows)
      if (text === undefined) copy.delete(key[0]);
      else copy.set(key[0], text);
    return page;
  };
  const confirm = (page: Page) => confirmChanges(pool, table, page.entries);
  return {
    ...{ pool, read, confirm },
    entries: async () => (await rowsOf(pool, `select from ${LIST}`)).length,
    expectEqual: async () => {
      await confirm(await read());
      const rows = await rowsOf<[string, string]>(pool, { text: 'select id::text, v::text from t', rowMode: 'array' });
      expect(copy).toEqual(new Map(rows));
      expect(await countRows(pool, table)).toMatchObject({ rows: rows.length, unpublished: 0, changed: 0 });
    },
  };
}

const repeated = (times: number, sql: string) => `do $$ begin for n in 1..${times} loop ${sql}; end loop; end $$`;

test.each(['int', 'ltree'])('repeated changes do not grow the list of a table with a key of type %s', async (type) => {
  const { pool, entries, expectEqual } = await createTable(type);
  await pool.query(repeated(500, `update t set v = n; delete from t where id = '3'; insert into t values ('3', n)`));
  // Of 6,000 entries, about 800 remain. Chance would leave 3,000 in fewer than one of a billion runs.
  expect(await entries()).toBeLessThan(3_000);
  await expectEqual();
});

test('a writer that merges entries which are being published neither loses a change nor holds anyone up', async () => {
  const { pool, read, confirm, expectEqual } = await createTable();
  const addEntries = () => pool.query(`insert into ${LIST} (k1, rows) select 1, 0 from generate_series(1, 20)`);
  // The chance that none of these updates merges is below one in a trillion.
  const merge = repeated(2_000, 'update t set v = v + 1 where id = 1');
  await withClient(pool, async (writer) => {
    await addEntries();
    const page = await read();
    await writer.query(`begin; ${merge}`);
    expect(await confirm(page)).toBe(true);
    expect(await rowsOf(pool, `select from ${LIST} where k1 <> 1`)).toEqual([]);
    await writer.query('commit');
    await expectEqual();

    // The snapshot of this writer still shows entries that have been confirmed.
    await addEntries();
    await writer.query('begin isolation level repeatable read; select');
    await confirm(await read());
    await writer.query(`${merge}; commit`);
    await expectEqual();

    // Another transaction is deleting the entries.
    await addEntries();
    await writer.query(`begin; delete from ${LIST}`);
    await pool.query(merge);
    await writer.query('rollback');
    await expectEqual();
  });
});

test('no write fails and no change is lost while writers at all isolation levels compete with a publisher', async () => {
  const { pool, read, confirm, expectEqual } = await createTable();
  // Each has a table row of its own, which a serializable transaction writes without reading the others.
  const writing = ['read committed', 'repeatable read', 'serializable', 'serializable'].map((level, id) =>
    withClient(pool, async (writer) => {
      const upsert = `insert into t values (${id}, n) on conflict (id) do update set v = t.v + 1`;
      const work = level === 'serializable' ? upsert : `${upsert}; delete from t where id = ${id} and v % 3 = 0`;
      for (let n = 0; n < 40; n++)
        await writer.query(
          `begin isolation level ${level}; ${repeated(20, work)}; ${n % 7 === 6 ? 'rollback' : 'commit'}`,
        );
    }),
  );
  const state = { isOver: false };
  const publishing = (async () => {
    while (!state.isOver) {
      const page = await read();
      await pool.query('select pg_sleep(0.02)');
      await confirm(page);
    }
  })();
  await Promise.all([publishing, Promise.all(writing).finally(() => (state.isOver = true))]);
  await expectEqual();
});
