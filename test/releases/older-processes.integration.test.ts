import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import { defineConfig, defineKind, outcome, sendIn, startConsumer, startWeb, Type } from '../../index.ts';
import { freePort } from '../../local/services/ports.ts';
import { runMigrations } from '../../plugins/preset/migrate.ts';
import { FORMAT } from '../../runtime/format.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { listOlderProcess } from '../harness/older-format.ts';
import { pgbouncer, poolerFor } from '../harness/pgbouncer.ts';
import { recordingLogger } from '../harness/recording-logger.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { call } from '../harness/system.ts';
import { dumpDatabase } from './databases.ts';
import { readDump } from './restore.ts';

const silent = pino({ level: 'silent' });
const NO_POOLER = pgbouncer ? '' : ' (SKIPPED: PgBouncer is not installed)';
const greet = defineKind({ name: 'greet', data: Type.Object({ name: Type.String() }), handle: () => undefined });

const EXPIRE = `update ingestion.processes set seen_at = now() - interval '30 s'`;
const STOP = 'delete from ingestion.processes';

async function restore(release = '1.8.0', database = 'tenants') {
  const { url, drop } = await createDatabase();
  onTestFinished(() => drop());
  const query = (text: string) => queryOnce(url, text);
  await query(readDump(release).sql(database));
  return {
    url,
    query,
    migrate: (at = url) => prepareDestination(at, new Map(), silent),
    isUpgraded: async () =>
      (await query(`select from ingestion.store_format where format = ${FORMAT.format}`)).length > 0,
    connect: async (name: string) => {
      const client = new pg.Client({ connectionString: url, application_name: name }).on('error', () => undefined);
      await client.connect();
      onTestFinished(() => client.end());
      return client;
    },
  };
}

const naming = (text: string) => ({ code: 'OLDER_PROCESS_RUNNING', message: expect.stringContaining(text) as string });

test('a migration names the older processes that are running, and changes nothing until they have stopped', async () => {
  const { url, query, migrate, isUpgraded } = await restore();
  await query(`${listOlderProcess('consumer on a:1')}; ${listOlderProcess('web on b:2')}`);
  const before = await dumpDatabase(url);
  await expect(migrate()).rejects.toMatchObject(naming('consumer on a:1, web on b:2. Stop'));
  expect(await dumpDatabase(url)).toBe(before);
  await query(STOP);
  await migrate();
  expect(await isUpgraded()).toBe(true);
});

test('the command migrate names an older process once, and continues when that has stopped', async () => {
  const { url, query, isUpgraded } = await restore();
  await query(listOlderProcess('consumer on a:1'));
  const { logger, lines } = recordingLogger();
  const { kinds } = defineConfig({ kinds: [greet], broker: false });
  const migrating = runMigrations({ env: { DESTINATION_DATABASE_URL: url }, kinds, logger });
  const warnings = () => lines.filter((line) => JSON.stringify(line).includes('consumer on a:1'));
  await eventually(() => expect(warnings()).toHaveLength(1));
  await query(STOP);
  await migrating;
  expect(await isUpgraded()).toBe(true);
  expect(warnings()).toHaveLength(1);
});

test('doctor reports the older process that holds the upgrade up', async () => {
  const { url, query } = await restore();
  await query(listOlderProcess('consumer on a:1'));
  expect(messagesOf(await complaints({ DESTINATION_DATABASE_URL: url }, 'destination database'))).toContain(
    'an older version uses the database: consumer on a:1.',
  );
});

test.each([
  ['consumer', 'consumer (format 2)'],
  ['web', 'web: tasks'],
  ['web', `web: tasks (format ${FORMAT.format - 1})`],
])('a frozen %s holds the migration up while its session "%s" exists', async (role, session) => {
  const { query, migrate, connect, isUpgraded } = await restore();
  const frozen = await connect(session);
  const { rows } = await frozen.query<{ pid: number }>('select pg_backend_pid() as pid');
  await query(`${listOlderProcess(`${role} on a:1`)}; ${EXPIRE}`);
  await expect(migrate()).rejects.toMatchObject(
    naming(`${role} on a:1 (not responding, but still connected: backend ${rows[0]?.pid})`),
  );
  await query(`select pg_terminate_backend(${rows[0]?.pid}, ${LONGEST_WAIT})`);
  await migrate();
  expect(await isUpgraded()).toBe(true);
});

test('the sessions of applications and of waiting processes are not mistaken for those of a killed one', async () => {
  const { query, migrate, connect, isUpgraded } = await restore();
  for (const name of ['web', 'consumer', `consumer (format ${FORMAT.format})`, `web: tasks (format ${FORMAT.format})`])
    await connect(name);
  await query(`${listOlderProcess('consumer on a:1')}; ${listOlderProcess('web on a:2')}; ${EXPIRE}`);
  await migrate();
  expect(await isUpgraded()).toBe(true);
});

