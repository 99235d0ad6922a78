import { expect, test } from 'vitest';
import { readContent } from '../../messages/content.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { copyTriggersSql } from '../capture/guest.fixture.ts';
import { createAttached } from './attached.fixture.ts';

const containing = (text: string) => expect.stringContaining(text) as string;

/** A fault, and its remedy. The table has the name of the case. */
const FAULTS: Record<string, [fault: string, problem: string, reason: string, remedy: string]> = {
  dropped_column: ['alter table $ drop v', 'column', 'has no column v', 'alter table $ add v int default 2'],
  renamed_column: ['alter table $ rename v to w', 'column', 'has no column v', 'alter table $ rename w to v'],
  moved_away: [
    'alter table $ set schema away',
    'unusable',
    'has been renamed to away.moved_away',
    'alter table away.$ set schema public',
  ],
  revoked: [
    'revoke select on $ from current_user',
    'permission',
    'grant select on public.revoked',
    'grant select on $ to current_user',
  ],
  hidden: [
    'alter table $ enable row level security, force row level security',
    'policy',
    'bypassrls',
    'alter table $ disable row level security',
  ],
  inherited: ['create table heir () inherits ($)', 'unusable', 'Other tables inherit from', 'drop table heir'],
  disabled: [
    'alter table $ disable trigger ingestion_update; update $ set v = 2 where id = 1',
    'triggers',
    'enable always trigger ingestion_update',
    'alter table $ enable always trigger ingestion_update',
  ],
};

test('a broken table stops alone, is named with a remedy, and resumes once it is fixed', async () => {
  const names = Object.keys(FAULTS);
  const all = [...names, 'dropped', 'no_trigger', 'forgotten', 'works'];
  const forEach = (tables: string[], sqlOf: (table: string) => string | undefined) =>
    tables.map((table) => sqlOf(table)?.replaceAll('$', table)).join('; ');
  const shop = await createAttached(
    `create schema away; ${forEach(all, () => 'create table $ (id int primary key, v int); insert into $ values (1, 1)')}`,
    Object.fromEntries(all.map((table) => [`public.${table}`, ['v']])),
  );
  await shop.attach(...all.filter((table) => table !== 'forgotten'));
  const source = await shop.start();
  await eventually(async () => expect(await shop.published()).toHaveLength(all.length - 1));

  await shop.sql(`
    ${forEach(names, () => 'insert into $ values (2, 2)')}; ${forEach(names, (table) => FAULTS[table]?.[0])};
    drop table dropped; drop trigger ingestion_delete on no_trigger;
    insert into works values (2, 2); select ingestion.send('works', '{"sent": true}')`);
  const stopped = [
    ...Object.entries(FAULTS).map(([table, [, problem, reason]]) => [table, problem, reason]),
    ['dropped', 'unusable', 'There is no table public.dropped'],
    ['no_trigger', 'triggers', 'lost the trigger ingestion_delete. Run: order-ingestion attach'],
    ['forgotten', 'not_attached', 'Run: order-ingestion attach DATABASE_URL public.forgotten'],
  ].map(([table = '', problem, reason = '']) => ({ table: `public.${table}`, problem, reason: containing(reason) }));
  await eventually(async () => {
    expect((await source.state()).stopped).toEqual(stopped);
    expect(await shop.rowsOf('works')).toHaveProperty('2');
    expect((await shop.published()).filter(({ data }) => data?.sent)).toHaveLength(1);
    const metrics = await source.metrics();
    expect(metrics).toContain('source_table_stopped{table="public.dropped"} 1');
    expect(metrics).toContain('source_table_stopped{table="public.works"} 0');
    expect(metrics).toContain('source_backlog_changes{table="public.revoked"} 1');
    expect(Number(/source_lag_seconds{table="public.revoked"} (.*)/.exec(metrics)?.[1])).toBeGreaterThan(0);
    expect(metrics).toContain('source_lag_seconds{table="ingestion.outbox"} 0\n');
  });
  expect(await source.call('GET', '/health/ready')).toMatchObject({
    status: 503,
    body: { reason: containing('public.dropped_column is stopped: public.dropped_column has no column v') },
  });
  expect((await source.call('GET', '/health/ready?partly=true')).status).toBe(200);

  await shop.sql(`${forEach(names, (table) => FAULTS[table]?.[3])}; create table dropped (id int primary key, v int)`);
  await shop.attach('dropped', 'forgotten', 'no_trigger');
  await eventually(async () => {
    expect((await source.call('GET', '/health/ready')).status).toBe(200);
    for (const table of names) expect(await shop.rowsOf(table)).toMatchObject({ 2: { data: { v: '2' } } });
    for (const table of ['dropped_column', 'disabled'])
      expect(await shop.rowsOf(table)).toMatchObject({ 1: { data: { v: '2' } } });
    expect(await shop.rowsOf('forgotten')).toHaveProperty('1');
  });
});

