import { expect, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { createAttached } from './attached.fixture.ts';

/** How a table with one row is created, a migration, and the value that is published afterwards, if any. */
const MIGRATIONS: Record<string, [column: string, migration: string, published?: string]> = {
  other_type: ['numeric default 10', 'alter table $ alter v type bigint using v * 100', '1000'],
  same_type: ['int default 10', 'alter table $ alter v type int using v * 100', '1000'],
  replaced: ['int default 10', 'alter table $ drop v, add v int default 7', '7'],
  label: [`mood default 'sad'`, `alter type mood rename value 'sad' to 'blue'`, 'blue'],
  nested_label: [`moods default '{sad}'`, 'select', '{blue}'],
  field: [`pair default '(1)'`, 'alter type pair add attribute b int', '(1,)'],
  unrecorded: [
    'int default 1',
    'alter table $ disable trigger user; update $ set v = 2; alter table $ enable trigger user',
    '2',
  ],
  vacuumed: ['int default 1', 'vacuum full $'],
  clustered: ['int default 1', 'cluster $ using $_pkey'],
  required: ['int default 1', 'alter table $ alter v set not null'],
  other_column: ['int default 1', 'alter table $ alter other type bigint, add more float default random()'],
  more_labels: [`size default 's'`, `alter type size add value 'xs' before 's'`],
};

test('rows are published again after migrations that change their values, even if no source was running', async () => {
  const names = Object.keys(MIGRATIONS);
  const shop = await createAttached(
    `create type mood as enum ('sad'); create domain moods as mood[]; create type size as enum ('s'); create type pair as (a int);
     create table parted (id int primary key, v int) partition by list (id); create table part partition of parted default;
     insert into parted values (1, 10);
     ${Object.entries(MIGRATIONS)
       .map(
         ([name, [column]]) =>
           `create table ${name} (id int primary key, other int, v ${column}); insert into ${name} values (1);`,
       )
       .join('')}`,
    Object.fromEntries([...names, 'parted'].map((name) => [name, ['v']])),
  );
  await shop.attach(...names, 'parted');
  const first = await shop.start({ isContinuous: false });
  await first.run();
  await first.stop();
  const before = (await shop.published()).length;

  for (const [name, [, migration]] of Object.entries(MIGRATIONS)) await shop.sql(migration.replaceAll('$', name));
  await shop.sql('alter table parted alter v type int using v + 1');
  const expected = [
    ...Object.entries(MIGRATIONS).flatMap(([name, [, , value]]) => (value ? [[name, value]] : [])),
    ['parted', '11'],
  ];
  const second = await shop.start({ isContinuous: false });
  const changed = async () =>
    ((await second.state()).tables as { kind: string; changed: number }[]).flatMap((one) =>
      one.changed ? one.kind : [],
    );
  expect(await changed()).toEqual(expected.map(([name]) => name));
  await second.run();
  expect(
    (await shop.published())
      .slice(before)
      .map(({ type, data }) => [type, data?.v])
      .sort(),
  ).toEqual(expected.sort());
  expect(await changed()).toEqual([]);
  expect(await second.run()).toMatchObject({ published: 0 });
});

test('a source sets its triggers to "enable always" again after a loader has enabled them', async () => {
  const shop = await createAttached(
    'create table t (id int primary key, v int) partition by list (id); create table part partition of t default; insert into t values (1)',
    { t: ['v'] },
  );
  await shop.attach('t');
  await shop.start();
  await eventually(async () => expect(await shop.published()).toHaveLength(1));
  await shop.sql('alter table t enable trigger user; alter table part enable trigger user');
  await eventually(() =>
    shop.sql(`do $$ begin assert not exists (select from pg_trigger where tgenabled <> 'A'); end $$`),
  );
});
