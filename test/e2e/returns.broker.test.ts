import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../local/services/ports.ts';
import { userOf } from '../../rabbitmq/connection.ts';
import { readMetrics } from '../faults/consumer-says.ts';
import { orderMessage } from '../harness/deliveries.ts';
import { eventually } from '../harness/eventually.ts';
import { createSharedSystem } from '../harness/system.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { eachBroker, messagesIn, withChannel } from '../harness/vhosts.ts';

let system: Awaited<ReturnType<typeof createSharedSystem>>;
const untilReady = (count: number) =>
  eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'primary_queue')).toBe(count));

/** Publishes an order with a version, and one whose version must not count because it names no user. */
const publishTwo = () =>
  withChannel(system.urls.rabbitmq, async (channel) => {
    const user = userOf(system.urls.rabbitmq);
    for (const [product, properties] of Object.entries({ trusted: { userId: user }, untrusted: {} })) {
      const body = Buffer.from(JSON.stringify(orderMessage({ order: { product } })));
      channel.sendToQueue('primary_queue', body, { persistent: true, headers: { version: 2 ** 50 }, ...properties });
    }
    await channel.waitForConfirms();
  });

async function expectStoredWithoutQuarantine(consumer: { url: string }): Promise<void> {
  const stored = 'select product, version::float8, attempt from orders join messages using (message_id) order by 1';
  await eventually(async () =>
    expect(await system.endput(stored)).toEqual([
      { product: 'trusted', version: 2 ** 50, attempt: 1 },
      { product: 'untrusted', version: null, attempt: 1 },
    ]),
  );
  expect((await readMetrics(consumer))('consumer_quarantined_total')).toBe(0);
}

// Delivery counts differ between versions of the broker.
for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, messages do not become suspect`, () => {
    beforeEach(async () => {
      if (!broker) throw new Error('skipped above');
      system = await createSharedSystem({ broker });
    });
    afterEach(() => system.stop());

    test('if two consumers return them at a shutdown', async () => {
      await (await system.embedConsumer()).stop();
      await system.endput('update lanes set paused_at = now()');
      await publishTwo();
      for (let restarts = 0; restarts < 2; restarts += 1) {
        await untilReady(2);
        const consumer = await system.embedConsumer();
        await untilReady(0);
        await consumer.stop();
      }
      await system.endput('update lanes set paused_at = null');
      await expectStoredWithoutQuarantine(await system.embedConsumer());
    });

    test('if they are returned for the second time during an outage of the destination database', async () => {
      await (await system.embedConsumer()).stop();
      await publishTwo();
      const port = Number(new URL(system.urls.endput).port);
      const proxy = await startTcpProxy(port);
      onTestFinished(() => proxy.close());
      // This channel stands for another consumer, which gives up first.
      const consumer = await withChannel(system.urls.rabbitmq, async (channel) => {
        await channel.consume('primary_queue', () => undefined);
        await untilReady(0);
        const url = through(proxy, system.urls.endput);
        const started = await system.embedConsumer({ DESTINATION_DATABASE_URL: url, OUTAGE_HOLD: '1s' });
        proxy.redirect(await freePort());
        proxy.reset();
        return started;
      });
      await eventually(() => expect(consumer.logLines().join()).toContain('ENDPUT_OUTAGE'));
      proxy.redirect(port);
      await expectStoredWithoutQuarantine(consumer);
    });
  });
}
