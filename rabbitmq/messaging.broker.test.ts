import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumeMessage } from 'amqplib';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { eventually } from '../test/harness/eventually.ts';
import { recordingLogger } from '../test/harness/recording-logger.ts';
import {
  createVhost,
  drain,
  eachBroker,
  eachTransport,
  messagesIn,
  publishByHand,
  withChannel,
} from '../test/harness/vhosts.ts';
import { onChannel, openConnection, type BrokerConnection, userOf } from './connection.ts';
import { adviseOnTimeout } from './consumer-timeout.ts';
import { declareTopology, offersDelayedExchange } from './declare.ts';
import { managementOf } from './management.ts';
import { createSubscription } from './subscription.ts';
import { createPublisher } from './publisher.ts';
import { deadLetter } from './publications.ts';
import type { KeptMessage } from '../messages/message.ts';
import { chooseRetryTransport, ticketsFor } from './tickets.ts';
import {
  consumerTopology,
  DEAD_LETTER_QUEUE,
  ORDER_ROUTING_KEY,
  ORDERS_EXCHANGE,
  PRIMARY_QUEUE,
  sourceTopology,
  TIMEOUT_ARGUMENT,
} from './topology.ts';

const DELAY = 300;
const order = (messageId: string) => ({
  exchange: ORDERS_EXCHANGE,
  routingKey: ORDER_ROUTING_KEY,
  mandatory: true,
  messageId,
  type: 'order',
  headers: {},
  body: Buffer.from('{"a": "body"}'),
});
const orders = (count: number) => Array.from({ length: count }, (_, n) => order(`id-${n}`));

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    let vhost: Awaited<ReturnType<typeof createVhost>>;
    let connection: BrokerConnection;
    let hasDelayedExchange: boolean;
    const { logger, warnings } = recordingLogger();

    const declare = () =>
      declareTopology(
        connection,
        consumerTopology(connection, { ttlDelays: [DELAY], delayedExchange: hasDelayedExchange }),
        logger,
      );

    /** Opens a subscription with a prefetch limit of 100, after publishing `count` orders to its queue. */
    async function openFilledSubscription(count: number, options?: Parameters<typeof createSubscription>[3]) {
      await declare();
      await (await createPublisher(connection)).publishAll(orders(count), 180_000);
      return createSubscription(connection, PRIMARY_QUEUE, 100, options);
    }

    beforeEach(async () => {
      if (!broker) throw new Error('skipped above');
      vhost = await createVhost(broker);
      hasDelayedExchange = await offersDelayedExchange({ url: vhost.url, heartbeat: 10, prefix: '' });
      connection = await openConnection(vhost.url, { heartbeat: 10, prefix: '', name: 'test' });
    });
    afterEach(async () => {
      await connection.close();
      await vhost.delete();
    });

    test('a request that loses its connection says why', async () => {
      const { stream } = connection.model.connection as unknown as { stream: Duplex };
      const asking = onChannel(connection, (channel) => {
        const reply = channel.checkExchange('amq.fanout');
        stream.destroy(new Error('the cable was cut'));
        return reply;
      });
      await expect(asking).rejects.toMatchObject({
        code: 'BROKER_UNAVAILABLE',
        message: expect.stringContaining('the cable was cut') as string,
      });
    });

    test('the topology can be declared again without warnings', async () => {
      await declare();
      await declare();
      expect(warnings()).toEqual([]);
      expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(0);
    });

    test('more deliveries are fetched while few of their messages are in progress, and none is delivered twice', async () => {
      // Each delivery names 50 messages, of which one stays in progress.
      const subscription = await openFilledSubscription(90, { weigh: () => 50 });
      const taken: ConsumeMessage[] = [];
      while (taken.length < 90) taken.push(...(await subscription.next(100, 0, () => taken.length)));
      expect(new Set(taken.map(({ properties }) => String(properties.messageId))).size).toBe(90);
      subscription.acknowledge(taken);
      await subscription.close();
      expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(0);
    });

    test('a queue that exists with other arguments is used as it is, with a warning that says how to replace it', async () => {
      await withChannel(vhost.url, (channel) => channel.assertQueue(PRIMARY_QUEUE.unprefixed, { durable: true }));
      await declare();
      expect(warnings().join('\n')).toMatch(/queue primary_queue exists with other arguments.*To replace it/);
      const publisher = await createPublisher(connection);
      await publisher.publishAll([order('a')], 180_000);
      expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(1);
    });

    test('a queue of release 0.1.0 is used without a warning, unless handlers may outlast its timeout', async () => {
      const [queue] = sourceTopology(connection).queues;
      if (!queue) throw new Error('there is no queue');
      const { [TIMEOUT_ARGUMENT]: timeout, ...released } = queue.arguments;
      const management = managementOf(vhost.url, broker?.managementUrl ?? '');
      const adviceFor = (minutes: number) => adviseOnTimeout(management, queue.name, minutes * 60_000);
      await withChannel(vhost.url, (channel) => channel.assertQueue(queue.name, { arguments: released }));
      const before = warnings().length;
      await declare();
      expect(warnings()).toHaveLength(before);
      expect(await adviceFor(30)).toBeUndefined();
      expect(await adviceFor(31)).toMatch(/unacknowledged for 31 minutes.* rabbitmq.conf sets at least 1860000/);

      await withChannel(vhost.url, (channel) => channel.deleteQueue(queue.name));
      await declare();
      await eventually(async () => expect((await adviceFor(31)) === undefined).toBe(timeout !== undefined));
    });

    test('a message that is returned to the queue thirty times is not lost', async () => {
      await declare();
      await publishByHand(vhost.url, PRIMARY_QUEUE.unprefixed, 'often', { persistent: true });
      for (let times = 0; times < 30; times += 1) {
        const other = await openConnection(vhost.url, { heartbeat: 10, prefix: '', name: 'returns messages' });
        const subscription = await createSubscription(other, PRIMARY_QUEUE, 10);
        expect(await subscription.next(1, 0)).toHaveLength(1);
        await subscription.close();
        await other.close();
      }
      await eventually(async () => expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(1));
    });

    test('publishing resolves when all messages are confirmed, and fails for an unroutable message', async () => {
      await declare();
      const publisher = await createPublisher(connection);
      await publisher.publishAll(orders(500), 180_000);
      expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(500);
      const lost = { ...order('lost'), routingKey: 'nowhere' };
      await expect(publisher.publishAll([order('good'), lost], 180_000)).rejects.toThrow(
        'no queue is bound to exchange orders with routing key "nowhere"',
      );
      await publisher.publishAll([order('after it')], 180_000);
      const ids = (await drain(vhost.url, PRIMARY_QUEUE.unprefixed)).map(
        ({ properties }) => properties.messageId as string,
      );
      expect(ids.slice(-2)).toEqual(['good', 'after it']);
    });

    test('of concurrent calls, only those with an unroutable message fail', async () => {
      await declare();
      const publisher = await createPublisher(connection);
      // Attempt records have no message ID.
      const lost = { exchange: 'orders', routingKey: 'nowhere', body: Buffer.from('[]'), headers: {}, mandatory: true };
      const outcomes = await Promise.allSettled(
        [[lost], [lost], [order('good')], [lost]].map((some) => publisher.publishAll(some, 180_000)),
      );
      expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled', 'rejected']);
    });

    test('messages published after the shutdown deadline are still confirmed', async () => {
      await declare();
      const publisher = await createPublisher(connection);
      await publisher.publishAll([order('last')], 60_000, AbortSignal.abort());
      expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(1);
    });

    test('publishing fails instead of hanging when its connection closes', async () => {
      await declare();
      const publisher = await createPublisher(connection);
      const publishing = publisher.publishAll(orders(2_000), 60_000);
      const failure = expect(publishing).rejects.toMatchObject({ code: 'BROKER_UNAVAILABLE' });
      await connection.close();
      await failure;
      await expect(publisher.publishAll([order('x')], 60_000)).rejects.toMatchObject({ code: 'BROKER_UNAVAILABLE' });
      await publisher.close();
    });

    test('a subscription returns deliveries in small batches, and fails when its queue is deleted', async () => {
      const subscription = await openFilledSubscription(7);
      const first = await subscription.next(5, 180_000);
      expect(first).toHaveLength(5);
      const rest: ConsumeMessage[] = [];
      while (rest.length < 2) rest.push(...(await subscription.next(5, 20)));
      expect(rest).toHaveLength(2);
      const next = expect(subscription.next(5, 20)).rejects.toMatchObject({ code: 'BROKER_UNAVAILABLE' });
      await withChannel(vhost.url, (channel) => channel.deleteQueue(PRIMARY_QUEUE.unprefixed));
      await next;
      await subscription.close();
    });

    test('deliveries can be acknowledged in any order, and the others return to the queue', async () => {
      const subscription = await openFilledSubscription(9);
      const deliveries = await subscription.next(9, 180_000);
      const acknowledge = (...places: number[]) =>
        subscription.acknowledge(deliveries.filter((_, place) => places.includes(place)));
      acknowledge(3, 5);
      acknowledge(0, 1, 6);
      acknowledge(2);
      await subscription.close();
      await eventually(async () => expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(3));
      const ids = (await drain(vhost.url, PRIMARY_QUEUE.unprefixed)).map(
        ({ properties }) => properties.messageId as string,
      );
      expect(ids.sort()).toEqual(['id-4', 'id-7', 'id-8']);
    });

    test('at most about 32 MiB are unacknowledged, and further messages arrive as these are acknowledged', async () => {
      await declare();
      const megabyte = Buffer.alloc(1024 * 1024);
      await withChannel(vhost.url, async (channel) => {
        for (let n = 0; n < 35; n += 1) channel.sendToQueue(PRIMARY_QUEUE.unprefixed, megabyte);
        await channel.waitForConfirms();
      });
      const subscription = await createSubscription(connection, PRIMARY_QUEUE, 100);
      const taken: ConsumeMessage[] = [];
      // The 33rd message exceeds 32 MiB.
      while (taken.length < 33) taken.push(...(await subscription.next(100, 0)));
      expect(taken).toHaveLength(33);
      const next = subscription.next(100, 0);
      expect(await Promise.race([next, sleep(100, 'nothing')])).toBe('nothing');
      subscription.acknowledge(taken);
      taken.push(...(await next));
      while (taken.length < 35) taken.push(...(await subscription.next(100, 0)));
      await subscription.close();
      await eventually(async () => expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(2));
    });

    test('few deliveries are unacknowledged if each names many messages', async () => {
      // Each counts as 50 of the 100 messages that may be unacknowledged.
      const subscription = await openFilledSubscription(60, { weigh: () => 50 });
      const taken: ConsumeMessage[] = [];
      while (taken.length < 60) {
        const some = await subscription.next(100, 0);
        expect(some.length).toBeLessThanOrEqual(2);
        taken.push(...some);
        subscription.acknowledge(some);
      }
      expect(new Set(taken.map(({ properties }) => properties.messageId as string)).size).toBe(60);
      await subscription.close();
      expect(await messagesIn(vhost.url, PRIMARY_QUEUE.unprefixed)).toBe(0);
    });

    for (const { name, skipped } of eachTransport(broker)) {
      test.skipIf(skipped !== '')(`transport ${name} delivers a ticket after its delay${skipped}`, async () => {
        await declare();
        const transport = chooseRetryTransport(name, [DELAY], {
          offersDelayedExchange: hasDelayedExchange,
          version: '',
        });
        const publisher = await createPublisher(connection);
        const subscription = await createSubscription(connection, PRIMARY_QUEUE, 10);
        const named = { id: '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55', cycle: 1, attempt: 2 };
        const userId = userOf(vhost.url);
        const sentAt = performance.now();
        await publisher.publishAll(
          ticketsFor([{ ...named, lane: 'primary', dueIn: DELAY }], transport, userId),
          180_000,
        );
        const [delivery] = await subscription.next(1, 0);
        // The broker uses its own clock, and may round down by a few milliseconds.
        expect(performance.now() - sentAt).toBeGreaterThan(DELAY - 20);
        expect(JSON.parse(delivery?.content.toString() ?? '')).toEqual([named]);
        expect(delivery?.properties).toMatchObject({ type: 'ticket', userId, headers: { members: 1 } });
        expect(delivery?.fields.redelivered).toBe(false);
        expect(delivery?.properties.headers).not.toHaveProperty('x-delivery-count');
        await subscription.close();
      });
    }

    test('copies in dlq_queue expire without a consumer, and the longest retention is accepted', async () => {
      await declare();
      const publisher = await createPublisher(connection);
      const copy = (messageId: string, expiration: number) =>
        deadLetter(
          { messageId, kind: 'mail', source: 'app', cycle: 0, attempt: 1, body: () => Buffer.from('x') } as KeptMessage,
          expiration,
        );
      await publisher.publishAll([copy('expired', 100), copy('kept', 3_650 * 86_400_000)], 180_000);
      await eventually(async () => expect(await messagesIn(vhost.url, DEAD_LETTER_QUEUE.unprefixed)).toBe(1));
      const left = await drain(vhost.url, DEAD_LETTER_QUEUE.unprefixed);
      expect(left).toMatchObject([{ properties: { messageId: 'kept' } }]);
    });

    test('a dead letter reaches dlq_queue with its original body and its reason, however long its texts are', async () => {
      await declare();
      const publisher = await createPublisher(connection);
      const long = '🫖'.repeat(2_000);
      const letter = {
        ...{ messageId: 'dead', cycle: 1, attempt: 5, state: 'dead', reason: 'attempts_exhausted' },
        ...{ kind: long, source: long, error: { kind: 'transient', message: long }, body: () => Buffer.from('x') },
      } as KeptMessage;
      await publisher.publishAll([deadLetter(letter)], 180_000);
      const [dead] = await drain(vhost.url, DEAD_LETTER_QUEUE.unprefixed);
      expect(dead?.content.toString()).toBe('x');
      expect(dead?.properties).toMatchObject({
        messageId: 'dead',
        headers: {
          attempt: 5,
          cycle: 1,
          'dead-letter-reason': 'attempts_exhausted',
          'dead-letter-error': '🫖'.repeat(100),
        },
      });
    });
  });
}
