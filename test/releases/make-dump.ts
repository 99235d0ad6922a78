import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { onTestFinished, test } from 'vitest';
import { openAttemptLog } from '../../db/attempt-log/open.ts';
import { mongo } from '../../db/attempt-log/stores.fixture.ts';
import { createDatabase, createEndput, queryOnce } from '../harness/databases.ts';
import { startPaymentProvider } from '../harness/payment-provider.ts';
import { privateRedis } from '../harness/private-services.ts';
import { recordingLogger } from '../harness/recording-logger.ts';
import { OPERATOR } from '../harness/secret.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';
import { dumpBilling } from './billing.ts';
import { dumpDatabase } from './databases.ts';
import { dumpAccounts } from './dump-accounts.ts';
import { dumpDesk } from './dump-desk.ts';
import { dumpPlatform } from './dump-platform.ts';
import { dumpTenants } from './dump-tenants.ts';
import { dumpUploads } from './dump-uploads.ts';
import { CUSTOMER, fillStores } from './fill.ts';
import { dumpCollection, readDefinitions, readRedis, takeMessages } from './other-stores.ts';
import { hashSqlFiles, releasesWith } from './released-files.ts';

/** `npm run release-dump` runs this file with the version that is about to be released. */
test('makes a dump of what this version stores', async () => {
  const { version } = JSON.parse(await readFile('package.json', 'utf8')) as { version: string };
  const folder = join(import.meta.dirname, version);
  if (releasesWith('about.json').includes(version))
    throw new Error(
      `${version} already has a dump. Raise the version in package.json, or delete its about.json to replace the dump`,
    );
  // These come first, so that their leases, holds and watches have expired by `made_at`, and no test has to wait for them.
  const platform = await dumpPlatform(version);
  const accounts = await dumpAccounts();
  const desk = await dumpDesk();
  const uploads = await dumpUploads();
  const tenants = await dumpTenants();
  const broker = installedBroker();
  const [vhost, redis, provider, log, endput, attemptLog, source1, source2] = await Promise.all([
    createVhost(broker),
    privateRedis(),
    startPaymentProvider(),
    mongo.createDatabase(),
    createEndput(),
    createDatabase(),
    createDatabase(),
    createDatabase(),
  ]);
  onTestFinished(async () => {
    await Promise.all([redis.remove(), provider.stop(), vhost.delete(), log.drop()]);
    await Promise.all([endput, attemptLog, source1, source2].map((database) => database.drop()));
  });
  const virtualHost = { ...vhost, management: broker.managementUrl };
  const messages = await fillStores(
    {
      rabbitmq: vhost.url,
      redis: redis.url,
      endput: endput.url,
      attemptLog: attemptLog.url,
      sources: { system_1: source1.url, system_2: source2.url },
    },
    provider,
    () => takeMessages(virtualHost),
  );

  await mkdir(folder, { recursive: true });
  const write = (name: string, content: string) => writeFile(join(folder, name), anonymize(content));
  const lines = (rows: readonly object[]) => rows.map((row) => `${JSON.stringify(row)}\n`).join('');
  const about = { version, made_at: new Date().toISOString(), users: [OPERATOR, CUSTOMER] };
  await write('sql-files.json', `${JSON.stringify(hashSqlFiles(), null, 2)}\n`);
  await write('endput.sql', await dumpDatabase(endput.url));
  await write('attempt-log.sql', await dumpDatabase(attemptLog.url));
  await write('system_1.sql', await dumpDatabase(source1.url));
  await write('system_2.sql', await dumpDatabase(source2.url));
  await write('redis.json', lines([await readRedis(redis.url)]));
  await write('rabbitmq.ndjson', lines([(await readDefinitions(virtualHost)) as object, ...messages]));
  await write('payments.ndjson', lines(await provider.payments()));
  const billing = await dumpBilling();
  await write('billing.sql', billing.source);
  await write('billing-destination.sql', billing.destination);
  await write('accounts-source.sql', accounts.source);
  await write('accounts-destination.sql', accounts.destination);
  await write('accounts-rabbitmq.ndjson', lines(accounts.broker));
  await write('uploads.sql', uploads);
  await write('tenants.sql', tenants);
  await write('desk.sql', desk.destination);
  await write('desk-rabbitmq.ndjson', lines(desk.broker));
  await write('platform.sql', platform.destination);
  await write('platform-letters.ndjson', lines(platform.letters));
  for (const [host, broker] of platform.brokers) await write(`platform-${host}.ndjson`, lines(broker));

  // Some of the records in the other store, written by this version too.
  const { logger } = recordingLogger();
  const mongodb = await openAttemptLog(log.url, 24 * 3_600_000, logger);
  await mongodb.prepare();
  const records = await queryOnce<{ document: object }>(
    attemptLog.url,
    'select document from attempts order by ctid limit 15',
  );
  await mongodb.write(records.map(({ document }) => document) as Parameters<typeof mongodb.write>[0]);
  await mongodb.close();
  await write('attempt-log.mongodb.ndjson', await dumpCollection(log.url, 'message'));
  // This file marks the dump as complete.
  await write('about.json', lines([about]));
});

/** Replaces the path of the checkout in stack traces, and the host name in the names of processes. */
const anonymize = (dump: string): string =>
  dump.replaceAll(`${resolve()}/`, '/app/').replaceAll(new RegExp(`(?<=["']| on )${hostname()}:`, 'g'), 'host:');
