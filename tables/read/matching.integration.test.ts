import { expect, onTestFinished, test } from 'vitest';
import { copyOf } from '../../messages/source-table.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createAttached } from './attached.fixture.ts';

const containing = (text: string) => expect.stringContaining(text) as string;
const namesOf = (stopped: unknown) => (stopped as { table: string }[]).map(({ table }) => table);
const ALL = { 'public.*': { kind: copyOf(), deletes: 'follow' as const } };
const table = (name: string, rows = '(1, 1)') =>
  `create table ${name} (id int primary key, v int); insert into ${name} values ${rows};`;

test('a running source attaches the tables that match, and says why it cannot take the others', async () => {
  const shop = await createAttached(
    `${table('a')} ${table('busy')} create table log (line text); create table skipped (line text)`,
    {},
  );
  const tables = { ...ALL, skipped: [] };
  const cautious = await shop.start({ tables, migrates: false });
  expect((await cautious.call('GET', '/health/ready')).body.reason).toContain('attach DATABASE_URL public.a');
  await cautious.stop();

  // A table that is in use waits, and the others do not.
  const writer = await shop.application.connect();
  onTestFinished(() => writer.release(true));
  await writer.query('begin; insert into busy values (2, 2)');
  const source = await shop.start({ tables });
  await eventually(async () => {
    expect(await shop.rowsOf('a')).toHaveProperty('1');
    expect((await source.state()).stopped).toContainEqual({
      ...{ table: 'public.log', problem: 'unusable' },
      reason: containing(`leave it out with 'public.log': []`),
    });
  });
  await shop.sql(`drop table log; create table pairs (x int not null, y int not null, unique (y, x));
                  insert into pairs values (1, 2); insert into busy values (3, 3)`);
  await eventually(async () => expect(await shop.rowsOf('pairs')).toHaveProperty(['2,1']));
  expect(await shop.rowsOf('busy')).toEqual({});
  await writer.query('commit');
  await eventually(async () => {
    expect(await shop.rowsOf('busy')).toHaveProperty('1');
    expect(await source.state()).toMatchObject({ rows: 5, unpublished: 0, stopped: [] });
  });
});

test('the messages of a matched table belong to its name when it is dropped, renamed or replaced', async () => {
  const shop = await createAttached(
    ['dropped', 'swapped', 'rekeyed', 'masked'].map((name) => table(name)).join(''),
    {},
  );
  const source = await shop.start({
    tables: { ...ALL, masked: { kind: copyOf({ except: ['v'] }), deletes: 'keep' } },
    isContinuous: false,
  });
  expect(await source.run()).toMatchObject({ state: 'finished', published: 4 });
  const idOf = async (name: string) => (await shop.rowsOf(name))[1]?.message_id;
  const id = await idOf('swapped');

  await shop.sql(`
    drop table dropped; alter table swapped rename to archived; ${table('swapped', '(1, 7)')}
    alter table rekeyed drop constraint rekeyed_pkey, add primary key (v); alter table masked rename to exposed`);
  await source.run();
  expect((await shop.sql(`select from pg_tables where tablename = 'changes_public_dropped'`)).rows).toEqual([]);
  expect(await shop.rowsOf('archived')).toHaveProperty('1');
  expect((await shop.rowsOf('swapped'))[1]?.data?.v).toBe('7');
  expect(await source.state()).toMatchObject({
    rows: 2,
    dropped: [{ table: 'public.dropped', kinds: ['dropped'] }],
    stopped: [
      { table: 'masked', reason: containing('has been renamed to public.exposed') },
      { table: 'public.rekeyed', reason: containing('order-ingestion retire shop public.rekeyed') },
      { table: 'public.exposed', reason: containing('Rename its entry in the config') },
    ],
  });
  expect(await shop.rowsOf('swapped')).toMatchObject({ 1: { message_id: id } });
  expect(await shop.rowsOf('archived')).toMatchObject({ 1: { type: 'archived', data: { v: '1' } } });
  expect(await idOf('archived')).not.toBe(id);
  expect(await shop.rowsOf('exposed')).toEqual({});

  // This is what `retire` does in the source database.
  await shop.sql(`update ingestion.attached_tables set source = null, key_shape = key_shape || '{"isReleased": true}' where name = 'public.rekeyed';
                  alter table exposed rename to masked; create table dropped (id uuid primary key)`);
  await source.run();
  expect((await shop.rowsOf('rekeyed'))[1]?.key).toEqual({ v: '1' });
  expect((await source.state()).stopped).toMatchObject([
    { table: 'public.dropped', reason: containing('order-ingestion retire shop public.dropped') },
  ]);
});

test('a pattern does not publish what the config has hidden under another name', async () => {
  const secret = (name: string) =>
    `create table ${name} (id int primary key, ssn text); insert into ${name} values (1, 'secret');`;
  const shop = await createAttached(`${['never', 'patient', 'key_a'].map(secret).join('')} ${table('plain')}`, {});
  const masked = { kind: copyOf({ except: ['ssn'] }), deletes: 'keep' as const };
  const others = { ...ALL, 'public.key_*': masked, never: [] };
  const misspelled = await shop.start({ tables: { ...others, patients: masked }, isContinuous: false });
  await misspelled.run();
  expect((await misspelled.state()).stopped).toContainEqual({
    ...{ table: 'public.patient', problem: 'unusable' },
    reason: containing('Correct or remove the entry of patients'),
  });
  await misspelled.stop();

  const source = await shop.start({ tables: { ...others, patient: masked }, isContinuous: false });
  expect(await source.run()).toMatchObject({ state: 'finished' });
  await shop.sql(`
    alter table never rename to never_2; alter table key_a rename to key_b; alter table key_b rename ssn to number;
    alter table patient rename to patient_old; ${secret('patient')} alter table plain rename to plain_2`);
  await shop.attach('patient');
  await source.run();
  expect(await shop.rowsOf('plain_2')).toHaveProperty('1');
  expect(namesOf((await source.state()).stopped)).toEqual(['public.key_b', 'public.never_2', 'public.patient_old']);
  expect(JSON.stringify(await shop.published())).not.toContain('secret');
});