test('a session that a pooler has kept does not count once its process has stopped', async () => {
  const { query, migrate, connect, isUpgraded } = await restore();
  await connect('consumer (format 2)');
  await query(STOP);
  await migrate();
  expect(await isUpgraded()).toBe(true);
});

test.skipIf(NO_POOLER)(`behind a pooler, a process counts until its row has expired${NO_POOLER}`, async () => {
  const { url, query, migrate, connect, isUpgraded } = await restore();
  const pooled = await poolerFor(url, 'transaction', 5);
  await connect('consumer (format 2)');
  await query(listOlderProcess('consumer on a:1'));
  await expect(migrate(pooled)).rejects.toMatchObject(naming('consumer on a:1'));
  await query(EXPIRE);
  await migrate(pooled);
  expect(await isUpgraded()).toBe(true);
});

test('a process that joins while the migration begins holds it up, too', async () => {
  const { query, migrate, connect, isUpgraded } = await restore();
  const joining = await connect('consumer (format 2)');
  await joining.query(`begin; ${listOlderProcess('consumer on a:1')}`);
  const failure = migrate().catch((error: unknown) => error);
  const waits = `select from pg_locks where relation = 'ingestion.processes'::regclass and not granted
                    and database = (select oid from pg_database where datname = current_database())`;
  await eventually(async () => expect(await query(waits)).toHaveLength(1));
  await joining.query('commit');
  expect(await failure).toMatchObject(naming('consumer on a:1'));
  expect(await isUpgraded()).toBe(false);
});

test('a process of the previous format cannot join after the migration', async () => {
  const { query, migrate } = await restore();
  await migrate();
  await expect(query(listOlderProcess('consumer on a:1', FORMAT.format - 1))).rejects.toThrow('needs_release');
  await query(listOlderProcess('consumer on a:2', FORMAT.format));
});

test.each([
  ['1.0.0', 'storefront: totals', 'storefront at 127.0.0.1'],
  ['1.4.0', 'consumer', 'consumer at 127.0.0.1'],
])('release %s does not list its processes, and is recognized by the session "%s"', async (release, session, name) => {
  const { migrate, connect } = await restore(release, 'endput');
  await connect(session);
  await expect(migrate()).rejects.toMatchObject(naming(name));
});

test('new processes are not ready and leave the data alone until the older one has stopped', async () => {
  const { url, query, connect } = await restore();
  await query(listOlderProcess('consumer on a:1'));
  // A process that is not ready reports why, so that the older dashboard shows it.
  const readData = async () =>
    (await dumpDatabase(url)).replaceAll(/ALTER TABLE ingestion\.\w*reports DISABLE.*?ENABLE TRIGGER USER;\n\n/gs, '');
  const before = await readData();
  const config = defineConfig({ kinds: [greet], broker: false });
  const [webPort, consumerPort] = [await freePort(), await freePort()];
  const settings = {
    ...OPEN_DESK,
    DESK_READING: 'anyone',
    WEB_HTTP_PORT: webPort,
    CONSUMER_HTTP_PORT: consumerPort,
  } as const;
  const stop = new AbortController();
  const options = { databaseUrl: url, settings, logger: silent, signal: stop.signal };
  const starting = [startConsumer(config, options), startWeb(config, options)];
  onTestFinished(async () => {
    stop.abort();
    await Promise.allSettled(starting.map(async (process) => (await process).stop()));
  });

  const at = (port: number) => ({ url: `http://127.0.0.1:${port}` });
  for (const port of [consumerPort, webPort])
    await eventually(async () => {
      const { status, body } = await call(at(port), 'GET', '/health/ready');
      expect([status, JSON.stringify(body)]).toEqual([503, expect.stringContaining('consumer on a:1')]);
    });
  for (const [method, path] of [
    ['GET', '/v0/dead-letters'],
    ['POST', '/v0/lanes/greet/pause'],
  ] as const) {
    const { status, body } = await call(at(webPort), method, path);
    expect([status, JSON.stringify(body)]).toEqual([503, expect.stringContaining('has not been upgraded')]);
  }
  expect(await readData()).toBe(before);

  const application = await connect('application');
  const id = await sendIn(application, greet, { name: 'Ada' });
  await query(STOP);
  await Promise.all(starting);
  expect(await outcome(application, id, { wait: `${LONGEST_WAIT}ms` })).toMatchObject({ state: 'stored' });
  expect((await call(at(webPort), 'GET', '/v0/dead-letters')).status).toBe(200);
});
