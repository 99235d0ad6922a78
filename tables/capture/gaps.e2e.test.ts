import type pg from 'pg';
import { expect, test } from 'vitest';
import { applyRoleGrants } from '../../db/plan-grants.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';
import { readDump } from '../../test/releases/restore.ts';
import { planAttach, planGrants } from './attach.ts';
import { findHolder } from './attachments.ts';
import { readDefinitions, unlistedChange } from './definitions.ts';
import { planDetach } from './detach.ts';
import { findGap, findOutboxGap } from './gaps.ts';
import { copyTriggersSql, crashServer, createApplication, useServer } from './guest.fixture.ts';
import { planMigration } from './migrations/plan.ts';
import { runPlan } from './steps.ts';
import { warnOfSetup } from './warnings.ts';

useServer();

const TABLE = 'create table t (id int primary key, v int)';
const attachAs = async (client: pg.Client, ...names: string[]) => runPlan(client, await planAttach(client, names));
/** Whether a snapshot was requested since the last call. */
const takeRequest = (admin: pg.Client) =>
  hasRow(admin, 'update ingestion.attached_tables set walk_requested = false where walk_requested');
const giveAllTo = (role: string) => `
  alter schema ingestion owner to ${role};
  do $$ begin execute (select string_agg(format('alter table ingestion.%I owner to ${role}', tablename), ';')
                         from pg_tables where schemaname = 'ingestion'); end $$`;

async function createAttachedTable() {
  const application = await createApplication(TABLE);
  await application.attach('t');
  await takeRequest(application.admin);
  return application;
}

test('attach refuses the names of an application, and detach does not drop its objects', async () => {
  const { clerk, attach } = await createApplication(TABLE);
  await clerk.query(`
    create table ingestion.outbox (n bigint, message_id uuid, kind text, data json); create sequence ingestion.versions;
    create function ingestion.next_version() returns bigint language sql as 'select 1'`);
  await expect(attach('t')).rejects.toThrow('ingestion.next_version(), ingestion.outbox, ingestion.versions. Nothing');
  await expect(planDetach(clerk, [])).rejects.toThrow('This database is not attached');
});

test('objects that only resemble ours are not changed, granted or dropped', async () => {
  const { admin, app, clerk, attach, take } = await createApplication(TABLE);
  await clerk.query(`
    create table ingestion.changes_public_t (id int); create function ingestion.cancel(int) returns int language sql as 'select 1';
    create function ingestion.note_new_public_t() returns trigger language plpgsql security definer
      as 'begin insert into ingestion.changes_public_t values (new.id); return null; end';
    create trigger ingestion_insert after insert on t for each row execute function ingestion.note_new_public_t()`);
  await attach('t');
  expect(await warnOfSetup(clerk, [])).toContainEqual(expect.stringContaining('copied: ingestion.changes_public_t.'));
  await app.query('insert into t values (1)');
  expect(await take('t')).toEqual(['1: 1']);
  await runPlan(admin, [await planGrants(app, [])]);
  await expect(app.query('table ingestion.changes_public_t')).rejects.toThrow('permission denied');
  for (const names of [['t'], []]) await runPlan(clerk, await planDetach(clerk, names));
  await app.query('insert into t values (2)');
  expect(await rowsOf(clerk, 'select ingestion.cancel(id) from ingestion.changes_public_t')).toHaveLength(2);
});

test.each([
  ['a new owner', giveAllTo('app'), giveAllTo('clerk')],
  ['a revoked schema', 'revoke usage on schema ingestion from clerk', 'grant usage on schema ingestion to clerk'],
  [
    'a revoked list',
    'revoke insert on ingestion.changes_public_t from clerk',
    'grant insert on ingestion.changes_public_t to clerk',
  ],
  [
    'row security on the list',
    'alter table ingestion.changes_public_t enable row level security, force row level security',
    'alter role clerk bypassrls',
  ],
])('writes succeed after %s, and cause a snapshot even if that is undone', async (_, fault, remedy) => {
  const { admin, app, clerk, as, take } = await createAttachedTable();
  const writes = 'insert into t values (1), (2); update t set v = 1; delete from t where id = 1; truncate t';
  await app.query(writes);
  await admin.query(fault);
  for (const session of [app, await as('app')]) await session.query(writes);
  expect((await findGap(clerk, 'public.t'))?.reason).toContain('not recorded, because its triggers run as clerk');
  await app.query('begin; insert into t values (3)');
  await admin.query(remedy);
  expect(await findGap(clerk, 'public.t')).toBeUndefined();
  await take('t');
  await takeRequest(admin);
  await app.query('commit; insert into t values (4)');
  expect(await take('t')).toEqual(['4: 1']);
  expect(await takeRequest(admin)).toBe(true);
  expect(await rowsOf(admin, 'select from pg_largeobject_metadata')).toEqual([]);
});

