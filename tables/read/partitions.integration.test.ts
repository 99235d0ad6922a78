import { expect, test } from 'vitest';
import { copyOf } from '../../messages/source-table.ts';
import { createAttached } from './attached.fixture.ts';

const CREATE = 'create table $_3 partition of $ for values in (3); insert into $ values (3)';
const ATTACH =
  'create table $_3 (like $); insert into $_3 values (3); alter table $ attach partition $_3 for values in (3)';

/** Migrations of a table with the rows 1 and 2, the number of its rows afterwards, and whether they are all published again. */
const MIGRATIONS: Record<string, [string[], number, boolean]> = {
  dropped: [['drop table $_2'], 1, true],
  detached: [['alter table $ detach partition $_2'], 1, true],
  attached: [[ATTACH], 3, true],
  emptied: [[ATTACH, 'delete from $_3'], 2, true],
  truncated_new: [[CREATE, 'truncate $_3'], 2, true],
  short_lived: [[CREATE, 'drop table $_3'], 2, true],
  created: [[CREATE], 3, false],
  truncated: [['truncate $_2'], 1, false],
  vacuumed: [['vacuum full $'], 2, false],
};

test('a table is published again if partitions have brought or taken rows that no trigger has seen, and only then', async () => {
  const names = Object.keys(MIGRATIONS);
  const table = `create table $ (id int primary key) partition by list (id); create table $_1 partition of $ for values in (1);
                 create table $_2 partition of $ for values in (2); insert into $ values (1), (2);`;
  const shop = await createAttached(
    names.map((name) => table.replaceAll('$', name)).join(''),
    Object.fromEntries(names.map((name) => [name, ['id']])),
  );
  await shop.attach(...names);
  const first = await shop.start({ isContinuous: false });
  await first.run();
  await first.stop();
  const before = (await shop.published()).length;

  for (const [name, [statements]] of Object.entries(MIGRATIONS))
    for (const text of statements) await shop.sql(text.replaceAll('$', name));
  const second = await shop.start({ isContinuous: false });
  await second.run();
  const again = (await shop.published()).slice(before).flatMap(({ type, key }) => (key?.id === '1' ? type : []));
  const tables = (await second.state()).tables as { kind: string; rows: number }[];
  expect(tables.map(({ kind, rows }) => [kind, rows, again.includes(kind)])).toEqual(
    Object.entries(MIGRATIONS).map(([name, [, rows, isRepeated]]) => [name, rows, isRepeated]),
  );

  // The source has given the new partition its trigger.
  await shop.sql('truncate created_3');
  expect(await second.run()).toMatchObject({ published: 1 });
});

test('a matched table that becomes a partition loses its own list', async () => {
  const shop = await createAttached(
    'create table t (id int primary key) partition by list (id); create table loaded (like t including all); insert into loaded values (1)',
    {},
  );
  const source = await shop.start({
    isContinuous: false,
    tables: { '*': { kind: copyOf({ create: true }), deletes: 'keep' as const } },
  });
  await source.run();
  await shop.sql('alter table t attach partition loaded default; insert into t values (2)');
  await source.run();
  expect(Object.keys(await shop.rowsOf('t'))).toEqual(['1', '2']);
  expect((await shop.sql(`select tablename from pg_tables where tablename ~ '^changes_'`)).rows).toEqual([
    { tablename: 'changes_public_t' },
  ]);
});
