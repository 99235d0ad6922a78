import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { resolveIncident } from '../demo/teams/incident.fixture.ts';
import { KAFKA_QUEUE } from '../rabbitmq/topology.ts';
import { queryOnce } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { withChannel } from '../test/harness/vhosts.ts';
import { sayToLauncher } from './launcher.fixture.ts';
import { findLeftovers, type ServiceProcess, stopLeftovers } from './services/process.ts';

const PORTS = [
  ...['DB1_PORT', 'DB2_PORT', 'DESTINATION_PORT', 'ATTEMPT_LOG_PORT', 'MONGO_PORT', 'REDIS_PORT', 'RABBITMQ_PORT'],
  ...['RABBITMQ_MANAGEMENT_PORT', 'API_SYSTEM_1_PORT', 'API_SYSTEM_2_PORT', 'CONSUMER_PORT', 'WEB_PORT'],
  ...['PAYMENT_PORT', 'TEAMS_DESK_PORT', 'TEAMS_SERVICES_PORT'],
];

let parent: string;
let folder: string;
const launchers: ServiceProcess[] = [];
beforeAll(async () => {
  parent = await mkdtemp(join(tmpdir(), 'order-ingestion-launcher-'));
  folder = join(parent, 'made-by-the-launcher');
});
afterAll(async () => {
  await Promise.all(launchers.map((launcher) => launcher.kill()));
  await stopLeftovers(folder);
  await rm(parent, { recursive: true, force: true });
});

/** Runs a command of the launcher, as make does. */
function say(command: string, env: Record<string, string> = {}) {
  const launcher = sayToLauncher(command, {
    ...process.env,
    ...Object.fromEntries(PORTS.map((name) => [name, '0'])),
    NODE_ENV: '',
    LOCAL_DIR: folder,
    // The machine may have Docker, with the system running in it.
    RUN_WITH: 'local',
    DOCKER_HOST: `unix://${folder}/no-engine.sock`,
    // The environment may name a server for other tests.
    KAFKA_URL: '',
    ...env,
  });
  launchers.push(launcher);
  return launcher;
}

async function start(env: Record<string, string> = {}) {
  const launcher = say('start', env);
  await eventually(() => {
    if (launcher.hasExited()) return;
    expect(launcher.output()).toContain('Everything is ready');
  });
  expect(launcher.output()).toContain('Everything is ready');
  return { ...launcher, running: parseEnv(await readFile(join(folder, 'running.env'), 'utf8')) };
}

const commandLines = async () => (await findLeftovers(folder)).map(({ args }) => args.join(' '));
const kafkaQueueOf = ({ RABBITMQ_URL = '' }: NodeJS.ProcessEnv) =>
  withChannel(RABBITMQ_URL, (channel) => channel.checkQueue(KAFKA_QUEUE.unprefixed));
const rowsOf = async ({ SOURCE_DATABASE_URL = '' }: NodeJS.ProcessEnv) => {
  const rows = await queryOnce<{ n: number }>(SOURCE_DATABASE_URL, 'select count(*)::int as n from orders');
  return rows[0]?.n;
};

