import {
  cancelIn,
  countMessages,
  defineConfig,
  defineKind,
  findMessages,
  findSchedules,
  outcome,
  scheduleIn,
  sendIn,
  startConsumer,
  Type,
} from 'order-ingestion';
import type pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import { createApplication, useServer } from '../../tables/capture/guest.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { PASSWORD } from '../../test/harness/secret.ts';
import { dead } from '../../test/harness/settlements.ts';
import { LOG_STORE } from '../attempt-log/postgres.ts';
import { settle } from '../destination/messages/settle.ts';
import { createDestinationPool } from '../destination/pool.ts';
import { prepareDestination } from '../destination/prepare.ts';
import { TOTALS_NOW } from '../destination/totals.ts';
import { grantFor } from '../grants.ts';
import { runSteps } from '../migrate.ts';
import { applyRoleGrants, planRoleGrants } from '../plan-grants.ts';

useServer();

const logger = pino({ level: 'silent' });
const note = defineKind({ name: 'note', data: Type.Object({}), group: () => 'a', handle: () => undefined });
const config = defineConfig({ broker: false, kinds: [note] });
const urlOf = ({ user = '', port, database = '' }: pg.Client) =>
  `postgres://${encodeURIComponent(user)}:${encodeURIComponent(PASSWORD)}@127.0.0.1:${port}/${database}`;

/** Functions are not public, and each new table gets row-level security. */
const STRICT_HOST = `
  alter default privileges for role clerk revoke execute on functions from public;
  create function secure() returns event_trigger language plpgsql as $$ begin
    execute (select coalesce(string_agg(format('alter table %s enable row level security', object_identity), ';'), '')
               from pg_event_trigger_ddl_commands() where command_tag = 'CREATE TABLE');
  end $$;
  create event trigger secure on ddl_command_end when tag in ('CREATE TABLE') execute function secure()`;

/** The role `clerk` owns our schemas. */
async function createHosted(rules = '') {
  const { admin, clerk, app, as } = await createApplication('select');
  await admin.query(`create schema ingestion_log authorization clerk; ${rules}`);
  await prepareDestination(urlOf(clerk), config.kinds, logger);
  await runSteps(urlOf(clerk), LOG_STORE, { logger });
  const createRole = (name: string) =>
    admin.query(`create role "${name}" login password '${PASSWORD}'`).then(() => as(name));
  return { admin, clerk, app, createRole };
}

async function askDoctor(client: pg.Client): Promise<string> {
  const env = { DESTINATION_DATABASE_URL: urlOf(client), ATTEMPT_LOG_URL: urlOf(client), MIGRATE: 'off' };
  const findings = await complaints(env, undefined, config.kinds);
  return messagesOf(findings.filter(({ subject }) => ['destination database', 'attempt log'].includes(subject)));
}

test('on a strict host, each role can do its work with its grants, and nothing else', async () => {
  const { clerk, app, createRole } = await createHosted(STRICT_HOST);
  const [sender, reader, scaler] = [
    await createRole("Ann's app"),
    await createRole('reader'),
    await createRole('keda'),
  ];
  await clerk.query(`grant usage on schema ingestion to "Ann's app", reader; grant insert on ingestion.sends to "Ann's app";
                     grant select on ingestion.jobs to reader`);
  await expect(sendIn(sender, note, {})).rejects.toThrow('order-ingestion grants sender');
  await expect(findMessages(reader)).rejects.toThrow('order-ingestion grants reader');
  await clerk.query(`grant execute on function ingestion.send_in to "Ann's app"`);
  await expect(sendIn(sender, note, {})).rejects.toThrow('row-level security on ingestion.sends');
  expect(await askDoctor(clerk)).toMatch(/as a sender, .* row-level security.*\nas a reader, /);
  await expect(applyRoleGrants(reader, 'autoscaler', 'keda')).rejects.toThrow('may not grant');
  await expect(planRoleGrants(clerk, 'sender', 'nobody')).rejects.toThrow('no database role nobody');

  for (const [purpose, { user = '' }] of [
    ['process', app],
    ['sender', sender],
    ['reader', reader],
    ['autoscaler', scaler],
  ] as const)
    await applyRoleGrants(clerk, purpose, user);
  expect(await askDoctor(app)).toBe('');
  const id = await sendIn(sender, note, {}, { key: 'a' });
  expect(await cancelIn(sender, await sendIn(sender, note, {}, { delay: '1h' }))).toBe('accepted');
  const settings = { DESTINATION_DATABASE_URL: urlOf(app), MIGRATE: 'off' };
  const consumer = await startConsumer(config, { env: settings, logger });
  onTestFinished(() => consumer.stop());
  expect(await outcome(reader, id, { wait: '1m' })).toMatchObject({ state: 'stored' });
  expect((await findMessages(reader, { group: 'a' })).messages).toHaveLength(2);
  expect(await countMessages(reader, { group: 'a' })).toMatchObject({ waiting: 0, dead: 0 });
  const withData = { kind: note, state: 'discarded', withData: true } as const;
  expect((await findMessages(reader, withData)).messages).toMatchObject([{ data: {} }]);
  const yearly = { key: 'a', cron: '0 0 29 2 *' };
  await scheduleIn(sender, note, {}, yearly);
  expect((await findSchedules(sender, { kind: note })).schedules).toMatchObject([yearly]);
  expect((await findSchedules(reader, { kind: note, withData: true })).schedules).toMatchObject([{ data: {} }]);
  await expect(findSchedules(sender, { kind: note, withData: true })).rejects.toThrow('permission to read data');
  await expect(sender.query(`select ingestion.find_schedules('{note}', '', 1, true)`)).rejects.toThrow('denied');
  await expect(scheduleIn(reader, note, {}, yearly)).rejects.toThrow('grants sender');
  await clerk.query('drop policy ingestion_reader on ingestion.message_bodies');
  await expect(findMessages(reader, withData)).rejects.toThrow('permission to read data');
  const reading = outcome(reader, { kind: note, key: 'a' }, { withData: true });
  await expect(reading).rejects.toThrow('outcome lacks the permission to read data');
  await clerk.query('revoke select on ingestion.message_bodies, ingestion.kept_data from reader');
  await expect(findMessages(reader, withData)).rejects.toThrow('order-ingestion grants reader');
  expect(await askDoctor(app)).toBe('');
  await eventually(async () => expect((await app.query('table ingestion_log.attempts')).rowCount).toBeGreaterThan(0));
  await reader.query('table ingestion.jobs');
  await scaler.query(`select ingestion.runnable_messages('primary')`);
  for (const role of [reader, scaler]) await expect(sendIn(role, note, {})).rejects.toThrow('lacks a permission');
  for (const role of [sender, scaler]) await expect(outcome(role, id)).rejects.toThrow('lacks a permission');

  // Messages from the broker are usually written with COPY, which row-level security forbids.
  const pool = createDestinationPool(urlOf(app), { name: 'test', logger, max: 1 });
  expect(await settle(pool, [dead()]).finally(() => pool.end())).toHaveLength(1);

  // A later migration needs no new grants.
  await clerk.query(`create table ingestion.later (n int); call ingestion.copy_grants('ingestion.later');
                     create function ingestion.one() returns int return 1`);
  await app.query('insert into ingestion.later values (ingestion.one())');
});

