import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { parse } from 'yaml';
import demonstration from '../ingestion.config.ts';
import { readConfiguration } from '../runtime/configuration.ts';
import { settingsFor } from '../config/settings.ts';
import { launcherSettings } from '../runtime/launcher-settings.ts';
import { layOut } from './layout.ts';
import { assignedSettings, type Form, ignoredSettings, serversPassword } from './settings.ts';

const ignored = (form: Form, env: NodeJS.ProcessEnv) => ignoredSettings(form, env, demonstration);
const ASSIGNED = assignedSettings(demonstration);
const everything = new Proxy({}, { get: () => 'set' }) as NodeJS.ProcessEnv;
const namesOf = (sentences: string[]) => sentences.map((sentence) => sentence.split(' ')[0] ?? '').sort();

test('settings that the launcher itself gives to its processes are reported as ignored', () => {
  const place = { ports: {}, consumers: [1], password: 'secret', folder: '/data', hasMongod: true };
  const given = new Set(layOut(demonstration, place, {}).processes.flatMap(({ env }) => Object.keys(env)));
  // The launcher uses the values of these if they are set.
  for (const name of ['DESTINATION_DATABASE_URL', 'ATTEMPT_LOG_URL', 'SOURCE_API_URLS', 'PAYMENT_URL', 'PAYMENT_PORT'])
    expect(given.delete(name)).toBe(true);
  // The first two belong to the demonstration's programs. The others exist only while a system is running.
  for (const name of given)
    if (/^PAYMENTS_FILE$|^TEAMS_|^SECOND_SOURCE_DATABASE_URL$|^SOURCE_DATABASE_URL_/.test(name)) given.delete(name);
  expect([...given].sort()).toEqual(ASSIGNED.toSorted());
  expect(namesOf(ignored('local', everything))).toEqual(expect.arrayContaining([...given]));
  expect(ignored('local', { QUEUE_MEMBERS: '', MAX_ATTEMPTS: '3' })).toEqual([]);
  expect(ignored('local', { QUEUE_MEMBERS: '3' }).join()).toMatch(
    /^QUEUE_MEMBERS is set, but has no effect without Docker: /,
  );
});

test('DESTINATION_DATABASE_URL replaces the destination', () => {
  const place = { ports: { DESTINATION_PORT: 7 }, consumers: [1], password: 'secret', folder: '/data' };
  const destinationFor = (env: NodeJS.ProcessEnv) =>
    layOut(demonstration, place, env).processes.map(
      (one) => (one.env as NodeJS.ProcessEnv).DESTINATION_DATABASE_URL,
    )[0];
  const own = 'postgres://db.example/copy';
  expect(destinationFor({ DESTINATION_DATABASE_URL: own })).toBe(own);
  expect(ignored('local', { DESTINATION_DATABASE_URL: own })).toEqual([]);
  expect(destinationFor({})).toContain('@127.0.0.1:7/');
});

test('settings for Docker only are reported as ignored without Docker', () => {
  const described = Object.entries(settingsFor(demonstration.kinds)).filter(([, schema]) =>
    String((schema as { description?: unknown }).description).includes('Only used with Docker'),
  );
  const wanted = [...described.map(([name]) => name), 'COMPOSE_FILE', 'COMPOSE_PROFILES'];
  expect(wanted).toContain('MONGO_EXPRESS_PORT');
  const more = namesOf(ignored('local', everything)).filter((name) => !ASSIGNED.includes(name));
  expect(more).toEqual(wanted.sort());
  expect(ignored('local', { COMPOSE_PROFILES: 'monitoring' }).join()).toMatch(
    /^COMPOSE_PROFILES is set, but has no effect without Docker: .*Prometheus/,
  );
  expect(namesOf(ignored('docker', everything)).filter((name) => wanted.includes(name))).toEqual([]);
});

test('plugins of this machine are reported as ignored in Docker', () => {
  expect(ignored('docker', { RABBITMQ_PLUGINS_DIR: '/plugins' }).join()).toMatch(/^RABBITMQ_PLUGINS_DIR is set, /);
  expect(ignored('local', { RABBITMQ_PLUGINS_DIR: '/plugins' })).toEqual([]);
});

test('settings with a fixed value in docker-compose.yml are reported as ignored', () => {
  const { services } = parse(readFileSync('docker-compose.yml', 'utf8'), { merge: true }) as {
    services: Record<string, { environment?: Record<string, string> }>;
  };
  const fixed = ['api-system-1', 'api-system-2', 'storefront', 'consumer', 'kafka-relay'].flatMap((name) =>
    Object.entries(services[name]?.environment ?? {}).flatMap(([setting, value]) =>
      value.includes('$') ? [] : setting,
    ),
  );
  const said = namesOf(ignored('docker', everything));
  expect([...new Set(fixed)].filter((name) => !said.includes(name))).toEqual([]);
  expect(said).toContain('HTTP_HOST');
});

let folder: string;
let file: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'order-ingestion-password-'));
  file = join(folder, '.env');
});
afterEach(() => rmSync(folder, { recursive: true }));

const mode = () => statSync(file).mode & 0o777;

test('the first start writes a new password to .env, readable by the owner only, and later starts use it', () => {
  const { password, savePassword } = serversPassword({}, file);
  expect(existsSync(file)).toBe(false);
  savePassword();
  expect(readConfiguration(launcherSettings, { SERVERS_PASSWORD: password }).SERVERS_PASSWORD).toBe(password);
  expect(readFileSync(file, 'utf8')).toBe(`SERVERS_PASSWORD=${password}\n`);
  expect(mode()).toBe(0o600);
  expect(serversPassword({ SERVERS_PASSWORD: '' }, file).password).toBe(password);
  rmSync(file);
  expect(serversPassword({}, file).password).not.toBe(password);
});

test('an existing .env keeps its content and becomes readable by the owner only', () => {
  writeFileSync(file, 'CONSUMERS=2\n# SERVERS_PASSWORD=', { mode: 0o644 });
  const { password: SERVERS_PASSWORD, savePassword } = serversPassword({}, file);
  savePassword();
  expect(parseEnv(readFileSync(file, 'utf8'))).toEqual({ CONSUMERS: '2', SERVERS_PASSWORD });
  expect(mode()).toBe(0o600);
  chmodSync(file, 0o644);
  const given = serversPassword({ SERVERS_PASSWORD: 'of the environment' }, file);
  expect(given.password).toBe('of the environment');
  given.savePassword();
  expect(parseEnv(readFileSync(file, 'utf8'))).toEqual({ CONSUMERS: '2', SERVERS_PASSWORD });
  expect(mode()).toBe(0o600);
});

test('if .env cannot be written, the error says what to do', () => {
  const nowhere = join(folder, 'none', '.env');
  expect(serversPassword({}, nowhere).savePassword).toThrow(/^SERVERS_PASSWORD is not set.*\n.*letters and digits/);
  expect(serversPassword({ SERVERS_PASSWORD: 'known' }, nowhere).savePassword).not.toThrow();
});