test('the whole system starts, refuses a second start, processes the sample, and outlives a killed launcher', async () => {
  const launcher = await start({ CONSUMERS: '2', RETRY_DELAYS: '200ms' });
  const { running } = launcher;
  const apis = (running.SOURCE_API_URLS ?? '').split(',').map((api) => api.split('=')[1] ?? '');
  expect(apis).toHaveLength(2);
  for (const url of apis) expect(launcher.output()).toContain(`${url}/docs`);
  const consumers = launcher.output().match(/http:\S+\/health\/ready/g) ?? [];
  expect(consumers).toHaveLength(2);
  for (const url of consumers) expect((await fetch(url)).status).toBe(200);

  // The output is not a terminal, so it names the file with the first password. No log has that password.
  const [, desk = '', file = ''] = /(http:\S+)\/desk +user operator, password: in (\S+)/.exec(launcher.output()) ?? [];
  const password = (await readFile(file, 'utf8')).trim();
  const login = await fetch(`${desk}/v0/login`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'operator', password }),
  });
  expect(login.status).toBe(200);
  const logs = await Promise.all(
    (await readdir(join(folder, 'logs'))).map((name) => readFile(join(folder, 'logs', name), 'utf8')),
  );
  expect(logs.length).toBeGreaterThan(5);
  expect(logs.filter((text) => text.includes(password))).toEqual([]);
  for (const secret of [password, new URL(running.RABBITMQ_URL ?? '').password])
    expect(launcher.output()).not.toContain(secret);

  // Default passwords do not work, and the user of our processes cannot run programs on the servers.
  const guest = { authorization: `Basic ${Buffer.from('guest:guest').toString('base64')}` };
  expect((await fetch(`${running.RABBITMQ_MANAGEMENT_URL ?? ''}/api/whoami`, { headers: guest })).status).toBe(401);
  const form = new URLSearchParams({ username: 'guest', password: 'guest' });
  expect(
    (await fetch(`${running.RABBITMQ_MANAGEMENT_URL ?? ''}/api/login`, { method: 'POST', body: form })).status,
  ).toBe(401);
  const databases = [
    'SOURCE_DATABASE_URL',
    'SECOND_SOURCE_DATABASE_URL',
    'DESTINATION_DATABASE_URL',
    'ATTEMPT_LOG_URL',
  ];
  for (const url of databases.map((name) => running[name] ?? '')) {
    const asSuperuser = new URL(url);
    asSuperuser.username = asSuperuser.password = 'postgres';
    await expect(queryOnce(asSuperuser.toString(), 'select')).rejects.toThrow('password authentication failed');
    await expect(queryOnce(url, `copy (select) to program 'true'`)).rejects.toThrow('permission denied to COPY');
  }
  expect((await stat(folder)).mode & 0o777).toBe(0o700);
  // The addresses contain passwords, so only the owner may read them.
  expect((await stat(join(folder, 'running.env'))).mode & 0o777).toBe(0o600);

  const second = say('start');
  expect(await second.exited).toBe('ended with exit code 1');
  expect(second.output()).toMatch(/already running, without Docker \(process \d+\).*make stop/);

  const sample = say('sample');
  expect(await sample.exited, sample.output()).toBe('ended with exit code 0');
  expect(sample.output().match(/"state": "finished"/g)).toHaveLength(4);
  expect(await rowsOf(launcher.running)).toBe(200);
  await eventually(async () => {
    const [books] = await queryOnce<object>(
      running.DESTINATION_DATABASE_URL ?? '',
      `select (select count(*)::int from orders) as stored,
              (select count(*)::int from messages where state = 'dead') as dead`,
    );
    expect(books).toEqual({ stored: 280, dead: 120 });
  });
  // Without Kafka, the queue does not exist, because nothing would consume it.
  await expect(kafkaQueueOf(launcher.running)).rejects.toThrow('NOT_FOUND');

  launcher.signal('SIGKILL');
  await launcher.exited;
  expect(await commandLines()).not.toEqual([]);
});

test('the next launcher cleans up, keeps the data, and stops completely', async () => {
  // The system starts even if Kafka is unavailable.
  const next = await start({ KAFKA_URL: 'kafka://127.0.0.1:1' });
  await eventually(() => kafkaQueueOf(next.running));
  const file = join(folder, 'desk', 'operator-password');
  expect(next.output()).toContain(`user operator, password: in ${file}`);
  expect(next.output()).not.toContain((await readFile(file, 'utf8')).trim());
  expect(next.output()).toContain('left behind by an earlier start');
  expect(await rowsOf(next.running)).toBe(200);

  expect(await say('stop').exited).toBe('ended with exit code 0');
  expect(await next.exited).toBe('ended with exit code 0');
  expect(await commandLines()).toEqual([]);
  expect(existsSync(join(folder, 'launcher.json'))).toBe(false);
});

test("the teams' desk explains the sample of their services, and brings each event to them once", async () => {
  const { running, exited } = await start();
  const make = async (target: string) => {
    const command = say(target);
    expect(await command.exited, command.output()).toBe('ended with exit code 0');
    return command.output();
  };
  await resolveIncident({ settings: running, dataFolder: folder, make });
  await make('stop');
  await exited;
});

test('invalid settings are all reported and prevent the start', async () => {
  const launcher = say('start', { RETRY_DELAYS: '10', MAX_ATTEMPTS: 'many' });
  expect(await launcher.exited).toBe('ended with exit code 1');
  expect(launcher.output()).toMatch(/RETRY_DELAYS is "10" but/);
  expect(launcher.output()).toMatch(/MAX_ATTEMPTS is "many" but/);
  expect(await commandLines()).toEqual([]);
});

test('without a running system, the samples refer to make start_with_logs, and clean deletes everything', async () => {
  for (const command of ['sample', 'sample-desk', 'fix-services']) {
    const sample = say(command);
    expect(await sample.exited).toBe('ended with exit code 1');
    expect(sample.output()).toContain('make start_with_logs');
  }
  const clean = say('clean');
  expect(await clean.exited).toBe('ended with exit code 0');
  expect(await readdir(folder).catch(() => [])).toEqual([]);
});