test('doctor names what a role has lost, and its advice restores it', async () => {
  const { admin, app } = await createHosted(STRICT_HOST);
  await expect(prepareDestination(urlOf(app), config.kinds, logger)).rejects.toThrow('row-level security');
  for (const [damage, cause] of [
    ['select', 'lacks permissions and is locked out by row-level security'],
    [
      'revoke delete on ingestion.line from app; revoke execute on function ingestion.unquoted(json) from app',
      'on ingestion.line',
    ],
    ['alter table ingestion.messages force row level security', 'no force'],
    ['create table ingestion.theirs (); revoke all on all tables in schema ingestion from app', 'ingestion.acts, '],
    ['alter policy ingestion_app on ingestion.migrations using (false)', 'policy hides the rows'],
  ] as const) {
    await admin.query(damage);
    const said = await askDoctor(app);
    expect(said).toContain(cause);
    for (const sql of said.match(/(?<=run: ).*/g) ?? []) await admin.query(sql);
    expect(await askDoctor(app)).toBe('');
  }
  await admin.query('alter role app nobypassrls');
  await admin.query('revoke execute on function ingestion.words_of from app');
  const call = () => app.query(`select ingestion.words_of('a')`);
  const advice = await grantFor(await call().catch((error: unknown) => error), app);
  await admin.query(advice?.split('run: ')[1] ?? '');
  await call();
  await expect(app.query('table ingestion.theirs')).rejects.toThrow('permission denied');
});

test('in the role of a replica, sent and canceled messages are counted, but restored ones are not counted twice', async () => {
  const { admin } = await createHosted();
  await admin.query('set session_replication_role = replica');
  await sendIn(admin, note, [{}, {}]);
  for (const key of ['a', 'a']) await cancelIn(admin, await sendIn(admin, note, {}, { key }));
  await admin.query(
    `insert into ingestion.messages (message_id, kind, source, state) values (gen_random_uuid(), 'note', 'a', 'stored')`,
  );
  const { rows } = await admin.query(`select state, sum(messages)::int from ${TOTALS_NOW} t group by 1 order by 1`);
  expect(rows).toEqual([
    { state: 'discarded', sum: 1 },
    { state: 'waiting', sum: 2 },
  ]);

  await admin.query('alter table ingestion.messages enable trigger all');
  await expect(sendIn(admin, note, {})).rejects.toThrow('session_replication_role');
});

test('a running consumer restores a missing function, and does not call that an outage', async () => {
  const { clerk } = await createHosted();
  const recorded = recordingLogger();
  const consumer = await startConsumer(config, {
    env: { DESTINATION_DATABASE_URL: urlOf(clerk) },
    logger: recorded.logger,
  });
  onTestFinished(() => consumer.stop());
  const run = async () => outcome(clerk, await sendIn(clerk, note, {}), { wait: '1m' });
  await run();
  await clerk.query('alter function ingestion.turn rename to gone');
  expect(await run()).toMatchObject({ state: 'stored', attempt: 1 });
  expect(recorded.warnings().join()).toContain('lacks an object');
  expect(recorded.warnings().join()).not.toMatch(/unavailable|respond/);
});
