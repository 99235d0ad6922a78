import { json } from 'node:stream/consumers';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { createToken } from '../../apis/web/access/tokens.ts';
import { serveRequests } from '../../cli/api-client/client.fixture.ts';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { createPool } from '../../db/pool.ts';
import { complaints } from '../../doctor/complaints.fixture.ts';
import { defineConfig, defineKind, startConsumer, startWeb, Type, webhook } from '../../index.ts';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { privatePostgres, privateRabbitmq } from '../harness/private-services.ts';
import { OPERATOR, SIGNING_SECRET } from '../harness/secret.ts';
import { installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const secret = `whsec_${Buffer.from('a secret for this test').toString('base64')}`;
const form = defineKind({ name: 'form', data: Type.Object({}), handle: () => undefined });

let broker: Awaited<ReturnType<typeof privateRabbitmq>>;
let postgres: Awaited<ReturnType<typeof privatePostgres>>;
beforeAll(async () => {
  postgres = await privatePostgres(['app'], ['postgres']);
  broker = await privateRabbitmq(installedBroker().serverDir);
});
afterAll(() => Promise.all([broker.remove(), postgres.remove()]));

async function configure(setting: string) {
  const url = `${postgres.url('app')}?options=-crole%3Dpostgres`;
  await queryOnce(url, `alter system set ${setting}`);
  await queryOnce(url, 'select pg_reload_conf()');
}

async function setUp() {
  const posts: string[] = [];
  const receiver = await serveRequests((request, response) => {
    void json(request).then((body) => {
      posts.push(JSON.stringify(body));
      response.end();
    });
  });
  const config = defineConfig({ kinds: [form], notify: [webhook(receiver, { secret })] });
  for (const channel of config.notify) Object.assign(channel, { every: 0 });
  const env = {
    ...{ RABBITMQ_URL: broker.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl, SOURCE_API_URLS: '' },
    ...{ DESTINATION_DATABASE_URL: postgres.url('app'), ATTEMPT_LOG_URL: postgres.url('app') },
    ...{ DESK_SIGNING_SECRET: SIGNING_SECRET, DESK_OPERATOR_PASSWORD: OPERATOR.password, DESK_READING: 'private' },
    ...{ DESK_LOGINS_PER_MINUTE: '1000', RETRY_TRANSPORT: 'ttl', HTTP_PORT: '0', WEB_HTTP_PORT: '0' },
  };
  const consumer = await startConsumer(config, { env, logger });
  onTestFinished(() => consumer.stop());
  const web = await startWeb(config, { env, logger });
  onTestFinished(() => web.stop());
  const pool = createPool(postgres.url('app'), { name: 'test', logger });
  const wanted = {
    name: `monitor-${Date.now()}`,
    role: 'viewer',
    expiresAt: new Date(Date.now() + 3_600_000),
  } as const;
  const token = await createToken(pool, wanted, 'test').finally(() => pool.end());
  const status = (login: object) => runAction(web.url, (terminal) => showStatus(terminal, {}), false, login);
  const shows = (code: number, text: RegExp, login: object = { INGESTION_TOKEN: token }) =>
    eventually(async () => expect(await status(login)).toEqual({ code, text: expect.stringMatching(text) as string }));
  const notifies = (text: RegExp) => eventually(() => expect(posts.join('\n')).toMatch(text));
  return { config, env, web, shows, notifies };
}

test('doctor reports a broker that blocks publishers because of its memory, until the alarm ends', async () => {
  const env = { RABBITMQ_URL: broker.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl };
  await broker.control('set_vm_memory_high_watermark', '0.0000001');
  const message = expect.stringMatching(/blocks publishing: low on memory: free memory/) as string;
  expect(await complaints(env, 'RabbitMQ')).toMatchObject([{ check: 'alarms', status: 'problem', message }]);
  await broker.control('set_vm_memory_high_watermark', '0.4');
  expect(await complaints(env, 'RabbitMQ')).toEqual([]);
});

test.each([
  ['default_transaction_read_only', 'on', /takes no writes.*read-only/],
  ['synchronous_standby_names', 'missing', /takes no writes.*synchronous standby/],
])('with %s = %s, a token, a login and a webhook get the reason', async (name, value, reason) => {
  const { env, web, shows, notifies } = await setUp();
  await configure(`${name} to ${value}`);
  onTestFinished(() => configure(`${name} to default`));
  await notifies(reason);
  await shows(1, reason);
  await shows(1, reason, env);
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(OPERATOR) };
  const { token } = (await (await fetch(`${web.url}/v0/login`, request)).json()) as { token: string };
  await configure(`${name} to default`);
  await shows(0, /Nothing is wrong/);
  await notifies(/destination_unwritable\.over/);

  const statusOf = async (method: string, path: string) =>
    (await fetch(`${web.url}/v0/${path}`, { method, headers: { authorization: `Bearer ${token}` } })).status;
  expect([await statusOf('GET', 'lanes'), await statusOf('POST', 'session/renew')]).toEqual([200, 401]);
  await queryOnce(postgres.url('app'), 'update ingestion.users set disabled_at = now()');
  expect(await statusOf('GET', 'lanes')).toBe(401);
  await queryOnce(postgres.url('app'), 'update ingestion.users set disabled_at = null');
});

test('a disk alarm is a problem, even if nothing is published', async () => {
  const { shows, notifies } = await setUp();
  await broker.control('set_disk_free_limit', '1000000GB');
  await shows(1, /alarm.*low on disk/);
  await notifies(/broker_blocked\.open.*low on disk/);
  await broker.control('set_disk_free_limit', '1MB');
  await shows(0, /Nothing is wrong/);
});

test.each([
  ['DESTINATION_DATABASE_URL', () => postgres.url('missing'), /consumer on .* is not ready.*missing.* does not exist/],
  ['RABBITMQ_URL', () => `${broker.url}/missing`, /consumer on .* is not ready.*no connection to/],
  ['ATTEMPT_LOG_URL', () => postgres.url('missing'), /consumer on .* is not ready.*attempt records wait/],
])('a consumer with a wrong %s is listed although another one works, until it stops', async (name, url, reason) => {
  const { config, env, shows, notifies } = await setUp();
  const stop = new AbortController();
  const options = { env: { ...env, [name]: url() }, logger, signal: stop.signal };
  const starting = startConsumer(config, options).catch(() => undefined);
  try {
    await shows(1, reason);
    await notifies(reason);
  } finally {
    stop.abort();
    await (await starting)?.stop();
  }
  await shows(0, /Nothing is wrong/);
  await notifies(/not_ready\.over/);
});
