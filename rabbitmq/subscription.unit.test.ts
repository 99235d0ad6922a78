import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { ConsumeMessage } from 'amqplib';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { BrokerConnection } from './connection.ts';
import { createSubscription } from './subscription.ts';
import { laneQueue } from './topology.ts';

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
  const arrive = () =>
    take({ content: Buffer.alloc(1), fields: { consumerTag: `consumer ${limits.length}` } } as ConsumeMessage);
  const deliver = async (count: number) => {
    for (let n = 0; n < count; n += 1) arrive();
    await subscription.next(count * weigh(), 0);
    await setImmediate();
  };
  return { limits, deliver, arrive, subscription };
}

test('a delivery to an idle queue starts at once, and deliveries in quick succession share a batch', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { arrive, subscription } = await subscribe(30, () => 1);
  const sizeAfter = async (pause: number) => {
    const batch = subscription.next(10, 3);
    for (const milliseconds of [pause, 1]) {
      await vi.advanceTimersByTimeAsync(milliseconds);
      arrive();
    }
    await vi.advanceTimersByTimeAsync(3);
    return (await batch).length;
  };
  expect([await sizeAfter(1), await sizeAfter(4)]).toEqual([2, 1]);
});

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

test('large deliveries wait on disk before the broker gives up on a paused connection, and return in order', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const consume = vi.fn<(queue: string, take: (delivery: object) => void) => object>(() => ({ consumerTag: '' }));
  const channel = { consume, on: vi.fn(), once: vi.fn(), prefetch: vi.fn(), ack: vi.fn(), close: vi.fn() };
  const socket = { isPaused: false };
  const pause = () => {
    socket.isPaused = true;
    return () => (socket.isPaused = false);
  };
  const subscription = await createSubscription(
    { model: { createChannel: () => channel }, pause } as never,
    'scans',
    100,
  );
  const bodyOf = (n: number) => Buffer.alloc(9e6 + n, n);
  let sent = 0;
  for (const expected of [4, 8]) {
    while (!socket.isPaused) consume.mock.lastCall?.[1]({ content: bodyOf(sent++), fields: {} });
    expect(sent).toBe(expected);
    vi.advanceTimersByTime(15_000);
  }
  expect(subscription.held().filter(({ content }) => content.length > 0)).toHaveLength(0);
  for (let n = 0; n < sent; n += 1) {
    const batch = await subscription.next(100, 0);
    expect(batch.map(({ content }) => content.equals(bodyOf(n)))).toEqual([true]);
    subscription.acknowledge(batch);
  }
  expect(socket.isPaused).toBe(false);
  await subscription.close();
});

test.each([
  ['on disk, without pausing the connection', tmpdir(), 0],
  ['in the socket if there is no disk', join(tmpdir(), 'no', 'such', 'folder'), 1],
])('the deliveries of a lane that is out of memory wait %s, and return in order', async (_, folder, pauses) => {
  vi.stubEnv('TMPDIR', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const consume = vi.fn<(queue: string, take: (delivery: object) => void) => object>(() => ({ consumerTag: '' }));
  const channel = { consume, on: vi.fn(), once: vi.fn(), prefetch: vi.fn(), ack: vi.fn(), close: vi.fn() };
  const resume = vi.fn();
  const connection = { model: { createChannel: () => channel }, prefix: '', pause: vi.fn(() => resume) };
  const subscription = await createSubscription(connection as never, laneQueue('scans'), 100);
  const bodyOf = (n: number) => Buffer.alloc(3e6 + n, n);
  const first = subscription.next(1, 0);
  for (let n = 0; n < 17; n += 1) consume.mock.lastCall?.[1]({ content: bodyOf(n), fields: {} });
  expect(subscription.held()).toHaveLength(12);
  for (let n = 0; n < 17; n += 1) {
    const batch = await (n === 0 ? first : subscription.next(1, 0));
    expect(batch.map(({ content }) => content.equals(bodyOf(n)))).toEqual([true]);
    subscription.acknowledge(batch);
  }
  for (const call of [connection.pause, resume]) expect(call).toHaveBeenCalledTimes(pauses);
  await subscription.close();
});
