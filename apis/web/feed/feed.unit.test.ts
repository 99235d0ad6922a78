import { pino } from 'pino';
import { Registry } from 'prom-client';
import { Compile } from 'typebox/compile';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { bestSellers, type Product } from '../../../plugins/orders/web/products.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { createTasks } from '../../../runtime/tasks.ts';
import { createWebMetrics } from '../metrics.ts';
import type { AttemptEvent, Totals } from '../schemas.ts';
import { createFeed, shortened } from './feed.ts';
import { Delta, LONGEST_INTERVAL, SHORTEST_INTERVAL, Snapshot } from './messages.ts';
import { createFeedClients, feedTasks, type ClientSocket } from './socket.ts';

const START = Date.parse('2026-01-01T00:00:00.000Z');
const event = (outcome: AttemptEvent['outcome'], at = START): AttemptEvent => ({
  message_id: '08d0382e-8681-58ff-a43e-12f9d167641c',
  cycle: 0,
  attempt: 1,
  outcome,
  source: 'system_1',
  title: 'Tea',
  at: new Date(at).toISOString(),
  duration_ms: 0.1,
  error: null,
  reason: null,
  next_attempt_at: null,
});
const product = (key: string, orders: number, name = key): Product => ({
  key,
  product: name,
  last_price: '1.00',
  last_stored_at: new Date(START).toISOString(),
  orders,
  revenue: `${orders}.00`,
});
const totals = (stored: number): Totals => ({
  as_of: new Date(START).toISOString(),
  sources: [{ source: 'system_1', stored, waiting: 0, dead: 0, discarded: 0 }],
  waiting: { count: 0, next_due_at: null },
  attempts_needed: [],
  dead_by_reason: [],
});
const feedAt = (now = START) => createFeed({ copyId: 'copy', maxAttempts: 5, now });
const parsed = (text: Buffer | undefined) => JSON.parse(String(text ?? null)) as Record<string, unknown>;
const delta = (text: Buffer | string | undefined): Delta => {
  const value: unknown = JSON.parse(String(text ?? null));
  expect([...Compile(Delta).Errors(value)]).toEqual([]);
  return value as Delta;
};
const snapshotOf = (feed: ReturnType<typeof feedAt>): Snapshot => {
  const value: unknown = JSON.parse(String(feed.answer({ type: 'hello' }).frames[0]));
  expect([...Compile(Snapshot).Errors(value)]).toEqual([]);
  return value as Snapshot;
};

describe('a frame', () => {
  test('contains each change since the previous one, and a snapshot combines all frames', () => {
    const feed = feedAt();
    feed.connection('endput', 'up', START);
    feed.totals(totals(1));
    feed.totals(totals(2));
    feed.lists(bestSellers([product('a', 2), product('b', 1)], 2));
    feed.attempt('system_1', 'succeeded', () => event('succeeded'));
    expect(snapshotOf(feed)).toMatchObject({ seq: 0, totals: null, attempts: [] });
    expect(snapshotOf(feed)).not.toHaveProperty('products');

    const first = delta(feed.flush(START + 50)?.bytes);
    expect(first).toMatchObject({
      seq: 1,
      connections: { endput: { state: 'up' }, broker: { state: 'connecting' } },
      totals: { sources: [{ stored: 2 }] },
      products: { keys: ['a', 'b'], count: 2 },
      attempts: { sampled: { shown: 1, of: 1 } },
    });
    expect(snapshotOf(feed)).toMatchObject({ seq: 1, totals: { sources: [{ stored: 2 }] }, attempts: [{}] });
    expect(feed.flush(START + 100)).toBeUndefined();

    feed.lists(bestSellers([product('b', 3), product('a', 2)], 2));
    const second = delta(feed.flush(START + 150)?.bytes);
    expect(second).toMatchObject({ products: { keys: ['b', 'a'], changed: [{ key: 'b', orders: 3 }] } });
    expect(Object.keys(second).sort()).toEqual(['at', 'copy_id', 'products', 'seq', 'type']);
    expect(snapshotOf(feed)).toMatchObject({
      products: {
        changed: [
          { key: 'b', orders: 3 },
          { key: 'a', orders: 2 },
        ],
      },
    });
  });

  test('is sent without any change if the last one was long ago', () => {
    const feed = feedAt(START);
    feed.flush(START + 1);
    expect(delta(feed.flush(START + LONGEST_INTERVAL + 1)?.bytes).type).toBe('delta');
  });

  test('has a sample of the attempts with every outcome in it, and the count of all', () => {
    const feed = feedAt();
    for (let index = 0; index < 1_000; index += 1) feed.attempt('system_1', 'succeeded', () => event('succeeded'));
    feed.attempt('system_2', 'dead', () => event('dead'));
    const { attempts } = delta(feed.flush(START + 50)?.bytes);
    expect(attempts?.sampled).toEqual({ shown: 20, of: 1_001 });
    expect(attempts?.outcomes).toEqual({ succeeded: 1_000, retrying: 0, dead: 1 });
    expect(attempts?.list.filter(({ outcome }) => outcome === 'dead')).toHaveLength(1);
  });

  test('has the rates of the last seconds and the bars of the chart without gaps', () => {
    const feed = feedAt();
    for (let index = 0; index < 30; index += 1) feed.attempt('system_1', 'succeeded', () => event('succeeded'));
    const frames = [1, 2, 3, 4, 5].map((second) => feed.flush(START + second * 1_000)).map((frame) => frame?.bytes);
    expect(delta(frames[4]).rates).toMatchObject({
      over_seconds: 5,
      outcomes: { succeeded: 6 },
      sources: [{ source: 'system_1', succeeded: 6 }],
    });
    const bars = snapshotOf(feed).history.buckets;
    expect(bars.map(({ at, succeeded }) => [Date.parse(at) - START, succeeded])).toEqual([
      [0, 30],
      [2_000, 0],
    ]);
  });

  test('truncates a long name without splitting a visible character', () => {
    expect(shortened('x'.repeat(10_000))).toHaveLength(240);
    expect(shortened('👨‍👩‍👧‍👦'.repeat(100))).toBe('👨‍👩‍👧‍👦'.repeat(21));
    expect(shortened(`a${'\u0301'.repeat(10_000)}`)).toHaveLength(240);
    expect(shortened('<img src=x onerror=alert(1)>')).toBe('<img src=x onerror=alert(1)>');
  });
});

