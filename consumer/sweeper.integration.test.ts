import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { settle } from '../db/endput/settle.ts';
import { createEndputPool } from '../db/endput/pool.ts';
import type { AttemptRecord } from '../messages/attempt-record.ts';
import config from '../ingestion.config.ts';
import { lanesOf } from '../messages/lanes.ts';
import { openConnection } from '../rabbitmq/connection.ts';
import { declareTopology } from '../rabbitmq/declare.ts';
import { chooseRetryTransport } from '../rabbitmq/tickets.ts';
import { consumerTopology } from '../rabbitmq/topology.ts';
import { createEndput } from '../test/harness/databases.ts';
import { orderMessage } from '../test/harness/deliveries.ts';
import { eventually } from '../test/harness/eventually.ts';
import { TRUST } from '../test/harness/fake-broker.ts';
import { waiting } from '../test/harness/settlements.ts';
import { createVhost, drain, installedBroker, withChannel } from '../test/harness/vhosts.ts';
import { createConsumerMetrics } from './metrics.ts';
import { runSweeper } from './sweeper.ts';

const logger = pino({ level: 'silent' });

async function openBroker() {
  const vhost = await createVhost(installedBroker());
  const connection = await openConnection(vhost.url, { heartbeat: 10, name: 'test' });
  onTestFinished(async () => {
    await connection.close();
    await vhost.delete();
  });
  const topology = consumerTopology(connection.major, { ttlDelays: [], delayedExchange: false }, [
    ...lanesOf(config.kinds).all.keys(),
  ]);
  await declareTopology(connection, topology, logger);
  return { vhost, connection };
}

test('overdue messages get new tickets after their last attempt is recorded, unless a backlog explains the delay', async () => {
  const database = await createEndput();
  const pool = createEndputPool(database.url, { name: 'test', logger });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  const message = orderMessage();
  const { message_id: id } = message;
  await settle(pool, [waiting({ messageId: id, body: Buffer.from(JSON.stringify(message)) }), waiting()]);
  await pool.query(
    `update messages set changed_at = now() - interval '2 hours', due_at = now() - interval '1 hour' where message_id = $1`,
    [id],
  );

  const stop = new AbortController();
  const did: unknown[] = [];
  const { vhost, connection } = await openBroker();
  const lanes = lanesOf(config.kinds);
  const backlog = Array.from({ length: 100 }, () => 'x');
  await withChannel(vhost.url, async (channel) => {
    for (const body of backlog) channel.sendToQueue('primary_queue', Buffer.from(body));
    await channel.waitForConfirms();
  });
  const sweeping = runSweeper({
    ...{ pool, publishing: connection, kinds: config.kinds, lanes, interval: 1, overdue: 30_000, ttl: 60_000, logger },
    ...{ metrics: createConsumerMetrics(), maxAttemptsOf: () => 5, stop: stop.signal, trust: TRUST },
    transport: chooseRetryTransport('ttl', [1_000], { offersDelayedExchange: false, version: '' }),
    record: (records) => Promise.resolve(void did.push(...records)),
    publish: (tickets) =>
      Promise.resolve(void did.push(...tickets.map(({ exchange, body }) => [exchange, body.toString()]))),
  });
  await sleep(100);
  expect(did).toEqual([]);
  await drain(vhost.url, 'primary_queue');
  await eventually(() => expect(did).toHaveLength(2));
  await sleep(50);
  stop.abort();
  await sweeping;

  const [record, ...tickets] = did as [AttemptRecord, ...unknown[]];
  expect(record).toMatchObject({
    message_id: id,
    outcome: 'retrying',
    processing: { processing_attempts: 1 },
    order: message.order,
  });
  // It was due an hour after it failed.
  const waited = Date.parse(record.next_attempt_at ?? '') - Date.parse(record.processed_at);
  expect(Math.abs(waited - 3_600_000)).toBeLessThan(60_000);
  expect(tickets).toEqual([['orders', JSON.stringify([{ id, cycle: 0, attempt: 1 }])]]);
});
