import { existsSync } from 'node:fs';
import { chmod, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { PASSWORD, sayToLauncher } from '../launcher.fixture.ts';
import type { ServiceProcess } from '../services/process.ts';

/** These tests run the launcher with a fake `docker` on its PATH. */
let folder: string;
let launchers: ServiceProcess[];
beforeEach(async () => {
  launchers = [];
  folder = await mkdtemp(join(tmpdir(), 'order-ingestion-docker-'));
  await mkdir(join(folder, 'bin'));
  const program = join(folder, 'bin', 'docker');
  const fake = fileURLToPath(new URL('docker.fixture.js', import.meta.url));
  await writeFile(program, `#!/bin/sh\nexec "${process.execPath}" "${fake}" "$@"\n`);
  await chmod(program, 0o755);
});
afterEach(async () => {
  await Promise.all(launchers.map((launcher) => launcher.kill()));
  await rm(folder, { recursive: true, force: true });
});

function say(command: string, env: Record<string, string> = {}) {
  const launcher = sayToLauncher(command, {
    PATH: [join(folder, 'bin'), process.env.PATH ?? ''].join(delimiter),
    HOME: folder,
    RUN_WITH: 'auto',
    LOCAL_DIR: join(folder, 'data'),
    FAKE_DOCKER: folder,
    DB1_PORT: '0',
    API_SYSTEM_1_PORT: '0',
    WEB_PORT: '0',
    ...env,
  });
  launchers.push(launcher);
  return launcher;
}

async function untilItSays(launcher: ReturnType<typeof say>, text: string): Promise<void> {
  await eventually(() => expect(launcher.output()).toContain(text));
}

const calls = async (command: string) =>
  (await readFile(join(folder, 'calls'), 'utf8')).split('\n').filter((call) => call.startsWith(command));
const SUCCESS = 'ended with exit code 0';
const FAILURE = 'ended with exit code 1';

test('everything is built and started, the logs are shown, and Ctrl-C removes the containers but keeps the data', async () => {
  await writeFile(join(folder, 'old log'), '');
  const launcher = say('start');
  await untilItSays(launcher, 'a line of the API');
  expect(launcher.output()).toMatch(/API system_1 +http:\/\/127\.0\.0\.1:\d+\/docs/);
  expect(launcher.output()).toMatch(
    new RegExp(`Postgres db1 +postgres://ingestion:\\*{3}@127\\.0\\.0\\.1:\\d+/db_postgres_1`),
  );
  expect(launcher.output()).not.toContain('Mongo Express');
  expect(launcher.output()).toContain('Docker has 1.9 GiB of memory');
  expect(launcher.output()).toMatch(
    /dead-letter desk +http:\/\/127\.0\.0\.1:\d+\/desk +user operator, password: docker compose exec storefront cat /,
  );
  // The output is not a terminal.
  expect(launcher.output()).not.toContain(PASSWORD);
  // Nothing listens on the ports, because the containers are fake.
  await untilItSays(launcher, 'cannot be reached from here');
  await untilItSays(launcher, 'The attempt log has been copied.');
  launcher.signal('SIGINT');
  expect(await launcher.exited).toBe(SUCCESS);
  expect(launcher.output()).toContain('Everything has stopped');
  expect(await calls('compose down')).toEqual(['compose down --remove-orphans']);
  expect(existsSync(join(folder, 'up'))).toBe(false);
  expect(existsSync(join(folder, 'volumes'))).toBe(true);

  const again = say('start');
  await untilItSays(again, 'Everything is ready');
  expect(again.output()).toContain(
    'user operator, password: docker compose exec storefront cat /var/lib/order-ingestion/desk/operator-password',
  );
  again.signal('SIGTERM');
  expect(await again.exited).toBe(SUCCESS);
  const copies = (await calls('compose run')).filter((call) => call.endsWith('mongo-upgrade'));
  expect(copies).toEqual(['compose run --rm --no-TTY mongo-upgrade']);
});

test('the start succeeds even if the storefront does not return the password', async () => {
  const launcher = say('start', { FAKE_DOCKER_TROUBLE: 'no exec' });
  await untilItSays(launcher, 'Everything is ready');
  expect(launcher.output()).toMatch(/\/desk +npm run desk-user lists who may log in/);
});

test('several storefronts are shown with the ports that Docker chose, and make balance uses the first one', async () => {
  const FAKE_STOREFRONTS = '18000 18003 18004';
  const launcher = say('start', { FAKE_STOREFRONTS });
  await untilItSays(launcher, 'Ctrl-C stops everything');
  const shown = launcher.output();
  expect(shown).toMatch(
    /storefront +http:\/\/127\.0\.0\.1:18000 .*\n +shop .*\n +dead-letter desk .*:18000\/desk .*operator-password/,
  );
  expect(shown).toMatch(/storefront_2 +http:\/\/127\.0\.0\.1:18003 .*\n +storefront_3 +http:\/\/127\.0\.0\.1:18004 /);
  expect(await readFile(join(folder, 'data', 'running.env'), 'utf8')).toContain(
    `INGESTION_URL='http://127.0.0.1:18000'`,
  );
  launcher.signal('SIGINT');
  expect(await launcher.exited).toBe(SUCCESS);
});

test('without a network, the images of the last build are used, with a message', async () => {
  await writeFile(join(folder, 'built'), '');
  const launcher = say('start', { FAKE_DOCKER_TROUBLE: 'failing build' });
  await untilItSays(launcher, 'Everything is ready');
  expect(launcher.output()).toContain('Using the images of the last build, without later changes.');
});

test('if a port is in use, the message names the program, and Docker gets another port', async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  try {
    const taken = String((server.address() as AddressInfo).port);
    const launcher = say('start', { DB1_PORT: taken });
    await untilItSays(launcher, 'Everything is ready');
    expect(launcher.output()).toMatch(
      new RegExp(
        `Port ${taken} for Postgres db1 is in use by \\S+ \\(process ${process.pid}\\)\\. Using (\\d+) instead`,
      ),
    );
    const [given = ''] = (await readFile(join(folder, 'up'), 'utf8')).split(' ');
    expect(given).not.toBe(taken);
    expect(launcher.output()).toContain(`127.0.0.1:${given}/db_postgres_1`);
  } finally {
    server.close();
  }
});

