import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { defineConfig, defineKind, startConsumer, startSource, startWeb, Type } from '../index.ts';
import { checkSettings } from '../doctor/settings.ts';
import { createReport, type Finding } from '../doctor/finding.ts';
import { destinationIn } from './database.ts';
import { environmentOf } from './define.ts';
import { forChildProcess, resolvePrefixed } from './settings.ts';
import { configFor, environmentFor, type StartOptions } from './start-options.ts';

const mail = defineKind({ name: 'mail', data: Type.Object({}), handle: () => undefined });
const config = defineConfig({ kinds: [mail], settings: { MAX_ATTEMPTS: 7, BATCH_SIZE: 10, RETRY_DELAYS: '1s' } });

test('the option settings takes precedence over the environment, and that over the config', () => {
  const env = { MAX_ATTEMPTS: '8', BATCH_SIZE: '20', DESTINATION_DATABASE_URL: 'postgres://one/db' };
  const merged = environmentFor(config, {
    env,
    settings: { BATCH_SIZE: 30, DESTINATION_DATABASE_URL: 'postgres://two/db' },
  });
  expect(merged).toMatchObject({ RETRY_DELAYS: '1s', MAX_ATTEMPTS: '8', BATCH_SIZE: '30' });
  expect(Object.values(merged)).toContain('postgres://two/db');
  expect(Object.values(merged)).not.toContain('postgres://one/db');
});

test('an application finds the servers of a running system, unless it passes an environment', async () => {
  const LOCAL_DIR = await mkdtemp(join(tmpdir(), 'start-options-test-'));
  onTestFinished(() => rm(LOCAL_DIR, { recursive: true }));
  await writeFile(join(LOCAL_DIR, 'running.env'), "SOURCE_DATABASE_URL_BILLING='postgres://billing/db'\n");
  expect(environmentFor(config, { settings: { LOCAL_DIR } }).SOURCE_DATABASE_URL_BILLING).toBe('postgres://billing/db');
  expect(environmentFor(config, { env: { LOCAL_DIR } }).SOURCE_DATABASE_URL_BILLING).toBeUndefined();
  expect(process.env.SOURCE_DATABASE_URL_BILLING).toBeUndefined();
});

test('a start with a mistake rejects before it connects', async () => {
  const signal = AbortSignal.abort();
  const start = (settings: object) => startConsumer(config, { env: {}, settings, signal });
  await expect(start({ MAX_ATEMPTS: 1 })).rejects.toThrow('Did you mean MAX_ATTEMPTS?');
  await expect(start({ BATCH_SIZE: 0 })).rejects.toThrow('BATCH_SIZE is "0"');
  await expect(startSource(config, 'billing', { env: {}, signal })).rejects.toThrow('no source "billing"');
});

test('a prefixed variable takes precedence over the plain one, but not over the option settings', () => {
  const env = {
    ...{ BATCH_SIZE: '20', INGESTION_BATCH_SIZE: '40', INGESTION_MAX_ATTEMPTS: '3', INGESTION_LANES: '', LANES: 'a' },
    ...{ DESTINATION_DATABASE_URL: 'postgres://one/db', INGESTION_DESTINATION_DATABASE_URL: 'postgres://two/db' },
    ...{ INGESTION_PATH: '/not/a/setting', INGESTION_INTAKE_PORT: 'tcp://10.0.0.1:8010' },
  };
  const merged = environmentFor(config, { env, settings: { MAX_ATTEMPTS: 9 } });
  expect(merged).toMatchObject({ BATCH_SIZE: '40', MAX_ATTEMPTS: '9' });
  expect(merged.LANES).toBeUndefined();
  expect(merged.DESTINATION_DATABASE_URL).toBe('postgres://two/db');
  expect([merged.PATH, merged.INTAKE_PORT]).toEqual([undefined, undefined]);
});

test('a child process gets our settings and what its parent assigns, and its handlers keep their own variables', () => {
  const original = { BATCH_SIZE: '50000', INGESTION_BATCH_SIZE: '40', INGESTION_RABBITMQ_URL: 'amqp://real' };
  const child = forChildProcess({ ...environmentOf(config, original), RABBITMQ_URL: 'amqp://private' }, original);
  expect(child.BATCH_SIZE).toBe('50000');
  expect(environmentOf(config, child)).toMatchObject({ BATCH_SIZE: '40', RABBITMQ_URL: 'amqp://private' });
});

