import { expect, test } from 'vitest';
import { copyOf } from '../../index.ts';
import { startCopying } from './copying.fixture.ts';
import { eventually } from '../harness/eventually.ts';

const TYPES = `
  create extension citext; create collation loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
  create type channel as enum ('mail', 'sms'); create type side as enum ('l', 'r'); create domain positive int not null check (value > 0);`;
const unnoticed = (statement: string) =>
  `alter table % disable trigger user; ${statement}; alter table % enable trigger user`;

/** The type of a key, its values, and what happens to table `%`. */
const CHANGES = {
  renamed: ['channel', 'mail,sms', `alter type channel rename value 'sms' to 'text'`],
  swapped: [
    'side',
    'l,r',
    [`'l' to 'x'`, `'r' to 'l'`, `'x' to 'r'`].map((one) => `alter type side rename value ${one}`).join(';'),
  ],
  cased: ['citext', 'Ana,bo', 'update % set k = lower(k)'],
  collated: ['text collate loose', 'Ana,bo', 'update % set k = upper(k)'],
  scaled: ['numeric', '1.0,2', 'update % set k = k * 1.0'],
  spans: ['interval', '1 day,2 days', `update % set k = '24 hours' where v = 1`],
  padded: ['char(4)', 'a,b', unnoticed(`delete from % where v = 1`)],
  widened: ['int', '1,2', 'alter table % alter k type numeric(10, 2)'],
  rounded: ['numeric', '1.005,2', 'alter table % alter k type numeric(10, 2)'],
  whole: ['numeric', '1.5,3.0', 'alter table % alter k type int'],
  narrowed: [
    'bigint',
    '-1,2,3000000000',
    `${unnoticed('delete from % where v <> 2')}; alter table % alter k type positive`,
  ],
  shortened: ['text', 'abcd,x', 'alter table % alter k type varchar(3) using left(k, 3)'],
  zoned: [
    'timestamp',
    '2020-01-01 10:00,2020-01-01 11:00',
    `alter table % alter k type timestamptz using k at time zone 'Europe/Berlin'`,
  ],
} as const;
const NAMES = Object.keys(CHANGES);
const forEach = (sqlOf: (change: readonly [string, string, string]) => string) =>
  Object.entries(CHANGES)
    .map(([name, change]) => sqlOf(change).replaceAll('%', name))
    .join(';');
const TABLES = TYPES + forEach(([type]) => `create table % (k ${type} primary key, v int)`);
const ROWS = forEach(
  ([type, keys]) => `insert into % select k::${type}, v from unnest('{${keys}}'::text[]) with ordinality u (k, v)`,
);

test('a copy ends up equal without an operator, and its books balance, however keys change their spelling', async () => {
  const { inSource, inDestination, expectEqual, verify, startWeb } = await startCopying(
    { kind: copyOf({ create: true }), deletes: 'follow' },
    { source: `${TABLES}; ${ROWS}` },
  );
  await expectEqual(...NAMES);
  await inSource(forEach(([, , change]) => change));
  await expectEqual('cased', 'collated', 'scaled', 'spans');
  // A late attempt for the previous spelling and its deletion would have this effect.
  await inDestination('delete from cased where v = 1');
  const ask = await startWeb();
  await expectEqual(...NAMES);
  await eventually(async () => expect(await ask('/v0/balance')).toMatchObject({ balanced: true }));
  expect(await verify()).toMatchObject({ equal: true });
});

test('verify --repair mends a copy that has had the same migrations', async () => {
  const { inSource, inDestination, expectEqual, verify } = await startCopying(
    { kind: copyOf({}), deletes: 'follow' },
    { source: `${TABLES}; ${ROWS}`, destination: TABLES },
  );
  await expectEqual(...NAMES);
  for (const run of [inDestination, inSource]) await run(forEach(([, , change]) => change));
  const snapshots = `select from ingestion.attached_tables where walk_requested or walk is not null`;
  await eventually(async () => {
    expect(await inDestination(`select from ingestion.messages where kind = 'zoned'`)).toHaveLength(4);
    expect(await inSource(snapshots)).toEqual([]);
  });
  await expectEqual('cased', 'collated', 'scaled', 'spans');
  await inDestination(`update cased set k = upper(k); update scaled set k = k * 1.0`);
  expect(await verify({ repair: true })).toMatchObject({ equal: true });
  await expectEqual(...NAMES);
});

test('verify --repair removes only the surplus rows of a copy with wider types or another order', async () => {
  const tables = (a: string, b: string, labels: string) =>
    `create extension citext; create type e as enum (${labels}); create table t (a ${a}, b ${b}, c e, primary key (c, a, b));`;
  const { inDestination, verify } = await startCopying(
    { kind: copyOf({}), deletes: 'follow' },
    {
      source: `${tables('int', 'citext', `'x', 'y'`)} insert into t values (1, 'ana', 'x'), (2, 'bo', 'y')`,
      destination: tables('numeric(20, 2)', 'text', `'z', 'y', 'x'`),
    },
  );
  const expectRows = async () =>
    expect(await inDestination('select t::text from t order by a')).toEqual([
      { t: '(1.00,ana,x)' },
      { t: '(2.00,bo,y)' },
    ]);
  await eventually(expectRows);
  await inDestination(`insert into t values (1.2, 'ana', 'x'), (1, 'Ana', 'x'), (1, 'ana', 'z'), (1e15, 'ana', 'x')`);
  expect(await verify({ repair: true })).toMatchObject({ equal: true, tables: [{ surplus: 4, different: 0 }] });
  await expectRows();
});

test('lost rows are removed, and a table in which they stay is reported and holds up no other', async () => {
  const each = (text: string) => ['broken', 'emptied', 'replaced'].map((name) => text.replaceAll('%', name)).join(';');
  const { inSource, expectEqual, startWeb } = await startCopying(
    { kind: copyOf({ create: true }), deletes: 'follow' },
    {
      source: each(
        `create table % (k text primary key); insert into % select repeat('k', 1500) || generate_series(1, 200)`,
      ),
    },
  );
  await expectEqual('broken', 'emptied', 'replaced');
  await inSource(`
    alter table ingestion.changes_public_broken add constraint refusing check (false) not valid;
    ${each(unnoticed('delete from %'))}; insert into replaced select generate_series(1, 200); alter table emptied rename k to id`);
  const ask = await startWeb();
  await expectEqual('emptied', 'replaced');
  const problems = async () => JSON.stringify(await ask('/v0/overview'));
  await eventually(async () => expect(await problems()).toContain('200 rows of table public.broken differed'));
  await inSource('alter table ingestion.changes_public_broken drop constraint refusing');
  await expectEqual('broken');
  await eventually(async () => expect(await problems()).not.toContain('differed'));
});
