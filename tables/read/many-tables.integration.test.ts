import { expect, test } from 'vitest';
import { inTransaction, type PoolClient, rowsOf } from '../../db/pool.ts';
import { copyOf } from '../../messages/source-table.ts';
import { configuredTablesOf } from '../../messages/table-patterns.ts';
import { planAnother, planRefresh } from '../capture/attach.ts';
import { readAttachmentsOf } from '../capture/attachments.ts';
import { describeTable } from '../capture/table.ts';
import { createAttached } from './attached.fixture.ts';
import { openTables } from './tables.ts';

const TABLES = 16;
const namesWith = (prefix: string) => Array.from({ length: TABLES }, (_, n) => `${prefix}${n}`);
const create = (names: string[]) => names.map((name) => `create table ${name} (id int primary key);`).join('');

/** Counts the rows that `work` reads from our list of tables and from the catalog of triggers. */
async function rowsReadBy(client: PoolClient, work: () => Promise<unknown>): Promise<number> {
  const text = `select sum(seq_tup_read + idx_tup_fetch)::int as rows from pg_stat_xact_all_tables
                 where relname in ('attached_tables', 'pg_trigger')`;
  const read = async () => (await rowsOf<{ rows: number }>(client, text))[0]?.rows ?? NaN;
  // PostgreSQL also reads the catalog to fill its caches, so the lowest count is the real one.
  let lowest = Infinity;
  for (let round = 0; round < 3; round += 1) {
    await client.query('savepoint counted');
    const before = await read();
    await work();
    lowest = Math.min(lowest, (await read()) - before);
    await client.query('rollback to counted');
  }
  return lowest;
}

/** Counts what a source reads for each further table. */
async function countWork(client: PoolClient) {
  // Otherwise, the plans would depend on when autovacuum runs.
  await client.query('analyze ingestion.attached_tables, pg_trigger, pg_class, pg_proc, pg_depend');
  // These tables are small enough for the planner to prefer a scan. One that no index can replace still counts.
  await client.query('set local enable_seqscan to off; set local jit to off');
  const open = (...names: string[]) =>
    rowsReadBy(client, async () => {
      const tables = Object.fromEntries(
        names.map((name) => [name, { kind: copyOf({ create: true }), deletes: 'keep' as const }]),
      );
      const opened = await openTables(client, { ...configuredTablesOf(tables), system: 'shop', claims: true });
      expect(opened.tables).toHaveLength(names.length);
    });
  return {
    open: (await open('a0', 'a1')) - (await open('a0')),
    update: await rowsReadBy(client, async () => {
      for (const one of await readAttachmentsOf(client, await describeTable(client, 'a0')))
        await planRefresh(client, one);
    }),
    attach: await rowsReadBy(client, async () => {
      for (const { sql } of await planAnother(client, await describeTable(client, 'fresh'))) await client.query(sql);
    }),
  };
}

test('the work for one table does not grow with the number of other tables', async () => {
  const shop = await createAttached(create([...namesWith('a'), ...namesWith('b'), 'fresh']), {});
  await shop.attach(...namesWith('a'));
  const before = await inTransaction(shop.application, countWork);
  await shop.attach(...namesWith('b'));
  const after = await inTransaction(shop.application, countWork);
  expect(after.open - before.open).toBeLessThan(TABLES);
  expect(after.update - before.update).toBeLessThan(TABLES);
  // Attaching looks for clones once, which reads the four triggers of each table.
  expect(after.attach - before.attach).toBeLessThan(5 * TABLES);
});

test('the owner of a further table may clone its triggers as soon as it is attached', async () => {
  const shop = await createAttached(create(['a', 'fresh']), {});
  await shop.attach('a');
  await inTransaction(shop.application, async (client) => {
    // Roles belong to the whole server, so this borrows a built-in one.
    await client.query('alter table fresh owner to pg_database_owner');
    for (const { sql } of await planAnother(client, await describeTable(client, 'fresh'))) await client.query(sql);
    const text = `select distinct has_function_privilege('pg_database_owner', tgfoid, 'execute') as may_use
                    from pg_trigger where tgrelid = 'fresh'::regclass`;
    expect(await rowsOf(client, text)).toEqual([{ may_use: true }]);
  });
});