test('a write succeeds that has waited for its list to get another owner', async () => {
  const { admin, app, untilWaiting } = await createAttachedTable();
  await app.query('insert into t values (1)');
  await admin.query('begin; alter table ingestion.changes_public_t owner to app');
  const write = app.query('insert into t values (2)');
  await untilWaiting('ingestion.changes_public_t');
  await admin.query('commit');
  expect((await write).rowCount).toBe(1);
});

test.each(['app', 'admin'] as const)(
  'after a change of owners, attach as %s repairs triggers and outbox',
  async (who) => {
    const { admin, app } = await createAttachedTable();
    await app.query('insert into t values (1)');
    await admin.query(`revoke execute on function ingestion.send(text, json) from public; ${giveAllTo('app')}`);
    await app.query('insert into t values (2)');
    expect((await findOutboxGap(app))?.reason).toContain('writes with ingestion.send are failing');
    await attachAs({ admin, app }[who]);
    expect(await takeRequest(admin)).toBe(true);
    await app.query(`insert into t values (3); select ingestion.send('mail', '{}', now()), ingestion.next_version()`);
    expect(await rowsOf(app, 'select k1 from ingestion.changes_public_t order by 1')).toEqual([{ k1: 1 }, { k1: 3 }]);
    expect(
      await hasRow(app, `select where has_function_privilege('clerk', 'ingestion.send(text, json)', 'execute')`),
    ).toBe(false);
    expect(await planAttach(app, ['t'])).toEqual([]);
  },
);

test.each(['1.2.0', '1.3.0', '1.4.0'])(
  'the objects of release %s are recognized, repaired and removed, also under a publication',
  async (release) => {
    const { admin, app, clerk } = await createApplication('grant create on schema public to clerk');
    await clerk.query(readDump(release).sql('billing').replace('CREATE SCHEMA ingestion;', ''));
    await admin.query(`${giveAllTo('app')}; alter table invoices owner to app; alter table overdue owner to app;
                       create publication everything for all tables`);
    const writeToAll = `do $$ begin execute (select string_agg(format('delete from ingestion.%I where random() < 0', tablename), ';')
                                               from pg_tables where schemaname = 'ingestion'); end $$`;
    await app.query(writeToAll);
    await expect(app.query('delete from invoices')).rejects.toThrow('permission denied');
    expect((await findGap(clerk, 'public.invoices'))?.reason).toContain('run as clerk, who has lost permissions');
    await runPlan(app, await planMigration(app));
    await attachAs(app);
    await app.query(`delete from invoices; delete from ingestion.outbox; ${writeToAll}`);
    expect(await findGap(app, 'public.invoices')).toBeUndefined();
    for (const names of [['invoices', 'overdue'], []]) await runPlan(app, await planDetach(app, names));
    await app.query('drop table ingestion.attached_tables, ingestion.outbox_sent; drop schema ingestion');
  },
);

const NOTE = 'on t for each row execute function ingestion.note_new_public_t()';
test.each([
  [
    `create or replace function ingestion.note_new_public_t() returns trigger language plpgsql security definer as 'begin return null; end'`,
    'was replaced',
  ],
  ['alter function ingestion.note_new_public_t() security invoker', 'was replaced'],
  [`drop trigger ingestion_update on t; create trigger ingestion_update after update of id ${NOTE}`, 'were altered'],
  [`create trigger second after insert ${NOTE}`, 'were altered'],
])('attach repairs: %s', async (fault, reason) => {
  const { admin, app, clerk, attach, take } = await createAttachedTable();
  await admin.query(fault);
  expect((await findGap(clerk, 'public.t'))?.reason).toContain(reason);
  await attach('t');
  expect(await findGap(clerk, 'public.t')).toBeUndefined();
  expect(await takeRequest(admin)).toBe(true);
  await app.query('insert into t values (1)');
  expect(await take('t')).toEqual(['1: 1']);
});