test("an application's own values under common names cause a warning where they are read, and the default applies", () => {
  const env = { LOG_LEVEL: 'verbose', MIGRATE: 'true', BATCH_SIZE: '50000', MAX_ATTEMPTS: '8' };
  const { LOG_LEVEL, MIGRATE, BATCH_SIZE, MAX_ATTEMPTS } = environmentFor(config, { env });
  expect([LOG_LEVEL, MIGRATE, BATCH_SIZE, MAX_ATTEMPTS]).toEqual([undefined, undefined, '10', '8']);
  const warned = (options: StartOptions, isConsumer = true) =>
    configFor(config, { env, ...options }, { isConsumer }).warnings.flatMap(
      (text) => /INGESTION_(\w+)$/.exec(text)?.[1] ?? [],
    );
  expect(warned({})).toEqual(['LOG_LEVEL', 'MIGRATE', 'BATCH_SIZE']);
  expect(warned({ logger: {} as never }, false)).toEqual(['MIGRATE']);
  expect(warned({ env: { ...env, INGESTION_MIGRATE: 'off' }, settings: { BATCH_SIZE: 5 } })).toEqual(['LOG_LEVEL']);
});

test.each([
  'INGESTION_LOG_LEVEL',
  'ATTEMPT_LOG_TTL',
  'INGESTION_ALLOWED_ORIGINS',
  'RABBITMQ_URL',
  'DESTINATION_DATABASE_URL',
])('an invalid %s keeps an embedded consumer from starting, and the error names it', async (name) => {
  const starting = startConsumer(config, { env: { [name]: 'verbose' }, signal: AbortSignal.abort() });
  await expect(starting).rejects.toThrow(new RegExp(`^${name} `));
});

const brokerless = defineConfig({ kinds: [mail], broker: false });
const DATABASE = { DESTINATION_DATABASE_URL: 'postgres://127.0.0.1:1/none' };

test('an empty prefixed variable hides the plain one, so that the config or the default applies', () => {
  const original = {
    ...{ BATCH_SIZE: '20', INGESTION_BATCH_SIZE: '', KAFKA_URL: 'own:9092', INGESTION_KAFKA_URL: '' },
    ...{ DESTINATION_DATABASE_URL: 'postgres://one/db', INGESTION_DESTINATION_DATABASE_URL: '' },
  };
  const env = environmentOf(config, original);
  const child = forChildProcess(env, original);
  expect(child).toMatchObject({ BATCH_SIZE: '20', KAFKA_URL: 'own:9092' });
  for (const one of [
    env,
    resolvePrefixed(env),
    environmentOf(config, child),
    environmentFor(config, { env: original }),
  ])
    expect([one.BATCH_SIZE, one.KAFKA_URL, destinationIn(one)]).toEqual(['10', undefined, undefined]);
  expect(environmentFor(config, { env: original, settings: { BATCH_SIZE: 30 } }).BATCH_SIZE).toBe('30');
});

test.each([
  { ALLOWED_ORIGINS: '*' },
  { KAFKA_URL: 'kafka://127.0.0.1:1' },
  { RABBITMQ_URL: 'rabbit:5672', RABBITMQ_PREFIX: 'my app', RABBITMQ_HEARTBEAT: '0' },
  { OTEL_EXPORTER_OTLP_ENDPOINT: 'collector:4317' },
  { ALLOWED_ORIGINS: '*', INGESTION_ALLOWED_ORIGINS: '', CONSUMER_HTTP_PORT: '0' },
])("an embedded consumer without a broker accepts the application's %o", async (own) => {
  const starting = startConsumer(brokerless, {
    env: { ...DATABASE, ...own, LOG_LEVEL: 'silent' },
    signal: AbortSignal.abort(),
  });
  await expect(starting).rejects.toMatchObject({ code: 'START_ABORTED' });
});

test('an error about a plain variable names the prefixed one, and other errors do not', async () => {
  const options = (env: object, settings = {}) => ({
    env: { ...DATABASE, ...env },
    settings,
    signal: AbortSignal.abort(),
  });
  const start = (env: object, settings = {}) => startConsumer(brokerless, options(env, settings));
  const hint = 'override it with INGESTION_ALLOWED_ORIGINS, which may be empty';
  await expect(start({ ALLOWED_ORIGINS: '*', CONSUMER_HTTP_PORT: '0' })).rejects.toThrow(hint);
  await expect(startWeb(brokerless, options({ ALLOWED_ORIGINS: '*' }))).rejects.toThrow(hint);
  await expect(start({ LANES: 'left' })).rejects.toThrow('INGESTION_LANES');
  await expect(start({ INGESTION_KAFKA_URL: 'own:9092' })).rejects.toThrow(/^KAFKA_URL is set(?!.*override)/);
  await expect(start({ LANES: 'a' }, { LANES: 'b' })).rejects.toThrow(/^LANES(?!.*override)/);
});

test('commands stay strict, and doctor names the variable as it was written', () => {
  const findings: Finding[] = [];
  const env = environmentOf(config, { LOG_LEVEL: 'verbose', INGESTION_MIGRATE: 'true' });
  const valid = checkSettings(createReport('settings', findings), env, config.kinds, config.teams);
  expect(findings.map(({ message }) => message.split(' ', 1).join())).toEqual(['LOG_LEVEL', 'INGESTION_MIGRATE']);
  expect(valid.MIGRATE).toBeUndefined();
});
