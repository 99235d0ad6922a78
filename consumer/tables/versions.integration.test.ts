import fc from 'fast-check';
import { expect, test } from 'vitest';
import { openEndput } from '../../test/harness/databases.ts';
import { deliveryOf, orderMessage, ticketOf } from '../../test/harness/deliveries.ts';
import { createFakeBroker, MAX_ATTEMPTS } from '../../test/harness/fake-broker.ts';

const { pool } = await openEndput();
const SOURCE = { type: 'order', userId: 'us' };

/** What a source row contains. It succeeds at attempt `times`. */
interface Content {
  price: string;
  times: number;
}
/** A version of a source row, or its deletion. */
type Change = Content | 'keep' | 'follow';

const anyContent = fc.record({
  price: fc.constantFrom('1.00', '2.00', '3.00', '0'),
  times: fc.constantFrom(1, 1, 1, 2, MAX_ATTEMPTS + 1),
});
const anyChange: fc.Arbitrary<Change> = fc.oneof(
  { weight: 4, arbitrary: anyContent },
  { weight: 1, arbitrary: fc.constantFrom('keep', 'follow') },
);

const bodyOf = (messageId: string, change: Change) => {
  if (typeof change !== 'string')
    // The number of attempts is no part of the content.
    return orderMessage({
      ...{ messageId, times: change.times },
      order: { price: change.price, product: `needs ${change.times}` },
    });
  return { message_id: messageId, origin: { system: 'system_1' }, key: { id: '1' }, deleted: change };
};
const versionOf = (messageId: string, version: number, change: Change) =>
  deliveryOf(bodyOf(messageId, change), { ...SOURCE, messageId, headers: { version } });

interface Kept {
  state: string;
  version: number | null;
  price: string | null;
  cycle: number;
}
const read = async (messageId: string): Promise<Kept | undefined> =>
  (
    await pool.query<Kept>(
      `select m.state, m.version::int, m.cycle, o.price::text from ingestion.messages m left join orders o using (message_id)
        where message_id = $1`,
      [messageId],
    )
  ).rows[0];

const expectedOf = (change: Change): Partial<Kept> => {
  if (change === 'keep') return { state: 'deleted' };
  if (change === 'follow') return { state: 'deleted', price: null };
  const isStored = change.price !== '0' && change.times <= MAX_ATTEMPTS;
  return isStored ? { state: 'stored', price: change.price } : { state: 'dead' };
};

const anyRun = fc.record({
  messages: fc.array(
    fc.record({ id: fc.uuid({ version: 4 }), changes: fc.array(anyChange, { minLength: 1, maxLength: 5 }) }),
    { minLength: 1, maxLength: 6 },
  ),
  order: fc.array(fc.nat(1_000), { minLength: 80, maxLength: 80 }),
  consumers: fc.array(
    fc.record({ killedAt: fc.option(fc.integer({ min: 1, max: 120 }), { nil: Infinity }), isForgetful: fc.boolean() }),
    { minLength: 1, maxLength: 6 },
  ),
});

test('the newest version of each row wins, in whatever order versions arrive and consumers are killed', async () => {
  await fc.assert(
    fc.asyncProperty(anyRun, async ({ messages, order, consumers }) => {
      const broker = createFakeBroker(pool);
      const all = messages.flatMap(({ id, changes }) =>
        // Each version comes twice, and a forged one without a user has no effect.
        changes.flatMap((change, n) => [versionOf(id, n + 1, change), versionOf(id, n + 1, change)]),
      );
      const sorted = all.map((one, n) => ({ one, at: order[n] ?? 0 })).sort((a, b) => a.at - b.at);
      const middle = Math.floor(sorted.length / 2);
      broker.queue.push(...sorted.slice(0, middle).map(({ one }) => one));
      await Promise.all(consumers.slice(0, 3).map((one) => broker.consume(one)));
      broker.queue.push(...sorted.slice(middle).map(({ one }) => one));
      await Promise.all(consumers.slice(3).map((one) => broker.consume(one)));
      for (let round = 0; broker.queue.length + broker.quarantine.length > 0 && round < 60; round += 1) {
        await broker.consume();
        await broker.consume({ from: 'quarantine', killedAt: 40 + round * 20 });
      }
      expect(broker.queue).toHaveLength(0);
      for (const { id, changes } of messages) {
        const last = changes.at(-1) as Change;
        expect(await read(id), JSON.stringify(changes)).toMatchObject({ version: changes.length, ...expectedOf(last) });
      }
      expect(broker.tooEarly).toEqual([]);
    }),
    { numRuns: 80, endOnFailure: true },
  );
  const [sums] = (
    await pool.query<{ orders: string; totals: string }>(
      `select (select sum(price) from orders)::text as orders,
              (select sum(amount) from ingestion.totals_changes where kind = 'order')::text as totals`,
    )
  ).rows;
  expect(sums?.totals).toBe(sums?.orders);
});