test.each([
  ['unhealthy', 'db1 is unhealthy (container fake-db1-1, last check: Health check exceeded timeout (5s))'],
  ['restarting', 'db1 ended with exit code 1 (container fake-db1-1)'],
])(
  'if a container is %s, the start fails with the reason and its last lines, and everything is stopped',
  async (how, reason) => {
    const launcher = say('start', { FAKE_DOCKER_TROUBLE: how });
    expect(await launcher.exited).toBe(FAILURE);
    expect(launcher.output()).toContain(reason);
    expect(launcher.output()).toContain(
      `the last words of db1\nIts full output is in ${join(folder, 'data', 'logs', 'db1.log')}.`,
    );
    expect(launcher.output()).toMatch(/RUN_WITH=local make start_with_logs$/);
    expect(existsSync(join(folder, 'up'))).toBe(false);
    expect(existsSync(join(folder, 'volumes'))).toBe(true);
  },
);

test('if the build fails, the reason is shown and nothing is started', async () => {
  const launcher = say('start', { FAKE_DOCKER_TROUBLE: 'failing build' });
  expect(await launcher.exited).toBe(FAILURE);
  expect(launcher.output()).toContain('docker could not build the images, because the network seems to be down');
  expect(await readFile(join(folder, 'data', 'logs', 'docker.log'), 'utf8')).toContain('no such host');
  expect(launcher.output()).not.toContain('Everything has stopped');
  expect(await calls('compose up')).toEqual([]);
});

test('if a newer release has upgraded a database, the start fails before it changes anything', async () => {
  await writeFile(join(folder, 'volumes'), '');
  const launcher = say('start', { FAKE_DOCKER_TROUBLE: 'newer data' });
  expect(await launcher.exited).toBe(FAILURE);
  expect(launcher.output()).toMatch(/database db_1 .*9\.1\.0/);
  expect(await calls('compose up')).toEqual([]);
});

test('Ctrl-C stops a build', async () => {
  const launcher = say('start', { FAKE_DOCKER_TROUBLE: 'slow build' });
  await eventually(async () => expect(await calls('compose build')).toHaveLength(1));
  launcher.signal('SIGINT');
  expect(await launcher.exited).toBe(SUCCESS);
  expect(launcher.output()).not.toContain('ready');
  expect(await calls('compose up')).toEqual([]);
});

test('while the system runs in Docker, a second start fails, with or without Docker', async () => {
  const launcher = say('start');
  await untilItSays(launcher, 'Everything is ready');
  for (const RUN_WITH of ['auto', 'local']) {
    const second = say('start', { RUN_WITH });
    expect(await second.exited).toBe(FAILURE);
    expect(second.output()).toMatch(/already running, in Docker .*make stop/);
  }
  // Now only the containers are left.
  launcher.signal('SIGKILL');
  await launcher.exited;
  const stop = say('stop');
  expect(await stop.exited).toBe(SUCCESS);
  expect(stop.output()).toContain('Everything has stopped. The data is kept.');
  expect(existsSync(join(folder, 'up'))).toBe(false);
  expect(existsSync(join(folder, 'volumes'))).toBe(true);

  const kept = say('clean', { RUN_WITH: 'local' });
  expect(await kept.exited).toBe(SUCCESS);
  expect(existsSync(join(folder, 'volumes'))).toBe(true);
  const clean = say('clean');
  expect(await clean.exited).toBe(SUCCESS);
  expect(existsSync(join(folder, 'volumes'))).toBe(false);
  expect(existsSync(join(folder, 'data'))).toBe(false);
});

