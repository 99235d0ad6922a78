import { randomUUID } from 'node:crypto';
import { afterAll, expect, test } from 'vitest';
import { logIn } from '../harness/desk-login.ts';
import { orderMessage } from '../harness/deliveries.ts';
import { eventually } from '../harness/eventually.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { drain, messagesIn, publishByHand, withChannel } from '../harness/vhosts.ts';

const BODY = orderMessage({ system: 'by_hand' });
let counter = 0;
/** A valid body with a new ID. */
const body = (more: object = {}) => {
  counter += 1;
  return { ...BODY, message_id: `0190a5b4-6a0e-5c3e-9d1f-${String(counter).padStart(12, '0')}`, ...more };
};
const order = (more: object) => ({ order: { ...BODY.order, ...more } });

const system = await createSharedSystem();
afterAll(() => system.stop());
const consumer = await system.startConsumer();

interface DeadLetter {
  message_id: string;
  reason: string;
  error_message: string;
  source: string;
}

/** The dead letters with this body. */
const lettersOf = (content: Buffer | object): Promise<DeadLetter[]> =>
  system.endput<DeadLetter>(
    "select m.* from messages m join message_bodies using (message_id) where body = $1 and state = 'dead'",
    [Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))],
  );
const publish = (content: Buffer | string | object, properties = {}) =>
  publishByHand(system.urls.rabbitmq, 'primary_queue', content, properties);
const storedOf = (...ids: string[]) =>
  system.endput('select message_id, product from orders where message_id = any ($1)', [ids]);

test.each<[string, object | string | Buffer, object, string, string, string]>([
  ['a body that is not JSON', '{"schema_version": 1, ', {}, 'invalid_message', 'the body is not JSON', 'unknown'],
  ['an empty body', '', {}, 'invalid_message', 'the body is not JSON', 'unknown'],
  ['a binary body with a NUL', Buffer.from([0, 1, 2, 0, 255, 254]), {}, 'invalid_message', 'not JSON', 'unknown'],
  ['a body of 300 kB', `"${'x'.repeat(300_000)}"`, {}, 'invalid_message', 'the body has 300002 bytes', 'unknown'],
  ['a body without an ID', body({ message_id: undefined }), {}, 'invalid_message', 'message_id is missing', 'by_hand'],
  [
    'an ID in upper case',
    body({ message_id: randomUUID().toUpperCase() }),
    {},
    'invalid_message',
    'not a UUID',
    'by_hand',
  ],
  [
    'another property messageId',
    body(),
    { messageId: 'x' },
    'invalid_message',
    'differs from the message_id property',
    'by_hand',
  ],
  [
    'a list of 51 orders',
    Array.from({ length: 51 }, () => body()),
    {},
    'invalid_message',
    'a list must have 1 to 50 messages',
    'unknown',
  ],
  ['a list with an order without ID', [body(), {}], {}, 'invalid_message', 'each with a message_id', 'unknown'],
  ['an order as a ticket', body(), { type: 'ticket' }, 'invalid_message', 'the ticket is invalid', 'by_hand'],
  [
    'schema version 99',
    body({ schema_version: 99 }),
    {},
    'invalid_message',
    'schema_version 99 is not supported',
    'by_hand',
  ],
  ['a type without a handler', body(), { type: 'refund' }, 'invalid_message', 'no handler for messages of', 'by_hand'],
  ['an empty product', body(order({ product: ' ' })), {}, 'invalid_message', 'product is empty', 'by_hand'],
  ['a price with 3 decimals', body(order({ price: '1.234' })), {}, 'invalid_message', 'price "1.234"', 'by_hand'],
  ['a product with a NUL', body(order({ product: 'a\0b' })), {}, 'refused_by_endput', 'rejected the row', 'by_hand'],
  ['a price beyond endput', body(order({ price: '9999999999999' })), {}, 'refused_by_endput', 'overflow', 'by_hand'],
  [
    'a source with a NUL',
    body({ origin: { ...BODY.origin, system: 'a\0b' } }),
    {},
    'refused_by_endput',
    'rejected the row',
    'ab',
  ],
])('%s becomes a dead letter with a reason', async (_, content, properties, reason, error, source) => {
  const bytes = Buffer.isBuffer(content)
    ? content
    : Buffer.from(typeof content === 'string' ? content : JSON.stringify(content));
  await publish(bytes, properties);
  await eventually(async () => expect(await lettersOf(bytes)).toMatchObject([{ reason, source }]));
  expect((await lettersOf(bytes))[0]?.error_message).toContain(error);
  const [letter] = await eventually(async () => {
    const letters = await drain(system.urls.rabbitmq, 'dlq_queue');
    expect(letters).toHaveLength(1);
    return letters;
  });
  expect(letter?.content.equals(bytes)).toBe(true);
  expect(letter?.properties.headers).toMatchObject({ 'dead-letter-reason': reason });
});

