import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { defineKind, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { newOrder } from '../demo/kinds/new-order/kind.ts';
import type { AnyKind } from '../messages/message-kind.ts';
import { FORMAT } from '../runtime/format.ts';
import { createDatabase, createEndput, queryOnce } from '../test/harness/databases.ts';
import { startTcpProxy, through } from '../test/harness/tcp-proxy.ts';
import { openAttemptLog } from './attempt-log/open.ts';
import { checkStores } from './check-stores.ts';
import { destinationStore, prepareDestination } from './destination/prepare.ts';
import { runSteps, type Store, withMigrationClient } from './migrate.ts';
import { migrateSource, SOURCE_STORE } from '../plugins/orders/source/store.ts';

const logger = pino({ level: 'silent' });
const noKinds = new Map();

async function newDatabase(create = createEndput) {
  const { url, drop } = await create();
  onTestFinished(() => drop());
  return url;
}

async function openLog() {
  const url = await newDatabase(createDatabase);
  const log = await openAttemptLog(url, 3_600_000, logger);
  onTestFinished(() => log.close());
  return { url, log };
}

test('a database that only a newer release can open is refused before anything is changed', async () => {
  const endput = await newDatabase();
  const recorded = await queryOnce(endput, 'select format, opens_from, release from ingestion.store_format');
  expect(recorded).toEqual([{ ...FORMAT, opens_from: FORMAT.format }]);
  await queryOnce(endput, `update ingestion.store_format set format = 99, opens_from = 99, release = '9.0.0'`);
  const tooNew = { code: 'STORE_TOO_NEW', message: expect.stringContaining('start release 9.0.0 or later') as string };
  await expect(prepareDestination(endput, noKinds, logger)).rejects.toMatchObject(tooNew);

  const { url, log } = await openLog();
  await expect(checkStores(endput, log, logger)).rejects.toMatchObject(tooNew);
  expect(await queryOnce(url, `select from pg_namespace where nspname like 'ingestion%'`)).toEqual([]);
});

test('an attempt log that only a newer release can open is refused too, and one that is unavailable is not', async () => {
  const { url, log } = await openLog();
  await log.prepare();
  await queryOnce(url, 'update ingestion_log.store_format set opens_from = 99');
  const endput = await newDatabase();
  await expect(checkStores(endput, log, logger)).rejects.toMatchObject({ code: 'STORE_TOO_NEW' });
  const unavailable = await openAttemptLog('postgres://127.0.0.1:1/nowhere', 3_600_000, logger);
  onTestFinished(() => unavailable.close());
  await checkStores(endput, unavailable, logger);
});

test('a column that is missing after all migrations is named', async () => {
  const endput = await newDatabase();
  await queryOnce(endput, 'alter table ingestion.message_bodies drop column progress');
  const incomplete = {
    code: 'SCHEMA_INCOMPLETE',
    message: expect.stringContaining('message_bodies.progress') as string,
  };
  await expect(prepareDestination(endput, noKinds, logger)).rejects.toMatchObject(incomplete);
});

test('the migrations that two kinds share change a table once, whether the table is new or not', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'migrations-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const migrations = pathToFileURL(`${folder}/`);
  await writeFile(join(folder, '0002_new_orders.sql'), 'alter table new_orders add column ward text;');
  const other = defineKind({
    name: 'other',
    data: Type.Object({}),
    migrations,
    handle: () => 0,
    store: () => undefined,
  });
  const kinds = new Map<string, AnyKind>([
    [newOrder.name, { ...newOrder, migrations }],
    [other.name, other],
  ]);
  for (const create of [createEndput, createDatabase]) {
    const endput = await newDatabase(create);
    await prepareDestination(endput, kinds, logger);
    await prepareDestination(endput, kinds, logger);
    expect(await queryOnce(endput, 'select ward from new_orders')).toEqual([]);
  }
});

test('views that block a migration are named, and it runs once they are dropped', async () => {
  const url = await newDatabase(createDatabase);
  await withMigrationClient(url, { logger }, async (client) => {
    // The migrations of release 1.1.0.
    for (const step of (await SOURCE_STORE.findSteps(client)).slice(0, 3).flat()) await step.run();
    await client.query('create view report as select * from orders; create view summary as table report');
  });
  await expect(migrateSource(url, logger)).rejects.toThrow(/0004_changes failed.*view report.*view summary.*drop them/);
  await queryOnce(url, 'drop view summary, report');
  await migrateSource(url, logger);

  await queryOnce(url, 'create view prices as select price from orders');
  const findSteps: Store['findSteps'] = (client) =>
    Promise.resolve([[{ name: 'new type', run: () => client.query('alter table orders alter price type text') }]]);
  await expect(runSteps(url, { ...SOURCE_STORE, findSteps }, { logger })).rejects.toThrow(/view prices.*drop them/);
});

test('a database that accepts the connection and then stops responding does not block the start', async () => {
  const url = await newDatabase();
  const proxy = await startTcpProxy(Number(new URL(url).port));
  onTestFinished(() => proxy.close());
  proxy.loseAnswersTo('server_version_num');
  const running = runSteps(through(proxy, url), destinationStore(noKinds), { logger, timeout: 500 });
  await expect(running).rejects.toThrow('the database did not respond for 0.5 s');
});

test('a step may take longer than other statements', async () => {
  const timeouts: unknown[] = [];
  const findSteps: Store['findSteps'] = ({ connection: { stream } }) => {
    const noteTimeout = () => Promise.resolve(timeouts.push(stream instanceof Socket && stream.timeout));
    return noteTimeout().then(() => [[{ name: 'slow', run: noteTimeout }]]);
  };
  const store = { ...destinationStore(noKinds), findSteps };
  expect(await runSteps(await newDatabase(), store, { logger, timeout: 40_000 })).toEqual(['slow']);
  expect([timeouts[0], timeouts.at(-1)]).toEqual([40_000, 0]);
});

test('a migration of the scheduler gives way to a backup, and runs once that has ended', async () => {
  const url = await newDatabase(createDatabase);
  await withMigrationClient(url, { logger }, async (backup) => {
    const store = destinationStore(noKinds);
    const isCursors = (name: string) => name.endsWith('0062_cursors');
    const steps = (await store.findSteps(backup)).flat();
    await backup.query('begin');
    for (const step of steps.slice(
      0,
      steps.findIndex(({ name }) => isCursors(name)),
    ))
      await step.run();
    await backup.query('commit; begin; lock table ingestion.arrivals in access share mode');
    let tries = 0;
    const onStep = (name: string) => {
      if (isCursors(name) && ++tries === 2) void backup.query('commit');
    };
    await runSteps(url, store, { logger, onStep });
    expect(tries).toBeGreaterThan(1);
  });
});
