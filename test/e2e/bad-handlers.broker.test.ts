import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { queryOnce } from '../harness/query-once.ts';
import { eventually } from '../harness/eventually.ts';
import { createSharedSystem } from '../harness/system.ts';
import { eachBroker, installedBroker, messagesIn, publishByHand, withChannel } from '../harness/vhosts.ts';

let system: Awaited<ReturnType<typeof createSharedSystem>>;
for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a handler that`, () => {
    beforeEach(async () => {
      if (!broker) throw new Error('skipped above');
      system = await createSharedSystem({ broker });
    });
    afterEach(() => system.stop());

    // Tested on each broker, because the quarantine depends on delivery counts, which differ between versions.
    test('crashes its process turns only its own message into a dead letter', () =>
      expectItAloneToDie(broker === installedBroker() ? 'DIE' : 'THROW LATER'));
    // The other cases do not depend on the broker.
    if (broker === installedBroker()) misbehaviour();
  });
}

const idOf = (n: number) => `0190a5b4-6a0e-5c3e-9d1f-${String(n).padStart(12, '0')}`;
const message = (n: number, product: string) => ({
  schema_version: 1,
  message_id: idOf(n),
  processing: { processing_times: 1 },
  origin: { system: 'by_hand', database_resource: 'none', schema_resource: 'public', table_resource: 'orders' },
  order: { id: n, product, price: '1.00', created_at: '2026-01-01T00:00:00Z', security_check: true },
});

/** Publishes normal orders with the misbehaving one in the middle. */
async function publishAround(product: string, neighbours: number): Promise<void> {
  await withChannel(system.urls.rabbitmq, async (channel) => {
    for (let n = 1; n <= neighbours; n += 1) {
      const what = n === neighbours / 2 ? product : `Product ${n}`;
      channel.sendToQueue('primary_queue', Buffer.from(JSON.stringify(message(n, what))), { persistent: true });
    }
    await channel.waitForConfirms();
  });
}
const stored = async () => (await system.endput('select from orders')).length;
const deadLetters = () =>
  system.endput("select message_id, reason, error_message, attempt from messages where state = 'dead'");

/** Expects that a message that keeps crashing its process is the only dead letter. */
async function expectItAloneToDie(product: string): Promise<void> {
  let consumer = await system.startTreacherousConsumer();
  await publishAround(product, 300);
  // It takes two crashes until the message is suspected. Then it crashes the quarantine's process three times, and the consumer goes on.
  for (let crashes = 0; crashes < 2; crashes += 1) {
    await eventually(() => expect(consumer.hasExited()).toBe(true));
    consumer = await system.startTreacherousConsumer({}, false);
  }
  await eventually(async () => {
    expect(await deadLetters()).toEqual([
      {
        message_id: idOf(150),
        reason: 'consumer_crashed',
        error_message: 'the consumer crashed 3 times while it was processing only this message',
        attempt: 1,
      },
    ]);
    expect(await stored()).toBe(299);
  });
  expect(consumer.hasExited()).toBe(false);
  expect(await system.endput('select from messages where deaths > 0')).toEqual([]);
  await eventually(async () => {
    expect(await system.wrongAttempts()).toEqual([]);
    const records = await queryOnce(
      system.urls.attemptLog,
      'select document from ingestion_log.attempts where message_id = $1',
      [idOf(150)],
    );
    expect(records).toMatchObject([{ document: { outcome: 'dead', order: { product } } }]);
  });
}

function misbehaviour(): void {
  test('is not run by the process of a quarantine whose consumer is already gone', async () => {
    await (await system.startTreacherousConsumer()).stop();
    await withChannel(system.urls.rabbitmq, async (channel) => {
      channel.sendToQueue('quarantine', Buffer.from(JSON.stringify(message(1, 'Product'))));
      await channel.waitForConfirms();
    });
    const orphan = await system.startTreacherousConsumer({ ORDER_INGESTION_QUARANTINE: 'primary' }, false);
    await eventually(() => expect(orphan.hasExited()).toBe(true));
    expect(await system.endput('select from messages')).toEqual([]);
  });

  test('crashes its process in a suspect list dies alone, and the messages of an innocent list are settled together', async () => {
    const consumer = await system.startTreacherousConsumer();
    const listFrom = (first: number) =>
      Array.from({ length: 10 }, (_, n) => message(first + n, first + n === 5 ? 'DIE' : 'Product'));
    await withChannel(system.urls.rabbitmq, async (channel) => {
      for (const list of [listFrom(1), listFrom(11)])
        channel.sendToQueue('primary_queue', Buffer.from(JSON.stringify(list)), { headers: { suspect: 1 } });
      await channel.waitForConfirms();
    });
    await eventually(async () => {
      expect(await deadLetters()).toMatchObject([{ message_id: idOf(5), reason: 'consumer_crashed' }]);
      expect([await stored(), await system.recordedAttempts()]).toEqual([19, 20]);
    });
    expect(consumer.hasExited()).toBe(false);
    const times = await system.endput('select distinct changed_at from messages where message_id > $1', [idOf(10)]);
    expect(times).toHaveLength(1);
  });

  test('returns no row is not run again, and the other orders are stored', async () => {
    await system.startTreacherousConsumer({ MAX_ATTEMPTS: '2' });
    await publishAround('RETURN NOTHING', 100);
    await eventually(async () => {
      expect(await stored()).toBe(99);
      expect(await deadLetters()).toMatchObject([{ message_id: idOf(50), reason: 'refused_by_endput', attempt: 1 }]);
    });
  });

  test('never returns fails at the deadline of each attempt, and the other orders are stored', async () => {
    await system.startTreacherousConsumer({ HANDLER_TIMEOUT: '300ms', MAX_ATTEMPTS: '3' });
    await publishAround('NEVER RETURN', 100);
    await eventually(async () => {
      expect(await stored()).toBe(99);
      expect(await deadLetters()).toEqual([
        { message_id: idOf(50), reason: 'attempts_exhausted', error_message: 'no result after 300 ms', attempt: 3 },
      ]);
    });
  });

  test('is interrupted by a shutdown spends no attempt', async () => {
    const consumer = await system.startTreacherousConsumer({ STOP_TIMEOUT: '3s' });
    await publishByHand(system.urls.rabbitmq, 'primary_queue', message(1, 'TAKE 20000'));
    await eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'primary_queue')).toBe(0));
    consumer.signal('SIGTERM');
    expect(await consumer.exited).toBe('ended with exit code 0');
    await eventually(async () => expect(await messagesIn(system.urls.rabbitmq, 'primary_queue')).toBe(1));
    expect(await system.endput('select from messages')).toEqual([]);
    expect(await system.recordedAttempts()).toBe(0);
  });
}
