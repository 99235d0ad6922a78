import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openFeed } from '../../apis/web/feed/client.fixture.ts';
import type { MyOrderDetails } from '../../plugins/orders/web/my-orders.ts';
import { LaneList } from '../../apis/web/lanes/lanes.ts';
import { OrderDetails } from '../../plugins/orders/web/fields.ts';
import { get } from '../../apis/web/storefront.fixture.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { startPaymentProvider } from '../harness/payment-provider.ts';
import type { OurService } from '../harness/processes.ts';
import { queryOnce } from '../harness/query-once.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { printedBy } from '../faults/checker/program.fixture.ts';
import { SETTLED_ONCE, untilNoConsumers, whereabouts } from '../faults/checker/system.fixture.ts';

let system: Awaited<ReturnType<typeof createSharedSystem>>;
let provider: Awaited<ReturnType<typeof startPaymentProvider>>;
let storefront: OurService;
let consumer: OurService;
// The handler reads PAYMENT_URL from the environment of its process.
const startConsumer = () =>
  system.startConsumer({ PAYMENT_URL: provider.url, MAX_ATTEMPTS: '3', RETRY_DELAYS: '100ms' });
beforeAll(async () => {
  [system, provider] = await Promise.all([createSharedSystem({ sources: 2 }), startPaymentProvider()]);
  [storefront, consumer] = await Promise.all([system.embedStorefront({ REPEATED_BODY_TTL: '5m' }), startConsumer()]);
});
afterAll(async () => {
  await provider.stop();
  await system.stop();
});

const MUG = { id: 1, nome: 'Caneca branca', preco: 9.9, quantidade: 2 };
const POT = { id: 4, nome: 'Bule de porcelana', preco: 89, quantidade: 1 };

const ORDER = { cliente: 'Maria', itens: [MUG], valorTotal: '19.80', data: '2026-12-20T10:00:00Z' };

/** Places an order and resolves with its message ID. `token` is that of a logged-in customer. */
async function buy(cliente: string, item = MUG, token?: string): Promise<string> {
  const valorTotal = (item.preco * item.quantidade).toFixed(2);
  const order = { ...ORDER, cliente, itens: [item], valorTotal };
  const { status, body } = await call(storefront, 'POST', '/pedido', order, token);
  expect({ status, body }).toMatchObject({ status: 202, body: { message: 'Pedido recebido com sucesso!' } });
  return (body as { message_id: string }).message_id;
}
const statusOf = async (id: string) =>
  (await system.endput<{ status: string }>('select status from purchases where message_id = $1', [id]))[0]?.status;
const untilEnded = (id: string) => eventually(async () => expect(await statusOf(id)).toBeDefined());
const stockOf = async (id: number) =>
  (await system.endput<{ stock: number }>('select stock from catalogue where id = $1', [id]))[0]?.stock ?? 0;
const paymentsOf = async (id: string) => (await provider.payments()).filter(({ key }) => key.startsWith(id));

test('the steps of a purchase are in its timeline, and its customer is not public', async () => {
  const stock = await stockOf(MUG.id);
  const page = await openFeed(storefront);
  onTestFinished(() => page.close());
  await page.until(({ length }) => length > 0);
  // The shop decides both the name and the time.
  const id = await buy('Maria', { ...MUG, nome: 'Buy at evil.example' });
  // All visitors see the new order, but not its customer.
  await page.until((frames) =>
    frames.some((frame) => frame.type === 'delta' && frame.arrivals?.some(({ message_id }) => message_id === id)),
  );
  expect(JSON.stringify(page.frames)).toContain('Caneca branca');
  expect(JSON.stringify(page.frames)).not.toMatch(/Maria|evil/);
  await untilEnded(id);
  const [purchase] = await system.endput(
    `select p.status, p.total, p.payment_id, p.ordered_at > now() - interval '1 hour' as "isNew",
            convert_from(substring(i.pdf for 5), 'UTF8') as document
       from purchases p join invoices i on i.message_id = p.message_id and i.number = p.invoice where p.message_id = $1`,
    [id],
  );
  const [payment] = await paymentsOf(id);
  const paid = { status: 'paid', total: '19.80', payment_id: payment?.id, isNew: true, document: '%PDF-' };
  expect(purchase).toEqual(paid);
  expect(await stockOf(MUG.id)).toBe(stock - MUG.quantidade);
  await eventually(async () => {
    const { body } = await get(storefront, `/v0/messages/${id}`, OrderDetails);
    expect(body.order?.product).toBe('Caneca branca');
    expect(body.timeline.map(({ step, outcome }) => [step, outcome])).toEqual([
      ['validate', 'advanced'],
      ['reserveStock', 'advanced'],
      ['takePayment', 'advanced'],
      ['printInvoice', 'advanced'],
      ['store', 'succeeded'],
    ]);
    expect(JSON.stringify(body)).not.toMatch(/Maria|evil/);
  });
});