const TWO = [
  'create table a (id int primary key, v int); create table b (id int primary key, v int)',
  { a: ['v'], b: ['v'] },
] as [string, Record<string, string[]>];

test('a source restores a replaced function, and follows a table that is swapped in with copied triggers', async () => {
  const shop = await createAttached(...TWO);
  await shop.attach('a', 'b');
  const source = await shop.start({ isContinuous: false });
  await source.run();
  await shop.sql(`
    create or replace function ingestion.note_new_public_a() returns trigger language plpgsql as 'begin return null; end';
    create table shadow (like b including all); ${copyTriggersSql('b', 'shadow')};
    insert into a values (1, 1); insert into shadow values (1, 1); drop table b; alter table shadow rename to b`);
  await source.run();
  await shop.sql('insert into a values (2, 2); insert into b values (2, 2)');
  expect(await source.run()).toMatchObject({ published: 2 });
  for (const table of ['a', 'b']) expect(Object.keys(await shop.rowsOf(table))).toEqual(['1', '2']);
});

test('a locked table and a locked outbox hold up no other table', async () => {
  const shop = await createAttached(...TWO);
  await shop.attach('a', 'b');
  await shop.sql(`insert into a values (1, 1); select ingestion.send('a', '{"sent": true}')`);
  const migration = await shop.application.connect();
  try {
    await migration.query('begin; lock table a, ingestion.outbox');
    const source = await shop.start();
    await shop.sql('insert into b values (1, 1)');
    await eventually(async () => {
      expect(await shop.rowsOf('b')).toHaveProperty('1');
      expect((await source.state()).stopped).toMatchObject([
        { table: 'public.a', problem: 'locked' },
        { table: 'ingestion.outbox', problem: 'locked' },
      ]);
    });
    await migration.query('commit');
    await eventually(async () => {
      expect(await shop.rowsOf('a')).toHaveProperty('1');
      expect((await shop.published()).filter(({ data }) => data?.sent)).toHaveLength(1);
      expect((await source.call('GET', '/health/ready')).status).toBe(200);
    });
  } finally {
    migration.release(true);
  }
});

test('an error that only publishing reveals stops its table, and fails a run on request', async () => {
  const shop = await createAttached(...TWO);
  await shop.attach('a', 'b');
  await shop.sql(`
    insert into a values (1, 1); insert into b values (1, 1);
    create function refuse() returns trigger language plpgsql as $$ begin raise 'the page is corrupt'; end $$;
    create trigger refuse before delete on ingestion.changes_public_a for each row execute function refuse()`);
  const source = await shop.start({ isContinuous: false });
  expect(await source.run()).toMatchObject({
    state: 'failed',
    reason: containing('public.a fails: the page is corrupt'),
  });
  expect(await shop.rowsOf('b')).toHaveProperty('1');
  expect(await source.state()).toMatchObject({
    rows: expect.any(Number) as number,
    stopped: [{ table: 'public.a', problem: 'failed' }],
  });
  expect(await source.metrics()).toContain('source_publishes_continuously 0');
  await shop.sql('drop function refuse cascade');
  expect(await source.run()).toMatchObject({ state: 'finished' });
  expect(await source.state()).toMatchObject({ rows: 2, unpublished: 0, stopped: [] });
});

