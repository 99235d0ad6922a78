import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { pino } from 'pino';
import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { deskOver } from '../apis/web/transport/broker.ts';
import { createWebMetrics } from '../apis/web/metrics.ts';
import { startWorker } from '../apis/web/dead-letters/worker.ts';
import { startOperation } from '../db/destination/dead-letters/commands.ts';
import { readRunning } from '../db/destination/dead-letters/operations.ts';
import { idOfBytes } from '../messages/body.ts';
import { kindsOf } from '../messages/message-kind.ts';
import { lanesOf } from '../messages/lanes.ts';
import { order as orderKind } from '../plugins/orders/kind.ts';
import type { Publication } from '../rabbitmq/publisher.ts';
import { openEndput } from '../test/harness/databases.ts';
import { deliveryOf, orderMessage, ticketOf } from '../test/harness/deliveries.ts';
import { createFakeBroker, MAX_ATTEMPTS, TRUST } from '../test/harness/fake-broker.ts';
import { spareFromSuspicion } from './broker/suspects.ts';

const logger = pino({ level: 'silent' });
const { pool } = await openEndput();

/** Messages of every kind of outcome, with the expected state and number of attempts of each. */
function someMessages() {
  const expected = new Map<string, [state: string, attempts: number]>();
  const order = (times: number, price = '2.50') => {
    const message = orderMessage({ times, order: { price } });
    const state = price === '0' ? 'dead' : times > MAX_ATTEMPTS ? 'dead' : 'stored';
    expected.set(message.message_id, [state, price === '0' ? 1 : Math.min(times, MAX_ATTEMPTS)]);
    return message;
  };
  const garbage = Buffer.from(`{"message_id": "${randomUUID()}`);
  expected.set(idOfBytes(garbage), ['dead', 1]);
  const [first, ...others] = [order(1), order(2), order(3), order(9), order(1, '0')];
  const list = [order(1), order(2), order(9), order(1, '0'), order(3)];
  const deliveries = [
    ...[first, ...others].map((message) => deliveryOf(message, { type: 'order', messageId: message.message_id })),
    deliveryOf(list, { type: 'order' }),
    deliveryOf(garbage, { type: 'order' }),
    // Duplicates and forged tickets.
    deliveryOf(list, { type: 'order' }),
    ...others.map((message) => deliveryOf(message, { type: 'order' })),
    ...[...expected.keys()].flatMap((id) => [ticketOf(id, 0), ticketOf(id, 0, 1), ticketOf(id, 9)]),
  ];
  return { expected, deliveries };
}

/** Concurrent consumers. Some of them are killed at a given step. */
const anyRun = fc.record({
  consumers: fc.array(
    fc.record({ killedAt: fc.option(fc.integer({ min: 1, max: 90 }), { nil: Infinity }), isForgetful: fc.boolean() }),
    { minLength: 1, maxLength: 4 },
  ),
  atOnce: fc.integer({ min: 1, max: 3 }),
  order: fc.array(fc.nat(1_000), { minLength: 60, maxLength: 60 }),
});

test('each message takes effect once and all its attempts are recorded despite killed consumers and duplicate messages', async () => {
  await fc.assert(
    fc.asyncProperty(anyRun, async ({ consumers, atOnce, order }) => {
      const { expected, deliveries } = someMessages();
      const broker = createFakeBroker(pool);
      broker.queue.push(
        ...deliveries
          .map((one, n) => ({ one, at: order[n] ?? 0 }))
          .sort((a, b) => a.at - b.at)
          .map(({ one }) => one),
      );
      for (let n = 0; n < consumers.length; n += atOnce) {
        await Promise.all(consumers.slice(n, n + atOnce).map((one) => broker.consume(one)));
      }
      for (let round = 0; broker.queue.length + broker.quarantine.length > 0 && round < 50; round += 1) {
        await broker.consume();
        await broker.consume({ from: 'quarantine', killedAt: 40 + round * 20 });
      }
      expect(broker.queue).toHaveLength(0);

      const ids = [...expected.keys()];
      const { rows } = await pool.query<{ id: string; state: string; attempt: number; deaths: number; orders: number }>(
        `select message_id as id, state, attempt, deaths, (select count(*)::int from orders o where o.message_id = m.message_id) as orders
           from messages m where message_id = any ($1::uuid[])`,
        [ids],
      );
      expect(new Map(rows.map(({ id, state, attempt }) => [id, [state, attempt]]))).toEqual(expected);
      expect(
        rows.filter(({ state, orders, deaths }) => orders !== (state === 'stored' ? 1 : 0) || deaths !== 0),
      ).toEqual([]);

      const attempts = [...expected].flatMap(([id, [, last]]) =>
        Array.from({ length: last }, (_, n) => `${id}:0:${n + 1}`),
      );
      expect([...broker.records.keys()].sort()).toEqual(attempts.sort());
      expect(broker.tooEarly).toEqual([]);
      const dead = ids.filter((id) => expected.get(id)?.[0] === 'dead');
      expect(new Set(broker.deadLetters.map(({ messageId }) => messageId))).toEqual(new Set(dead));
    }),
    { numRuns: 60, endOnFailure: true },
  );
});

