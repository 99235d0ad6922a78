import { expect, test } from 'vitest';
import { readBestSold } from '../../plugins/orders/db/orders.ts';
import { productSales } from '../../plugins/orders/db/product-sales.ts';
import { settle } from '../../db/destination/messages/settle.ts';
import { foldUnattended } from '../../db/destination/totals.ts';
import config from '../../ingestion.config.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { stored } from '../../test/harness/settlements.ts';
import { runTask } from '../../test/harness/tasks.ts';
import { totalsTask } from './totals.ts';

const { pool } = await openEndput();
const count = async (table: string) => (await pool.query(`select from ${table}`)).rowCount;

test('a consumer folds totals and product sales, and leaves only recent sales to a storefront', async () => {
  await settle(
    pool,
    ['1.50', '2.00'].map((price) => stored({ order: { product: 'Tea', price } })),
  );
  await pool.query(`update product_changes set at = now() + interval '1 hour'`);
  await foldUnattended(pool, [productSales]);
  expect([await count('totals_changes'), await count('product_changes')]).toEqual([0, 2]);

  await pool.query(`update product_changes set at = now() - interval '1 hour'`);
  // More than one statement folds.
  await pool.query(
    `insert into totals_changes (kind, source, state, messages) select 'order', 'old', 'stored', 1 from generate_series(1, 100001)`,
  );
  await runTask(totalsTask({ pool, kinds: config.kinds }, 1));
  expect([await count('totals_changes'), await count('product_changes')]).toEqual([0, 0]);
  const { rows } = await pool.query('select sum(messages)::int as messages, sum(amount)::text as amount from totals');
  expect(rows).toEqual([{ messages: 100_003, amount: '3.50' }]);
  expect(await readBestSold(pool, 5)).toMatchObject([{ product: 'Tea', orders: 2, revenue: '3.50' }]);
});