test('a clone with copied triggers stays apart from its original, until it takes its name', async () => {
  const { admin, app, clerk, attach, take } = await createAttachedTable();
  for (const name of ['a', 'b'])
    await app.query(
      `create table ${name} (like t including all); grant select, trigger on ${name} to clerk; ${copyTriggersSql('t', name)}`,
    );
  await app.query(
    'insert into a values (1); truncate a; insert into b values (2); alter table t rename to u; insert into u values (3)',
  );
  expect(await take('u')).toEqual(['3: 1']);
  await expect(take('a')).rejects.toThrow('public.a is not attached');
  await attach('a');
  await app.query('insert into a values (4)');
  expect([await take('a'), await take('u')]).toEqual([['4: 1'], []]);

  await takeRequest(admin);
  await app.query('delete from u; alter table u rename to former; alter table b rename to u; insert into u values (5)');
  expect(await take('u')).toEqual(['3: -1', '5: 1']);
  expect(await takeRequest(admin)).toBe(true);
  await app.query('insert into former values (6)');
  expect(await take('u')).toEqual([]);
  await app.query('drop table u');
  expect(await findHolder(clerk, { stem: 'public_t' })).toBeUndefined();

  await attachAs(admin, 'a');
  expect(await rowsOf(app, `select from pg_trigger where tgrelid = 'a'::regclass`)).toHaveLength(4);
});

test('the settings of a session change neither its keys nor its messages', async () => {
  const { admin, app, attach, take } = await createApplication(
    'create type stamp as (at timestamptz, span interval, x float8, b bytea, r regclass); create table t (id stamp primary key)',
  );
  await attach('t');
  await app.query(`insert into t values (row(now(), '-1 day 2 hours', pi(), 'a', 't'))`);
  const [inserted = ''] = await take('t');
  await app.query(`
    set search_path = ''; set datestyle = 'German'; set timezone = 'Asia/Kathmandu'; set intervalstyle = 'sql_standard';
    set extra_float_digits = -5; set bytea_output = 'escape'; set quote_all_identifiers = on; set standard_conforming_strings = off;
    set array_nulls = off; set transform_null_equals = on; set row_security = off; set plpgsql.extra_errors = 'all'; set exit_on_error = on`);
  await app.query(
    `update public.t set id = id; truncate public.t; select ingestion.cancel('a', ingestion.send('a', '{}', now()))`,
  );
  expect(await take('t')).toEqual([inserted.replace(/1$/, '-1')]);
  expect(await rowsOf(admin, 'select cancels from ingestion.outbox order by n')).toEqual([
    { cancels: false },
    { cancels: true },
  ]);
});

test('a crash causes a snapshot of unlogged tables only', async () => {
  const { admin, app, clerk, as, attach } = await createApplication(
    `${TABLE}; create unlogged table u (id int primary key)`,
  );
  await attach('t', 'u');
  const before = await readDefinitions(clerk, ['t', 'u']);
  await Promise.all([admin, app, clerk].map((client) => client.end()));
  await crashServer();
  const now = await readDefinitions(await as('clerk'), ['t', 'u']);
  expect(before.map((one, n) => unlistedChange(one, now[n] ?? one, ['id']))).toEqual([
    undefined,
    expect.stringContaining('unlogged'),
  ]);
});

test.each(['now', 'by release 1.5.0'])(
  'in a database that was attached %s, senders can send and readers cannot',
  async (when) => {
    const { admin, app, clerk, attach } = await createApplication(
      'create table t (id int primary key); grant create on schema public to clerk',
    );
    if (when === 'now') await attach('t');
    else await clerk.query(readDump('1.5.0').sql('billing').replace('CREATE SCHEMA ingestion;', ''));
    const roles = ['reports', 'backup', 'sender', 'writer'].map((name) => `${name}_${app.database ?? ''}`);
    const [reports = '', backup = '', sender = '', writer = ''] = roles;
    await admin.query(`
    ${roles.map((role) => `create role ${role} role ingestion;`).join('')} grant pg_read_all_data to ${reports}, ${sender}, ${writer};
    grant pg_write_all_data to ${writer}; create table scratch (); alter table scratch owner to ${reports};
    grant usage on schema ingestion to ${backup}, ${sender}; grant select on all tables in schema ingestion to ${backup}`);
    if (when === 'now') await applyRoleGrants(clerk, 'sender', sender);
    else expect(await warnOfSetup(clerk, [])).toContainEqual(expect.stringContaining('ingestion.send is public'));
    await attach('t');
    expect(await planAttach(clerk, ['t'])).toEqual([]);

    for (const call of [`send('a', '1')`, `send('a', '1', delay => '1h')`, `cancel('a', gen_random_uuid())`]) {
      const callAs = (role: string) => admin.query(`set local role ${role}; select ingestion.${call}`);
      await app.query(`select ingestion.${call}`);
      for (const role of [sender, writer]) await callAs(role);
      for (const role of [reports, backup])
        await expect(callAs(role)).rejects.toThrow('permission denied for function send');
    }
    // The application can still send on behalf of other roles.
    await app.query(`create function notify() returns uuid security definer return ingestion.send('a', '1')`);
    await admin.query(`set local role ${reports}; select notify()`);
  },
);