test('heartbeat and rates continue after the clock was set back', () => {
  const feed = feedAt();
  feed.flush(START, 0);
  const hourBack = START - 3_600_000;
  expect(delta(feed.flush(hourBack, LONGEST_INTERVAL + 1)?.bytes).type).toBe('delta');
  for (let index = 0; index < 50; index += 1) feed.attempt('system_1', 'succeeded', () => event('succeeded'));
  const frames = [1, 2, 3, 4, 5, 6].map((second) => feed.flush(hourBack + second * 1_000, 10_000 + second * 1_000));
  const rates = frames.flatMap((frame) => (frame ? [delta(frame.bytes).rates?.outcomes.succeeded ?? 0] : []));
  expect(Math.max(...rates)).toBeGreaterThan(0);
});

describe('a client that reconnects', () => {
  test('shares its snapshot buffer with others that reconnect at the same time', () => {
    const feed = feedAt();
    feed.totals(totals(1));
    feed.flush(START + 50);
    const answers = Array.from({ length: 1_000 }, () => feed.answer({ type: 'hello' }).frames[0]);
    expect(new Set(answers).size).toBe(1);
    const resumed = Array.from({ length: 2 }, () =>
      feed.answer({ type: 'hello', resume: { copy_id: 'copy', seq: 0 } }),
    );
    expect(resumed[0]?.frames[1]).toBe(resumed[1]?.frames[1]);
    const { socket, received } = fakeSocket();
    const clients = clientsOf();
    clients.connect(socket);
    clients.answer(socket, [answers[0] ?? Buffer.alloc(0)]);
    expect(received[0]).toBe(answers[0]);
  });

  test('receives the frames that it missed, or a snapshot with the reason', () => {
    const feed = feedAt();
    for (let seq = 1; seq <= 4; seq += 1) {
      feed.totals(totals(seq));
      feed.flush(START + seq * 50);
    }
    const resume = (copy_id: string, seq: number) => feed.answer({ type: 'hello', resume: { copy_id, seq } });
    const { kind, frames } = resume('copy', 2);
    expect(kind).toBe('resumed');
    expect(frames.map((text) => parsed(text))).toMatchObject([
      { type: 'resumed', missed: 2, seq: 2 },
      { seq: 3 },
      { seq: 4 },
    ]);
    expect(resume('copy', 4).frames.map((text) => parsed(text))).toMatchObject([{ type: 'resumed', missed: 0 }]);
    expect(resume('another', 4)).toMatchObject({ kind: 'other_copy' });
    expect(resume('copy', 5)).toMatchObject({ kind: 'missed_too_much' });
    expect(parsed(resume('another', 4).frames[0])).toMatchObject({ type: 'snapshot', seq: 4, because: 'other_copy' });
  });

  test('receives a snapshot if it missed too many bytes', () => {
    const feed = feedAt();
    for (let seq = 1; seq <= 100; seq += 1) {
      feed.arrived({ message_id: String(seq), source: 'system_1', title: 'x'.repeat(50_000), at: '' });
      feed.flush(START + seq * 50);
    }
    const resume = (seq: number) => feed.answer({ type: 'hello', resume: { copy_id: 'copy', seq } });
    expect(resume(95).frames.map((text) => parsed(text).seq)).toEqual([95, 96, 97, 98, 99, 100]);
    for (const seq of [94, 0]) expect(resume(seq).kind).toBe('missed_too_much');
  });
});