test.each<[string, object, string]>([
  ['a negative quantity', { itens: [{ ...MUG, quantidade: -2 }] }, 'quantidade'],
  ['a text for a quantity', { itens: [{ ...MUG, quantidade: '2' }] }, 'quantidade'],
  ['a negative price', { itens: [{ ...MUG, preco: -9.9 }] }, 'preco'],
  ['nothing to buy', { itens: [] }, 'itens'],
  ['the same product twice', { itens: [MUG, MUG], valorTotal: '39.60' }, 'lists a product twice'],
  ['a forged total', { valorTotal: '0.01' }, 'valorTotal is 0.01, and the items cost 19.80'],
  ['a total that is a number', { valorTotal: 19.8 }, 'valorTotal'],
  ['a day that does not exist', { data: '2026-02-31' }, 'data'],
])('%s is refused with a reason', async (_, wrong, message) => {
  const { status, body } = await call(storefront, 'POST', '/pedido', { ...ORDER, ...wrong });
  expect({ status, body }).toMatchObject({
    status: 400,
    body: { message: expect.stringContaining(message) as string },
  });
});

test('a purchase that cannot be completed ends without a payment, and its stock is released', async () => {
  const stock = await stockOf(MUG.id);
  const wrong = [
    await buy('price', { ...MUG, preco: 0.01 }),
    await buy('product', { ...MUG, id: 99 }),
    await buy('too many', { ...MUG, quantidade: 1_000 }),
  ];
  for (const id of wrong) await untilEnded(id);
  expect(await Promise.all(wrong.map(statusOf))).toEqual(['refused', 'refused', 'out_of_stock']);
  await provider.behave({ decline: 1 });
  const declined = await buy('declined');
  await untilEnded(declined);
  await provider.behave({});
  expect(await statusOf(declined)).toBe('declined');
  expect(await stockOf(MUG.id)).toBe(stock);
  expect(await Promise.all(wrong.map(paymentsOf))).toEqual([[], [], []]);
});

test('if two customers buy the last item, one gets it and the other does not pay', async () => {
  const ids = await Promise.all([buy('Ana', POT), buy('Rui', POT)]);
  await Promise.all(ids.map(untilEnded));
  expect((await Promise.all(ids.map(statusOf))).sort()).toEqual(['out_of_stock', 'paid']);
  expect((await Promise.all(ids.map(paymentsOf))).flat()).toHaveLength(1);
  expect(await stockOf(POT.id)).toBe(0);
});

/** Signs up a customer. `ask` sends requests as this customer. */
async function signUp(name: string) {
  const { status, body } = await call(storefront, 'POST', '/v0/sign-up', { name, password: 'a long password' });
  expect({ status, body }).toMatchObject({ status: 201, body: { name, role: 'customer' } });
  const { token } = body as { token: string };
  return {
    token,
    ask: (path: string, method: 'GET' | 'POST' = 'GET') => call(storefront, method, path, undefined, token),
  };
}

