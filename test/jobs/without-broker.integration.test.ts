import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { promisify } from 'node:util';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { chooseAttemptLog, findLogUrl } from '../../db/attempt-log/choose.ts';
import { soleShare } from '../../db/budget.ts';
import { checkLeaving, leaveBroker } from '../../db/destination/recovery/leave-broker.ts';
import { createPool, withClient } from '../../db/pool.ts';
import { complaints, messagesOf } from '../../doctor/complaints.fixture.ts';
import {
  createPublisher,
  defineConfig,
  defineKind,
  InvalidMessageError,
  sendIn,
  startConsumer,
  startWeb,
  Type,
} from '../../index.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { planMigrations } from '../../plugins/preset/migrate.ts';
import { github } from '../../plugins/webhooks/index.ts';
import { fromGithub, SECRET } from '../../plugins/webhooks/senders.fixture.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { formerBroker } from '../../rabbitmq/former-broker.ts';
import { managementOf } from '../../rabbitmq/management.ts';
import { createDestination, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { call } from '../harness/system.ts';
import { runTasks } from '../harness/tasks.ts';
import { installedBroker, messagesIn, withChannel } from '../harness/vhosts.ts';
import { newDatabase, newVhost, query } from '../surroundings/surroundings.fixture.ts';

const ALL = { selection: { filter: {} } };
const newBroker = async () => ({
  RABBITMQ_URL: (await newVhost()).url,
  RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
});

/** Unless a test gives a process a broker, its URLs lead to a listener that counts connections and drops them. */
async function createProject() {
  let contacts = 0;
  const listener = createServer((socket) => {
    contacts += 1;
    socket.destroy();
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void listener.close());
  const address = `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const url = await newDatabase(createDestination);
  await query(url, 'create table notes (text text not null)');
  const env = {
    ...{ RABBITMQ_URL: `amqp://${address}`, RABBITMQ_MANAGEMENT_URL: `http://${address}`, ...deskSettings() },
    ...{ DESTINATION_DATABASE_URL: url, ATTEMPT_LOG_URL: url, STOP_TIMEOUT: '60s', RETRY_DELAYS: '100ms' },
    ...{ WEB_HTTP_PORT: '0', CONSUMER_HTTP_PORT: '0', SOURCE_API_URLS: '' },
  };
  const refused = new Set(['secret']);
  const flaky = new Set(['flaky']);
  const data = Type.Object({ text: Type.String() });
  const note = defineKind({
    name: 'note',
    data,
    title: ({ text }) => text,
    http: { path: '/notes', role: 'anyone' },
    handle({ text }) {
      if (refused.has(text)) throw new InvalidMessageError('refused');
      if (flaky.delete(text)) throw new Error('try again');
      return { text };
    },
    store: ({ text }, { client }) => client.query('insert into notes values ($1)', [text]),
  });
  const hook = defineKind({
    name: 'hook',
    data,
    http: { path: '/hook', webhook: github({ secret: SECRET }) },
    store: ({ text }, { client }) => client.query('insert into notes values ($1)', [text]),
  });
  const configOf = (broker: boolean) => defineConfig({ kinds: [note, hook], broker });
  const log = createServiceLog('project');
  const optionsOf = (more: object) => ({ env: { ...env, ...more }, logger: pino({}, log) });
  return {
    ...{ url, env, log, refused, configOf, contacts: () => contacts },
    sendIn: (text: string) => sendIn({ query: (sql, values) => queryOnce(url, sql, values) }, note, { text }),
    doctor: async (more = {}) =>
      messagesOf(await complaints({ ...env, ...more }, 'destination database', configOf(false).kinds)),
    async consumer(broker: boolean, more = {}) {
      const consumer = await startConsumer(configOf(broker), optionsOf(more));
      onTestFinished(() => consumer.stop());
      return consumer;
    },
    async web(broker: boolean, more = {}) {
      const web = await startWeb(configOf(broker), optionsOf(more));
      onTestFinished(() => web.stop());
      const { token } = await logIn(web);
      const ask = async (path: string, body?: object) =>
        (await call(web, body ? 'POST' : 'GET', path, body, token)).body as Record<
          'id' | 'message_id' | 'problem',
          string
        >;
      return {
        ...{ ...web, ask },
        send: async (text: string, later = '') => (await ask(`/notes${later}`, { text })).message_id,
        hook: async (body: string) => fetch(`${web.url}/hook`, { method: 'POST', ...(await fromGithub(body)) }),
        erase: async (id: string) =>
          `/v0/erasures/${(await ask('/v0/erasures', { selection: { message_ids: [id] }, reason: 'asked' })).id}`,
        until: (path: string, expected: object) =>
          eventually(async () => expect(await ask(path)).toMatchObject(expected)),
      };
    },
    untilNotes: (...texts: string[]) =>
      eventually(async () =>
        expect(await query(url, 'table notes order by 1')).toEqual(texts.map((text) => ({ text }))),
      ),
    untilMessages: (where: string, count: number) =>
      eventually(async () =>
        expect(await query(url, `select from ingestion.messages where ${where}`)).toHaveLength(count),
      ),
  };
}

async function publish({ RABBITMQ_URL }: { RABBITMQ_URL: string }, text: string, timeout = 120_000) {
  const publisher = createPublisher(RABBITMQ_URL, { prefix: '', timeout });
  await publisher.send('note', { text }).finally(() => publisher.close());
}

test('requests, webhooks, jobs, the desk, the feed and erasure work without contacting a broker', async () => {
  const project = await createProject();
  const web = await project.web(false);
  const canceled = await web.send('never', '?delay=1h');
  expect(await web.ask(`/v0/messages/${canceled}/cancel`, {})).toMatchObject({ result: 'canceled' });
  const secret = await web.send('secret');
  const later = await web.send('later', '?delay=1h');
  await web.send('flaky');
  await web.hook('{"text":"hook"}');
  await web.hook('{"text":{}}');
  await project.untilMessages(`state = 'waiting' and lane is not null`, 5);
  const unread = { problems: [{ code: 'no_consumer' }] };
  await web.until('/v0/overview', { problems: [], kinds: [unread, unread] });

  const consumer = await project.consumer(false);
  await project.sendIn('job');
  await web.ask(`/v0/messages/${later}/run`, {});
  await project.untilNotes('flaky', 'hook', 'job', 'later');
  await project.untilMessages(`state = 'dead'`, 2);
  await web.ask('/v0/dead-letters/discard', { ...ALL, reason: 'not needed' });
  await project.untilMessages(`state = 'dead'`, 0);
  await web.ask('/v0/dead-letters/restore', { selection: { message_ids: [secret] } });
  await project.untilMessages(`state = 'dead'`, 1);
  project.refused.clear();
  await web.ask('/v0/dead-letters/redrive', ALL);
  await project.untilNotes('flaky', 'hook', 'job', 'later', 'secret');
  await eventually(async () =>
    expect(await (await fetch(`${web.url}/metrics`)).text()).toMatch(/^storefront_attempts_total\S* 8$/m),
  );
  await web.until('/v0/overview', { verdict: 'ok' });
  await web.until('/v0/balance', { balanced: true, broker: false });
  expect(await web.ask('/v0/dead-letters/rebuild', {})).toMatchObject({ code: 'NO_BROKER' });

  const traces = `select from ingestion_log.attempts where document::text like '%secret%'`;
  expect(await query(project.url, traces)).toHaveLength(2);
  await web.until(await web.erase(secret), { pending: 0 });
  expect(await query(project.url, traces)).toEqual([]);
  await consumer.stop();
  await web.until('/v0/overview', { kinds: [unread, unread] });
  expect(await project.doctor()).not.toContain('RabbitMQ');
  expect(project.contacts()).toBe(0);
});

test('a redrive places a dead letter of an unknown kind in the scheduler', async () => {
  const project = await createProject();
  const [web, consumer] = [await project.web(false), await project.consumer(false)];
  await web.send('secret');
  await project.untilMessages(`state = 'dead'`, 1);
  await consumer.stop();
  await query(project.url, `update ingestion.messages set kind = 'gone', lane = null, group_key = null`);
  await web.ask('/v0/dead-letters/redrive', ALL);
  await project.untilMessages(`state = 'waiting' and lane = 'note'`, 1);
});

test.each(['web', 'consumer'])(
  'a rolling deploy that starts with the %s adds a broker, and is reported until it ends',
  async (first) => {
    const [project, broker] = [await createProject(), await newBroker()];
    const [oldWeb, oldConsumer] = [await project.web(false), await project.consumer(false)];
    const secret = await oldWeb.send('secret');
    let web = oldWeb;
    if (first === 'web') web = await project.web(true, broker);
    else await project.consumer(true, broker);
    await Promise.all([oldWeb.send('a'), web.send('b'), project.sendIn('c')]);
    await oldWeb.until('/v0/overview', { problems: [{ code: 'broker_mismatch' }] });
    await runTasks('presence');
    expect(project.log.lines.join()).toContain('processes disagree');
    await expect(project.consumer(false)).rejects.toThrow('these processes use RabbitMQ');

    if (first === 'web') await project.consumer(true, broker);
    else {
      const erasure = await oldWeb.erase(secret);
      await eventually(async () => expect((await oldWeb.ask(erasure)).problem).toContain('uses RabbitMQ'));
      web = await project.web(true, broker);
    }
    await Promise.all([oldWeb.stop(), oldConsumer.stop(), publish(broker, 'd')]);
    await project.untilNotes('a', 'b', 'c', 'd');
    await web.until('/v0/overview', { problems: [] });
    expect(project.contacts()).toBe(0);
  },
);

test('the default attempt log stays in the destination when a broker is added', async () => {
  const project = await createProject();
  const unset = { ATTEMPT_LOG_URL: '' };
  const grown = { ...(await newBroker()), ...unset };
  const settings = { destinationUrl: project.url, attemptLogUrl: 'mongodb://127.0.0.1:1', isLogUrlSet: false };
  const logger = pino({ level: 'silent' });
  expect(await findLogUrl(settings, { logger })).toBe(settings.attemptLogUrl);
  await (await project.web(true)).stop();
  expect(await findLogUrl(settings, { logger })).toBe(settings.attemptLogUrl);

  const alone = await project.consumer(false, unset);
  const secret = await project.sendIn('secret');
  await project.untilMessages(`state = 'dead'`, 1);
  await alone.stop();

  // A process that starts while the destination cannot answer must not fall back to MongoDB.
  const log = await chooseAttemptLog({ ...settings, attemptLogTtl: 600_000, migrates: false }, logger, soleShare(1));
  onTestFinished(() => log.close());
  const allowConnections = (allowed: boolean) =>
    query(
      new URL('/postgres', project.url).href,
      `alter database "${new URL(project.url).pathname.slice(1)}" allow_connections ${allowed}`,
    );
  await allowConnections(false);
  await expect(log.attemptsOf(secret)).rejects.toThrow('its default depends on the destination');
  await allowConnections(true);
  expect(await log.attemptsOf(secret)).toHaveLength(1);

  const [web] = await Promise.all([project.web(true, grown), project.consumer(true, grown)]);
  await publish(grown, 'later');
  const traces = (text: string) =>
    query(project.url, `select from ingestion_log.attempts where document::text like '%${text}%'`);
  await eventually(async () => expect(await traces('later')).toHaveLength(1));
  await web.until(await web.erase(secret), { pending: 0 });
  expect(await traces('secret')).toEqual([]);

  const env = { ...project.env, ...grown };
  const { kinds } = project.configOf(true);
  expect((await complaints(env, 'attempt log', kinds)).filter(({ status }) => status === 'problem')).toEqual([]);
  expect((await planMigrations({ env, kinds, logger })).at(-1)?.store).toMatch(/^attempt log postgres/);
});

test('the way back needs the drained broker, closes it to publishers, and can be undone', async () => {
  const [project, broker] = [await createProject(), await newBroker()];
  await (await project.consumer(true, broker)).stop();
  await publish(broker, 'a');
  await withChannel(broker.RABBITMQ_URL, async (channel) => {
    await channel.get('primary_queue');
    await expect(project.consumer(false, broker)).rejects.toThrow('unacknowledged messages');
  });
  await publish(broker, 'secret');
  await eventually(async () => expect(await messagesIn(broker.RABBITMQ_URL, 'primary_queue')).toBe(2));
  await expect(project.web(false, broker)).rejects.toThrow('primary_queue in RabbitMQ has 2 messages');
  expect(await project.doctor(broker)).toContain('has 2 messages');
  await expect(project.consumer(false)).rejects.toThrow(/cannot be asked.*forget-broker/);
  await expect(project.consumer(false, await newBroker())).rejects.toThrow('another broker');

  const draining = await project.consumer(true, broker);
  await project.untilMessages(`state <> 'waiting'`, 2);
  await draining.stop();
  expect(await messagesIn(broker.RABBITMQ_URL, 'dlq_queue')).toBe(1);
  const [web, consumer] = await Promise.all([project.web(false, broker), project.consumer(false, broker)]);
  expect(await messagesIn(broker.RABBITMQ_URL, 'dlq_queue')).toBe(0);
  expect(await query(project.url, 'select from ingestion.lanes where has_intake')).toEqual([]);
  await expect(publish(broker, 'lost', 1_000)).rejects.toThrow();
  project.refused.clear();
  await web.ask('/v0/dead-letters/redrive', ALL);
  await project.untilNotes('a', 'secret');

  await Promise.all([web.stop(), consumer.stop()]);
  await project.consumer(true, broker);
  await publish(broker, 'z');
  await project.untilNotes('a', 'secret', 'z');
  expect(await query(project.url, 'table ingestion.losses')).toEqual([]);
});

test('processes that leave a broker together do not mistake each other for its consumers', async () => {
  const [project, broker] = [await createProject(), await newBroker()];
  await (await project.consumer(true, broker)).stop();
  const logger = pino({ level: 'silent' });
  const pool = createPool(project.url, { name: 'test', logger });
  onTestFinished(() => pool.end());
  const replication = { management: managementOf(broker.RABBITMQ_URL, broker.RABBITMQ_MANAGEMENT_URL) };
  const former = formerBroker({ url: broker.RABBITMQ_URL, heartbeat: 60, replication } as BrokerSettings);
  // The first check takes no lock, so it can meet the subscription with which another process confirms its counts.
  let calls = 0;
  const disturbed: typeof former = (request) =>
    withChannel(broker.RABBITMQ_URL, async (channel) => {
      const untilConsumers = (consumerCount: number) =>
        eventually(async () => expect(await channel.checkQueue('primary_queue')).toMatchObject({ consumerCount }));
      if ((calls += 1) > 1) return untilConsumers(0).then(() => former(request));
      await untilConsumers(0);
      await channel.consume('primary_queue', () => undefined);
      await untilConsumers(1);
      return former(request);
    });
  await withClient(pool, (client) => checkLeaving(client, disturbed));
  await Promise.all(Array.from({ length: 4 }, () => leaveBroker(pool, former, logger)));
  expect(await query(project.url, 'table ingestion.pairing')).toEqual([]);
});

test('a broker that never responded does not count, but that of an earlier release does until it is forgotten', async () => {
  const project = await createProject();
  const misled = await project.web(true);
  await misled.send('a');
  await misled.stop();
  await (await project.web(false)).stop();

  await query(project.url, `insert into ingestion.rabbitmq_prefix (prefix) values ('')`);
  await expect(project.web(false)).rejects.toThrow('cannot be asked');
  await promisify(execFile)(process.execPath, [...(await nodeProgram('recovery')), 'forget-broker'], {
    env: project.env,
  });
  await project.consumer(false);
  await runTasks('presence');
  await project.untilNotes('a');
  expect(project.log.lines.join()).not.toContain('processes disagree');
});
