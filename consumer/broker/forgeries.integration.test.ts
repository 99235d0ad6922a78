import { randomUUID } from 'node:crypto';
import fc from 'fast-check';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { settle } from '../../db/destination/messages/settle.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { deliveryOf, orderMessage } from '../../test/harness/deliveries.ts';
import { createFakeBroker } from '../../test/harness/fake-broker.ts';
import { dead, stored, waiting } from '../../test/harness/settlements.ts';

const GARBAGE = Buffer.from('{"message_id": "');
const IDS = Array.from({ length: 6 }, () => randomUUID());
const [STORED = '', RETRIED = '', DEAD = '', DISCARDED = '', REDRIVEN = '', WAITING = ''] = IDS;

const id = fc.constantFrom(...IDS);
const order = fc
  .record({ messageId: id, times: fc.integer({ min: 1, max: 5 }), price: fc.constantFrom('1.00', '666.00', '0', 'x') })
  .map(({ price, ...message }) => orderMessage({ ...message, order: { price, product: 'forged' } }));
const named = fc.record({ id, cycle: fc.nat(3), attempt: fc.nat(4) });
const forgery = fc
  .record({
    what: fc.oneof(
      order.map((body) => ({ body, type: 'order' })),
      fc.array(order, { minLength: 1, maxLength: 50 }).map((body) => ({ body, type: 'order' })),
      order.map((body) => ({ body: { ...body, order: {} }, type: 'order' })),
      fc.array(named, { minLength: 1, maxLength: 200 }).map((body) => ({ body, type: 'ticket' })),
      fc.constant({ body: GARBAGE, type: 'order' }),
      order.map((body) => ({ body, type: 'another' })),
    ),
    earlier: fc.nat(4),
    headers: fc.dictionary(
      fc.constantFrom('attempt', 'cycle', 'members', 'suspect', 'original', 'dead-letter-reason'),
      fc.nat(9),
    ),
  })
  .map(({ what: { body, type }, ...properties }) => deliveryOf(body, { type, ...properties }));

test('a forged message cannot change the outcome of another message', async () => {
  const database = await createEndput();
  const pool = createDestinationPool(database.url, { name: 'test', logger: pino({ level: 'silent' }) });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  const broker = createFakeBroker(pool, { isPatient: true });
  broker.queue.push(deliveryOf(GARBAGE));
  await broker.consume();
  await settle(pool, [
    stored({ messageId: STORED }),
    waiting({ messageId: RETRIED }),
    ...[DEAD, DISCARDED, REDRIVEN].map((messageId) => dead({ messageId })),
    waiting({ messageId: WAITING }),
  ]);
  await settle(pool, [
    stored({ messageId: RETRIED, at: { cycle: 0, attempt: 1 } }),
    waiting({ messageId: WAITING, at: { cycle: 0, attempt: 1 }, delay: 3_600_000 }),
  ]);
  await pool.query(`update messages set state = 'discarded' where message_id = $1`, [DISCARDED]);
  await pool.query(`update messages set cycle = 2, attempt = 3 where message_id = $1`, [REDRIVEN]);

  const endput = async () => {
    const { rows } = await pool.query(
      `select m as message, o as order, b as body from messages m left join orders o using (message_id) left join message_bodies b using (message_id)
        where message_id = any ($1::uuid[]) or m.kind = 'order' and m.reason = 'invalid_message' and b.body = $2 order by message_id`,
      [IDS, GARBAGE],
    );
    return rows as unknown[];
  };
  const before = await endput();
  expect(before).toHaveLength(IDS.length + 1);
  const records = new Map(broker.records);
  await fc.assert(
    fc.asyncProperty(fc.array(forgery, { minLength: 1, maxLength: 20 }), async (forgeries) => {
      broker.queue.push(...forgeries);
      for (let round = 0; broker.queue.length + broker.quarantine.length > 0 && round < 50; round += 1) {
        expect(await broker.consume()).toBe(true);
        expect(await broker.consume({ from: 'quarantine' })).toBe(true);
      }
      expect([...broker.queue, ...broker.quarantine]).toEqual([]);
      expect(await endput()).toEqual(before);
    }),
    { numRuns: 60 },
  );
  for (const [key, record] of records) expect(broker.records.get(key)).toBe(record);
});
