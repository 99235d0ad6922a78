import { pino } from 'pino';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { createWebPool } from '../../../db/destination/pool.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { createTasks } from '../../../runtime/tasks.ts';
import { createDatabase } from '../../../test/harness/databases.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { runTasks } from '../../../test/harness/tasks.ts';
import { startTcpProxy, through } from '../../../test/harness/tcp-proxy.ts';
import { createFeed } from '../feed/feed.ts';
import type { Snapshot } from '../feed/messages.ts';
import { createWebMetrics } from '../metrics.ts';
import { storeOrders } from '../storefront.fixture.ts';
import { feedTotalsTask } from './totals.ts';

/** Keeps the totals of a feed up to date from this database. Returns functions that read the feed and stop it. */
function refresh(url: string) {
  const logger = pino({ level: 'silent' });
  // No statement times out while this test runs.
  const pool = createWebPool(url, { name: 'test', logger, max: 2, queryTimeout: 1_200_000 });
  const feed = createFeed({ copyId: 'copy', maxAttempts: 5, now: Date.now() });
  const tasks = createTasks(logger);
  const kinds = kindsOf(order);
  void feedTotalsTask({
    ...{ url, kinds, pool, feed, logger, metrics: createWebMetrics(new Registry(), kinds) },
    prepare: () => Promise.resolve(),
    onState: () => undefined,
  }).then((task) => tasks.start(task));
  return {
    snapshot() {
      feed.flush(Date.now());
      return JSON.parse(String(feed.answer({ type: 'hello' }).frames[0])) as Snapshot;
    },
    async stop() {
      await tasks.stop();
      await pool.end();
    },
  };
}

test('a destination database that hangs is reported as away before any statement fails, and as up once it responds', async () => {
  const database = await createDatabase();
  const proxy = await startTcpProxy(Number(new URL(database.url).port));
  const totals = refresh(through(proxy, database.url));
  onTestFinished(async () => {
    const stopped = totals.stop();
    await proxy.close();
    await stopped;
    await database.drop();
  });
  const storedWith = (state: string, stored: number) =>
    eventually(() => {
      const { connections, totals: shown } = totals.snapshot();
      expect(connections.endput.state).toBe(state);
      expect(shown?.sources[0]?.stored ?? 0).toBe(stored);
    });
  await storedWith('up', 0);
  await storeOrders(database.url, 'Tea', 5);
  await storedWith('up', 5);
  proxy.cut();
  await storedWith('away', 5);
  await storeOrders(database.url, 'Tea', 5);
  proxy.restore();
  await storedWith('up', 10);
});

test('all storefronts end up with the same products, although only one of them counts each order', async () => {
  const database = await createDatabase();
  const copies = Array.from({ length: 3 }, () => refresh(database.url));
  onTestFinished(async () => {
    await Promise.all(copies.map((copy) => copy.stop()));
    await database.drop();
  });
  await eventually(() => expect(copies.every((copy) => copy.snapshot().totals !== null)).toBe(true));
  for (let orders = 1; orders <= 10; orders += 1) {
    await storeOrders(database.url, 'Tea');
    // The first run may find the totals locked by another process.
    await runTasks('feed totals', 'feed totals');
    for (const copy of copies) expect(copy.snapshot()).toMatchObject({ products: { changed: [{ orders }] } });
  }
});
