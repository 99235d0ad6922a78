import { randomUUID } from 'node:crypto';
import { Consumer, stringDeserializers } from '@platformatic/kafka';
import { describe, expect, inject, onTestFinished, test } from 'vitest';
import type { eventOf } from '../../kafka-relay/relay.ts';
import { attemptKey, type AttemptRecord } from '../../messages/attempt-record.ts';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { startRelay } from '../harness/processes.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { createVhost, installedBroker, messagesIn, withChannel } from '../harness/vhosts.ts';

type Event = ReturnType<typeof eventOf>;
const { kafkaUrl } = inject('services');
const title = kafkaUrl === undefined ? 'events on Kafka (SKIPPED: KAFKA_URL names no broker)' : 'events on Kafka';
const broker = (kafkaUrl ?? '').replace('kafka://', '');

/** Collects all new events of the topic. Duplicates have the same ID. */
async function listen() {
  const consumer = new Consumer({
    groupId: randomUUID(),
    clientId: 'test',
    bootstrapBrokers: [broker],
    deserializers: stringDeserializers,
  });
  const stream = await consumer.consume({ topics: ['orders.events'], mode: 'latest', autocommit: false });
  const events: Event[] = [];
  stream.on('data', ({ key, value, headers }) => {
    const event = JSON.parse(value) as Event;
    expect([key, headers.get('content-type')]).toEqual([event.subject, 'application/cloudevents+json; charset=UTF-8']);
    events.push(event);
  });
  onTestFinished(() => consumer.close(true));
  // Events that are published before the stream has found the end of the topic would be missed.
  await eventually(() => expect(stream.offsetsToFetch.size).toBeGreaterThan(0));
  return events;
}

/** Starts a proxy to Kafka. Clients connect to the address that the broker advertises, so the proxy replaces it with its own. */
async function startKafkaProxy() {
  const [host = '', port = ''] = broker.split(':');
  const addressAt = (number: number) => {
    const address = Buffer.alloc(host.length + 4);
    address.write(host);
    address.writeInt32BE(number, host.length);
    return address;
  };
  const advertised = addressAt(Number(port));
  const proxy = await startTcpProxy(Number(port), (chunk) => {
    for (let at = chunk.indexOf(advertised); at >= 0; at = chunk.indexOf(advertised, at + 1))
      addressAt(proxy.port).copy(chunk, at);
    return chunk;
  });
  onTestFinished(() => proxy.close());
  return proxy;
}

describe.skipIf(kafkaUrl === undefined)(title, () => {
  test('include every attempt, in order for each message, despite an outage of Kafka and killed relays', async () => {
    const system = await createSharedSystem({ sources: 2 });
    onTestFinished(() => system.stop());
    const proxy = await startKafkaProxy();
    const throughProxy = `kafka://127.0.0.1:${proxy.port}`;
    const first = await system.startRelay(throughProxy);
    const events = await listen();
    const [source] = await Promise.all([system.embedSource(0), system.embedSource(1), system.startConsumer()]);
    const order = async () => {
      await call(source, 'POST', '/v0/insert-data', { positive_inserts: 140, negative_inserts: 60 });
      await call(source, 'POST', '/v0/process/run');
    };

    // An outage of Kafka must not affect the other processes.
    proxy.cut();
    proxy.reset();
    await order();
    await system.untilBalanced();
    await eventually(async () => expect((await fetch(`${first.url}/health/ready`)).status).toBe(503));
    await eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'kafka_events')).toBeGreaterThan(0));

    const second = await system.startRelay(throughProxy, false);
    proxy.restore();
    await eventually(() => expect(events.length).toBeGreaterThan(0));
    await first.kill();
    const before = events.length;
    await order();
    await eventually(() => expect(events.length).toBeGreaterThan(before));
    await second.kill();
    await system.startRelay(throughProxy);
    await system.untilBalanced();

    const records = await eventually(async () => {
      expect(await system.wrongAttempts()).toEqual([]);
      expect(await system.recordedMessages()).toBe(400);
      const rows = await queryOnce<{ document: AttemptRecord }>(
        system.urls.attemptLog,
        'select document from ingestion_log.attempts',
      );
      return new Map(rows.map(({ document }) => [attemptKey(document), document]));
    });
    const published = await eventually(() => {
      const found = new Map<string, AttemptRecord>();
      for (const { id, data } of events) if (records.has(id) && !found.has(id)) found.set(id, data);
      expect(found.size).toBe(records.size);
      return found;
    });
    expect(published).toEqual(records);
    const last = new Map<string, number>();
    for (const [id, { message_id, processing }] of published) {
      expect(processing.processing_attempts, id).toBe((last.get(message_id) ?? 0) + 1);
      last.set(message_id, processing.processing_attempts);
    }
  });

  /** Publishes an attempt record like a consumer. */
  const tell = async (url: string, order: object = {}) => {
    const record: AttemptRecord = {
      message_id: randomUUID(),
      cycle: 0,
      processing: { processing_attempts: 1, processing_info: 'SUCCESS at the 1 attempt.' },
      order,
      processed_at: new Date().toISOString(),
      outcome: 'succeeded',
      consumer: 'test:1',
    };
    await publish(url, JSON.stringify([record]));
    return attemptKey(record);
  };
  const publish = (url: string, body: string) =>
    withChannel(url, async (channel) => {
      channel.publish('attempts', 'succeeded', Buffer.from(body));
      await channel.waitForConfirms();
    });
  const openVhost = async () => {
    const vhost = await createVhost(installedBroker());
    onTestFinished(async () => {
      await vhost.delete();
    });
    return vhost;
  };
  const relayOn = async (rabbitmqUrl: string) => {
    const relay = await startRelay({ RABBITMQ_URL: rabbitmqUrl, KAFKA_URL: kafkaUrl ?? '' });
    onTestFinished(() => relay.kill());
    return relay;
  };

  test('are published again if a relay is killed between the confirm from Kafka and the acknowledgement', async () => {
    const { url } = await openVhost();
    const network = await startTcpProxy(Number(new URL(url).port));
    onTestFinished(() => network.close());
    const killed = await relayOn(through(network, url));
    const events = await listen();
    // Deliveries still arrive, but acknowledgements are lost.
    network.delay((direction) => (direction === 'up' ? 60_000 : 0));
    const id = await tell(url);
    const times = () => events.filter((event) => event.id === id).length;
    await eventually(() => expect(times()).toBeGreaterThan(0));
    await killed.kill();
    const before = times();
    await relayOn(url);
    await eventually(() => expect(times()).toBeGreaterThan(before));
  });

  test('continue after messages that cannot become events', async () => {
    const { url } = await openVhost();
    const relay = await relayOn(url);
    const events = await listen();
    await publish(url, 'no JSON');
    await publish(url, '[{"message_id": 1}]');
    const tooLarge = await tell(url, { product: 'x'.repeat(1_100_000) });
    const id = await tell(url);
    await eventually(() => expect(events.map((event) => event.id)).toContain(id));
    expect(events.map((event) => event.id)).not.toContain(tooLarge);
    await eventually(() => expect(relay.logLines().filter((line) => line.includes('dropped a'))).toHaveLength(3));
  });
});
