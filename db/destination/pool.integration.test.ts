import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { kindsOf } from '../../messages/message-kind.ts';
import { copyOf } from '../../messages/source-table.ts';
import { createDatabase, createEndput, queryOnce } from '../../test/harness/databases.ts';
import { dead, stored, waiting } from '../../test/harness/settlements.ts';
import { readDeadLetters, readLetterGroups } from './dead-letters/dead-letters.ts';
import { readMessages, sweepOverdue } from './messages/messages.ts';
import { settle } from './messages/settle.ts';
import * as orders from '../../plugins/orders/db/orders.ts';
import { createDestinationPool, createCountingPool, createWebPool } from './pool.ts';
import { prepareDestination } from './prepare.ts';
import { productSales } from '../../plugins/orders/db/product-sales.ts';
import { foldTotals, readNextDue, readTotals, readUnknownMessages } from './totals.ts';

const logger = pino({ level: 'silent' });
async function newEndput() {
  const database = await createEndput();
  onTestFinished(() => database.drop());
  return database.url;
}

test('the database of a source, or one from before release 0.1.0, is refused as the destination', async () => {
  for (const [content, code] of [
    ['create table source_identity ()', 'ENDPUT_IS_A_SOURCE'],
    [`create table migrations as select '0003_dead_letters' as name`, 'ENDPUT_OF_0_1'],
  ] as const) {
    const { url, drop } = await createDatabase();
    onTestFinished(() => drop());
    await queryOnce(url, content);
    await expect(prepareDestination(url, new Map(), logger)).rejects.toMatchObject({ code });
    expect(await queryOnce(url, `select from pg_namespace where nspname = 'ingestion'`)).toEqual([]);
  }
});

test('kinds that share a table create it once', async () => {
  const url = await newEndput();
  const schema = new URL('../../test/harness/calling-consumer.sql', import.meta.url);
  const kinds = ['a', 'b'].map((name) => copyOf({ name, columns: ['text'], schema })('calls'));
  await prepareDestination(url, kindsOf(...kinds), logger);
  expect(await queryOnce(url, 'select from calls')).toEqual([]);
});

test('the connections and locks of a machine that fails are released within half a minute', async () => {
  const url = await newEndput();
  for (const create of [createDestinationPool, createWebPool, createCountingPool]) {
    const pool = create(url, { name: 'test', logger });
    const { rows } = await pool.query<Record<'idle' | 'interval' | 'count' | 'unacknowledged', number>>(
      `select current_setting('tcp_keepalives_idle')::int as idle, current_setting('tcp_keepalives_interval')::int as interval,
              current_setting('tcp_keepalives_count')::int as count,
              (select setting::int from pg_settings where name = 'tcp_user_timeout') as unacknowledged`,
    );
    await pool.end();
    const { idle = 0, interval = 0, count = 0, unacknowledged = 0 } = rows[0] ?? {};
    expect(idle * interval * count).toBeGreaterThan(0);
    expect(idle + interval * count).toBeLessThanOrEqual(30);
    expect(unacknowledged).toBeGreaterThan(0);
    expect(unacknowledged).toBeLessThanOrEqual(30_000);
  }
});

/** Tables that grow with the number of messages. */
const GROWING = ['messages', 'message_bodies', 'orders', 'products', 'product_sales'];

test('no statement scans a whole table, even if it was planned while the table was small', async () => {
  const url = await newEndput();
  const consumer = createDestinationPool(url, { name: 'consumer', logger, max: 1 });
  const pool = createWebPool(url, { name: 'storefront', logger, max: 1 });
  onTestFinished(async () => {
    await Promise.all([pool.end(), consumer.end()]);
  });
  const scans = async () => {
    await Promise.all([pool, consumer].map((one) => one.query('select pg_stat_force_next_flush()')));
    const { rows } = await pool.query<{ relname: string; scans: number }>(
      'select relname, seq_scan::int as scans from pg_stat_user_tables where relname = any ($1) order by 1',
      [GROWING],
    );
    return rows;
  };
  const settleSome = async (count: number): Promise<string> => {
    const some = Array.from({ length: count }, (_, n) => stored({ order: { id: n, product: `Tea ${n % 50}` } }));
    const retries = Array.from({ length: count }, () => waiting());
    await settle(consumer, [...some, ...retries, ...Array.from({ length: 5 }, (_, n) => dead({ title: `Cup ${n}` }))]);
    await settle(
      consumer,
      retries.map(({ messageId }) => stored({ messageId, at: { cycle: 0, attempt: 1 } })),
    );
    return some[0]?.messageId ?? '';
  };

  await settleSome(5);
  await foldTotals(pool, [productSales]);
  await pool.query('analyze');
  const before = await scans();
  expect(before).toHaveLength(GROWING.length);
  // PostgreSQL switches to a generic plan after five executions. The tables grow meanwhile.
  for (let round = 0; round < 7; round += 1) {
    const id = await settleSome(200);
    for (const expected of [1, 600]) expect((await readMessages(consumer, [id, randomUUID()], expected)).size).toBe(1);
    expect(await sweepOverdue(consumer, { overdue: 60_000, limit: 10 }, () => Promise.resolve())).toBe(0);
    await foldTotals(pool, [productSales]);
    await readTotals(pool);
    await readNextDue(pool);
    await readUnknownMessages(pool, [id]);
    const newest = (await orders.readNewestOrders(pool, 10))[0]?.messageId;
    expect(await orders.readNewestOrders(pool, 10, newest)).toHaveLength(10);
    expect(await orders.readOrdersBySourceId(pool, 3, 'system_1', 5)).not.toEqual([]);
    expect(await orders.readOrdersBySourceId(pool, 3, undefined, 5)).not.toEqual([]);
    expect(await orders.readOrder(pool, id)).toBeDefined();
    const [best] = await orders.readBestSold(pool, 10);
    for (const search of ['tea', 'tea 7', 'nothing', '%']) {
      await orders.findProducts(pool, search, 100, best);
      await orders.findOrders(pool, search, 10, newest);
    }
    expect((await orders.readOrdersOfProduct(pool, best?.key ?? '', 10_000)).orders).not.toEqual([]);
    for (const filter of [{}, { state: 'dead' }, { source: 'system_2' }, { product: 'cup' }] as const) {
      await readDeadLetters(pool, { scope: null, filter }, { order: 'newest', limit: 10, after: undefined });
      await readLetterGroups(pool, { scope: null, filter }, 10, undefined);
    }
  }
  expect(await scans()).toEqual(before);
});

test('pools that disable scans also disable JIT, which those plans would trigger before PostgreSQL 18', async () => {
  const url = await newEndput();
  for (const create of [createDestinationPool, createWebPool, createCountingPool]) {
    const pool = create(url, { name: 'test', logger });
    const { rows } = await pool.query('show jit').finally(() => pool.end());
    expect(rows).toEqual([{ jit: 'off' }]);
  }
});
