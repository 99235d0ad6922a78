import { describe, expect, test } from 'vitest';
import { github, InvalidSignatureError, shopify, standardWebhooks, stripe, type Webhook } from './index.ts';
import { type Accepted, runWebhook } from './request.ts';
import { fromGithub, fromShopify, fromStandard, fromStripe, SECRET, type Signed } from './senders.fixture.ts';

const OTHER = `whsec_${Buffer.from('another secret').toString('base64')}`;
const BODY = '{"id": "evt_1", "type": "invoice.paid", "action": "opened", "name": "Zoë", "n": 820982911946154508}';

async function eventOf(webhook: Webhook, { body, headers }: Signed) {
  const result = await runWebhook(webhook, { raw: Buffer.from(body), headers, method: 'POST', url: '/hook' });
  return (result as Accepted).event;
}
const isRefused = (webhook: Webhook, request: Signed) =>
  expect(eventOf(webhook, request)).rejects.toThrow(InvalidSignatureError);
const withHeaders = (request: Signed, headers: Record<string, string>) => ({
  ...request,
  headers: { ...request.headers, ...headers },
});

describe.each([
  { sender: stripe, sign: fromStripe, type: 'invoice.paid' },
  { sender: standardWebhooks, sign: fromStandard, type: 'invoice.paid' },
  { sender: github, sign: fromGithub, type: 'issues' },
  { sender: shopify, sign: fromShopify, type: 'orders/paid' },
])('$sender.name', ({ sender, sign, type }) => {
  const webhook = sender({ secret: [SECRET, undefined, ''] });

  test('accepts both secrets of a rotation, keeps large numbers, and stores no credentials', async () => {
    const request = withHeaders(await sign(BODY), { authorization: 'Basic a', cookie: 'a=b' });
    const { payload, metadata } = await eventOf(sender({ secret: [OTHER, SECRET] }), request);
    expect(payload).toMatchObject({ json: BODY, data: { name: 'Zoë', n: '820982911946154508' } });
    expect(metadata).toMatchObject({ type, headers: { 'content-type': 'application/json' } });
    expect(Object.keys(metadata.headers ?? {}).join()).not.toMatch(/signature|hmac|authorization|cookie/);
  });

  test('refuses another secret, another body, and a request without one of its headers', async () => {
    const request = await sign(BODY);
    await isRefused(webhook, await sign(BODY, { secret: OTHER }));
    await isRefused(webhook, { ...request, body: `${BODY}\n` });
    for (const name of Object.keys(request.headers).filter((name) => name !== 'content-type'))
      await isRefused(webhook, withHeaders(request, { [name]: '' }));
  });

  test('gives a signed body that is not JSON a key and an error', async () => {
    const request = withHeaders(await sign('a=b'), { 'content-type': 'application/x-www-form-urlencoded' });
    const { key, payload } = await eventOf(webhook, request);
    expect(key).toBeTruthy();
    expect(payload).toEqual({ error: expect.stringContaining('not JSON') as string });
  });

  test('ignores white space around its secret', async () => {
    for (const secret of [`${SECRET}\n`, `\uFEFF ${SECRET}\r\n`])
      expect(await eventOf(sender({ secret }), await sign(BODY))).toMatchObject({ metadata: { type } });
  });

  test('has a fault without its secret, and accepts nothing even inside another hook', async () => {
    expect(webhook.faults).toEqual([]);
    for (const secret of [undefined, '', ' ', [], [undefined, SECRET]]) {
      const without = sender({ secret });
      expect(without.faults.join()).toContain('the secret is missing');
      await expect(eventOf((request) => without(request), await sign(BODY))).rejects.toThrow('the secret is missing');
    }
  });
});

test.each([
  { sender: stripe, sign: fromStripe },
  { sender: standardWebhooks, sign: fromStandard },
])('$sender.name refuses a time outside its tolerance', async ({ sender, sign }) => {
  for (const age of [400, -400]) {
    await isRefused(sender({ secret: SECRET }), sign(BODY, { age }));
    await eventOf(sender({ secret: SECRET, tolerance: 600 }), sign(BODY, { age }));
  }
});

test.each([
  [stripe, ' sk_test_madeup', 'API key'],
  [stripe, 'rk_live_madeup', 'API key'],
  [stripe, '"whsec_madeup"', 'quotes'],
  [stripe, 'whsec_madeup,whsec_older', 'as a list'],
  [shopify, 'shpat_madeup', 'access token'],
  [shopify, 'madeup\u200B', 'Copy it again'],
])('a secret that cannot work is a fault that does not quote it (%#)', (sender, secret, advice) => {
  const faults = sender({ secret }).faults.join();
  expect(faults).toContain(advice);
  expect(faults).not.toContain('madeup');
});

