import { afterAll, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../local/services/ports.ts';
import { idOfName } from '../../messages/body.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { logIn } from '../../test/harness/desk-login.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { call, createSharedSystem } from '../../test/harness/system.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { drain } from '../../test/harness/vhosts.ts';
import { ErrorAnswer } from '../http/errors.ts';
import { Balance } from './balance/schema.ts';
import { OrderDetails } from '../../plugins/orders/web/fields.ts';
import { get, startAlone } from './storefront.fixture.ts';

const ORDER = { medicationId: 'aspirin-500', sender_userId: 'u-17', status: ['PENDING'] };

/** Posts a new order with additional headers. */
async function post({ url }: { url: string }, body: unknown, headers: Record<string, string> = {}) {
  const response = await fetch(`${url}/queue/neworder`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  });
  const answer = (await response.json()) as Record<'message_id' | 'message' | 'received_at' | 'code', string>;
  return { status: response.status, headers: response.headers, answer };
}

const system = await createSharedSystem();
afterAll(() => system.stop());
const storefront = await system.embedStorefront();
const messages = () =>
  system.endput(`select message_id, kind, source, owner, state, cycle, attempt from messages order by first_seen_at`);

test('an order is stored before the response, and a repeated key does not store it again', async () => {
  const { status, headers, answer } = await post(storefront, ORDER);
  expect({ status, message: answer.message }).toEqual({ status: 202, message: 'Order queued successfully' });
  const row = { kind: 'new-order', source: 'storefront', owner: null, state: 'waiting', cycle: 0, attempt: 0 };
  expect(await messages()).toEqual([{ message_id: answer.message_id, ...row }]);
  expect(headers.get('location')).toBe(`/v0/messages/${answer.message_id}`);
  const { body } = await get(storefront, headers.get('location') ?? '', OrderDetails);
  expect(body).toMatchObject({ state: 'waiting', order: { product: 'aspirin-500' }, timeline: [] });

  const key = { 'idempotency-key': 'k1' };
  const [first, second] = await Promise.all([post(storefront, ORDER, key), post(storefront, ORDER, key)]);
  expect(first.answer.message_id).toBe(second.answer.message_id);
  expect(first.answer.message_id).not.toBe(answer.message_id);
  const other = await post(storefront, { ...ORDER, medicationId: 'another' }, key);
  expect(other).toMatchObject({ status: 409, answer: { code: 'IDEMPOTENCY_KEY_USED' } });

  // Once it is a dead letter, its body requires a login.
  await system.endput(
    `update messages set state = 'dead', due_at = null, died_at = now(), reason = 'attempts_exhausted' where message_id = $1`,
    [second.answer.message_id],
  );
  const letter = `/v0/dead-letters/${second.answer.message_id}`;
  expect((await call(storefront, 'GET', letter)).status).toBe(401);
  expect((await call(storefront, 'GET', letter, undefined, (await logIn(storefront)).token)).status).toBe(200);
  await system.endput(
    `update messages set state = 'waiting', due_at = now(), died_at = null, reason = null where message_id = $1`,
    [second.answer.message_id],
  );

  // Idempotency keys are separate for each user.
  const { token } = await logIn(storefront);
  const owned = await post(
    storefront,
    { ...ORDER, medicationId: 'another' },
    { ...key, authorization: `Bearer ${token}` },
  );
  expect(owned.status).toBe(202);
  expect((await messages()).map((one) => (one as { owner: unknown }).owner)).toEqual([null, null, expect.any(String)]);
  expect((await post(storefront, ORDER, { authorization: 'Bearer x' })).status).toBe(401);
});

test('equal requests without a key are separate messages', async () => {
  const before = (await messages()).length;
  const all = [
    await post(storefront, ORDER),
    ...(await Promise.all([post(storefront, ORDER), post(storefront, ORDER)])),
  ];
  expect(all.map(({ headers }) => headers.get('idempotency-replayed'))).toEqual([null, null, null]);
  expect(new Set(all.map(({ answer }) => answer.message_id)).size).toBe(3);
  expect(await messages()).toHaveLength(before + 3);
});

