import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { inTransaction, rowsOf } from '../../db/pool.ts';
import { TransientError, Unavailable } from '../../messages/failure.ts';
import { BrokerUnavailableError } from '../../rabbitmq/connection.ts';
import { DEAD_LETTER_EXCHANGE, ORDERS_EXCHANGE } from '../../rabbitmq/topology.ts';
import { deliveryOf } from '../../test/harness/deliveries.ts';
import { TRUST } from '../../test/harness/fake-broker.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { isForgotten } from '../../test/harness/garbage.ts';
import { createBatchSize } from './batch-size.ts';
import { fullBatchSize, noteMessage, noteRow, openPipelines } from './pipeline.fixture.ts';
import { LONGEST_WAIT } from '../configuration.ts';

const { pool, startPipeline } = await openPipelines();

const named = (text: string, type?: string) => deliveryOf(noteMessage(text), { type });
const gone = new BrokerUnavailableError('gone');

/** Starts a pipeline that has run message a and waits until its record is confirmed. */
async function startWithOne() {
  const pipeline = startPipeline();
  pipeline.deliver(named('a'));
  await eventually(() => expect(pipeline.recording).toHaveLength(1));
  return pipeline;
}

/** Starts a pipeline that runs one message at a time. Its handlers wait for `finish`. */
function startSlowly() {
  let finish = (): void => undefined;
  const slow = new Promise<void>((resolve) => (finish = resolve));
  const pipeline = startPipeline({
    ...{ isConfirming: true, lane: { concurrency: 1 } },
    handle: async (message) => {
      await slow;
      return noteRow(message);
    },
  });
  return { pipeline, finish };
}

test('handlers that hang delay only their own messages, even right after a start', async () => {
  const pipeline = startPipeline({
    isConfirming: true,
    batchSize: createBatchSize(200, () => undefined),
    handle: (message) => (message.text === 'hanging' ? new Promise(() => undefined) : noteRow(message)),
  });
  for (let round = 0; round < 5; round += 1) {
    pipeline.deliver(...Array.from({ length: 20 }, () => named('hanging')), named(`other ${round}`));
    await eventually(() => expect(pipeline.did).toContain(`acknowledge other ${round}`));
  }
  expect(pipeline.did.filter((one) => one === 'run hanging')).toHaveLength(100);
  expect(pipeline.did).not.toContain('acknowledge hanging');
  pipeline.endSubscription(gone);
  await expect(pipeline.ended).rejects.toBe(gone);
});

test('a list is acknowledged when all of its messages are done', async () => {
  let finish: (() => void) | undefined;
  const slow = new Promise<void>((resolve) => (finish = resolve));
  const pipeline = startPipeline({
    isConfirming: true,
    handle: async (message) => {
      if (message.text === 'slow') await slow;
      return noteRow(message);
    },
  });
  pipeline.deliver(deliveryOf(['a', 'slow', 'b'].map((text) => noteMessage(text))));
  await eventually(() => expect(pipeline.settledGroups()).toBeGreaterThan(0));
  await sleep(30);
  expect(pipeline.did.filter((one) => one.startsWith('acknowledge'))).toEqual([]);
  finish?.();
  pipeline.close();
  await pipeline.ended;
  expect(pipeline.did.at(-1)).toBe('acknowledge a, slow, b');
});

test('while attempts are being recorded others start, and each is acknowledged once it is recorded', async () => {
  const pipeline = startPipeline();
  for (const [n, name] of ['a', 'b', 'c', 'd', 'e'].entries()) {
    pipeline.deliver(named(name));
    await eventually(() => expect(pipeline.recording).toHaveLength(n + 1));
  }
  expect(pipeline.did).toEqual(['run a', 'run b', 'run c', 'run d', 'run e']);
  pipeline.deliver(named('f'));
  await sleep(50);
  // Five groups are in progress, so the sixth attempt is settled later.
  expect(pipeline.recording).toHaveLength(5);
  pipeline.recording[1]?.confirm();
  await eventually(() => expect(pipeline.recording).toHaveLength(6));
  expect(pipeline.did.slice(5)).toEqual(['run f', 'acknowledge b']);
  // Attempts in progress are finished even after the subscription is closed.
  pipeline.close();
  for (const { confirm } of pipeline.recording) confirm();
  await pipeline.ended;
  expect(pipeline.did.slice(7).sort()).toEqual(['a', 'c', 'd', 'e', 'f'].map((name) => `acknowledge ${name}`));
  expect(pipeline.settledGroups()).toBe(6);
});

test.each(['stored', 'waiting'])(
  'a message that is %s can be garbage-collected while its attempt is being recorded',
  async (state) => {
    onTestFinished(() => pool.query(`delete from ingestion.messages where state = 'waiting'`).then(() => undefined));
    let given: WeakRef<object> | undefined;
    const pipeline = startPipeline({
      handle: (message) => {
        given = new WeakRef(message);
        if (state === 'waiting') throw new TransientError('later');
        return noteRow(message);
      },
    });
    pipeline.deliver(named('a'));
    await eventually(() => expect(pipeline.recording).toHaveLength(1));
    expect(given && (await isForgotten(given))).toBe(true);
    pipeline.recording[0]?.confirm();
    pipeline.close();
    await pipeline.ended;
    expect(pipeline.published).toHaveLength(state === 'waiting' ? 1 : 0);
    expect(pipeline.did).toEqual(['run a', 'acknowledge a']);
  },
);