test.each([
  ['SQL_ASCII', String.raw`\351`, String.raw`\303\251`, ' in column name'],
  ['WIN1252', String.raw`\201`, String.raw`\351`, '. Correct'],
])(
  'in encoding %s, bad bytes refuse only their rows, which heal when they are corrected',
  async (encoding, bad, good, where) => {
    const shop = await createAttached(
      `create table people (id text collate "POSIX" primary key, name text);
     insert into people values ('a', E'Jos${good}'), ('b', E'Jos${bad}'), (E'c\\\\${bad}', 'Ana'), (E'c${bad}', 'Bo'), ('d', 'Cy')`,
      { people: ['name'] },
      `encoding '${encoding}' locale 'C' template template0`,
    );
    await shop.attach('people');
    // Every key becomes a cursor.
    const source = await shop.start({ isContinuous: false, pageSize: 1 });
    expect(await source.run()).toMatchObject({ state: 'finished', published: 5 });
    const badKey = `<invalid bytes> c${bad}`;
    const first = await shop.rowsOf('people');
    expect(first).toMatchObject({
      a: { data: { name: 'José' } },
      b: {
        refused: expect.stringMatching(`public.people with id = "b" has bytes that are not \\S.*${where}`) as string,
      },
      [badKey]: { refused: containing('in column id. Correct it in the source') },
      d: { data: { name: 'Cy' } },
    });
    const { rows } = (await source.call('GET', '/v0/rows')).body as { rows: { key: object; message_id: string }[] };
    expect(rows.map((row) => row.message_id)).toEqual(Object.values(first).map((body) => body.message_id));
    await source.call('POST', '/v0/rows/publish', {
      table: 'public.people',
      rows: rows.map(({ key, message_id }) => ({ key, message_id })),
    });
    expect(await source.run()).toMatchObject({ published: 5 });
    expect(await shop.rowsOf('people')).toEqual(first);

    await shop.sql(`update people set name = 'Jose' where id = 'b'; update people set id = 'c' where name = 'Bo'`);
    await source.run();
    expect(await shop.rowsOf('people')).toMatchObject({
      b: { data: { name: 'Jose' }, message_id: first.b?.message_id },
      c: { data: { name: 'Bo' } },
      [badKey]: { deleted: 'keep', message_id: first[badKey]?.message_id },
    });
    expect(await source.state()).toMatchObject({ rows: 5, unpublished: 0, stopped: [] });
  },
);

test('bad entries of the outbox are refused one by one, and the others are sent', async () => {
  const shop = await createAttached(...TWO, `encoding 'SQL_ASCII' locale 'C' template template0`);
  await shop.attach('a', 'b');
  await shop.sql(String.raw`
    insert into ingestion.outbox (kind, data) values
      ('', '1'), (repeat('x', 256), '2'), (E'\351', '3'), ('ticket', '[]'), ('a', E'"Jos\351"'),
      ('a', (repeat('[', 600) || repeat(']', 600))::json), ('a', '{"name": "José"}')`);
  const source = await shop.start({ isContinuous: false });
  expect(await source.run()).toMatchObject({ state: 'finished', published: 7 });
  const refused = (type: string, why: string, sent: object) => ({ type, refused_by_source: containing(why), sent });
  expect((await shop.published()).toSorted((a, b) => a.type.localeCompare(b.type))).toMatchObject([
    refused('a', 'in ingestion.outbox has bytes that are not UTF-8', { data: String.raw`"Jos\351"` }),
    refused('a', 'nested deeper', {}),
    { type: 'a', data: { name: 'José' } },
    refused('ingestion.outbox', 'has "" as its kind', { data: '1' }),
    refused('ingestion.outbox', 'not the name of a kind', { kind: 'x'.repeat(256) }),
    refused('ingestion.outbox', 'Send it again', { kind: String.raw`\351` }),
    refused('ingestion.outbox', 'has "ticket" as its kind', {}),
  ]);
  for (const body of (await shop.published()).filter(({ data }) => !data))
    expect(readContent(body.type, body, new Map())).toEqual({ unreadable: containing(body.message_id) });
  expect(await source.state()).toMatchObject({ rows: 7, unpublished: 0 });
});
