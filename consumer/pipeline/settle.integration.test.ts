import { pino } from 'pino';
import { expect, test } from 'vitest';
import config from '../../ingestion.config.ts';
import { order } from '../../plugins/orders/kind.ts';
import type { Order } from '../../plugins/orders/message.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { deliveryOf, orderMessage } from '../../test/harness/deliveries.ts';
import { createFakeBroker } from '../../test/harness/fake-broker.ts';
import { NO_STORES, stored } from '../../test/harness/settlements.ts';
import { readDelivery } from '../broker/deliveries.ts';
import { createHandlers } from './handlers.ts';
import { createDecide } from './outcome.ts';
import { createOutageHold } from '../outage/hold.ts';
import { settleAttempts } from './settle.ts';

const { kinds } = config;
const logger = pino({ level: 'silent' });
const never = new AbortController().signal;
const { pool } = await openEndput();

/** Runs and settles new messages. */
async function settleAll(bodies: readonly unknown[], retryDelays = '10s') {
  const decide = createDecide(kinds, () => retryPolicyOf(5, retryDelays));
  const openSession = () => expect.unreachable('these handlers send no queries');
  const isAnswering = () => Promise.resolve(true);
  const run = createHandlers({ kinds, decide, logger, timeout: 600_000, cutOff: never, openSession, isAnswering });
  const messages = bodies.flatMap((body) =>
    readDelivery(deliveryOf(body), kinds).members.flatMap(({ message }) => message ?? []),
  );
  const ends = await Promise.all(messages.map(async (message) => run(message)));
  const attempts = ends.flatMap((end) => (end && 'outcome' in end ? end : []));
  const hold = createOutageHold({ limit: 1_000, cutOff: never, logger, onOutage: () => undefined });
  return settleAttempts(attempts, { pool, hold, decide, stores: NO_STORES });
}

/** Settles messages and returns the state or dead-letter reason of each one by message ID. */
const settle = async (...bodies: unknown[]) =>
  new Map(
    (await settleAll(bodies)).map(({ message, outcome }) => [
      message.messageId,
      'reason' in outcome ? outcome.reason : outcome.state,
    ]),
  );

test.each<[string, Partial<Order>]>([
  ['a NUL', { product: 'a\0b' }],
  ['a price that does not fit', { price: '9'.repeat(50) }],
  ['a time that PostgreSQL does not support', { created_at: '0000-01-01T00:00:00Z' }],
])(
  'a row that is rejected because of %s becomes a dead letter, and the rest of the batch is stored',
  async (_, refused) => {
    const messages = Array.from({ length: 40 }, (_, n) =>
      orderMessage({ times: n % 5 === 4 ? 2 : 1, order: n === 7 || n === 8 || n === 30 ? refused : {} }),
    );
    const states = await settle(...messages);
    expect([...states.values()]).toHaveLength(40);
    for (const [n, { message_id }] of messages.entries()) {
      const expected = n === 7 || n === 8 || n === 30 ? 'refused_by_endput' : n % 5 === 4 ? 'waiting' : 'stored';
      expect(states.get(message_id), String(n)).toBe(expected);
    }
  },
);

test('a message that another process has settled in the meantime is left unchanged', async () => {
  const message = orderMessage();
  const results = await Promise.all([
    settle(message),
    settle(message, orderMessage()),
    settle(orderMessage(), message),
  ]);
  expect(results.filter((states) => states.has(message.message_id))).toHaveLength(1);
  expect(results.reduce((sum, { size }) => sum + size, 0)).toBe(3);
});

test('a retry delay of 49 days is supported', async () => {
  const settled = await settleAll([orderMessage({ times: 2 })], '1176h');
  expect(settled).toMatchObject([{ outcome: { state: 'waiting', delay: 49 * 24 * 3_600_000 } }]);
});

/** Random characters, which do not compress. */
const longText = (length: number) =>
  Array.from({ length }, () => String.fromCodePoint(0x4e00 + Math.floor(Math.random() * 20_000))).join('');

