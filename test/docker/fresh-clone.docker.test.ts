import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openFeed } from '../../apis/web/feed/client.fixture.ts';
import { sumOf } from '../../apis/web/storefront.fixture.ts';
import { resolveIncident } from '../../demo/teams/incident.fixture.ts';
import { findDocker } from '../../local/docker/engine.ts';
import { SUCCESS } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { FORMAT } from '../../runtime/format.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { PRETEND_OLDER_FORMAT } from '../harness/older-format.ts';
import { queryOnce } from '../harness/query-once.ts';
import { publishRetailOrders, RETAIL_SKIPPED } from '../harness/retail-orders.ts';
import { call } from '../harness/system.ts';
import { messagesIn } from '../harness/vhosts.ts';
import { openTerminal } from './terminal.ts';

const docker = await findDocker(process.env);
if (docker.kind !== 'usable') throw new Error(`These tests need Docker, but ${docker.why}. ${docker.remedy}.`);

const folder = mkdtempSync(join(tmpdir(), 'order-ingestion-docker-'));
afterAll(() => rmSync(folder, { recursive: true }));

// Unlike a real clone, this one includes the changes that have not been committed.
const clone = join(folder, 'clone');
const files = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: ROOT });
for (const file of files.toString().split('\0'))
  if (file !== '' && existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(clone, file));

const edit = (file: string, change: (text: string) => string) =>
  writeFileSync(file, change(readFileSync(file, 'utf8')));

describe('the demonstration', () => {
  const terminal = openTerminal(clone);
  let system: Awaited<ReturnType<typeof terminal.start>>;
  beforeAll(async () => {
    system = await terminal.start('make start_with_logs');
  });
  afterAll(terminal.removeProject);

  /** The address of a documented port, or of its replacement if another program of this machine uses it. */
  const at = (port: number) => {
    const replacement = new RegExp(`Port ${port} for .* Using (\\d+) instead`).exec(system.output())?.[1];
    return { url: `http://127.0.0.1:${replacement ?? port}` };
  };
  const endput = <Row extends object>(text: string) =>
    queryOnce<Row>(system.settings.DESTINATION_DATABASE_URL ?? '', text);
  const expectBalance = async () => {
    await eventually(async () =>
      expect((await call(at(8000), 'GET', '/v0/balance')).body).toMatchObject({ quiet: true }),
    );
    expect(await terminal.run('make balance')).toContain('Balanced: every row is accounted for.');
  };

  test.each([8001, 8002])('/docs answers on port %i', async (port) => {
    expect(await (await fetch(`${at(port).url}/docs`)).text()).toContain('swagger-ui');
    expect((await call(at(port), 'GET', '/docs/json')).body).toHaveProperty(['paths', '/v0/insert-data']);
  });

  test("the teams' desk on port 8100 explains the sample of their services, and brings each event to them once", async () => {
    expect(system.settings.TEAMS_DESK_URL).toBe(at(8100).url);
    const make = (target: string) => terminal.run(`make ${target}`);
    await resolveIncident({ settings: system.settings, dataFolder: join(clone, '.local'), make });
  });

  test('make sample gives 280 stored orders and 120 dead letters, which the feed and make balance report', async () => {
    expect((await fetch(at(8000).url)).headers.get('content-type')).toContain('text/html');
    const feed = await openFeed(at(8000));
    onTestFinished(feed.close);
    await terminal.run('make sample');
    const retryDelays = 4 * 10_000;
    await eventually(
      () => expect(sumOf(feed.totals())).toEqual({ stored: 280, dead: 120, waiting: 0 }),
      retryDelays + LONGEST_WAIT,
    );
    expect(feed.frames.some((frame) => frame.type === 'delta' && frame.attempts?.list.length)).toBe(true);

    await expectBalance();
    expect(await endput('select from orders')).toHaveLength(280);
    expect(await endput(`select from ingestion.messages where state = 'dead' and attempt = 5`)).toHaveLength(120);
    await eventually(async () => expect(await messagesIn(system.settings.RABBITMQ_URL ?? '', 'dlq_queue')).toBe(120));
    expect(system.output()).toMatch(/^consumer +\| /m);
  });

  test('MongoDB has every attempt and a TTL index, and Mongo Express on port 8081 shows the attempts', async () => {
    const mongo = new MongoClient(system.settings.ATTEMPT_LOG_URL ?? '');
    onTestFinished(() => mongo.close());
    const log = mongo.db().collection<{ message_id: string }>('message');
    const attempts = await endput<{ message_id: string }>(
      'select message_id from ingestion.messages, generate_series(1, attempt)',
    );
    expect(attempts.length).toBeGreaterThanOrEqual(280 + 5 * 120);
    await eventually(async () => expect(await log.countDocuments()).toBe(attempts.length));
    expect((await log.indexes()).filter((index) => 'expireAfterSeconds' in index)).toHaveLength(1);

    const { username: user, password } = new URL(system.settings.RABBITMQ_URL ?? '');
    const headers = { authorization: `Basic ${btoa(`${user}:${password}`)}` };
    const page = await (await fetch(`${at(8081).url}/db/attempt_log/message`, { headers })).text();
    expect(
      attempts.some(({ message_id: id }) => page.includes(id)),
      page,
    ).toBe(true);
  });

  test('a purchase gets its invoice, which needs the packages of the workspace', async () => {
    const mug = { id: 1, nome: 'Caneca branca', preco: 9.9, quantidade: 1 };
    const purchase = { cliente: 'A customer', itens: [mug], valorTotal: '9.90', data: '2026-12-20T10:00:00Z' };
    expect(await call(at(8000), 'POST', '/pedido', purchase)).toMatchObject({ status: 202 });
    const invoices = `select encode(substr(pdf, 1, 4), 'escape') as start from invoices`;
    await eventually(async () => expect(await endput(invoices)).toEqual([{ start: '%PDF' }]));
  });

  test.skipIf(RETAIL_SKIPPED)(
    `the orders of a real file are stored, and the books balance${RETAIL_SKIPPED}`,
    async () => {
      const products = await publishRetailOrders(at(8001));
      const stored = () => endput<{ product: string }>('select product from orders where source_id > 200');
      await eventually(async () => expect((await stored()).length).toBe(products.length));
      expect((await stored()).map(({ product }) => product).sort()).toEqual(products);
      await expectBalance();
    },
  );

  test('the folder of the volume that both sources share is empty in the image, so Docker can create them at once', async () => {
    const image = `"$(docker inspect --format '{{.Image}}' "$(docker compose ps --quiet api-system-1)")"`;
    const listing = await terminal.run(
      `docker run --rm --network none --entrypoint find ${image} /tmp -printf '%m %p\\n'`,
    );
    expect(listing).toBe('1777 /tmp');
  });

  test('make stop removes the containers', async () => {
    await terminal.run('make stop');
    expect(await system.exited).toBe(SUCCESS);
    expect(await terminal.run('docker compose ps --all --quiet')).toBe('');
  });
});

