import type { ConsumeMessage } from 'amqplib';
import { defineKind, Type } from 'order-ingestion';
import { expect, test } from 'vitest';
import { readRecords } from '../../rabbitmq/attempt-records.ts';
import { kafkaRelayTopology } from '../../rabbitmq/topology.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { withChannel } from '../../test/harness/vhosts.ts';
import { openConsumers } from '../consumers.fixture.ts';

const JOBS = 60;
const FEEDS = [
  ['the broker', {}],
  ['the scheduler', { timeout: '1h' }],
] as const;

/** Starts a consumer, fills the relay's queue, and sends jobs. The queue `audit` is another subscriber, which always has room. */
async function openWithFullQueue(options: object = {}, settings: Record<string, string> = {}) {
  const system = await openConsumers();
  const url = system.urls.rabbitmq;
  const kind = defineKind({ name: 'note', data: Type.Object({}), handle: () => undefined, ...options });
  const start = () => system.start([kind], { BATCH_SIZE: '2', ...settings });
  const consumer = await start();
  await withChannel(url, async (channel) => {
    const [queue] = kafkaRelayTopology({ major: 3, prefix: '' }).queues;
    await channel.assertQueue('kafka_events', { arguments: { ...queue?.arguments, 'x-max-length-bytes': 100_000 } });
    await channel.assertQueue('audit');
    for (const name of ['kafka_events', 'audit']) await channel.bindQueue(name, 'attempts', '#');
  });
  // A quorum queue may accept a few messages beyond its limit.
  const filling = withChannel(url, async (channel) => {
    for (let n = 0; n < 100; n += 1) {
      channel.sendToQueue('kafka_events', Buffer.from('[]'.padEnd(200_000)));
      await channel.waitForConfirms();
    }
  });
  await expect(filling).rejects.toThrow('nack');
  for (let n = 0; n < JOBS; n += 1) await system.publisher.send('note', {});

  const events: Record<'kafka_events' | 'audit', string[]> = { kafka_events: [], audit: [] };
  /** Consumes what a queue holds, as the relay does. Resolves with the job IDs of all events that it has had. */
  const take = (queue: keyof typeof events) =>
    withChannel(url, async (channel) => {
      const { messageCount } = await channel.checkQueue(queue);
      const deliveries: ConsumeMessage[] = [];
      const { consumerTag } = await channel.consume(queue, (delivery) => delivery && deliveries.push(delivery));
      await eventually(() => expect(deliveries.length).toBeGreaterThanOrEqual(messageCount));
      for (const delivery of deliveries) {
        events[queue].push(...readRecords(delivery.content).map(({ message_id }) => message_id));
        channel.ack(delivery);
      }
      await channel.cancel(consumerTag);
      return events[queue];
    });
  return { ...system, url, start, consumer, take };
}

const REASON = /queue kafka_events is full.*KAFKA_OVERFLOW=drop/;

test.for(FEEDS)('jobs from %s wait while the queue for Kafka is full, and each has one event', async ([, options]) => {
  const { consumer, take, query, untilStates } = await openWithFullQueue(options);
  await eventually(() => expect(consumer.notReady()).toMatch(REASON));
  // The consumer offers its events several times during this pause.
  await new Promise((resolve) => setTimeout(resolve, 2_000));
  expect((await query(`select from messages where state = 'stored'`)).length).toBeLessThan(JOBS / 2);

  for (const queue of ['kafka_events', 'audit'] as const) {
    await eventually(async () => expect(new Set(await take(queue)).size).toBe(JOBS));
    await untilStates({ stored: JOBS });
  }
  await eventually(() => expect(consumer.notReady()).toBeUndefined());
  expect(await take('kafka_events')).toHaveLength(JOBS);
  expect(await take('audit')).toHaveLength(JOBS);
});

test.for(FEEDS)('a consumer that stops while it waits loses no event of a job from %s', async ([, options]) => {
  const { consumer, start, take } = await openWithFullQueue(options, { LEASE_TIME: '5s' });
  await eventually(() => expect(consumer.notReady()).toMatch(REASON));
  await consumer.stop();
  await take('kafka_events');
  await start();
  await eventually(async () => expect(new Set(await take('kafka_events')).size).toBe(JOBS));
});

test('jobs continue once the full queue is deleted', async () => {
  const { url, consumer, untilStates } = await openWithFullQueue();
  await eventually(() => expect(consumer.notReady()).toMatch(REASON));
  await withChannel(url, (channel) => channel.deleteQueue('kafka_events'));
  await untilStates({ stored: JOBS });
});

test('with KAFKA_OVERFLOW=drop, jobs continue and Kafka misses their events', async () => {
  const { consumer, take, untilStates } = await openWithFullQueue({}, { KAFKA_OVERFLOW: 'drop' });
  await untilStates({ stored: JOBS });
  await eventually(async () => expect(await consumer.metrics()).toContain(`consumer_attempts_missed_total ${JOBS}`));
  expect(await take('kafka_events')).toEqual([]);
});
