import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { parse } from 'yaml';
import { defineConfig } from '../../plugins/preset/config.ts';
import { order } from '../../plugins/orders/kind.ts';
import { copyOf } from '../../messages/source-table.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import * as settings from '../../runtime/settings.ts';
import { servicesInDocker } from '../../local/layout.ts';
import { defineKind } from '../../plugins/preset/kind.ts';
import { initDocker } from './docker.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'init-docker-'));
});
afterEach(() => rm(folder, { recursive: true }));

const EMPTY = { kinds: new Map(), sources: {}, programs: {} };
const read = (file: string) => readFile(join(folder, file), 'utf8');

test('the image is built on the one of this version, and every process gets valid settings', async () => {
  await initDocker(folder, EMPTY);
  const { version } = JSON.parse(await readFile('package.json', 'utf8')) as { version: string };
  expect(await read('Dockerfile')).toContain(`\nFROM order-ingestion:${version}\n`);
  const { SERVERS_PASSWORD = '' } = parseEnv(await read('.env'));
  expect(SERVERS_PASSWORD).toMatch(/^\w{12,}$/);
  const { services } = parse((await read('docker-compose.yml')).replaceAll('${SERVERS_PASSWORD:?}', SERVERS_PASSWORD), {
    merge: true,
  }) as { services: Record<string, { command?: string[]; environment: Record<string, string> }> };
  for (const name of ['consumer', 'web']) {
    const { command, environment: { WEB_METRICS_PORT, ...environment } = {} } = services[name] ?? {};
    expect(WEB_METRICS_PORT).toBe('8004');
    expect(command).toEqual([name]);
    const known = { ...settings.rabbitmqSettings, ...settings.destinationSettings, ...settings.attemptLogSettings };
    expect(readConfiguration(known, environment)).toMatchObject(environment);
    for (const url of Object.values(environment)) expect(Object.keys(services)).toContain(new URL(url).hostname);
  }
});

test('existing files stay as they are, and the user is told', async () => {
  await writeFile(join(folder, 'Dockerfile'), 'FROM scratch');
  await writeFile(join(folder, '.env'), 'SERVERS_PASSWORD=0123456789abc\n');
  const said = await initDocker(folder, EMPTY);
  expect(said).toContain('Dockerfile exists and was left as it is');
  expect(said).toContain('created docker-compose.yml');
  expect(await read('Dockerfile')).toBe('FROM scratch');
  expect(await read('.env')).toBe('SERVERS_PASSWORD=0123456789abc\n');
});

test('a new Compose file uses the volume of the one that was moved aside', async () => {
  await writeFile(join(folder, 'docker-compose.old.yml'), 'services:\n  endput:\n    image: postgres\n');
  await initDocker(folder, EMPTY);
  expect(await read('docker-compose.yml')).toContain("volumes: ['endput-data:");
  expect(await read('docker-compose.yml')).toContain('@endput:5432/db_postgres_endput');
});

test('each source gets a service with the servers and variables that it needs', async () => {
  const tables = { invoices: { kind: copyOf({ columns: ['id'] }), deletes: 'keep' as const } };
  const config = defineConfig({
    kinds: [order],
    sources: { my_billing: { port: 8010, tables }, shop: { port: 8006 } },
  });
  await writeFile(join(folder, 'ingestion.config.ts'), 'url: process.env.BILLING_URL, process.env.RABBITMQ_URL');
  await initDocker(folder, config);
  const text = (await read('docker-compose.yml')).replaceAll('${SERVERS_PASSWORD:?}', 'secret');
  const { services, volumes } = parse(text, { merge: true }) as {
    services: Record<string, { environment: Record<string, string>; ports?: string[]; volumes?: string[] }>;
    volumes: object;
  };
  expect(services['api-my-billing']).toMatchObject({
    command: ['source', 'my_billing'],
    environment: { BILLING_URL: null, HTTP_PORT: '8010', ALLOWED_ORIGINS: 'http://api-my-billing:8010' },
  });
  expect(services['api-shop']?.environment).toMatchObject({
    SOURCE_DATABASE_URL: 'postgres://ingestion:secret@db1:5432/db_postgres_1',
    REDIS_URL: 'redis://:secret@redis:6379',
  });
  expect(services.storefront?.environment.SOURCE_API_URLS).toBe(
    'shop=http://api-shop:8006,my_billing=http://api-my-billing:8010',
  );
  for (const name of ['storefront', 'api-shop', 'api-my-billing'])
    expect(services[name]?.environment.SOURCE_API_TOKEN).toBe('${SOURCE_API_TOKEN:-}');
  const known = servicesInDocker(config).map(({ container, variable }) => `${container} ${variable}`);
  for (const [name, { ports = [], volumes: mounts = [] }] of Object.entries(services)) {
    for (const port of ports) expect(known).toContain(port.replace(/.*\{(\w+).*:(\d+)$/, `${name}:$2 $1`));
    for (const mount of mounts) expect(volumes).toHaveProperty(mount.split(':', 1));
  }
  expect(Object.keys(services)).toEqual(expect.arrayContaining(['db1', 'redis']));
});

test('a project with webhooks gets an intake port, and the secrets that its kinds read', async () => {
  await cp('examples/webhooks/kinds', join(folder, 'kinds'), { recursive: true });
  const kind = defineKind({ name: 'a', http: { path: '/a', webhook: () => ({}) }, handle: () => undefined });
  const config = defineConfig({ kinds: [kind] });
  await initDocker(folder, config);
  expect(parse(await read('docker-compose.yml'), { merge: true })).toMatchObject({
    services: {
      web: {
        environment: {
          INTAKE_PORT: '8010',
          STRIPE_WEBHOOK_SECRET: null,
          RABBITMQ_MANAGEMENT_URL: 'http://rabbitmq:15672',
        },
        ports: ['127.0.0.1:${WEB_PORT:-8000}:8000', '127.0.0.1:${INTAKE_PORT:-8010}:8010'],
      },
    },
  });
  expect(servicesInDocker(config)).toContainEqual(
    expect.objectContaining({ variable: 'INTAKE_PORT', container: 'web:8010' }),
  );
});

test('without a broker, the Compose file has only PostgreSQL and our processes', async () => {
  await initDocker(folder, { ...EMPTY, kinds: Object.assign(new Map(), { broker: false }) });
  const text = await read('docker-compose.yml');
  expect(text).not.toMatch(/rabbit/i);
  const { services, volumes } = parse(text) as Record<'services' | 'volumes', object>;
  expect(Object.keys(services)).toEqual(['consumer', 'web', 'destination']);
  expect(Object.keys(volumes)).toEqual(['desk-secrets', 'destination-data']);
});