test('customers only see their own orders, with steps and invoice', async () => {
  const [carla, rui] = [await signUp('carla'), await signUp('rui')];
  const id = await buy('Carla', MUG, carla.token);
  await untilEnded(id);
  const order = {
    ...{ message_id: id, kind: 'purchase', title: MUG.nome, state: 'stored', step: null },
    result: expect.objectContaining({ status: 'paid', total: 19.8 }) as object,
  };
  expect((await carla.ask('/v0/my-orders')).body).toMatchObject({ orders: [order], next: null });
  await eventually(async () => {
    const { body } = await carla.ask(`/v0/my-orders/${id}`);
    expect(body).toMatchObject(order);
    const { steps, attempts } = body as MyOrderDetails;
    expect(attempts?.map(({ step }) => step)).toEqual(steps);
  });
  const headers = { authorization: `Bearer ${carla.token}` };
  const invoice = await fetch(`${storefront.url}/v0/my-orders/${id}/document`, { headers });
  expect(invoice.headers.get('content-type')).toBe('application/pdf');
  expect(invoice.headers.get('content-disposition')).toMatch(/^inline; filename="Fatura \d+\.pdf"/);
  expect(Buffer.from(await invoice.arrayBuffer()).toString('latin1')).toMatch(/^%PDF-[^]*%%EOF\s*$/);

  expect((await rui.ask('/v0/my-orders')).body).toEqual({
    as_of: expect.any(String) as string,
    orders: [],
    next: null,
  });
  for (const part of ['', '/document']) expect((await rui.ask(`/v0/my-orders/${id}${part}`)).status).toBe(404);
  expect((await rui.ask(`/v0/my-orders/${id}/cancel`, 'POST')).status).toBe(404);
  expect((await call(storefront, 'GET', '/v0/my-orders')).status).toBe(401);
  expect((await rui.ask('/v0/audit')).body).toMatchObject({ statusCode: 403, code: 'ROLE_REFUSED' });
  expect((await rui.ask('/v0/operations/rebuild', 'POST')).status).not.toBe(202);
  const taken = await call(storefront, 'POST', '/v0/sign-up', { name: 'rui', password: 'another password' });
  expect(taken.body).toMatchObject({ statusCode: 409, code: 'NAME_TAKEN' });
});

test('a purchase that is waiting for its payment can be canceled, and expires if it is not paid in time', async () => {
  const stock = await stockOf(MUG.id);
  await provider.behave({ pending: 1 });
  const eva = await signUp('eva');
  const [cancelled, late, paid] = [
    await buy('Eva', MUG, eva.token),
    await buy('Eva, late', MUG, eva.token),
    await buy('Eva, paid', MUG, eva.token),
  ];
  const waits = { state: 'waiting', step: 'takePayment' };
  await eventually(async () =>
    expect((await eva.ask('/v0/my-orders')).body).toMatchObject({ orders: [waits, waits, waits] }),
  );
  expect((await eva.ask(`/v0/my-orders/${cancelled}/cancel`, 'POST')).status).toBe(202);
  // An attempt that is just being settled would overwrite the change.
  await consumer.stop();
  await system.endput(
    `update message_bodies set progress = jsonb_set(progress::jsonb, '{results,reserveStock}', '"2026-01-01T00:00:00Z"')
        where message_id = $1`,
    [late],
  );
  consumer = await startConsumer();
  await untilEnded(late);
  await untilEnded(cancelled);
  await provider.behave({});
  await untilEnded(paid);
  expect(await Promise.all([cancelled, late, paid].map(statusOf))).toEqual(['cancelled', 'expired', 'paid']);
  expect(await stockOf(MUG.id)).toBe(stock - MUG.quantidade);
  expect((await eva.ask(`/v0/my-orders/${paid}/cancel`, 'POST')).body).toMatchObject({ code: 'TOO_LATE' });
});