test('every attempt of every cycle is recorded when operators redrive messages while consumers are killed', async () => {
  const broker = createFakeBroker(pool);
  const kinds = kindsOf(orderKind);
  const worker = startWorker({
    ...{ pool, logger, maxAttempts: MAX_ATTEMPTS, attemptLogTtl: 3_600_000 },
    kinds,
    lanes: lanesOf(kinds),
    metrics: createWebMetrics(new Registry(), kinds),
    transport: deskOver(
      {
        publishAll: async (publications) => {
          for (const publication of publications) {
            await new Promise(setImmediate);
            broker.publish(publication);
          }
        },
        purge: () => Promise.resolve(),
      },
      { kinds, attemptLogTtl: 3_600_000 },
    ),
  });
  const messages = Array.from({ length: 30 }, () => orderMessage({ times: 9 }));
  const ids = messages.map(({ message_id }) => message_id);
  broker.queue.push(...messages.map((message) => deliveryOf(message)));
  const order = () =>
    startOperation(pool, {
      ...{
        act: 'redrive',
        selection: { scope: null, messageIds: ids },
        actor: 'ada',
        comment: null,
        rate: null,
        maxDeadShare: null,
      },
    });
  const isOver = async () => {
    const { rowCount } = await pool.query(
      `select from messages where state = 'waiting' and message_id = any ($1::uuid[])`,
      [ids],
    );
    return (
      rowCount === 0 &&
      broker.queue.length + broker.quarantine.length === 0 &&
      (await readRunning(pool, 1)).length === 0
    );
  };
  for (let round = 0; round < 60; round += 1) {
    if (round % 5 === 4) await order();
    await Promise.all([broker.consume({ killedAt: 20 + ((round * 37) % 150) }), broker.consume({ isForgetful: true })]);
    await sleep(20);
  }
  // From here on, the consumers no longer crash.
  do await Promise.all([broker.consume(), broker.consume({ from: 'quarantine' }), sleep(20)]);
  while (!(await isOver()));
  await worker.stop(0);

  const { rows } = await pool.query<{ id: string; cycle: number; attempt: number }>(
    `select message_id as id, cycle, attempt from messages where message_id = any ($1::uuid[])
     union all select message_id, cycle, attempt from acts where message_id = any ($1::uuid[])`,
    [ids],
  );
  const attempts = rows.flatMap(({ id, cycle, attempt }) =>
    Array.from({ length: attempt }, (_, n) => `${id}:${cycle}:${n + 1}`),
  );
  expect(Math.max(...rows.map(({ cycle }) => cycle))).toBeGreaterThan(2);
  expect([...broker.records.keys()].sort()).toEqual(attempts.sort());
  expect(broker.tooEarly).toEqual([]);
});

test.each([
  ['directly', 0, 0],
  ['as a copy that was made at a shutdown', 1, 0],
  ['in the quarantine', 2, 0],
  ['in the quarantine, after it was split', 2, 1],
])('no record is lost if the ticket of a stranger overtakes a redelivery %s', async (_, earlier, inQuarantine) => {
  let overtaken = 0;
  for (let killedAt = 1; killedAt <= 8; killedAt += 1) {
    const broker = createFakeBroker(pool);
    const messages = [orderMessage({ times: 2 }), orderMessage({ times: 2 })];
    const ids = messages.map(({ message_id }) => message_id);
    broker.queue.push(deliveryOf(messages, { type: 'order' }));
    await broker.consume({ killedAt });
    const { rowCount } = await pool.query('select from messages where message_id = any ($1)', [ids]);
    if (rowCount === 0 || broker.records.size > 0) continue;
    overtaken += 1;

    const ticket = deliveryOf(
      ids.map((id) => ({ id, cycle: 0, attempt: 1 })),
      { type: 'ticket', userId: 'them', earlier },
    );
    broker.queue.length = 0;
    const publish = (some: Publication[]) => {
      some.forEach(broker.publish);
      return Promise.resolve();
    };
    const subscription = { cancel: () => [ticket], acknowledge: () => undefined };
    if (earlier === 1) await spareFromSuspicion(subscription, publish, { lane: { name: 'primary' }, trust: TRUST });
    else broker.queue.push(ticket);
    await broker.consume();
    for (const { fields } of broker.quarantine) fields.redelivered = inQuarantine > 0;
    await broker.consume({ from: 'quarantine' });
    await broker.consume();
    expect([...broker.records.keys()].sort()).toEqual(ids.flatMap((id) => [`${id}:0:1`, `${id}:0:2`]).sort());
  }
  expect(overtaken).toBeGreaterThan(0);
});
