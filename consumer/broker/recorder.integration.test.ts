import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { type AttemptLog, AttemptLogUnavailableError } from '../../db/attempt-log/attempt-log.ts';
import { attemptKey, type AttemptRecord } from '../../messages/attempt-record.ts';
import { recordOf } from '../../messages/record.ts';
import type { KeptMessage } from '../../messages/message.ts';
import { BrokerUnavailableError, openConnection } from '../../rabbitmq/connection.ts';
import { brokerOf, declareTopology } from '../../rabbitmq/declare.ts';
import { createPublisher, type Publication } from '../../rabbitmq/publisher.ts';
import { ATTEMPT_LOG_QUEUE, ATTEMPTS_EXCHANGE, consumerTopology, type Name } from '../../rabbitmq/topology.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createVhost, installedBroker, messagesIn, publishByHand, withChannel } from '../../test/harness/vhosts.ts';
import { createAnnouncer } from './announcer.ts';
import { createKafkaQueue } from './kafka-queue.ts';
import { createConsumerMetrics } from '../observers/metrics.ts';
import { createRecorder } from './recorder.ts';
import { written } from '../../rabbitmq/attempt-records.ts';

const logger = pino({ level: 'silent' });

/** An attempt log that can be made unavailable, or hang until it is available again. */
function fakeLog() {
  const kept = new Map<string, AttemptRecord>();
  let state: 'there' | 'away' | 'hanging' = 'there';
  const hanging: (() => void)[] = [];
  const answer = async () => {
    if (state === 'away') throw new AttemptLogUnavailableError('away');
    if (state === 'hanging') await new Promise<void>((resolve) => hanging.push(resolve));
  };
  const log: AttemptLog = {
    check: () => Promise.resolve(),
    prepare: answer,
    write: async (records) => {
      await answer();
      for (const record of records) if (!kept.has(attemptKey(record))) kept.set(attemptKey(record), record);
      return [];
    },
    rewrite: () => Promise.resolve(),
    attemptsOf: () => Promise.resolve([]),
    close: () => Promise.resolve(),
  };
  const become = (next: typeof state) => {
    state = next;
    if (next === 'there') for (const goOn of hanging.splice(0)) goOn();
  };
  return { log, kept, become };
}

const someRecord = () =>
  recordOf({ messageId: randomUUID(), cycle: 0, attempt: 1, state: 'stored', settledAt: new Date() } as KeptMessage, 5);

/** A recorder and an announcer on their own virtual host. Queued records are not written before `run` is called. */
async function openRecorder() {
  const { managementUrl, ...broker } = installedBroker();
  const vhost = await createVhost({ ...broker, managementUrl });
  const connection = await openConnection(vhost.url, { heartbeat: 10, prefix: '', name: 'test' });
  const { log, kept, become } = fakeLog();
  const metrics = createConsumerMetrics();
  const recorder = createRecorder({
    ...{ attemptLog: log, ttl: 3_600_000, logger, metrics },
    rabbitmq: brokerOf({
      RABBITMQ_URL: vhost.url,
      RABBITMQ_HEARTBEAT: 10,
      RABBITMQ_MANAGEMENT_URL: managementUrl,
      RABBITMQ_PREFIX: '',
      QUEUE_MEMBERS: 1,
    }),
  });
  const configuration = { kafkaOverflow: 'wait', rabbitmq: connection } as const;
  const kafka = createKafkaQueue({ configuration, logger, onKafkaFull: () => undefined });
  const listeners = [createAnnouncer({ ttl: 3_600_000, logger, metrics }, kafka), recorder.listener];
  await declareTopology(connection, consumerTopology(connection, { ttlDelays: [], delayedExchange: false }), logger);
  const publisher = await createPublisher(connection);
  const stop = new AbortController();
  let running: Promise<void> | undefined;
  onTestFinished(async () => {
    stop.abort();
    await running;
    await connection.close();
    await vhost.delete();
  });

  const recorded: string[] = [];
  let queued = 0;
  let answer: (confirm: () => Promise<void>, exchange?: Name) => Promise<void> = (confirm) => confirm();
  const publish = (publications: Publication[]) => {
    queued += publications.filter(({ routingKey }) => routingKey === ATTEMPT_LOG_QUEUE).length;
    return answer(() => publisher.publishAll(publications, 10_000), publications[0]?.exchange);
  };
  return {
    url: vhost.url,
    kept,
    become,
    recorded,
    missed: async () => (await metrics.missed.get()).values[0]?.value,
    /** Replaces the broker's response to published messages. */
    answers: (change: typeof answer) => (answer = change),
    /** Records an attempt. Resolves with true if the record went to the queue. */
    record: async () => {
      const record = someRecord();
      recorded.push(attemptKey(record));
      const before = queued;
      await Promise.all(listeners.map((listen) => listen(written([record]), publish, stop.signal)));
      return queued > before;
    },
    run: () => (running = recorder.run(stop.signal)),
  };
}

