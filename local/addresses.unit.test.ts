import { readFileSync } from 'node:fs';
import { defineConfig, defineKind, order, Type } from 'order-ingestion';
import { describe, expect, test } from 'vitest';
import demonstration from '../ingestion.config.ts';
import { addressesOf, addressTable, deskNote, readyText, nextStep } from './addresses.ts';
import { chooseNames, layOut, settingsOf } from './layout.ts';
import { readLauncherSettings } from './settings.ts';

const PORTS = {
  ...{
    DB1_PORT: 1,
    DB2_PORT: 2,
    DESTINATION_PORT: 3,
    ATTEMPT_LOG_PORT: 4,
    MONGO_PORT: 4,
    REDIS_PORT: 5,
    RABBITMQ_PORT: 6,
  },
  ...{ RABBITMQ_MANAGEMENT_PORT: 7, API_SYSTEM_1_PORT: 8, API_SYSTEM_2_PORT: 9, WEB_PORT: 12, PAYMENT_PORT: 13 },
};
const PLACE = { ports: PORTS, consumers: [10, 11], password: 'pass', folder: '/data' };
const BY_MAKE = { ORDER_INGESTION_BY_MAKE: '1' };
const DESK = '{"user":"operator","password":"b4e4dpprnz..."}';

function addresses({ hasMongod = false, own = '' } = {}, place = PLACE) {
  const { running } = layOut(demonstration, { ...place, hasMongod }, { ATTEMPT_LOG_URL: own });
  return addressesOf(running, place.password, deskNote(BY_MAKE, DESK));
}

describe('the table of addresses', () => {
  test('lists the storefront, the APIs with their Swagger UI, every consumer and every server', () => {
    const shown = readyText(addresses(), '1.2', '');
    for (const url of [
      'storefront            http://127.0.0.1:12 ',
      'http://127.0.0.1:8/docs',
      'http://127.0.0.1:9/docs',
      'http://127.0.0.1:9/import',
      'consumer              http://127.0.0.1:10/health/ready',
      'consumer_2            http://127.0.0.1:11/health/ready',
      'user ingestion, password pass',
      'http://127.0.0.1:7 ',
      'amqp://ingestion:pass@127.0.0.1:6',
      'redis://:pass@127.0.0.1:5',
      'postgres://ingestion:pass@127.0.0.1:1/db_postgres_1',
      'postgres://ingestion:pass@127.0.0.1:2/db_postgres_2',
      'postgres://ingestion:pass@127.0.0.1:3/db_postgres_endput',
      'postgres://ingestion:pass@127.0.0.1:4/db_attempt_log',
    ]) {
      expect(shown).toContain(url);
    }
    expect(shown).not.toContain('mongodb://');
  });

  test('shows where the attempt log is, without the password if it is the user’s own', () => {
    expect(readyText(addresses({ hasMongod: true }), '', '')).toContain('mongodb://127.0.0.1:4/attempt_log');
    const own = readyText(addresses({ own: 'mongodb://me:secret@10.0.0.1/log' }), '', '');
    expect(own).toContain('10.0.0.1');
    expect(own).not.toContain('secret');
  });

  test('matches the documentation', () => {
    // The width of a column depends on its longest entry.
    const narrow = (line: string) => line.replaceAll(/ {3,}/g, '  ');
    const { CONSUMER_PORT, ...ports } = readLauncherSettings({}, demonstration);
    const place = {
      ...PLACE,
      ports: ports as unknown as typeof PORTS,
      consumers: [CONSUMER_PORT],
      password: '4e1f9a...',
    };
    const table = addressTable(addresses({}, place)).map(narrow);
    const [, shown = ''] =
      /Everything is ready \(.*\)\.\n\n([^]*?) {2}\.\.\.\n/.exec(readFileSync('demo/README.md', 'utf8')) ?? [];
    const lines = shown.trimEnd().split('\n').map(narrow);
    expect(lines.length).toBeGreaterThan(3);
    expect(lines).toEqual(table.slice(0, lines.length));
  });
});

test('the first start shows the password of the desk, later ones the file that contains it', () => {
  const note = (login: object, show?: string) => deskNote(BY_MAKE, JSON.stringify(login), show);
  expect(note({ user: 'op', password: 'abc123' })).toBe('user op, password abc123 (shown only once)');
  expect(note({ user: 'op', file: '/file' })).toBe('user op, password: in /file');
  expect(note({ user: 'op', file: '/file' }, 'docker exec cat')).toBe('user op, password: docker exec cat /file');
  expect(note({ user: 'op', isSet: true })).toBe('user op, password from DESK_OPERATOR_PASSWORD');
  expect(note({ user: 'op' })).toBe('user op, password was changed; npm run desk-user sets a new one');
  for (const text of ['', 'no such service'])
    expect(deskNote({}, text)).toBe('npx order-ingestion desk-user lists who may log in');
});

test.each([
  ['127.0.0.1', '127.0.0.1'],
  ['0.0.0.0', '127.0.0.1'],
  ['::', '[::1]'],
  ['::1', '[::1]'],
  ['192.0.2.7', '192.0.2.7'],
])('with HTTP_HOST %s, processes are reached at %s', (host, address) => {
  const { processes, running } = layOut(demonstration, PLACE, { HTTP_HOST: host });
  expect(running.slice(0, 5).map(({ url }) => url)).toEqual(
    [12, 8, 9, 10, 11].map((port) => `http://${address}:${port}`),
  );
  expect(processes[0]?.env.SOURCE_API_URLS).toBe(`system_1=http://${address}:8,system_2=http://${address}:9`);
});