test('a lane whose table is locked holds only three connections', async () => {
  const pipeline = startPipeline({ isConfirming: true });
  const notes = 1_000;
  await inTransaction(pool, async (locker) => {
    await locker.query('lock table notes');
    pipeline.deliver(...Array.from({ length: notes }, () => named('blocked')));
    await eventually(() => expect(pipeline.did).toHaveLength(notes));
    const blocked = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
    await eventually(async () => expect(await rowsOf(pool, blocked)).toHaveLength(3));
  });
  await eventually(() => expect(pipeline.did).toHaveLength(2 * notes));
  pipeline.close();
  await pipeline.ended;
});

test('a duplicate of a message in progress waits until the message is settled, and does not run', async () => {
  const pipeline = startPipeline();
  const original = named('a');
  pipeline.deliver(original, original);
  pipeline.deliver(original);
  await eventually(() => expect(pipeline.recording).toHaveLength(1));
  pipeline.deliver(named('b'));
  await eventually(() => expect(pipeline.did).toEqual(['run a', 'run b']));
  for (const { confirm } of pipeline.recording) confirm();
  await eventually(() => expect(pipeline.recording).toHaveLength(2));
  pipeline.recording[1]?.confirm();
  pipeline.close();
  await pipeline.ended;
  expect(pipeline.did.slice(2).sort()).toEqual([...Array<string>(3).fill('acknowledge a'), 'acknowledge b']);
});

test('after an outage groups start at 10 and double regardless of the backlog', async () => {
  const batchSize = fullBatchSize();
  const pipeline = startPipeline({
    batchSize,
    isConfirming: true,
    handle: (message) => {
      if (message.text === 'held') batchSize.outage();
      return noteRow(message);
    },
  });
  const notes = 720;
  pipeline.deliver(named('held'), ...Array.from({ length: notes - 1 }, () => named('other')));
  await eventually(() => expect(pipeline.did).toHaveLength(2 * notes));
  // The first 200 were taken before the outage, and are settled in small parts after it.
  expect(pipeline.taken).toEqual([200, 200, 200, 120]);
  expect(pipeline.settled.slice(0, 5)).toEqual([10, 20, 40, 80, 50]);
  pipeline.close();
  await pipeline.ended;
});

test('a record that is not confirmed ends the pipeline even without further deliveries, and nothing is acknowledged', async () => {
  const pipeline = await startWithOne();
  pipeline.recording[0]?.refuse(gone);
  await expect(pipeline.ended).rejects.toBe(gone);
  expect(pipeline.did).toEqual(['run a']);
});

test('a running handler is aborted when an earlier group cannot be finished', async () => {
  let isAborted = false;
  const pipeline = startPipeline({
    handle: (message, { signal }) => {
      if (message.text === 'a') return noteRow(message);
      signal.addEventListener('abort', () => (isAborted = true));
      return new Promise(() => undefined);
    },
  });
  pipeline.deliver(named('a'), named('b'));
  await eventually(() => expect([...pipeline.did, pipeline.recording.length]).toEqual(['run a', 'run b', 1]));
  pipeline.recording[0]?.refuse(gone);
  await expect(pipeline.ended).rejects.toBe(gone);
  expect(isAborted).toBe(true);
  expect(pipeline.recording).toHaveLength(1);
});

test('while the broker blocks publishing, nothing is fetched before the previous group is confirmed', async () => {
  const pipeline = await startWithOne();
  pipeline.block();
  pipeline.deliver(named('b'));
  await eventually(() => expect(pipeline.did).toEqual(['run a', 'run b']));
  pipeline.deliver(named('c'));
  await sleep(50);
  expect(pipeline.did).toEqual(['run a', 'run b']);
  for (let n = 0; n < 3; n += 1) {
    await eventually(() => expect(pipeline.recording).toHaveLength(n + 1));
    pipeline.recording[n]?.confirm();
  }
  pipeline.close();
  await pipeline.ended;
  expect(pipeline.did.slice(2)).toEqual(['acknowledge a', 'acknowledge b', 'run c', 'acknowledge c']);
});

test('attempts that wait for confirms are finished when the subscription fails', async () => {
  const pipeline = await startWithOne();
  pipeline.endSubscription(gone);
  pipeline.recording[0]?.confirm();
  await expect(pipeline.ended).rejects.toBe(gone);
  expect(pipeline.did).toEqual(['run a', 'acknowledge a']);
});

