import { setImmediate } from 'node:timers/promises';
import type { ConsumeMessage } from 'amqplib';
import { expect, test } from 'vitest';
import type { BrokerConnection } from './connection.ts';
import { createSubscription } from './subscription.ts';

/** A subscription for `most` messages whose deliveries arrive when the test says so. */
async function subscribe(most: number, weigh: () => number) {
  const limits: number[] = [];
  let take: (delivery: ConsumeMessage) => void;
  const channel = {
    on: () => undefined,
    prefetch: (limit: number) => Promise.resolve(limits.push(limit)),
    consume: (_queue: string, onDelivery: typeof take) => {
      take = onDelivery;
      return Promise.resolve({ consumerTag: `consumer ${limits.length}` });
    },
    cancel: () => Promise.resolve(),
  };
  const connection = { model: { createChannel: () => channel } } as unknown as BrokerConnection;
  const subscription = await createSubscription(connection, 'queue', most, { weigh });
  const deliver = async (count: number) => {
    for (let n = 0; n < count; n += 1)
      take({ content: Buffer.alloc(1), fields: { consumerTag: `consumer ${limits.length}` } } as ConsumeMessage);
    await subscription.next(count * weigh(), 0);
    await setImmediate();
  };
  return { limits, deliver };
}

test('a prefetch limit that is too high is lowered only when no delivery can be in transit', async () => {
  const { limits, deliver } = await subscribe(100, () => 10);
  await deliver(29);
  expect(limits).toEqual([30]);
  await deliver(1);
  expect(limits).toEqual([30, 10]);
});

test('a prefetch limit that is far too high is lowered at once', async () => {
  let weight = 1;
  const { limits, deliver } = await subscribe(1_000, () => weight);
  await deliver(30);
  expect(limits).toEqual([30, 1_000]);
  weight = 200;
  await deliver(1);
  expect(limits).toEqual([30, 1_000, 39]);
});
