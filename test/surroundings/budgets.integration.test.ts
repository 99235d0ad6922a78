// The servers enforce the limits in these tests: the database has a connection limit, and so has the virtual host.
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createPublisher, defineConfig, defineKind, startConsumer, startWeb, Type } from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { createDatabase } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { callManagement } from '../harness/management.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const data = Type.Object({});
const times = (length: number) => Array.from({ length }, (_, n) => n);

async function setUp() {
  const broker = installedBroker();
  const [vhost, database] = await Promise.all([createVhost(broker), createDatabase()]);
  const { url } = database;
  const [locker, reader] = [new pg.Client(url), new pg.Client(url)];
  await Promise.all([locker.connect(), reader.connect()]);
  // Two of the connections are the test's own.
  await locker.query(`alter database ${new URL(url).pathname.slice(1)} connection limit ${5 + 2};
    create table public.done (kind text); create table public.locked (message_id uuid primary key, n int)`);
  const publisher = createPublisher(vhost.url, { timeout: 600_000 });
  onTestFinished(async () => {
    await Promise.all([locker.end(), reader.end(), publisher.close()]);
    await Promise.all([vhost.delete(), database.drop()]);
  });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl, RABBITMQ_HEARTBEAT: '60' },
    ...{ DESTINATION_DATABASE_URL: url, ATTEMPT_LOG_URL: url, DESTINATION_CONNECTIONS: '5' },
    ...{ ...OPEN_DESK, WEB_HTTP_PORT: '0' },
    ...{ HANDLER_TIMEOUT: '10m', STORE_TIMEOUT: '10m', LEASE_TIME: '10m' },
  };
  const log = createServiceLog('budget');
  const options = { env, logger: pino({}, log) };
  return {
    locker,
    options,
    refusals: () => log.lines.filter((line) => /too many connections|limit on connections/.test(line)),
    limitBroker: (value: number) =>
      callManagement(broker.managementUrl, `/vhost-limits/${vhost.name}/max-connections`, 'PUT', { value }),
    send: (kind: string, count: number) => Promise.all(times(count).map(() => publisher.send(kind, {}))),
    until: (count: number, rows: string) =>
      eventually(async () => expect((await reader.query(`select from ${rows}`)).rows).toHaveLength(count)),
    consume: async (kinds: AnyKind[]) => {
      const consumer = await startConsumer(defineConfig({ kinds }), options);
      onTestFinished(() => consumer.stop());
      return consumer;
    },
  };
}

test('a consumer with many kinds keeps to a small budget, and lanes that hang stop no other', async () => {
  const { locker, consume, send, until, refusals, limitBroker } = await setUp();
  await limitBroker(6);
  const healthy = times(8).map((n) =>
    defineKind({
      ...{ name: `job_${n}`, data },
      ...(n % 2 === 1 && { group: () => 'all', ordered: true }),
      handle: (_, { query }) => query('select 1', []),
      store: (_, { client }) => client.query({ name: 'same', text: `insert into done values ('job_${n}')` }),
    }),
  );
  await consume([
    ...healthy,
    defineKind({ name: 'reads', data, handle: (_, { query }) => query('select from locked', []) }),
    defineKind({ name: 'stores', data, handle: () => 1, store: (_, { client }) => client.query('select from locked') }),
    defineKind({ name: 'settles', data, handle: () => ({ n: 1 }), table: 'locked', columns: ['n'] }),
  ]);
  let stored = 0;
  for (const hanging of ['stores', 'settles']) {
    await locker.query('begin; lock table locked');
    await Promise.all([send('reads', 30), send(hanging, 30)]);
    await until(2, `pg_stat_activity where datname = current_database() and wait_event = 'relation'`);
    await Promise.all(healthy.map(({ name }) => send(name, 2)));
    await until((stored += 16), 'ingestion_log.attempts');
    await locker.query('commit');
    await until((stored += 60), 'ingestion_log.attempts');
  }
  await until(stored, `ingestion.messages where state = 'stored' and attempt = 1`);
  await until(8, 'done group by kind having count(*) = 4');
  expect(refusals()).toEqual([]);
});

test('a web process keeps to a small budget while it serves pages and runs several redrives', async () => {
  const { options, consume, send, until, refusals } = await setUp();
  const handle = () => Promise.reject(new Error('broken'));
  const kinds = times(4).map((n) => defineKind({ name: `job_${n}`, data, handle, retries: { attempts: 1 } }));
  const consumer = await consume(kinds);
  await Promise.all(kinds.map(({ name }) => send(name, 3)));
  await until(12, 'ingestion_log.attempts');
  await consumer.stop();
  await until(0, `pg_stat_activity where datname = current_database() and application_name <> ''`);
  const web = await startWeb(defineConfig({ kinds }), options);
  onTestFinished(() => web.stop());
  const { token } = await logIn(web);
  const answers = await Promise.all(
    kinds.flatMap(({ name: kind }) => [
      call(web, 'POST', '/v0/dead-letters/redrive', { selection: { filter: { kind } } }, token),
      ...['balance', 'overview', 'dead-letters'].map((path) => call(web, 'GET', `/v0/${path}`, undefined, token)),
    ]),
  );
  expect(answers.filter(({ status }) => status >= 300)).toEqual([]);
  await until(12, `ingestion.messages where state = 'waiting' and cycle = 1`);
  expect(refusals()).toEqual([]);
});

test('lanes spread over several connections if the broker allows few channels', async () => {
  const { options, consume, send, until } = await setUp();
  options.env.RABBITMQ_URL += '?channelMax=12';
  const ordered = { data, handle: () => undefined, group: () => 'all', ordered: true };
  await consume(times(7).map((n) => defineKind({ name: `job_${n}`, ...ordered })));
  await Promise.all(times(7).map((n) => send(`job_${n}`, 1)));
  await until(7, `ingestion.messages where state = 'stored'`);
});

test('a connection that the broker refuses names the limit as a possible cause', async () => {
  const { options, limitBroker } = await setUp();
  await limitBroker(0);
  const opening = openConnection(options.env.RABBITMQ_URL, { heartbeat: 60, prefix: '', name: 'test' });
  await expect(opening).rejects.toThrow('a limit on connections');
});
