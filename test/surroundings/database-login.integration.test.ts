import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { environmentFor } from '../../config/start-options.ts';
import { Client } from '../../db/client.ts';
import { isTemporary } from '../../db/errors.ts';
import { defineConfig, defineKind, migrate, startConsumer, startWeb, Type } from '../../index.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { findPassword, registerPassword } from '../../runtime/database-passwords.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { newDatabase, query } from './surroundings.fixture.ts';

const job = defineKind({
  ...{ name: 'job', data: Type.Object({}), http: { path: '/jobs', role: 'anyone' } },
  handle: (_, context) => context.query('select 1', []),
  store: (_, { client }) => client.query('select 1'),
});
const project = { broker: false, kinds: [job] };

async function createLogin(inUrl = '') {
  const full = await newDatabase(createDestination);
  const token = decodeURIComponent(new URL(full).password);
  return { full, token, url: Object.assign(new URL(full), { password: inUrl }).href };
}

async function connect(connectionString: string, connectionTimeoutMillis = 30_000) {
  const client = new Client({ connectionString, connectionTimeoutMillis });
  await client.connect();
  await client.end();
}

test('all services log in with the password function, retry it, and never log its result', async () => {
  const { full, token, url } = await createLogin();
  let log = '';
  const logger = pino({ level: 'trace' }, { write: (line) => void (log += line) });
  const databasePassword = () => {
    if (!log.includes('the function databasePassword failed: no credentials')) throw new TypeError('no credentials');
    return token;
  };
  const config = defineConfig({ ...project, databaseUrl: url, databasePassword });
  const env = { ...deskSettings(), WEB_HTTP_PORT: '0', STOP_TIMEOUT: '60s', RABBITMQ_URL: 'amqp://127.0.0.1:1' };
  const consumer = await startConsumer(config, { env, logger });
  onTestFinished(() => consumer.stop());
  const web = await startWeb(config, { env, logger });
  onTestFinished(() => web.stop());
  await migrate({}, config);
  await fetch(`${web.url}/jobs`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' });
  await eventually(async () => expect(await query(full, 'select from ingestion_log.attempts')).toHaveLength(1));
  expect(await query(full, 'select state from ingestion.messages')).toEqual([{ state: 'stored' }]);
  expect(log).not.toContain(token);
});

test('each connection calls the function, whose result replaces the password in the URL', async () => {
  const { token, url } = await createLogin('expired');
  const password = vi.fn(() => Promise.resolve(token));
  registerPassword(url, password);
  await connect(url);
  await connect(`${url}?application_name=other`);
  expect(password.mock.calls).toEqual([[], []]);

  password.mockResolvedValue('');
  await expect(connect(url)).rejects.toThrow('databasePassword must return a non-empty string');
});

test('a function that hangs is named in the error, which counts as an outage', async () => {
  const { url } = await createLogin();
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  registerPassword(url, () => new Promise(() => setImmediate(() => void vi.advanceTimersByTimeAsync(28_000))));
  const error = await connect(url).catch((thrown: unknown) => thrown);
  expect(String(error)).toContain('databasePassword did not return within');
  expect(isTemporary(error)).toBe(true);
});

test('the token goes to no other server, database or user', () => {
  const databasePassword = () => 'token';
  const [own, other, local] = ['postgres://a@one/db', 'postgres://a@two/db', 'postgres://a:local@three/db'];
  const config = defineConfig({ ...project, databaseUrl: own, databasePassword });
  const env = { DESTINATION_DATABASE_URL: other };
  expect(environmentFor(config, { env })).toMatchObject(env);
  expect(environmentFor(config, { env, databaseUrl: local })).toMatchObject({ DESTINATION_DATABASE_URL: local });
  const ofStart = { DESTINATION_DATABASE_URL: local, SERVERS_PASSWORD: 'local' };
  environmentFor(defineConfig({ ...project, databasePassword }), { env: ofStart });
  const others = [other, local, `${own}2`, `${own}?host=two`, 'postgres://b@one/db', 'postgres://a@one:1/db'];
  expect([own, ...others].filter(findPassword)).toEqual([own]);
});

test('invalid options are refused without their values', () => {
  expect(() =>
    defineConfig({ ...project, databaseUrl: 'mysql://secret', databasePassword: 'secret' as never }),
  ).toThrow(/^databaseUrl must look like \S+\ndatabasePassword must be a function, such as \(\) => \S+$/);
});

test('a command that usually needs no config finds the password function there', async () => {
  const { token, url } = await createLogin();
  const cwd = await mkdtemp(join(tmpdir(), 'login-'));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const kinds = `[{ name: 'job', read() {}, handle() {} }]`;
  const config = `export default { kinds: ${kinds}, databasePassword: () => process.env.TOKEN };`;
  await writeFile(join(cwd, 'ingestion.config.mjs'), config);
  const args = [...(await nodeProgram('token')), 'list', '--json'];
  const env = { ...process.env, DESTINATION_DATABASE_URL: url, TOKEN: token };
  expect((await promisify(execFile)(process.execPath, args, { cwd, env })).stdout).toContain('[]');
});