test('a request repeats another until its key or REPEATED_BODY_TTL expires, and a failed order can be sent again', async () => {
  const settings = { REPEATED_BODY_TTL: '5m' };
  const storefront = await system.embedStorefront(settings);
  const body = { ...ORDER, medicationId: 'insulin-10' };
  const key = { 'idempotency-key': 'monthly' };
  const change = (id: string, set: string) => system.endput(`update messages set ${set} where message_id = $1`, [id]);
  const DEAD = `state = 'dead', due_at = null, died_at = now(), reason = 'attempts_exhausted'`;
  const replayed = ({ headers }: Awaited<ReturnType<typeof post>>) => headers.get('idempotency-replayed');

  const first = await post(storefront, body);
  expect(first.answer).toMatchObject({ state: 'waiting', message: 'Order queued successfully' });
  // Earlier releases derived the ID in the same way, so their messages are recognized.
  expect(first.answer.message_id).toBe(idOfName(JSON.stringify(['new-order', null, { body }])));
  const again = await post(storefront, body);
  expect([replayed(first), replayed(again), again.status]).toEqual([null, 'true', 202]);
  const { message_id } = first.answer;
  expect(again.answer).toMatchObject({ message_id, state: 'waiting', failed: false });

  // Several equal requests at two storefronts store one further message, and later ones repeat that one.
  await change(message_id, `first_seen_at = now() - interval '6 minutes'`);
  const other = await system.embedStorefront(settings);
  const later = await Promise.all([storefront, other, storefront, other].map((one) => post(one, body)));
  expect(later.map(replayed).sort()).toEqual([null, 'true', 'true', 'true']);
  const ids = new Set(later.map(({ answer }) => answer.message_id));
  expect([ids.size, ids.has(message_id)]).toEqual([1, false]);
  const [second = ''] = ids;
  expect((await post(other, body)).answer.message_id).toBe(second);

  // Without a key, a failed order does not stand in the way of a new one.
  await change(second, DEAD);
  const third = await post(storefront, body);
  expect([replayed(third), ids.has(third.answer.message_id)]).toEqual([null, false]);

  // A key returns the state of its first message until it expires. Then it can even have another body.
  const keyed = await post(storefront, body, key);
  await change(keyed.answer.message_id, `${DEAD}, first_seen_at = now() - interval '23 hours'`);
  const failed = await post(storefront, body, key);
  expect([replayed(failed), failed.answer]).toMatchObject(['true', { state: 'dead', failed: true }]);
  expect(failed.answer.message).toContain(
    `${failed.answer.received_at}, which did not succeed. To try again, use a new Idempotency-Key`,
  );
  await change(keyed.answer.message_id, `first_seen_at = now() - interval '25 hours'`);
  const renewed = await post(storefront, { ...body, medicationId: 'insulin-20' }, key);
  expect([replayed(renewed), renewed.status]).toEqual([null, 202]);
  expect((await post(storefront, body, key)).status).toBe(409);

  for (const id of [second, keyed.answer.message_id])
    await change(id, `state = 'waiting', due_at = now(), died_at = null, reason = null`);
});

test.each<[string, unknown, string]>([
  ['a number instead of a string', { ...ORDER, medicationId: 5 }, 'body "medicationId" must be string'],
  ['a missing field', { medicationId: 'a' }, 'sender_userId'],
  ['a string instead of an array', { ...ORDER, status: 'PENDING' }, 'body "status" must be array'],
  ['an array', [ORDER], 'body must be object'],
  ['null', null, 'body must be object'],
  ['a NUL', { ...ORDER, medicationId: 'a\0' }, 'NUL'],
  ['half of a surrogate pair', { ...ORDER, more: 'a\ud800' }, 'half of a surrogate pair'],
])('%s is refused with a message that says what is wrong', async (_, body, message) => {
  const before = await messages();
  const { status, answer } = await post(storefront, body);
  expect(status).toBe(400);
  expect(answer.message).toContain(message);
  expect(await messages()).toEqual(before);
});

test('a consumer processes every accepted order, even if its ticket was lost, and the books balance', async () => {
  const withoutBroker = await system.embedStorefront({ RABBITMQ_URL: 'amqp://127.0.0.1:1' });
  const { status, answer } = await post(withoutBroker, { medicationId: 'lost', sender_userId: 'u-18' });
  expect(status).toBe(202);
  // The sweeper replaces a ticket once its message is overdue.
  await system.endput(`update messages set due_at = due_at - interval '1 hour'`);
  await system.embedConsumer({ SWEEP_INTERVAL: '100ms' });
  await eventually(async () =>
    expect(await messages()).toEqual((await messages()).map((one) => ({ ...one, state: 'stored', attempt: 1 }))),
  );
  const rows = await system.endput(
    `select sender_user_id, status, created_at = updated_at as fresh from new_orders where message_id = $1`,
    [answer.message_id],
  );
  expect(rows).toEqual([{ sender_user_id: 'u-18', status: ['PENDING'], fresh: true }]);
  await eventually(async () => {
    const { body } = await get(storefront, `/v0/messages/${answer.message_id}`, OrderDetails);
    expect(body).toMatchObject({ state: 'stored', order: { product: 'lost' }, timeline: [{ record: 'recorded' }] });
  });
  await eventually(async () => {
    const { body } = await get(storefront, '/v0/balance', Balance);
    const rows = (await messages()).length;
    expect(body.sources).toContainEqual(
      expect.objectContaining({ source: 'storefront', rows, stored: rows, difference: 0 }),
    );
  });
});

test('during an outage of the destination an order is refused with Retry-After', async () => {
  const { url, drop } = await createEndput();
  onTestFinished(drop);
  const port = Number(new URL(url).port);
  const proxy = await startTcpProxy(port);
  onTestFinished(() => proxy.close());
  const alone = await startAlone({}, through(proxy, url));
  expect((await post(alone.storefront, ORDER)).status).toBe(202);
  await eventually(async () => expect(await drain(alone.vhost.url, 'lane_new-order')).toHaveLength(1));
  proxy.redirect(await freePort());
  proxy.reset();
  const { status, headers } = await post(alone.storefront, ORDER);
  expect({ status, after: headers.get('retry-after') }).toEqual({ status: 503, after: '5' });
  expect(await get(alone.storefront, '/v0/totals', ErrorAnswer)).toMatchObject({ status: 503 });
  proxy.redirect(port);
  expect((await call(alone.storefront, 'POST', '/queue/neworder', ORDER)).status).toBe(202);
});