test('a secret whose white space the sender has as well still works', async () => {
  const options = { secret: 'pasted ' };
  expect(await eventOf(github(options), await fromGithub(BODY, options))).toHaveProperty('key');
});

test('one of several signatures is enough, and Svix has other names for the same headers', async () => {
  const ofStripe = fromStripe(BODY);
  const several = ofStripe.headers['stripe-signature']?.replace(',v1=', ',v0=1,v1=2,v1=') ?? '';
  const rotated = withHeaders(ofStripe, { 'stripe-signature': several });
  expect(await eventOf(stripe({ secret: SECRET }), rotated)).toMatchObject({ key: 'evt_1' });

  const webhook = standardWebhooks({ secret: SECRET });
  const ofSvix = fromStandard(BODY, { brand: 'svix' });
  const signatures = { 'svix-signature': `v1,AAAA ${ofSvix.headers['svix-signature'] ?? ''}` };
  expect(await eventOf(webhook, withHeaders(ofSvix, signatures))).toMatchObject({ key: 'msg_1' });
  await isRefused(webhook, withHeaders(ofSvix, { 'svix-id': 'msg_2' }));
  expect(standardWebhooks({ secret: 'whsec_' }).faults.join()).toContain('base64');
});

test("Shopify's newer headers give the same key and type, and an action", async () => {
  const webhook = shopify({ secret: SECRET });
  const { body, headers } = fromShopify(BODY);
  const newer = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.replace(/^x-/, ''), value]));
  for (const older of [{}, headers, { 'x-shopify-hmac-sha256': headers['x-shopify-hmac-sha256'] ?? '' }])
    expect(await eventOf(webhook, { body, headers: { ...older, ...newer, 'shopify-action': 'update' } })).toMatchObject(
      { key: headers['x-shopify-webhook-id'], metadata: { type: 'orders/paid', action: 'update' } },
    );
  await isRefused(webhook, { body: '{}', headers: newer });
});

test("GitHub's form has the same payload and action as its JSON", async () => {
  const request = await fromGithub(new URLSearchParams({ payload: BODY }).toString());
  expect(await eventOf(github({ secret: SECRET }), request)).toMatchObject({
    key: request.headers['x-github-delivery'],
    payload: { json: BODY },
    metadata: { type: 'issues', action: 'opened' },
  });
});

test('equal bodies under different delivery IDs are distinct events, unless the key comes from the body', async () => {
  const keysOf = async (webhook: Webhook) =>
    new Set([(await eventOf(webhook, fromShopify(BODY))).key, (await eventOf(webhook, fromShopify(BODY))).key]);
  expect((await keysOf(shopify({ secret: SECRET }))).size).toBe(2);
  expect((await keysOf(shopify({ secret: SECRET, keyFrom: 'body' }))).size).toBe(1);
});

test('the payload of your own hook is the body by default, as JSON or as a form', async () => {
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const payloadOf = async (body: string) => (await eventOf(() => ({}), { body, headers })).payload;
  expect(await payloadOf('a=Zo%C3%AB+1&b=1&b=2')).toEqual({ data: { a: 'Zoë 1', b: ['1', '2'] } });
  expect(await payloadOf('{"a":1}')).toMatchObject({ data: { a: 1 } });
  expect(await payloadOf('a=Zo%EB')).toEqual({ error: 'the body is not a form in UTF-8' });
});

test.each([
  [() => undefined, 'InvalidSignatureError'],
  [stripe, 'Call the sender'],
  [() => ({ id: 'a' }), 'id is not an option'],
  [() => ({ key: 2 ** 53 }), 'key must be'],
  [() => ({ key: {} }), 'key must be'],
])('a wrong result of a hook is an error that says what to do (%#)', async (hook, advice) => {
  await expect(eventOf(hook as Webhook, { body: '{}', headers: {} })).rejects.toThrow(advice);
});

test.each<[string, Webhook, (hex: string) => object]>([
  ['a query', ({ query }) => ({ key: query.get('id') ?? '' }), (hex) => ({ url: `/?id=${hex.replace(/../g, '%$&')}` })],
  ['a body', ({ raw }) => ({ key: String(raw) }), (hex) => ({ raw: Buffer.from(hex, 'hex') })],
])('keys in %s stay different if they are not UTF-8', async (_, hook, requestOf) => {
  const request = { raw: Buffer.from('{}'), headers: {}, method: 'POST', url: '/' };
  const keyOf = async (hex: string) =>
    ((await runWebhook(hook, { ...request, ...requestOf(hex) })) as Accepted).event.key;
  const keys = await Promise.all(['efbfbd', 'fe', 'ff', 'ff'].map(keyOf));
  expect(keys[0]).toBe('\uFFFD');
  expect(new Set(keys).size).toBe(3);
});