test('the storefront also uses the source APIs that the user adds', () => {
  const env = { SOURCE_API_URLS: 'warehouse=http://127.0.0.1:8004' };
  const [storefront] = layOut(demonstration, PLACE, env).processes;
  expect(storefront?.env.SOURCE_API_URLS).toMatch(/^system_1=.*,system_2=.*,warehouse=http:\/\/127\.0\.0\.1:8004$/);
});

const reading = defineKind({
  name: 'reading',
  data: Type.Object({ sensor: Type.String({ minLength: 1 }), value: Type.Number() }),
  title: ({ sensor }) => sensor,
  handle: (data) => data,
  ...{ table: 'readings', columns: ['sensor', 'value'] },
  http: { path: '/readings', role: 'anyone', answer: 'Thank you' },
});

test('a project without sources has no source databases, no Redis and no shop, and its first step is a request', () => {
  const project = defineConfig({ kinds: [reading] });
  const { running, processes } = layOut(project, PLACE, {});
  expect(processes.map(({ name }) => name)).toEqual(['web', 'consumer', 'consumer_2']);
  const table = addressesOf(running, 'pass', '').map(([title]) => title);
  expect(table).toEqual([
    ...['web', 'dead-letter desk', 'consumer', 'consumer_2'],
    ...['RabbitMQ management', 'RabbitMQ', 'Postgres destination', 'attempt log'],
  ]);
  expect(nextStep({}, project, running)).toContain(
    `curl http://127.0.0.1:12/readings -H 'content-type: application/json' -d '{"sensor":"sensor","value":1}'`,
  );
  expect(nextStep(BY_MAKE, demonstration, running)).toContain('make sample');
});

test('without a broker, the table names the dashboard and your database, and the process is still web', () => {
  const project = { ...defineConfig({ kinds: [reading], broker: false }), logsInDestination: true };
  const { running, processes } = layOut(project, PLACE, { DESTINATION_DATABASE_URL: 'postgres://db.test/app' });
  const table = addressesOf(running, 'pass', '');
  expect(table[0]).toEqual(['dashboard', 'http://127.0.0.1:12', 'your jobs; Swagger UI at /docs']);
  expect(table.at(-1)).toEqual(['PostgreSQL', 'postgres://db.test/app', 'your database']);
  expect(processes[0]?.name).toBe('web');
});

test('a project keeps the names under which its data are stored', () => {
  const project = defineConfig({ kinds: [reading] });
  const stored = { destination: 'endput', database: 'db_postgres_endput' };
  expect(chooseNames(project, (name) => name === 'endput')).toEqual({ web: 'web', ...stored });
  expect(chooseNames(demonstration)).toEqual({ web: 'storefront', ...stored });
  expect(chooseNames(demonstration, (name) => name === 'destination')).toMatchObject({ database: 'destination' });
});

test('further sources and programs get their own servers, settings and files', () => {
  const project = defineConfig({
    kinds: [order],
    sources: { shop: { port: 9001 }, depot: {}, warehouse: {} },
    programs: { mail_server: { main: 'mail.ts', portVariable: 'MAIL_PORT', port: 25, files: { MAILS: 'mails.txt' } } },
  });
  const settings = readLauncherSettings({ API_DEPOT_PORT: '9002' }, project);
  const variables = ['API_SHOP_PORT', 'API_DEPOT_PORT', 'API_WAREHOUSE_PORT', 'DB1_PORT', 'DB2_PORT', 'DB3_PORT'];
  expect([...variables, 'MAIL_PORT'].map(settings.portOf)).toEqual([9001, 9002, 0, 5432, 5433, 0, 25]);
  expect(() => readLauncherSettings({ API_DEPOT_PORT: 'any' }, project)).toThrow('API_DEPOT_PORT is "any" but');
  const { processes, running } = layOut(project, { ...PLACE, ports: { DB3_PORT: 7001, MAIL_PORT: 7002 } }, {});
  const envOf = (wanted: string) => processes.find(({ name }) => name === wanted)?.env;
  const url = 'postgres://ingestion:pass@127.0.0.1:7001/db_postgres_3';
  expect(envOf('warehouse')).toMatchObject({ SYSTEM: 'warehouse', SOURCE_DATABASE_URL: url });
  expect(envOf('mail_server')).toMatchObject({ MAIL_PORT: '7002', MAILS: '/data/mails.txt' });
  expect(settingsOf(running)).toMatchObject({ SOURCE_DATABASE_URL_WAREHOUSE: url });
});

test('the hint for a kind that needs a token says where to get it', () => {
  const kind = defineKind({
    name: 'a',
    data: Type.Object({}),
    http: { path: '/a', role: 'sender' },
    handle: () => undefined,
  });
  expect(nextStep({ LOCAL_DIR: '/data' }, defineConfig({ kinds: [kind] }), [])).toMatch(
    /\. '\/data\/running\.env'\n +curl .*\$INGESTION_TOKEN/,
  );
});

test('without the password, the addresses differ only where it was', () => {
  const { running } = layOut(demonstration, { ...PLACE, password: 'made-up' }, {});
  const urlsWith = (password?: string) => addressesOf(running, password, '').map(([, url = '']) => url);
  expect(urlsWith()).toEqual(urlsWith('made-up').map((url) => url.replace('made-up', '***')));
  expect(addressesOf(running, undefined, '').join()).not.toContain('made-up');
});