test('records go directly to the log, wait in the queue while it is unavailable, and none is lost', async () => {
  const { kept, become, recorded, record, run } = await openRecorder();
  const expectAllKept = () => eventually(() => expect([...kept.keys()].sort()).toEqual(recorded.toSorted()));
  // The log has not been prepared yet.
  expect(await record()).toBe(true);
  void run();
  await expectAllKept();
  for (const state of ['away', 'hanging'] as const) {
    expect(await record()).toBe(false);
    become(state);
    expect([await record(), await record()]).toEqual([true, true]);
    become('there');
    await expectAllKept();
  }
});

test('anything else in the queue is dropped and delays nothing', async () => {
  const { url, kept, run } = await openRecorder();
  const record = someRecord();
  for (const body of ['nonsense', '{}', '[{}]', [record]]) await publishByHand(url, ATTEMPT_LOG_QUEUE.unprefixed, body);
  void run();
  await eventually(() => expect([...kept.values()]).toEqual([record]));
  await eventually(async () => expect(await messagesIn(url, ATTEMPT_LOG_QUEUE.unprefixed)).toBe(0));
});

/** Binds a queue with room for `room` messages to every outcome. */
const listen = (url: string, queue: string, room: number) =>
  withChannel(url, async (channel) => {
    await channel.assertQueue(queue, { arguments: { 'x-max-length': room, 'x-overflow': 'reject-publish' } });
    await channel.bindQueue(queue, ATTEMPTS_EXCHANGE.unprefixed, '#');
  });

test('a listener whose queue is full misses attempts, which are counted, while another one receives all', async () => {
  const { url, recorded, record, missed } = await openRecorder();
  await listen(url, 'small', 1);
  await listen(url, 'large', 100);
  for (let times = 0; times < 5; times += 1) await record();
  expect(recorded).toHaveLength(5);
  expect(await messagesIn(url, 'large')).toBe(5);
  expect(await messagesIn(url, 'small')).toBe(1);
  expect(await missed()).toBe(4);
});

test('a listener whose queue hangs does not delay the consumer for long, and misses attempts until it is tried again', async () => {
  const { record, missed, answers } = await openRecorder();
  answers((confirm, exchange) => (exchange === ATTEMPTS_EXCHANGE ? new Promise(() => undefined) : confirm()));
  await record();
  expect(await missed()).toBe(1);
  await record();
  expect(await missed()).toBe(2);
});

test('the queue for Kafka gets every attempt while the queue of another listener hangs', async () => {
  const { url, record, answers } = await openRecorder();
  await listen(url, 'kafka_events', 100);
  answers((confirm, exchange) => (exchange === ATTEMPTS_EXCHANGE ? new Promise(() => undefined) : confirm()));
  await record();
  await record();
  expect(await messagesIn(url, 'kafka_events')).toBe(2);
});

test('an attempt does not count as recorded if the broker fails before it confirms the announcement', async () => {
  const { record, answers, missed } = await openRecorder();
  answers((_, exchange) =>
    exchange === ATTEMPTS_EXCHANGE ? Promise.reject(new BrokerUnavailableError('gone')) : Promise.resolve(),
  );
  await expect(record()).rejects.toThrow('gone');
  expect(await missed()).toBe(0);
});
