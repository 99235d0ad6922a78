import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, inject, onTestFinished, test, vi } from 'vitest';
import { openAttemptLog } from '../db/attempt-log/open.ts';
import { freePort } from '../local/services/ports.ts';
import { redisUrl } from '../test/harness/context.ts';
import { createDatabase, createEndput, queryOnce } from '../test/harness/databases.ts';
import { pgbouncer, startPgbouncer } from '../test/harness/pgbouncer.ts';
import { PASSWORD } from '../test/harness/secret.ts';
import { createSharedSystem } from '../test/harness/system.ts';
import { withChannel } from '../test/harness/vhosts.ts';
import { complaints, config, messagesOf, NOWHERE } from './complaints.fixture.ts';
import { runDoctor } from './doctor.ts';

test('a new and a running system have no problems, and looking at them changes nothing', async () => {
  const system = await createSharedSystem({ sources: 1 });
  onTestFinished(() => system.stop());
  const { rabbitmq, management, redis, endput, attemptLog, sources } = system.urls;
  const env = {
    ...{ RABBITMQ_URL: rabbitmq, RABBITMQ_MANAGEMENT_URL: management, REDIS_URL: redis },
    ...{ DESTINATION_DATABASE_URL: endput, ATTEMPT_LOG_URL: attemptLog, SOURCE_DATABASE_URL: sources[0] ?? '' },
    RETRY_DELAYS: '200ms',
  };
  expect(await complaints(env)).toEqual([]);
  const relations = `select from pg_class where relnamespace::regnamespace::text !~ '^(pg_|information_schema)'`;
  expect(await queryOnce(sources[0] ?? '', relations)).toEqual([]);
  expect(await queryOnce(attemptLog, `select from pg_namespace where nspname = 'ingestion_log'`)).toEqual([]);
  await expect(withChannel(rabbitmq, (channel) => channel.checkQueue('primary_queue'))).rejects.toThrow('NOT_FOUND');

  const source = await system.embedSource(0);
  const [consumer, storefront] = await Promise.all([system.embedConsumer(), system.embedStorefront()]);
  const findings = await runDoctor(
    {
      ...{ ...NOWHERE, ...env, SOURCE_API_URLS: `system_1=${source.url}` },
      ...{ CONSUMER_HTTP_PORT: String(consumer.port), WEB_HTTP_PORT: String(storefront.port) },
    },
    config,
  );
  expect(findings.filter(({ status }) => status !== 'ok')).toEqual([]);
  const messages = messagesOf(findings);
  for (const { url } of [source, consumer, storefront]) expect(messages).toContain(`runs at ${url} and is ready`);
  expect(messages).toContain('all exchanges and queues are as they should be');
  expect(messages).toContain('consumers can store every kind of message');
});

test('without a valid config, a server that no setting names is not checked', async () => {
  expect(await complaints({ DESTINATION_DATABASE_URL: '' }, 'destination database', new Map())).toMatchObject([
    { status: 'skipped', message: 'not checked, because the config must be corrected first' },
  ]);
});

test('all mistakes in the settings are listed at once, and the servers of the others are checked', async () => {
  const endput = await createEndput();
  onTestFinished(() => endput.drop());
  const found = await complaints({
    ...{ MAX_ATTEMPTS: 'many', RETRY_DELAYS: '10', REDIS_URL: 'http://x', DESTINATION_DATABASE_URL: endput.url },
  });
  const settings = messagesOf(found.filter(({ subject }) => subject === 'settings'));
  for (const text of [
    'MAX_ATTEMPTS is "many"',
    'RETRY_DELAYS is "10" but must look like 10s',
    'REDIS_URL must look like',
  ])
    expect(settings).toContain(text);
  expect(found).toContainEqual(
    expect.objectContaining({
      subject: 'Redis',
      status: 'skipped',
      message: expect.stringContaining('REDIS_URL') as string,
    }),
  );
  expect(found.filter(({ subject }) => subject === 'destination database')).toEqual([]);
});

test('in the environment of a single process, only its servers are checked', async () => {
  const source = await createDatabase();
  onTestFinished(() => source.drop());
  const { RABBITMQ_URL, RABBITMQ_MANAGEMENT_URL } = NOWHERE;
  const env = { RABBITMQ_URL, RABBITMQ_MANAGEMENT_URL, SOURCE_DATABASE_URL: source.url, REDIS_URL: redisUrl() };
  const findings = await runDoctor(env, config);
  const about = (subject: string) =>
    new Set(findings.filter((one) => one.subject === subject).map(({ status }) => status));
  expect(about('destination database')).toEqual(new Set(['skipped']));
  expect(about('source database')).toEqual(new Set(['ok']));
  expect(about('Redis')).toEqual(new Set(['ok']));
});

