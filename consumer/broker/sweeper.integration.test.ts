import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { registerLanes, reportBacklogs } from '../../db/destination/lanes.ts';
import { settle } from '../../db/destination/messages/settle.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import config from '../../ingestion.config.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { declareTopology } from '../../rabbitmq/declare.ts';
import { consumerTopology, ORDERS_EXCHANGE } from '../../rabbitmq/topology.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { orderMessage } from '../../test/harness/deliveries.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { outletOn } from '../../test/harness/fake-broker.ts';
import { waiting } from '../../test/harness/settlements.ts';
import { runTask } from '../../test/harness/tasks.ts';
import { createVhost, drain, installedBroker, withChannel } from '../../test/harness/vhosts.ts';
import { createConsumerMetrics } from '../observers/metrics.ts';
import { sweeperTask } from './sweeper.ts';

const logger = pino({ level: 'silent' });

async function openBroker() {
  const vhost = await createVhost(installedBroker());
  const connection = await openConnection(vhost.url, { heartbeat: 10, prefix: '', name: 'test' });
  onTestFinished(async () => {
    await connection.close();
    await vhost.delete();
  });
  const topology = consumerTopology(connection, { ttlDelays: [], delayedExchange: false }, [
    ...lanesOf(config.kinds).all.keys(),
  ]);
  await declareTopology(connection, topology, logger);
  return { vhost, connection };
}

/** Stores a message that was due an hour ago, and one that is not due yet. `did` collects the records and tickets of the sweeper. */
async function setUp(kind = 'order') {
  const database = await createEndput();
  const pool = createDestinationPool(database.url, { name: 'test', logger });
  onTestFinished(async () => {
    await pool.end();
    await database.drop();
  });
  const message = orderMessage();
  const { message_id: id } = message;
  await settle(pool, [waiting({ messageId: id, body: Buffer.from(JSON.stringify(message)) }), waiting()]);
  await pool.query(
    `update messages set kind = $2, changed_at = now() - interval '2 hours', due_at = now() - interval '1 hour' where message_id = $1`,
    [id, kind],
  );
  const { vhost, connection } = await openBroker();
  const did: unknown[] = [];

  const sweep = (overdueInBacklog = 7_200_000) =>
    runTask(
      sweeperTask({
        ...{ pool, publishing: connection, kinds: config.kinds, lanes: lanesOf(config.kinds), logger },
        ...{ interval: 1, overdue: 30_000, overdueInBacklog, ttl: 60_000 },
        ...{ metrics: createConsumerMetrics(), maxAttemptsOf: () => 5 },
        ...outletOn(
          (tickets) =>
            Promise.resolve(void did.push(...tickets.map(({ exchange, body }) => [exchange, body.toString()]))),
          config.kinds,
        ),
        record: (records) => Promise.resolve(void did.push(...records)),
      }),
    );
  return { pool, vhost, message, did, sweep };
}

test('overdue messages get new tickets after their last attempt is recorded, unless a backlog explains the delay', async () => {
  const { vhost, message, did, sweep } = await setUp();
  const { message_id: id } = message;
  await withChannel(vhost.url, async (channel) => {
    for (let n = 0; n < 100; n += 1) channel.sendToQueue('primary_queue', Buffer.from('x'));
    await channel.waitForConfirms();
  });
  await sweep();
  expect(did).toEqual([]);
  await drain(vhost.url, 'primary_queue');
  await sweep();
  expect(did).toHaveLength(2);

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
  expect(tickets).toEqual([[ORDERS_EXCHANGE, JSON.stringify([{ id, cycle: 0, attempt: 1 }])]]);
});

test.each([
  ['its backlog has ended', '31 s', 7_200_000],
  ['no consumer can still have it', '0 s', 1_800_000],
])('a message that may be waiting in a consumer gets no ticket until %s', async (_, age, overdueInBacklog) => {
  const { pool, did, sweep } = await setUp();
  await registerLanes(pool, [{ name: 'primary', kinds: ['order'] }]);
  await reportBacklogs(pool, ['primary']);
  await sweep();
  expect(did).toEqual([]);
  await pool.query('update ingestion.lanes set backlog_at = now() - $1::interval', [age]);
  await sweep(overdueInBacklog);
  expect(did).toHaveLength(2);
});

test('a message in the lane of a kind that only other consumers know gets no ticket', async () => {
  const { pool, did, sweep } = await setUp('newer');
  await registerLanes(pool, [{ name: 'newer', kinds: ['newer'] }]);
  await sweep();
  expect(did).toEqual([]);
  await pool.query('delete from ingestion.lanes');
  await sweep();
  expect(did).toHaveLength(2);
});

test('a message gets no ticket while a worker of the quarantine may hold it', async () => {
  const { vhost, did, sweep } = await setUp();
  await withChannel(vhost.url, async (channel) => {
    await channel.consume('quarantine', () => undefined);
    await eventually(async () => expect(await channel.checkQueue('quarantine')).toMatchObject({ consumerCount: 1 }));
    await sweep();
  });
  expect(did).toEqual([]);
});