test('make stop stops the launcher, which removes its containers', async () => {
  const launcher = say('start');
  await untilItSays(launcher, 'Everything is ready');
  const stop = say('stop');
  expect(await stop.exited).toBe(SUCCESS);
  expect(await launcher.exited).toBe(SUCCESS);
  expect(await calls('compose down')).toHaveLength(1);
});

test('containers of another checkout are not touched', async () => {
  await writeFile(join(folder, 'up'), '1 2');
  await writeFile(join(folder, 'volumes'), '');
  for (const [command, code] of [
    ['start', FAILURE],
    ['stop', SUCCESS],
    ['clean', SUCCESS],
  ] as const) {
    const launcher = say(command, { FAKE_DOCKER_TROUBLE: 'elsewhere' });
    expect(await launcher.exited).toBe(code);
    expect(launcher.output()).toMatch(/was started from another folder, \/elsewhere/);
  }
  expect(await calls('compose down')).toEqual([]);
  expect(existsSync(join(folder, 'volumes'))).toBe(true);
});

test('volumes created from another folder are used with a message, and make clean does not delete them', async () => {
  await writeFile(join(folder, 'volumes'), '');
  const unused = say('clean');
  expect(await unused.exited).toBe(SUCCESS);
  expect(unused.output()).toMatch(/volumes of the Docker project fake have not been deleted/);
  const launcher = say('start');
  await untilItSays(launcher, 'Everything is ready');
  expect(launcher.output()).toMatch(
    /The Docker project fake already has volumes, which were not created from this folder/,
  );
  launcher.signal('SIGINT');
  expect(await launcher.exited).toBe(SUCCESS);
  const clean = say('clean');
  expect(await clean.exited).toBe(SUCCESS);
  expect(await calls('volume rm')).toEqual([]);
  expect((await calls('compose down')).filter((call) => call.includes('--volumes'))).toEqual([]);
  expect(existsSync(join(folder, 'volumes'))).toBe(true);
});

test('if Docker is required and its engine hangs, the error says what to do', async () => {
  const launcher = say('start', { RUN_WITH: 'docker', FAKE_DOCKER_TROUBLE: 'hanging' });
  expect(await launcher.exited).toBe(FAILURE);
  expect(launcher.output()).toMatch(/RUN_WITH=docker is set, but the Docker engine did not answer within \d+ s/);
  expect(launcher.output()).toContain('RUN_WITH=local');
});

test('RUN_WITH=local does not call Docker, so an engine that hangs does not delay the start', async () => {
  const PATH = join(folder, 'bin');
  const launcher = say('start', { RUN_WITH: 'local', PATH, FAKE_DOCKER_TROUBLE: 'hanging' });
  expect(await launcher.exited).toBe(FAILURE);
  expect(launcher.output()).toContain('needed and not installed: redis-server');
  expect(existsSync(join(folder, 'calls'))).toBe(false);
});

test('if programs are missing, the error says what to install and does not claim that anything was stopped', async () => {
  const launcher = say('start', { RUN_WITH: 'local', PATH: folder });
  expect(await launcher.exited).toBe(FAILURE);
  expect(launcher.output()).toContain('needed and not installed: redis-server');
  expect(launcher.output()).not.toContain('stopped');
});

test('make clean with RUN_WITH=local refuses to delete data while the system runs in Docker', async () => {
  const launcher = say('start');
  await untilItSays(launcher, 'Everything is ready');
  const clean = say('clean', { RUN_WITH: 'local' });
  expect(await clean.exited).toBe(FAILURE);
  expect(clean.output()).toBe('RUN_WITH=local is set, but the system runs with RUN_WITH=docker. Nothing was deleted.');
});

test('make stop shows the error of Compose about a mistyped file, without a stack trace', async () => {
  const launcher = say('stop', { FAKE_DOCKER_TROUBLE: 'no such file' });
  expect(await launcher.exited).toBe(FAILURE);
  expect(launcher.output()).toMatch(
    /^docker compose config --format json ended with exit code 1:\n.*docker-compose\.typo\.yml: no such file or directory$/,
  );
});
