import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { Redis } from 'ioredis';
import { MongoClient } from 'mongodb';
import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { ask } from '../../apis/web/balance/source-apis.ts';
import { createWebClient } from '../../cli/api-client/client.ts';
import { listSourceApis } from '../../apis/web/configuration.ts';
import { KNOWN_SETTINGS } from '../../config/settings.ts';
import { Client } from '../../db/client.ts';
import { createReport, type Finding } from '../../doctor/finding.ts';
import { checkProcess } from '../../doctor/processes.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { managementOf } from '../../rabbitmq/management.ts';
import { faultOfUrl, readConfiguration } from '../../runtime/configuration.ts';
import { withoutPassword } from '../../runtime/url-login.ts';
import { createExporter } from '../../runtime/tracing.ts';

const PASSWORD = 'hush !"#$%41&\'()*+,/:;<=>?@[\\]^`{|}~ä€🔑%';
const LOGIN = `me:${encodeURIComponent(PASSWORD)}`;

async function addressOf(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('the drivers of the databases get an encoded password unchanged', () => {
  for (const query of ['', '?options=-c jit=off', '?application_name=100%x'])
    expect(new Client({ connectionString: `postgres://${LOGIN}@127.0.0.1:1/db${query}` }).password).toBe(PASSWORD);
  expect(new Redis(`redis://${LOGIN}@127.0.0.1:1`, { lazyConnect: true }).options.password).toBe(PASSWORD);
  expect(new MongoClient(`mongodb://${LOGIN}@127.0.0.1:1/db`).options.credentials?.password).toBe(PASSWORD);
});

test('a broker receives it unchanged', async () => {
  const connectionStart = '\x01\0\0\0\0\0\x1c\0\x0a\0\x0a\0\x09\0\0\0\0\0\0\0\x05PLAIN\0\0\0\x05en_US\xce';
  const received: Buffer[] = [];
  const broker = createServer((socket) =>
    socket.on('data', (bytes) => (received.push(bytes) === 1 ? socket.write(connectionStart, 'latin1') : socket.end())),
  );
  const url = `amqp://${LOGIN}@${await addressOf(broker)}`;
  await expect(openConnection(url, { name: 'test', heartbeat: 10, prefix: '' })).rejects.toThrow('me:***@');
  expect(Buffer.concat(received).toString()).toContain(`\0me\0${PASSWORD}`);
});

test('HTTP servers receive it unchanged', async () => {
  const received: unknown[] = [];
  const server = createHttpServer(({ headers }, response) => {
    received.push(headers.authorization);
    response.setHeader('content-type', 'application/json').end('{"status":"ready"}');
  });
  const address = await addressOf(server);
  const url = `http://${LOGIN}@${address}`;
  const findings: Finding[] = [];
  await managementOf(`amqp://${LOGIN}@127.0.0.1:1`, `http://${address}`).get('/overview');
  await createWebClient({}, url).get('/');
  for (const api of listSourceApis(`app=${url}`)) await ask(api, '/', Type.Object({}));
  await checkProcess(createReport('web', findings), { name: 'web', url, setting: 'INGESTION_URL' });
  const exporter = await createExporter({ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: url });
  await new Promise((resolve) => exporter.export([], resolve));
  expect(received).toEqual(Array(5).fill(`Basic ${Buffer.from(`me:${PASSWORD}`).toString('base64')}`));
  expect(JSON.stringify(findings)).not.toContain('hush');
});

test.each(
  Object.entries({
    DESTINATION_DATABASE_URL: 'postgres',
    RABBITMQ_URL: 'amqp',
    RABBITMQ_MANAGEMENT_URL: 'http',
    REDIS_URL: 'redis',
    ATTEMPT_LOG_URL: 'mongodb',
    SOURCE_API_URLS: 'app=http',
  }),
)('%s says that a password is not encoded, and does not show it', (name, scheme) => {
  const read = (login: string) => () => readConfiguration(KNOWN_SETTINGS, { [name]: `${scheme}://${login}@db/0` });
  expect(read(LOGIN)).not.toThrow();
  for (const password of [
    'hush/x',
    'hush#x',
    'hush?a=b',
    '12/hush',
    '12?hush',
    '#hush',
    '/hush',
    'a@b/hush',
    'hush%ab',
  ]) {
    expect(read(`me:${password}`), password).toThrow(/^(?!.*hush).*percent-encoded/);
    expect(withoutPassword(`${scheme}://me:${password}@db/0`)).not.toContain('hush');
  }
});

test.each(['mongodb://me:a@b@db', 'mongodb://me:a:b@db', 'mongodb://me:5%@db', 'redis://:5%@db'])(
  '%s is refused before its driver fails',
  (url) => {
    expect(faultOfUrl(url)).toContain('percent-encoded');
  },
);

test.each([
  'postgres://me@server:a@b:c,5%@db/app',
  'postgres://db:5432/app?user=me@server',
  'amqp://me:x@rabbit:5672/a@b',
  'https://hooks.example:8443/a@b/c',
  'mongodb://me:x@a:1,[::1]:2/?appName=@app@',
])('%s needs no encoding', (url) => {
  expect(faultOfUrl(url)).toBeUndefined();
});
