import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { type RunningShop, startShop } from '../harness/shop.ts';

let shop: RunningShop;
beforeAll(async () => {
  shop = await startShop();
});
afterAll(() => shop.stop());
beforeEach(() => shop.restock(2));

const statusOf = (id: string) =>
  eventually(async () => {
    const [purchase] = await shop.sql<{ status: string }>('select status from purchases where message_id = $1', [id]);
    expect(purchase).toBeDefined();
    return purchase?.status;
  });
const paymentsOf = async (id: string) =>
  (await shop.provider.payments()).filter(({ key }) => key.startsWith(id)).map(({ state }) => state);

async function discardedPurchase() {
  const id = await shop.failToBuy(2);
  await shop.operate('discard', id);
  return id;
}

async function redrive(id: string) {
  await shop.operate('restore', id);
  await shop.operate('redrive', id);
}

test('a dead purchase keeps its goods until it is discarded, and gives them back once', async () => {
  const id = await shop.failToBuy(2);
  expect(await shop.stock()).toBe(0);
  await shop.operate('discard', id);
  expect(await Promise.all([shop.stock(), shop.stock(), shop.stock()])).toEqual([2, 2, 2]);
});

test('another customer can buy the goods of a discarded purchase without reading the catalog first', async () => {
  await discardedPurchase();
  expect(await statusOf(await shop.buy(2))).toBe('paid');
  expect(await shop.stock()).toBe(0);
});

test('a restored purchase reserves its goods again when it is redriven', async () => {
  const id = await discardedPurchase();
  expect(await shop.stock()).toBe(2);
  await redrive(id);
  expect(await statusOf(id)).toBe('paid');
  expect(await shop.stock()).toBe(0);
});

test('a restored purchase whose goods are sold out is not charged', async () => {
  const id = await discardedPurchase();
  await statusOf(await shop.buy(1));
  await redrive(id);
  expect(await statusOf(id)).toBe('out_of_stock');
  expect(await paymentsOf(id)).toEqual(['cancelled']);
  expect(await shop.stock()).toBe(1);
});

test('a restored purchase that turns out to be paid is a dead letter until its goods are restocked', async () => {
  const id = await discardedPurchase();
  // The provider has taken the payment, but its response never arrived.
  await fetch(shop.provider.url, { method: 'POST', headers: { 'idempotency-key': `${id}:takePayment` } });
  await statusOf(await shop.buy(1));
  await redrive(id);
  await eventually(async () =>
    expect(await shop.sql('select state, error_message as error from messages where message_id = $1', [id])).toEqual([
      { state: 'dead', error: expect.stringContaining('Restock and redrive it') as string },
    ]),
  );
  await shop.restock(2);
  await shop.operate('redrive', id);
  expect(await statusOf(id)).toBe('paid');
  expect(await paymentsOf(id)).toEqual(['taken']);
  expect(await shop.stock()).toBe(0);
});
