import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createEndput, type TestDatabase } from '../../../test/harness/databases.ts';
import type { Pool } from '../../../db/pool.ts';
import {
  findOrders,
  findProducts,
  readBestSold,
  readNewestOrders,
  readOrder,
  readOrdersBySourceId,
  readOrdersOfProduct,
  type OrderRow,
} from './orders.ts';
import { createWebPool } from '../../../db/destination/pool.ts';
import { productSales } from './product-sales.ts';
import { foldTotals } from '../../../db/destination/totals.ts';

let database: TestDatabase;
let pool: Pool;
let last: number;
beforeEach(async () => {
  database = await createEndput();
  pool = createWebPool(database.url, { name: 'storefront', logger: pino({ level: 'silent' }), max: 2 });
  last = 0;
});
afterEach(async () => {
  await pool.end();
  await database.drop();
});

/** Stores orders of products and resolves with their IDs, newest first. Replaces "#" with the number of the order. */
async function store(product: string, count: number): Promise<string[]> {
  const { rows } = await pool.query<{ message_id: string }>(
    `with made as materialized (
       select (lpad(to_hex($3 + n), 12, '0') || substr(md5(n::text), 13))::uuid as message_id, n from generate_series(1, $2::int) n
     ), m as (
       insert into messages (message_id, kind, source, state, attempt) select message_id, 'order', 'system_1', 'stored', 1 from made
     )
     insert into orders (message_id, system, source_id, product, price, security_check, created_at)
     select message_id, 'system_' || n % 2, n, replace($1, '#', n::text), 1, true, now() from made returning message_id`,
    [product, count, last],
  );
  last += count;
  while (await foldTotals(pool, [productSales]));
  return idsOf(rows.map(({ message_id: messageId }) => ({ messageId })))
    .sort()
    .reverse();
}
const idsOf = (orders: readonly Pick<OrderRow, 'messageId'>[]) => orders.map(({ messageId }) => messageId);

test('orders are read newest first in pages, by ID, and by their ID in the source', async () => {
  const ids = await store('Tea', 25);
  const first = await readNewestOrders(pool, 20);
  expect(idsOf([...first, ...(await readNewestOrders(pool, 20, first.at(-1)?.messageId))])).toEqual(ids);
  expect(await readOrder(pool, ids[0] ?? '')).toEqual(first[0]);
  expect(first[0]).toMatchObject({
    cycle: 0,
    attempt: 1,
    system: 'system_1',
    sourceId: '25',
    price: '1.00',
    securityCheck: true,
  });
  expect(await readOrder(pool, randomUUID())).toBeUndefined();
  const others = await store('Tea', 25);
  expect(idsOf(await readOrdersBySourceId(pool, 25, undefined, 5))).toEqual([others[0], ids[0]]);
  expect(idsOf(await readOrdersBySourceId(pool, 25, 'system_1', 5, others[0]))).toEqual([ids[0]]);
  expect(await readOrdersBySourceId(pool, 25, 'system_0', 5)).toEqual([]);
});

test('a search lists matches among the newest orders, then the last orders of each product, and reports omissions', async () => {
  const [oldest, other] = [await store('White mug', 15), await store('Black mug', 3)];
  await store('Filler', 450);
  const newest = await store('White mug', 20);
  await store('Filler', 100);
  const found = await findOrders(pool, 'mug', 100);
  expect(idsOf(found.orders)).toEqual([...newest, ...other]);
  expect(found).toMatchObject({ products: 2, leftOut: ['older_orders'] });
  expect(await findOrders(pool, 'black mug', 100)).toMatchObject({
    orders: other.map((messageId) => ({ messageId })),
    leftOut: [],
  });
  // The newest orders fill this page, so nothing is omitted. After it, they reach back to the first order.
  const page = await findOrders(pool, 'mug', 15);
  expect(page).toMatchObject({ products: undefined, leftOut: [] });
  const next = await findOrders(pool, 'mug', 100, page.orders.at(-1)?.messageId);
  expect(idsOf([...page.orders, ...next.orders])).toEqual([...newest, ...other, ...oldest]);
  expect(next.leftOut).toEqual([]);
});

test('a search reports that it omitted products if too many match', async () => {
  await store('Jar #', 201);
  await store('Filler', 600);
  expect(await findOrders(pool, 'jar', 300)).toMatchObject({ products: 200, leftOut: ['other_products'] });
  expect(await findOrders(pool, 'jar 20', 300)).toMatchObject({ products: 3, leftOut: [] });
});

test('the orders of a product are found by its key, even if other products have similar names', async () => {
  const names = ['Product 228', 'Lamp/5', 'x'.repeat(10_000), '<img src=x onerror=alert(1)>', '100%', "'); --", ' '];
  const orders = new Map<string, string[]>();
  for (const name of names) orders.set(name, await store(name, 2));
  for (const name of ['Product 2280', 'Lamp', `${'x'.repeat(10_000)}x`, '100']) await store(name, 2);
  const known = await readBestSold(pool, 100);
  for (const name of names) {
    const key = known.find(({ product }) => product === name)?.key ?? '';
    const found = await readOrdersOfProduct(pool, key, 100);
    expect(idsOf(found.orders), name.slice(0, 20)).toEqual(orders.get(name));
    expect(found.leftOut).toEqual([]);
    expect((await findProducts(pool, name, 100)).map(({ product }) => product)).toContain(name);
  }
  expect(await readOrdersOfProduct(pool, randomUUID(), 100)).toEqual({ orders: [], products: undefined, leftOut: [] });
});

test('for a product with only old orders, the last ten are listed', async () => {
  const [early, vases] = [await store('Early', 2), await store('Vase', 12)];
  await store('Filler', 5_000);
  const known = await readBestSold(pool, 10);
  const read = (name: string) =>
    readOrdersOfProduct(pool, known.find(({ product }) => product === name)?.key ?? '', 100);
  expect(await read('Vase')).toMatchObject({
    orders: vases.slice(0, 10).map((messageId) => ({ messageId })),
    leftOut: ['older_orders'],
  });
  expect(await read('Early')).toMatchObject({ orders: early.map((messageId) => ({ messageId })), leftOut: [] });
});
