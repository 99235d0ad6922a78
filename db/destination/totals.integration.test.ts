import pg from 'pg';
import { pino } from 'pino';
import fc from 'fast-check';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createEndput, type TestDatabase } from '../../test/harness/databases.ts';
import { dead, stored, waiting } from '../../test/harness/settlements.ts';
import type { Pool } from '../pool.ts';
import { settle } from './messages/settle.ts';
import { createDestinationPool } from './pool.ts';
import { countProducts, readBestSold } from '../../plugins/orders/db/orders.ts';
import { productSales } from '../../plugins/orders/db/product-sales.ts';
import { foldTotals, readNextDue, readTotals, readUnknownMessages } from './totals.ts';

let database: TestDatabase;
let pool: Pool;
beforeEach(async () => {
  database = await createEndput();
  pool = createDestinationPool(database.url, { name: 'test', logger: pino({ level: 'silent' }), max: 10 });
});
afterEach(async () => {
  await pool.end();
  await database.drop();
});

/** Compares the totals with the tables in a single snapshot. */
async function expectExact(): Promise<void> {
  const { rows } = await pool.query<{ counted: unknown; there: unknown }>(`
    select (select jsonb_agg(t order by t) from (
              select source, state, attempt, reason, cause_key, operation, sum(messages)::int as n, sum(amount) as amount
                from (select * from totals union all select * from totals_changes) t group by 1, 2, 3, 4, 5, 6
              having sum(messages) <> 0 or sum(amount) <> 0) t) as counted,
           (select jsonb_agg(t order by t) from (
              select source, state, case when state = 'stored' then attempt end as attempt, reason, cause_key, operation,
                     count(*)::int as n, 0::numeric as amount from messages group by 1, 2, 3, 4, 5, 6
              union all select system, 'stored', null, null, null, null, 0, sum(price) from orders group by 1) t) as there`);
  expect(rows[0]?.counted).toEqual(rows[0]?.there);
}

const ACTS: Record<string, () => Promise<unknown>> = {
  store: () =>
    settle(pool, [stored(), stored({ source: 'system_2', order: { price: '0.10' } }), waiting(), dead({ why: 'x' })]),
  retry: async () => {
    const { rows } = await pool.query<{ message_id: string; cycle: number; attempt: number }>(
      `select message_id, cycle, attempt from messages where state = 'waiting' order by random() limit 3`,
    );
    const [first, second, third] = rows.map(({ message_id: messageId, ...at }) => ({ messageId, at }));
    return settle(pool, [
      ...(first ? [stored(first)] : []),
      ...(second ? [dead(second)] : []),
      ...(third ? [waiting(third)] : []),
    ]);
  },
  redrive: () =>
    pool.query(`update messages set state = 'waiting', cycle = cycle + 1, attempt = 0, due_at = now(), died_at = null, reason = null,
                cause_key = null, operation = gen_random_uuid() where state = 'dead'`),
  discard: () => pool.query(`update messages set state = 'discarded' where state = 'dead' and random() < 0.5`),
  'delete orders': () => pool.query('delete from orders where random() < 0.3'),
  'delete messages': () => pool.query(`delete from messages where state <> 'stored' and random() < 0.3`),
  fold: () => foldTotals(pool, [productSales]),
};

/** These changes take locks in any order, so the database may cancel one of them to resolve a deadlock. It has no effect then. */
const passOverDeadlock = (error: unknown): void => {
  if (!(error instanceof pg.DatabaseError && error.code === '40P01')) throw error;
};

test('the totals match the tables at every commit, after all kinds of concurrent changes', async () => {
  const act = fc.constantFrom(...Object.keys(ACTS));
  await fc.assert(
    fc.asyncProperty(fc.array(fc.array(act, { minLength: 1, maxLength: 4 }), { maxLength: 8 }), async (rounds) => {
      for (const acts of rounds) {
        await Promise.all([...acts.map((name) => ACTS[name]?.().catch(passOverDeadlock)), expectExact()]);
        await expectExact();
      }
    }),
    { numRuns: 15 },
  );
  await foldTotals(pool, [productSales]);
  await expectExact();
  expect((await pool.query('select from totals_changes')).rowCount).toBe(0);
});

test('the sales of a product follow its orders, including deleted ones', async () => {
  const [first, ...others] = ['1.50', '2.00', '3.00'].map((price) => stored({ order: { product: 'Tea', price } }));
  await settle(pool, [stored({ order: { product: 'Mug', price: '9.00' } }), ...others]);
  await settle(pool, first ? [first] : []);
  expect(await foldTotals(pool, [productSales])).toBe(true);
  expect(await foldTotals(pool, [productSales])).toBe(false);
  expect(await readBestSold(pool, 5)).toMatchObject([
    { product: 'Tea', orders: 3, revenue: '6.50', lastPrice: '1.50' },
    { product: 'Mug', orders: 1, revenue: '9.00' },
  ]);
  await pool.query('delete from orders where message_id = $1', [others[0]?.messageId]);
  await pool.query(`delete from orders where product = 'Mug'`);
  await foldTotals(pool, [productSales]);
  expect(await readBestSold(pool, 5)).toMatchObject([
    { product: 'Tea', orders: 2, revenue: '4.50', lastPrice: '1.50' },
  ]);
  expect(await countProducts(pool)).toBe(2);
  expect(await readTotals(pool)).toEqual([
    { source: 'system_1', state: 'stored', attempt: 1, reason: null, messages: 2, amount: '0' },
    { source: 'system_1', state: 'stored', attempt: null, reason: null, messages: 0, amount: '4.50' },
  ]);
});

test('a deleted order is unknown, and its source can publish it again', async () => {
  const settlement = stored();
  await settle(pool, [settlement]);
  expect(await settle(pool, [settlement])).toEqual([]);
  await pool.query('delete from orders');
  expect(await readUnknownMessages(pool, [settlement.messageId])).toEqual(new Set([settlement.messageId]));
  expect(await settle(pool, [settlement])).toEqual([settlement]);
  expect(await readUnknownMessages(pool, [settlement.messageId])).toEqual(new Set());
});

test.each(['orders', 'messages'])('table %s cannot be truncated, because triggers count its rows', async (table) => {
  await expect(pool.query(`truncate ${table}`)).rejects.toThrow(`table ${table} cannot be truncated`);
});

test('the due time of the next message is available', async () => {
  expect(await readNextDue(pool)).toBeUndefined();
  await settle(pool, [waiting({ delay: 90_000 }), waiting({ delay: 5_000 })]);
  expect((await readNextDue(pool))?.getTime()).toBeLessThan(Date.now() + 60_000);
});