test('a message is stored and counted regardless of the text in its fields', async () => {
  const broker = createFakeBroker(pool);
  const from = (system: string, more: object = {}) => ({
    ...orderMessage({ system, order: { product: longText(9_000) } }),
    ...more,
  });
  const odd = ['', '\0', '\x1f', longText(5_000), '\ud800', "'; drop table messages; --"];
  for (const text of odd) {
    broker.queue.push(
      deliveryOf(from(text)),
      deliveryOf({ ...from(text), schema_version: 7 }),
      deliveryOf([from(text), { ...from(text), order: text }], { type: 'order' }),
      deliveryOf(from('system_1', { x: text }), { type: text.slice(0, 60) }),
      deliveryOf(Buffer.from(text), { type: 'ticket' }),
    );
  }
  for (let round = 0; broker.queue.length > 0 && round < 20; round += 1) expect(await broker.consume()).toBe(true);
  expect(broker.queue).toEqual([]);
  const { rows } = await pool.query<{ source: string }>(`select distinct source from messages where state = 'dead'`);
  expect(Math.max(...rows.map(({ source }) => source.length))).toBe(63);
});

test('a message that crashes every consumer is dead-lettered, and the rest of its list is stored', async () => {
  const broker = createFakeBroker(pool);
  const [guilty, ...others] = [orderMessage(), orderMessage(), orderMessage()];
  const list = [others[0], guilty, others[1]];
  broker.queue.push(deliveryOf(list, { type: 'order' }));
  const deaths = { lane: 0, quarantine: 0 };
  for (let round = 0; broker.queue.length + broker.quarantine.length > 0 && round < 50; round += 1) {
    for (const from of ['lane', 'quarantine'] as const)
      if (!(await broker.consume({ deadly: guilty.message_id, from }))) deaths[from] += 1;
  }
  expect(broker.queue).toEqual([]);
  // In the quarantine, once with its list and three times alone.
  expect(deaths).toEqual({ lane: 2, quarantine: 4 });
  const { rows } = await pool.query<{ message_id: string }>(
    'select message_id, state, reason, attempt, deaths from messages where message_id = any ($1::uuid[])',
    [list.map((one) => one.message_id)],
  );
  const sorted = rows.sort((a) => (a.message_id === guilty.message_id ? -1 : 1));
  expect(sorted).toMatchObject([
    { state: 'dead', reason: 'consumer_crashed', attempt: 1, deaths: 0 },
    { state: 'stored', deaths: 0 },
    { state: 'stored', deaths: 0 },
  ]);
  expect(broker.records.size).toBe(3);
});

test('a row that refers to one of an earlier group waits for its commit and uses up no attempt', async () => {
  await pool.query(
    'create table parents (id int primary key); create table children (message_id uuid, parent int references parents)',
  );
  const kind = { ...order, table: 'children', columns: ['parent'] };
  const child = { ...stored(), outcome: { state: 'stored' as const, kind, row: { parent: 1 } } };
  let onRejected = (): void => undefined;
  const earlier = new Promise<void>((resolve) => (onRejected = resolve)).then(() =>
    pool.query('insert into parents values (1)'),
  );
  const hold = <T>(operation: () => Promise<T>) => operation().finally(onRejected);
  const decide = createDecide(kinds, () => retryPolicyOf(5, '10s'));
  expect(await settleAttempts([child], { pool, hold, decide, stores: NO_STORES }, earlier)).toEqual([child]);
});

test('a row that arrives before its parent is retried, although its message has no version', async () => {
  await pool.query(
    'create table carts (id int primary key); create table items (message_id uuid, cart int references carts)',
  );
  const kind = { ...order, table: 'items', columns: ['cart'] };
  const item = { ...stored(), outcome: { state: 'stored' as const, kind, row: { cart: 1 } } };
  const decide = createDecide(kinds, () => retryPolicyOf(5, '10s'));
  expect(
    await settleAttempts([item], { pool, hold: (operation) => operation(), decide, stores: NO_STORES }),
  ).toMatchObject([
    { outcome: { state: 'waiting', error: { message: expect.stringContaining('items_cart_fkey') as string } } },
  ]);
});