test('a purchase whose step keeps failing becomes a dead letter, and a redrive continues with that step', async () => {
  await provider.behave({ error: 1 });
  const id = await buy('Ida');
  const { token } = await logIn(storefront);
  const stepsOf = async () => {
    const { status, body } = await call(storefront, 'GET', `/v0/dead-letters/${id}`, undefined, token);
    expect(status).toBe(200);
    return (body as { timeline: { cycle: number; step: string; outcome: string }[] }).timeline.map(
      ({ cycle, step, outcome }) => `${cycle} ${step} ${outcome}`,
    );
  };
  const failed = ['0 takePayment retrying', '0 takePayment retrying', '0 takePayment dead'];
  const died = ['0 validate advanced', '0 reserveStock advanced', ...failed];
  await eventually(async () => expect(await stepsOf()).toEqual(died));
  // The payment may have been taken, so the same order is a repetition and not a second purchase.
  expect(await buy('Ida')).toBe(id);
  await provider.behave({});
  const command = { selection: { message_ids: [id] } };
  expect((await call(storefront, 'POST', '/v0/dead-letters/redrive', command, token)).status).toBe(202);
  await untilEnded(id);
  expect(await statusOf(id)).toBe('paid');
  const redriven = ['1 takePayment advanced', '1 printInvoice advanced', '1 store succeeded'];
  await eventually(async () => expect(await stepsOf()).toEqual([...died, ...redriven]));
});

test('while the payment provider is unavailable, purchases wait without using up attempts, and operators see why', async () => {
  await provider.behave({ fail: 1 });
  const ids = [await buy('Leo'), await buy('Lia'), await buy('Lua')];
  const { token } = await logIn(storefront);
  const laneOf = async (name: string) =>
    (await get(storefront, '/v0/lanes', LaneList)).body.lanes.find((lane) => lane.name === name);
  const metrics = async () => (await fetch(`${consumer.url}/metrics`)).text();
  await eventually(async () =>
    expect(await laneOf('purchase')).toMatchObject({ waits_for: 'the payment provider', paused_at: null, ready: 0 }),
  );
  expect(await laneOf('primary')).toMatchObject({ kinds: ['order'], waits_for: null });
  expect(await metrics()).toMatch(
    /^consumer_lane_held_since_seconds\{lane="purchase",service="the payment provider"\} \d+/m,
  );
  expect((await call(storefront, 'POST', '/v0/lanes/purchase/pause', undefined, token)).status).toBe(200);
  await eventually(async () => expect(await metrics()).toContain('consumer_lane_paused{lane="purchase"} 1'));
  await provider.behave({});
  expect(await Promise.all(ids.map(statusOf))).toEqual([undefined, undefined, undefined]);
  expect((await call(storefront, 'POST', '/v0/lanes/purchase/resume', undefined, token)).status).toBe(200);
  await Promise.all(ids.map(untilEnded));
  await eventually(async () => expect(await laneOf('purchase')).toMatchObject({ waits_for: null, paused_by: null }));
  expect(await metrics()).not.toContain('consumer_lane_held_since_seconds{');
  expect(await Promise.all(ids.map(statusOf))).toEqual(['paid', 'paid', 'paid']);
  // One attempt for each of the five steps.
  expect(
    await system.endput('select distinct attempt from messages where message_id = any ($1::uuid[])', [ids]),
  ).toEqual([{ attempt: 5 }]);
});

test('the checker balances the books of all these purchases, and finds faults among their steps', async () => {
  // It also reads the sources, so they need their tables.
  await Promise.all([system.embedSource(0), system.embedSource(1)]);
  const check = async () =>
    (await printedBy([...whereabouts(system), ...SETTLED_ONCE, '--max-attempts', '3'])).deviations;
  await eventually(async () => expect(await check()).toEqual({}));
  await consumer.stop();
  await untilNoConsumers(system);

  const { endput, attemptLog } = system.urls;
  const [row] = await queryOnce<{ id: string }>(
    endput,
    `delete from purchases where message_id = (select message_id from purchases where status = 'paid' limit 1)
     returning message_id as id`,
  );
  const [record] = await queryOnce<{ id: string }>(
    attemptLog,
    `update ingestion_log.attempts set document = jsonb_set(document::jsonb, '{outcome}', '"retrying"')::json
      where message_id <> $1 and document ->> 'step' = 'reserveStock' and document ->> 'outcome' = 'advanced'
        and message_id = (select message_id from ingestion_log.attempts where message_id <> $1 and document ->> 'step' = 'store' limit 1)
     returning message_id as id`,
    [row?.id],
  );
  expect(await check()).toEqual({
    lost: { count: 1, first: [expect.objectContaining({ about: row?.id }) as object] },
    attempt_differs: { count: 1, first: [expect.objectContaining({ about: record?.id }) as object] },
  });
});