test('a port that another program uses is reported with that program', async () => {
  const port = await freePort();
  const server = createServer((_request, response) => response.end('hello')).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());
  const [found] = await complaints({ CONSUMER_HTTP_PORT: String(port) }, 'consumer');
  expect(found).toMatchObject({ status: 'warning' });
  expect(found?.message).toMatch(new RegExp(`port ${port} is in use by .+ set CONSUMER_HTTP_PORT to another port`));
  const ofStart = await complaints({ CONSUMER_HTTP_PORT: '', CONSUMER_PORT: String(port) }, 'consumer');
  expect(messagesOf(ofStart)).toMatch(new RegExp(`port ${port} is in use by .+ set CONSUMER_PORT to another port`));
});

test('a proxy without its web process is not mistaken for a program that holds the port', async () => {
  const port = await freePort();
  const server = createServer((_request, response) => response.writeHead(502).end()).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());
  const found = await complaints({ INGESTION_URL: `http://127.0.0.1:${port}` }, 'web');
  expect(messagesOf(found)).toContain(`the proxy at http://127.0.0.1:${port} cannot reach it`);
});

test('web processes need a place for their secrets', async () => {
  const file = join(inject('services').folder, 'a-file');
  await writeFile(file, '');
  const env = { DESK_SIGNING_SECRET: '', DESK_SECRETS_FOLDER: join(file, 'desk') };
  expect(messagesOf(await complaints(env, 'desk'))).toMatch(/cannot keep their secrets in .*: set DESK_SIGNING_SECRET/);
});

test('the password, the database and the address of a server each have a separate remedy', async () => {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  const explain = async (change: (url: URL) => void) => {
    const changed = new URL(url);
    change(changed);
    return messagesOf(await complaints({ DESTINATION_DATABASE_URL: changed.toString() }, 'destination database'));
  };
  expect(await explain((to) => (to.password = 'wrong'))).toMatch(
    /refuses the login of user ingestion: correct user and password/,
  );
  expect(await explain((to) => (to.pathname = '/nowhere'))).toContain('createdb --owner ingestion nowhere');
  expect(await explain((to) => to.searchParams.set('sslmode', 'verify-full'))).toContain('does not speak TLS');
  expect(await explain((to) => (to.port = '1'))).toMatch(
    /nothing listens on 127.0.0.1:1: .* correct the address in DESTINATION_DATABASE_URL/,
  );
  const redis = redisUrl().replace(encodeURIComponent(PASSWORD), 'wrong');
  expect(messagesOf(await complaints({ REDIS_URL: redis }, 'Redis'))).toContain('refuses the login: correct');
});

test('a database of a newer release, and one that accepts no writes, are reported', async () => {
  const { url, drop } = await createEndput();
  onTestFinished(drop);
  await queryOnce(url, `update ingestion.store_format set format = 99, opens_from = 99, release = '9.0.0'`);
  const explain = async () => messagesOf(await complaints({ DESTINATION_DATABASE_URL: url }, 'destination database'));
  expect(await explain()).toContain('start release 9.0.0 or later');
  const name = new URL(url).pathname.slice(1);
  await queryOnce(url, `alter database ${name} set default_transaction_read_only = on`);
  const said = await explain();
  expect(said).toContain('accepts no writes');
  const [, remedy = ''] = /(alter database .*)$/m.exec(said) ?? [];
  await queryOnce(url.replace(name, 'postgres'), remedy);
  expect(await explain()).not.toContain('accepts no writes');
});

test('a clock that differs is reported', async () => {
  const { url, drop } = await createEndput();
  onTestFinished(drop);
  const began = performance.now();
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 60_000 });
  onTestFinished(() => void vi.useRealTimers());
  const found = await complaints({ DESTINATION_DATABASE_URL: url }, 'destination database');
  const ahead = Number(/is (\d+) s ahead of that of this machine.*timedatectl/.exec(messagesOf(found))?.[1]);
  // The fake clock stands still, so the difference grows while doctor runs.
  expect(ahead).toBeGreaterThanOrEqual(59);
  expect(ahead).toBeLessThanOrEqual(61 + (performance.now() - began) / 1_000);
});

test.skipIf(pgbouncer === undefined)(
  `PgBouncer has to allow transactions${pgbouncer ? '' : ' (SKIPPED: no pgbouncer)'}`,
  async () => {
    const explain = async (mode: string) =>
      messagesOf(await complaints({ DESTINATION_DATABASE_URL: await startPgbouncer(mode) }, 'destination database'));
    expect(await explain('transaction')).toBe('');
    expect(await explain('statement')).toContain('use pool_mode = session in PgBouncer');
    expect(await explain('session')).toBe('');
  },
);

test('an attempt log whose expired attempts no consumer deletes is reported', async () => {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  const log = await openAttemptLog(url, 3_600_000, pino({ level: 'silent' }));
  await log.prepare();
  await log.close();
  const explain = async () =>
    messagesOf(await complaints({ ATTEMPT_LOG_URL: url, ATTEMPT_LOG_TTL: '1h' }, 'attempt log'));
  expect(await explain()).toBe('');
  await queryOnce(
    url,
    `insert into ingestion_log.attempts values (gen_random_uuid(), 0, 1, now() - interval '1 hour 11 minutes', '{}')`,
  );
  expect(await explain()).toContain('expired attempts are not deleted');
});