test('a dead letter whose row is corrected at its source is stored, and its history shows what has changed', async () => {
  const { readLetterDetails } = await import('../../db/destination/dead-letters/dead-letters.ts');
  const broker = createFakeBroker(pool);
  const id = '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a55';
  broker.queue.push(versionOf(id, 5, { price: '0', times: 1 }));
  await broker.consume();
  expect(await read(id)).toMatchObject({ state: 'dead' });
  broker.queue.push(versionOf(id, 6, { price: '7.00', times: 1 }));
  // The new version begins a cycle, whose ticket joins the queue.
  while (broker.queue.length > 0) await broker.consume();
  expect(await read(id)).toMatchObject({ state: 'stored', price: '7.00', cycle: 1 });
  const details = await readLetterDetails(pool, id);
  expect(details?.events).toMatchObject([{ act: 'update', actor: '', operationId: null, reason: 'invalid_message' }]);
  const { bodyBefore, bodyAfter } = details?.events[0] ?? {};
  const prices = [bodyBefore, bodyAfter].map(
    (body) => (JSON.parse(String(body)) as { order: { price: string } }).order.price,
  );
  expect(prices).toEqual(['0', '7.00']);
});

test('only a user whom the consumer trusts can change a message', async () => {
  const broker = createFakeBroker(pool);
  const id = '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a56';
  broker.queue.push(versionOf(id, 5, { price: '1.00', times: 1 }));
  await broker.consume();
  for (const userId of [undefined, 'them'])
    broker.queue.push(
      deliveryOf(bodyOf(id, { price: '9.00', times: 1 }), { ...SOURCE, userId, headers: { version: 9 } }),
      deliveryOf(bodyOf(id, 'follow'), { ...SOURCE, userId, headers: { version: 9 } }),
    );
  broker.queue.push(ticketOf(id, 0, 1));
  await broker.consume();
  expect(await read(id)).toEqual({ state: 'stored', version: 5, price: '1.00', cycle: 0 });
});

test('the history of a dead letter keeps a limited number of updates', async () => {
  const broker = createFakeBroker(pool);
  const id = '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a58';
  for (let version = 1; version <= 14; version += 1) {
    broker.queue.push(versionOf(id, version, { price: `-${version}`, times: 1 }));
    while (broker.queue.length > 0) await broker.consume();
    expect(await read(id)).toMatchObject({ state: 'dead', version });
  }
  const kept = await pool.query('select cycle from ingestion.acts where message_id = $1 order by at', [id]);
  expect(kept.rows.map(({ cycle }) => cycle as number)).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 11, 12]);
});

test('a row that is published again unchanged is not processed again, even if its database has another name now', async () => {
  const broker = createFakeBroker(pool);
  const id = '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a57';
  const body = orderMessage({ messageId: id, times: 2 });
  const restored = { ...body, origin: { ...body.origin, database_resource: 'restored' } };
  for (const [n, one] of [body, restored].entries())
    broker.queue.push(deliveryOf(one, { ...SOURCE, messageId: id, headers: { version: 5 + n } }));
  while (broker.queue.length > 0) await broker.consume();
  expect(await read(id)).toEqual({ state: 'stored', version: 6, price: '2.50', cycle: 0 });
  expect([...broker.records.keys()]).toHaveLength(2);
});
