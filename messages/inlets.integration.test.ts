// The contract of `Inlet`, checked for every implementation.
import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { attachedSource } from '../apis/source/attached.ts';
import type { SourceBatch, SourceContext } from '../tables/read/inlet.ts';
import { outboxInlet } from '../tables/read/outbox-inlet.ts';
import type { Source } from '../apis/source/source.ts';
import { planAttach } from '../tables/capture/attach.ts';
import { createSourcePool } from '../tables/capture/pool.ts';
import { runPlan } from '../tables/capture/steps.ts';
import { withClient } from '../db/pool.ts';
import { lanesOf } from './lanes.ts';
import { copyOf } from './source-table.ts';
import { ordersSource } from '../plugins/orders/source/source.ts';
import { queueInlet } from '../rabbitmq/foreign/reader.ts';
import { openConnection } from '../rabbitmq/connection.ts';
import { readConfiguration } from '../runtime/configuration.ts';
import { createClosers } from '../runtime/lifecycle.ts';
import { rabbitmqSettings, sourceSettings } from '../runtime/settings.ts';
import { redisUrl } from '../test/harness/context.ts';
import { createDatabase } from '../test/harness/databases.ts';
import { createVhost, drain, installedBroker, withChannel } from '../test/harness/vhosts.ts';

const logger = pino({ level: 'silent' });

async function attach({ pool }: SourceContext) {
  await pool.query('create table t (id serial primary key)');
  await withClient(pool, async (client) => runPlan(client, await planAttach(client, ['t'])));
}

/** `add` is a statement that adds five messages. */
const INLETS: {
  name: string;
  add: string;
  open: (context: SourceContext, url: string) => Promise<Pick<Source, 'inlet' | 'lease'>>;
}[] = [
  {
    name: 'attached tables',
    add: 'insert into t select from generate_series(1, 5)',
    async open(context) {
      await attach(context);
      return attachedSource(context, {
        tables: [{ table: 't', kind: copyOf({ columns: [] })('t'), deletes: 'keep', columns: undefined }],
      });
    },
  },
  {
    name: 'the outbox',
    add: `select ingestion.send('mail', '{}') from generate_series(1, 5)`,
    async open(context) {
      await attach(context);
      return { inlet: outboxInlet(context) };
    },
  },
  {
    name: 'orders',
    add: `insert into orders (product, price, security_check) select 'Tea', 1, true from generate_series(1, 5)`,
    async open(context, url) {
      const env = { SOURCE_DATABASE_URL: url, REDIS_URL: redisUrl() };
      const settings = readConfiguration({ ...sourceSettings, ...rabbitmqSettings }, env);
      const closers = createClosers(logger);
      onTestFinished(() => closers.closeAll());
      const source = ordersSource({ ...context, env, settings, closers, registry: new Registry() });
      await source.prepare();
      return source;
    },
  },
];

test.each(INLETS)('the inlet of $name yields each message until it is confirmed', async ({ add, open }) => {
  const database = await createDatabase();
  const pool = createSourcePool(database.url, { name: 'test', logger });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  const system = `system_${randomUUID().slice(0, 8)}`;
  const context = { system, pool, lanes: lanesOf(new Map()), pageSize: 2, migrates: true, logger };
  const { inlet, lease } = await open(context, database.url);

  /** Resolves with the sorted IDs of all messages. */
  async function read(
    onBatch: (batch: SourceBatch) => Promise<unknown> = (batch) => batch.confirm(),
  ): Promise<string[]> {
    const held = await lease?.acquire({ startedAt: '', logger, onLost: () => undefined });
    const { signal } = new AbortController();
    const ids: string[] = [];
    await inlet.begin?.({ isRequested: true });
    for await (const batch of inlet.read({
      isRequested: true,
      retry: (step) => step(),
      waitFor: () => undefined,
      signal,
      logger,
    })) {
      // A batch without messages only describes tables.
      if (batch.size === 0 && batch.descriptions) {
        await batch.confirm();
        continue;
      }
      expect([1, 2]).toContain(batch.size);
      for (const { source } of batch.messages()) expect(source).toBe(system);
      ids.push(...batch.messages().map(({ id }) => id));
      if ((await onBatch(batch)) === 'crash') break;
    }
    await held?.release('finished');
    return ids.sort();
  }

  expect(await read()).toEqual([]);
  expect(await inlet.hasWork()).toBe(false);
  await pool.query(add);
  expect(await inlet.hasWork()).toBe(true);

  const unconfirmed = await read(() => Promise.resolve('crash'));
  expect(unconfirmed).toHaveLength(2);
  expect(await inlet.counts()).toMatchObject({ rows: 5, unpublished: 5 });

  // Confirming twice does no harm, and messages that keep arriving do not keep it from ending.
  const first = await read(async ({ confirm }) => {
    await confirm();
    await confirm();
    await pool.query(add);
  });
  expect(first).toHaveLength(5);
  expect(first).toEqual(expect.arrayContaining(unconfirmed));
  expect(await inlet.counts()).toMatchObject({ rows: 20, unpublished: 15 });

  const all = [...first, ...(await read())].sort();
  expect(new Set(all).size).toBe(20);
  expect(await inlet.counts()).toMatchObject({ rows: 20, unpublished: 0 });
  expect(await inlet.hasWork()).toBe(false);

  await inlet.resync?.();
  expect(await read()).toEqual(inlet.resync ? all : []);
});

// A queue keeps no books, and its inlet waits for more messages until it is stopped.
test('the inlet of a queue yields each message until it is confirmed', async () => {
  const vhost = await createVhost(installedBroker());
  const connection = await openConnection(vhost.url, { heartbeat: 60, prefix: '', name: 'test', isForeign: true });
  onTestFinished(async () => {
    await connection.close();
    await vhost.delete();
  });
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('events');
    for (const text of 'abcde') channel.sendToQueue('events', Buffer.from(text));
    await channel.waitForConfirms();
  });
  const inlet = queueInlet(connection, 'events', { batchSize: 2, batchWait: 0 });
  const stop = new AbortController();

  const unconfirmed = inlet.read(stop);
  expect((await unconfirmed.next()).done).toBe(false);
  await unconfirmed.return();

  const texts: string[] = [];
  for await (const { size, messages, confirm } of inlet.read(stop)) {
    expect([1, 2]).toContain(size);
    await confirm();
    await confirm();
    if (texts.push(...messages().map(({ content }) => content.toString())) === 5) stop.abort();
  }
  expect(texts.sort().join('')).toBe('abcde');
  expect(await drain(vhost.url, 'events')).toEqual([]);
});