/** A fake socket. Unless it `reads`, sent data stays in its buffer. */
function fakeSocket(reads = true) {
  const sent: string[] = [];
  const received: Buffer[] = [];
  const calls: string[] = [];
  const socket = {
    OPEN: 1,
    readyState: 1,
    bufferedAmount: 0,
    send: (data: Buffer) => {
      sent.push(data.toString());
      received.push(data);
      if (!reads) socket.bufferedAmount += data.length;
    },
    ping: () => calls.push('ping'),
    close: (code: number) => calls.push(`close ${code}`),
    terminate: () => calls.push('terminate'),
  };
  return { socket: socket as unknown as ClientSocket, sent, received, calls };
}
const clientsOf = (maxUnread?: number) =>
  createFeedClients({
    metrics: createWebMetrics(new Registry(), kindsOf(order)),
    logger: pino({ level: 'silent' }),
    ...(maxUnread !== undefined && { maxUnread }),
  });

describe('clients', () => {
  test('a slow one is disconnected without affecting the others', () => {
    const clients = clientsOf(1_000);
    const [slow, quick] = [fakeSocket(false), fakeSocket()];
    for (const { socket } of [slow, quick]) {
      clients.connect(socket);
      clients.answer(socket, [Buffer.from('snapshot')]);
    }
    for (let index = 0; index < 50; index += 1) clients.broadcast(Buffer.alloc(100));
    expect(slow.calls).toEqual(['close 4429', 'terminate']);
    expect(slow.sent.length).toBeLessThan(13);
    expect(quick.sent).toHaveLength(51);
    expect(clients.count()).toBe(1);
  });

  test('one that has not said hello gets no frames, and one that does not answer a ping is disconnected', () => {
    const clients = clientsOf();
    const [silent, alive] = [fakeSocket(), fakeSocket()];
    for (const { socket } of [silent, alive]) clients.connect(socket);
    clients.broadcast(Buffer.from('x'));
    expect(silent.sent).toEqual([]);
    clients.ping();
    clients.sawPong(alive.socket);
    clients.ping();
    expect(silent.calls).toEqual(['ping', 'terminate']);
    expect(alive.calls).toEqual(['ping', 'ping']);
  });
});

describe('the task that sends frames', () => {
  /** Returns the frames of a simulated period with 20,000 attempts a second, where sending a frame takes `work` milliseconds. */
  async function run(milliseconds: number, work: number) {
    vi.useFakeTimers({ now: START });
    onTestFinished(() => void vi.useRealTimers());
    const feed = feedAt();
    const clients = clientsOf();
    const client = fakeSocket();
    clients.connect(client.socket);
    clients.answer(client.socket, []);
    const broadcast = (bytes: Buffer) => {
      vi.advanceTimersByTime(work);
      clients.broadcast(bytes);
    };
    const tasks = createTasks(pino({ level: 'silent' }));
    tasks.start(...feedTasks(feed, { ...clients, broadcast }));
    while (Date.now() < START + milliseconds) {
      const now = Date.now();
      for (let index = 0; index < 20; index += 1) feed.attempt('system_1', 'succeeded', () => event('succeeded', now));
      vi.advanceTimersByTime(1);
      await new Promise((resolve) => process.nextTick(resolve));
    }
    await tasks.stop();
    return client.sent.map((text) => delta(text));
  }

  test('sends at most 20 frames a second under load, and counts every attempt', async () => {
    const frames = await run(10_000, 0);
    expect(frames.length).toBeLessThanOrEqual((20 * 10_000) / 1_000);
    expect(frames.length).toBeGreaterThan(150);
    const counted = frames.reduce((sum, { attempts }) => sum + (attempts?.sampled.of ?? 0), 0);
    expect(counted).toBeGreaterThan(20 * (10_000 - 2 * SHORTEST_INTERVAL));
    expect(frames.every(({ attempts }) => (attempts?.list.length ?? 0) <= 20)).toBe(true);
  });

  test('sends fewer frames if sending is slow, so that it takes at most a fifth of the time', async () => {
    expect((await run(10_000, 100)).length).toBeLessThanOrEqual(10_000 / 500);
  });
});

test('successes without a record count in full, although only one of them is shown', () => {
  const feed = feedAt();
  feed.successes('system_1', { attempts: 500, first: 200 }, event('succeeded'));
  expect(delta(feed.flush(START + 1_000)?.bytes)).toMatchObject({
    attempts: { sampled: { shown: 1, of: 500 }, outcomes: { succeeded: 500 } },
    rates: { from_retry: 0, sources: [{ source: 'system_1', succeeded: 500, first_attempts: 200 }] },
  });
});