test('manually published orders are stored, whatever their headers, and copies have no effect', async () => {
  const orders = [body(), body(), body()];
  const [one, ...list] = orders;
  const headers = { attempt: 'x', cycle: 1e9, members: -1, suspect: 'x', traceparent: 1 };
  await publish(one ?? {}, { headers });
  await publish(list, { headers });
  const ids = orders.map(({ message_id }) => message_id);
  const all = ids.map((message_id) => ({ message_id, product: 'a thing' }));
  await eventually(async () => expect(await storedOf(...ids)).toEqual(expect.arrayContaining(all)));

  const forged = orders.map((content) => ({ ...content, ...order({ product: 'Forged' }) }));
  const unreadable = { ...forged[0], schema_version: 99 };
  await publish(forged, { headers: { cycle: 7, attempt: 1 } });
  await publish(unreadable);
  await eventually(async () => expect(await lettersOf(unreadable)).toHaveLength(1));
  expect(await storedOf(...ids)).toHaveLength(3);
  expect(await storedOf(...ids)).toEqual(expect.arrayContaining(all));
});

test('no message can revive a dead or discarded one', async () => {
  // Each would succeed at the forged attempt.
  const messages = [body({ processing: { processing_times: 6 } }), body({ processing: { processing_times: 6 } })];
  const ids = messages.map(({ message_id }) => message_id);
  const states = () =>
    system.endput('select state, cycle, attempt from messages where message_id = any ($1) order by 1', [ids]);
  await publish(messages);
  const dead = { state: 'dead', cycle: 0, attempt: 5 };
  await eventually(async () => expect(await states()).toEqual([dead, dead]));
  const storefront = await system.embedStorefront();
  const { token } = await logIn(storefront);
  const selection = { message_ids: ids.slice(1) };
  const discard = { selection, reason: 'not wanted' };
  expect((await call(storefront, 'POST', '/v0/dead-letters/discard', discard, token)).status).toBe(202);
  const both = [dead, { state: 'discarded', cycle: 0, attempt: 5 }];
  await eventually(async () => expect(await states()).toEqual(both));

  const mended = messages.map((content) => ({ ...content, processing: { processing_times: 1 } }));
  const last = body();
  for (const sent of [...messages, ...mended, mended]) await publish(sent, { headers: { attempt: 6, cycle: 1 } });
  for (const [cycle, attempt] of [
    [0, 4],
    [0, 5],
    [1, 0],
  ]) {
    await publish(
      ids.map((id) => ({ id, cycle, attempt })),
      { type: 'ticket' },
    );
  }
  await publish(last);
  await eventually(async () => expect(await storedOf(last.message_id)).toHaveLength(1));
  expect(await storedOf(...ids)).toEqual([]);
  expect(await states()).toEqual(both);
});

test('an unreadable body that is twice in a batch becomes one dead letter and does not delay others', async () => {
  const content = body();
  const neighbor = body();
  await withChannel(system.urls.rabbitmq, async (channel) => {
    const bytes = Buffer.from(JSON.stringify(content));
    channel.sendToQueue('primary_queue', bytes, { type: 'refund' });
    channel.sendToQueue('primary_queue', bytes, { type: 'ticket' });
    channel.sendToQueue('primary_queue', Buffer.from(JSON.stringify(neighbor)));
    await channel.waitForConfirms();
  });
  await eventually(async () => {
    expect(await lettersOf(content)).toHaveLength(1);
    expect(await storedOf(neighbor.message_id)).toHaveLength(1);
  });
  // Its ID is still free, so the correct message can be published later.
  await publish(content);
  await eventually(async () => expect(await storedOf(content.message_id)).toHaveLength(1));
});

test('garbage in the queue of the attempt log is logged and dropped, and later records are written', async () => {
  for (const garbage of ['nonsense', '[{}]', Buffer.from([0, 255])]) {
    await publishByHand(system.urls.rabbitmq, 'attempt_log', garbage);
  }
  await publish(body());
  await eventually(async () => {
    expect(await messagesIn(system.urls.rabbitmq, 'attempt_log')).toBe(0);
    expect(
      consumer.logLines().filter((line) => line.includes('dropped a message that does not contain attempt records')),
    ).toHaveLength(3);
  });
});

test('the consumer is still ready after all of this', async () => {
  expect(consumer.hasExited()).toBe(false);
  expect(await call(consumer, 'GET', '/health/ready')).toEqual({ status: 200, body: { status: 'ready' } });
});
