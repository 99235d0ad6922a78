import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { queryOnce } from '../../../test/harness/databases.ts';
import { logIn } from '../../../test/harness/desk-login.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { ErrorAnswer } from '../../../apis/http/errors.ts';
import { openFeed } from '../../../apis/web/feed/client.fixture.ts';
import { insertLetters } from '../../../apis/web/dead-letters/letters.fixture.ts';
import { get, startAlone, storeOrders } from '../../../apis/web/storefront.fixture.ts';
import { OrderDetails } from './fields.ts';
import { OrderPage } from './orders.ts';
import { ProductPage } from './products.ts';

test('orders and products are found by page, word, number and ID, and names are returned unchanged', async () => {
  const { storefront, endput } = await startAlone();
  const names = ['<img src=x onerror=alert(1)>', '\u202Eright to left\u202C', '🎉'.repeat(200), 'x'.repeat(10_000)];
  const ids: string[] = [];
  for (const name of names) ids.push(...(await storeOrders(endput, name)));
  const products = await eventually(async () => {
    const { body } = await get(storefront, '/v0/products', ProductPage);
    expect(body.products).toHaveLength(4);
    return body.products;
  });
  expect(products.map(({ product }) => product).sort()).toEqual([...names].sort());
  const { body: all } = await get(storefront, '/v0/orders?limit=3', OrderPage);
  const { body: rest } = await get(storefront, `/v0/orders?limit=3&after=${all.next ?? ''}`, OrderPage);
  expect([...all.orders, ...rest.orders].map(({ product }) => product)).toEqual([...names].reverse());
  expect(rest.next).toBeNull();
  const { body: best } = await get(storefront, '/v0/products?limit=3', ProductPage);
  const { body: others } = await get(storefront, `/v0/products?limit=3&after=${best.next ?? ''}`, ProductPage);
  expect([...best.products, ...others.products]).toEqual(products);

  const found = await get(storefront, `/v0/orders?search=${encodeURIComponent('<img onerror')}`, OrderPage);
  expect(found.body.orders).toMatchObject([{ product: names[0], price: '2.50' }]);
  expect((await get(storefront, `/v0/orders?search=${ids[1] ?? ''}`, OrderPage)).body.orders).toHaveLength(1);
  expect((await get(storefront, '/v0/orders?source=system_1&source_id=1', OrderPage)).body.orders).toHaveLength(4);
  expect((await get(storefront, '/v0/orders?source=system_2&source_id=1', OrderPage)).body.orders).toEqual([]);
  for (const { key, product } of products) {
    const of = await get(storefront, `/v0/orders?product=${key.toUpperCase()}`, OrderPage);
    expect(of.body).toMatchObject({ orders: [{ product }], next: null, complete: true, left_out: [] });
  }
  expect((await get(storefront, `/v0/orders?product=${randomUUID()}`, OrderPage)).body.orders).toEqual([]);
  for (const search of ['%00', '%27%3B--', '%5C', '%25%25', '%26%20%7C%20%21', '%F0%9F%8E%89', '%E2%80%AE']) {
    expect((await get(storefront, `/v0/products?search=${search}`, ProductPage)).status, search).toBe(200);
    expect((await get(storefront, `/v0/orders?search=${search}`, OrderPage)).status, search).toBe(200);
  }

  const page = await openFeed(storefront);
  await page.until((frames) => frames[0]?.type === 'snapshot');
  expect(page.frames[0]).toMatchObject({ products: { count: 4 } });
  expect(JSON.stringify(page.frames[0]).length).toBeLessThan(20_000);
  page.close();

  // The log is unavailable, but the data in the destination is still returned.
  const details = await get(storefront, `/v0/messages/${(ids[0] ?? '').toUpperCase()}`, OrderDetails);
  expect(details).toMatchObject({
    status: 200,
    body: { state: 'stored', history: 'unavailable', timeline: [{ record: 'unavailable', outcome: 'succeeded' }] },
  });
  expect((await get(storefront, `/v0/messages/${randomUUID()}`, ErrorAnswer)).status).toBe(503);

  for (const path of [
    '/v0/orders?limit=0',
    '/v0/orders?limit=201',
    '/v0/orders?limit=x',
    '/v0/orders?after=x',
    `/v0/orders?after=1~${randomUUID()}`,
    '/v0/orders?source=system_1',
    '/v0/orders?search=x&source_id=1',
    '/v0/orders?product=x',
    `/v0/orders?search=x&product=${randomUUID()}`,
    `/v0/orders?source_id=1&product=${randomUUID()}`,
    '/v0/orders?source_id=1.5',
    '/v0/orders?search=',
    `/v0/orders?search=${'x'.repeat(257)}`,
    '/v0/orders?unknown=1',
    '/v0/messages/not-an-id',
    '/v0/products?after=-1.x',
    '/v0/products?limit=-1',
  ]) {
    const { status, body } = await get(storefront, path, ErrorAnswer);
    expect([status, body.code], path).toEqual([400, 'INVALID_REQUEST']);
  }

  const index = await fetch(`${storefront.url}/`);
  expect(index.headers.get('content-type')).toContain('text/html');
  expect(index.headers.get('content-security-policy')).toContain("default-src 'none'");
  expect(await (await fetch(`${storefront.url}/desk`)).text()).toContain('Dead-letter desk</title>');
  expect((await fetch(`${storefront.url}/..%2f..%2fpackage.json`)).ok).toBe(false);
});

test('with DESK_READING=login, failed orders are only shown after a login', async () => {
  const { storefront, endput } = await startAlone({ DESK_READING: 'login' });
  const letter = randomUUID();
  await insertLetters((text, values) => queryOnce(endput, text, values), [letter]);
  const [stored = ''] = await storeOrders(endput, 'Tea');
  const read = async (id: string, token = '') => {
    const answer = await fetch(`${storefront.url}/v0/messages/${id}`, { headers: { 'x-desk-token': token } });
    return `${answer.status} ${await answer.text()}`;
  };
  expect(await read(letter)).toMatch(/^401 (?!.*a thing|.*the shop is closed)/);
  expect(await read(randomUUID())).toMatch(/^401 /);
  expect(await read(stored)).toMatch(/^200 .*Tea/);
  expect(await read(letter, (await logIn(storefront)).token)).toMatch(/^200 .*a thing/);
});