test('a service that is unavailable holds the lane and spends no attempt', async () => {
  let calls = 0;
  let recover = (): void => undefined;
  const recovered = new Promise<void>((resolve) => (recover = resolve));
  const pipeline = startPipeline({
    isConfirming: true,
    handle: async (message) => {
      if ((calls += 1) === 1) throw new Unavailable('the provider');
      await recovered;
      return noteRow(message);
    },
  });
  pipeline.deliver(named('a'));
  await eventually(() => expect(pipeline.did.slice(0, 2)).toEqual(['run a', 'hold for the provider']));
  pipeline.deliver(named('b'), named('c'));
  await eventually(() => {
    expect(pipeline.limiter()?.waiting()).toHaveLength(2);
    expect(pipeline.did.slice(2)).toEqual(['run a']);
  });
  recover();
  await eventually(() => expect(pipeline.did.filter((one) => one.startsWith('acknowledge'))).toHaveLength(3));
  expect(pipeline.did.slice(2, 4)).toEqual(['run a', 'go on']);
  pipeline.close();
  await pipeline.ended;
  const { rows } = await pool.query<{ attempt: number }>('select distinct attempt from messages where state = $1', [
    'waiting',
  ]);
  expect(rows).toEqual([]);
});

test('messages that find their service unavailable twice make room for those in the queue, except for one', async () => {
  const pipeline = startPipeline({ isConfirming: true, handle: () => Promise.reject(new Unavailable('the provider')) });
  const message = noteMessage('a');
  pipeline.deliver(deliveryOf(message), named('b'));
  const did = ['run a', 'run b', 'hold for the provider', 'run a', 'acknowledge a', 'run b'];
  await eventually(() => expect(pipeline.did).toEqual(did));
  expect(pipeline.limiter()?.waiting()).toHaveLength(1);
  const tickets = pipeline.published.map(({ body }) => JSON.parse(body.toString()) as unknown);
  expect(tickets).toEqual([[{ id: message.message_id, cycle: 0, attempt: 0 }]]);
  await pool.query('delete from messages where message_id = $1', [message.message_id]);
  pipeline.close();
  await pipeline.ended;
});

test('a message that returns to its queue keeps its newer version, although another consumer has stored an older one', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const { pipeline, finish } = startSlowly();
  const row = noteMessage('row');
  const properties = { userId: TRUST.user, headers: { version: 2 } };
  pipeline.deliver(named('slow'), deliveryOf(row, properties));
  await eventually(() => expect(pipeline.limiter()?.waiting()).toHaveLength(1));
  const [waiting] = pipeline.limiter()?.waiting() ?? [];
  if (!waiting?.version) throw new Error('the message has no version');
  await insertAllWaiting(pool, [{ ...waiting, version: { ...waiting.version, number: 1, digest: randomUUID() } }]);
  vi.advanceTimersByTime(2 * LONGEST_WAIT);
  pipeline.close();
  finish();
  await pipeline.ended;
  const { rows } = await pool.query('select version::int from messages where message_id = $1', [row.message_id]);
  expect(rows).toEqual([{ version: 2 }]);
  await pool.query('delete from messages where message_id = $1', [row.message_id]);
});

test('a redelivery that is passed on as a ticket is finished if the previous consumer still commits its attempt', async () => {
  const message = noteMessage('invalid');
  const elsewhere = startPipeline({ isConfirming: true, lane: { name: 'elsewhere' } });
  elsewhere.deliver(deliveryOf(message, { earlier: 1 }));
  await eventually(() => expect(elsewhere.did).toEqual(['acknowledge invalid']));
  // Its record is never confirmed, so it does not publish the dead letter.
  const previous = startPipeline();
  previous.deliver(deliveryOf(message));
  await eventually(() => expect(previous.recording).toHaveLength(1));

  const next = startPipeline({ isConfirming: true });
  next.deliver(...elsewhere.published.map(({ body, type, headers }) => deliveryOf(body, { type, headers })));
  await eventually(() =>
    expect(next.published).toMatchObject([{ exchange: DEAD_LETTER_EXCHANGE, messageId: message.message_id }]),
  );
  previous.recording[0]?.confirm();
  for (const pipeline of [elsewhere, previous, next]) pipeline.close();
  await Promise.all([elsewhere.ended, previous.ended, next.ended]);
});

test('a message of another lane becomes a row that waits and a ticket in its lane', async () => {
  const pipeline = startPipeline({ isConfirming: true, lane: { name: 'elsewhere' } });
  const message = noteMessage('a');
  pipeline.deliver(deliveryOf(message));
  await eventually(() => expect(pipeline.did).toEqual(['acknowledge a']));
  expect(pipeline.published).toMatchObject([{ exchange: ORDERS_EXCHANGE, routingKey: 'order', type: 'ticket' }]);
  const ticket: unknown = JSON.parse(pipeline.published[0]?.body.toString() ?? '');
  expect(ticket).toEqual([{ id: message.message_id, cycle: 0, attempt: 0 }]);
  const { rows } = await pool.query('select state, attempt from messages where message_id = $1', [message.message_id]);
  expect(rows).toEqual([{ state: 'waiting', attempt: 0 }]);
  await pool.query('delete from messages where message_id = $1', [message.message_id]);
  pipeline.close();
  await pipeline.ended;
});
