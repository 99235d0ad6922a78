import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { planMigrations, runMigrations } from '../../plugins/preset/migrate.ts';
import { redisUrl } from '../harness/context.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { privatePostgres } from '../harness/private-services.ts';
import { PASSWORD } from '../harness/secret.ts';
import { call, createSystem } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const MAIN = 'test/harness/readings.ts';

/** An administrator sets up the separate roles of `docs/database.md` by hand. */
const GRANTS = `
  create schema ingestion authorization clinic_owner;
  create schema ingestion_log authorization clinic_owner;
  grant usage on schema ingestion, ingestion_log to clinic_app;
  alter default privileges for role clinic_owner in schema ingestion, ingestion_log
    grant select, insert, update, delete on tables to clinic_app;
  grant insert on readings to clinic_app;`;

test('in a database of the user, a role without other permissions stores messages and redrives a dead letter', async () => {
  const server = await privatePostgres(['clinic'], ['postgres']);
  onTestFinished(() => server.remove());
  const asAdministrator = <Row extends object>(sql: string) =>
    onConnection(server.url('clinic'), async (client) => {
      await client.query('set role postgres');
      return (await client.query<Row>(sql)).rows;
    });
  await asAdministrator(`
    create role clinic_owner login password '${PASSWORD}'; create role clinic_app login password '${PASSWORD}';
    create table users (id int, name text); insert into users values (1, 'a patient');
    create table messages (text text); insert into messages values ('hello');
    create table migrations (id int, migration text); insert into migrations values (1, 'patients');
    create table readings (message_id uuid primary key, sensor text not null, celsius numeric not null check (celsius < 50));
    ${GRANTS}`);
  const tables = () =>
    asAdministrator(`select relname, relowner::regrole::text as owner from pg_class
                      where relnamespace = 'public'::regnamespace order by relname`);
  const before = await tables();
  const as = (role: string) => {
    const url = new URL(server.url('clinic'));
    url.username = role;
    return url.toString();
  };

  // The processes may not create tables, so they wait until somebody else does.
  const broker = installedBroker();
  const vhost = await createVhost(broker);
  onTestFinished(async () => {
    await vhost.delete();
  });
  const app = as('clinic_app');
  const system = createSystem(
    {
      ...{ rabbitmq: vhost.url, management: broker.managementUrl, redis: redisUrl() },
      sources: [],
      endput: app,
      attemptLog: app,
    },
    { MIGRATE: 'off', MAX_ATTEMPTS: '1' },
  );
  onTestFinished(() => system.stop());
  const processes = await Promise.all([
    system.startConsumer({}, false, MAIN),
    system.startStorefront({ READINGS: 'storefront' }, false, MAIN),
  ]);
  const [, storefront] = processes;
  for (const child of processes)
    await eventually(async () =>
      expect(await call(child, 'GET', '/health/ready')).toMatchObject({
        status: 503,
        body: {
          reason: expect.stringMatching(/Run order-ingestion migrate.*Missing: migration 0001_destination, /) as string,
        },
      }),
    );
  const owner = as('clinic_owner');
  const options = {
    env: { DESTINATION_DATABASE_URL: owner, ATTEMPT_LOG_URL: owner },
    kinds: new Map(),
    logger: pino({ level: 'silent' }),
  };
  const plan = await planMigrations(options);
  expect(plan.map(({ steps }) => steps[0])).toEqual(['migration 0001_destination', 'migration 0001_attempts']);
  expect(await runMigrations(options)).toEqual(plan);
  await Promise.all(processes.map((child) => child.ready()));

  const send = async (sensor: string, celsius: number) => {
    const { status, body } = await call(storefront, 'POST', '/readings', { sensor, celsius });
    expect(status).toBe(202);
    return (body as { message_id: string }).message_id;
  };
  await send('cellar', 11.5);
  const hot = await send('roof', 65);
  const { token } = await logIn(storefront);
  await eventually(async () =>
    expect((await call(storefront, 'GET', `/v0/dead-letters/${hot}`, undefined, token)).body).toMatchObject({
      reason: 'refused_by_endput',
    }),
  );
  await asAdministrator('alter table readings drop constraint readings_celsius_check');
  const redrive = { selection: { message_ids: [hot] } };
  expect(await call(storefront, 'POST', '/v0/dead-letters/redrive', redrive, token)).toMatchObject({ status: 202 });
  await eventually(async () =>
    expect(await asAdministrator('select sensor from readings order by sensor')).toEqual([
      { sensor: 'cellar' },
      { sensor: 'roof' },
    ]),
  );
  await eventually(async () =>
    expect((await call(storefront, 'GET', `/v0/messages/${hot}`)).body).toMatchObject({
      state: 'stored',
      timeline: [{ outcome: 'dead' }, { outcome: 'succeeded' }],
    }),
  );

  expect(await tables()).toEqual(before);
  expect(await asAdministrator('select name from users union all select text from messages')).toEqual([
    { name: 'a patient' },
    { name: 'hello' },
  ]);
});

async function onConnection<T>(url: string, use: (client: pg.Client) => Promise<T>): Promise<T> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  return use(client).finally(() => client.end());
}