describe('a project from init --docker', () => {
  const project = join(folder, 'project');
  const terminal = openTerminal(project);
  beforeAll(async () => {
    mkdirSync(project);
    await terminal.run('make -C ../clone package');
    await terminal.run('npm init -y && npm install --prefer-offline ../clone/order-ingestion-[0-9]*.tgz');
    await terminal.run('npx order-ingestion init --docker');
    edit(join(project, 'ingestion.config.ts'), (text) =>
      text.replace('kinds:', `compose: 'docker-compose.yml', kinds:`),
    );
  });
  afterAll(terminal.removeProject);

  let system: Awaited<ReturnType<typeof terminal.start>>;

  test('builds, and stores a message', async () => {
    system = await terminal.start('npx order-ingestion start');
    const { settings } = system;
    const reading = { sensor: 'cellar', celsius: 11.5, at: '2026-12-19T18:00:00Z' };
    expect(
      await call({ url: settings.INGESTION_URL ?? '' }, 'POST', '/readings', reading, settings.INGESTION_TOKEN),
    ).toMatchObject({ status: 202 });
    const stored = () =>
      queryOnce(settings.DESTINATION_DATABASE_URL ?? '', 'select sensor, celsius::float8 from readings');
    await eventually(async () => expect(await stored()).toEqual([{ sensor: 'cellar', celsius: 11.5 }]));
  });

  test('an upgrade waits for a container that was not replaced, and ends once Compose replaces all of them', async () => {
    const { DESTINATION_DATABASE_URL: url = '', INGESTION_URL = '' } = system.settings;
    const readFormat = () => queryOnce(url, 'select format from ingestion.store_format');
    const replace = `WEB_PORT=${new URL(INGESTION_URL).port} docker compose up --detach --no-deps --force-recreate`;
    await queryOnce(url, PRETEND_OLDER_FORMAT);
    await terminal.run(`${replace} consumer`);
    await eventually(async () =>
      expect(await terminal.run('docker compose logs consumer')).toMatch(/older version uses the database: web on /),
    );
    expect(await readFormat()).not.toEqual([{ format: FORMAT.format }]);
    await terminal.run(`${replace} --wait consumer web`);
    expect(await readFormat()).toEqual([{ format: FORMAT.format }]);
  });

  test('stops', async () => {
    await terminal.run('npx order-ingestion stop');
    expect(await system.exited).toBe(SUCCESS);
  });

  test('says in its last lines why a build has failed, and how to run without Docker', async () => {
    // Many commands write a line in parts, and Docker's own summary then shows only the last one.
    const command = `printf 'a file '; sleep 1; echo 'is missing'; exit 1`;
    edit(join(project, 'Dockerfile'), (text) => `${text}RUN ${command}\n`);
    await expect(terminal.start('npx order-ingestion start')).rejects.toThrow(
      /\n {2}a file is missing\n(.*\n){1,4}.*RUN_WITH=local npx order-ingestion start$/,
    );
  });
});
