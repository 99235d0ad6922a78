import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Lane } from '../../messages/lanes.ts';
import { createLimiter, type Hold } from './limiter.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

/** Negative items are leased. */
function openGate(lane: Partial<Lane> = {}, handlerOf: (item: number) => string = () => '') {
  const started: number[] = [];
  const holds: (Hold | undefined)[] = [];
  const limiter = createLimiter<number>({
    lane: { concurrency: Infinity, rate: undefined, ...lane },
    start: (item) => void started.push(item),
    handlerOf,
    isRationed: (item) => item < 0,
    onHold: (hold) => void holds.push(hold),
  });
  return { limiter, started, holds };
}
const upTo = (count: number) => Array.from({ length: count }, (_, n) => n + 1);

test('a lane runs as many handlers at a time as its concurrency allows, in order', () => {
  const { limiter, started } = openGate({ concurrency: 2 });
  limiter.add(upTo(4));
  expect(started).toEqual([1, 2]);
  limiter.ended(2);
  expect(started).toEqual([1, 2, 3]);
  expect(limiter.running()).toBe(2);
});

test('thousands of handlers that end at once do not overflow the stack', () => {
  let ended = 0;
  const limiter = createLimiter<number>({
    lane: { concurrency: 1, rate: undefined },
    start: (item) => {
      ended += 1;
      limiter.ended(item);
    },
    onHold: () => undefined,
  });
  limiter.add(upTo(50_000));
  expect(ended).toBe(50_000);
});

test('handlers that use the CPU leave time for other lanes, and all of them start', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  let started = 0;
  const limiter = createLimiter<number>({
    lane: { concurrency: Infinity, rate: undefined },
    start: () => {
      started += 1;
      vi.advanceTimersByTime(15);
    },
    onHold: () => undefined,
  });
  limiter.add(upTo(3));
  limiter.add(upTo(2));
  for (const expected of [2, 4, 5]) {
    expect(started).toBe(expected);
    await new Promise(setImmediate);
  }
});

test('a lane that waits for its rate does not keep the event loop busy', () => {
  const { limiter } = openGate({ rate: { starts: 1, milliseconds: 1_000 } });
  limiter.add(upTo(2));
  vi.advanceTimersToNextTimer().advanceTimersToNextTimer();
  expect(limiter.running()).toBe(2);
});

test('a lane is full as long as no further message could start', () => {
  const { limiter } = openGate({ concurrency: 2 });
  limiter.add([1]);
  vi.advanceTimersByTime(1_000);
  expect(limiter.fullFor()).toBe(0);
  limiter.add([2, 3]);
  vi.advanceTimersByTime(1_000);
  limiter.ended(1);
  vi.advanceTimersByTime(1_000);
  expect(limiter.fullFor()).toBe(2_000);
  limiter.ended(2);
  expect(limiter.fullFor()).toBe(0);
});

test('no more than its rate start in any period', () => {
  const { limiter, started } = openGate({ rate: { starts: 3, milliseconds: 1_000 } });
  limiter.add(upTo(2));
  vi.advanceTimersByTime(900);
  limiter.add(upTo(5));
  expect(started).toHaveLength(3);
  vi.advanceTimersByTime(100);
  expect(started).toHaveLength(5);
  vi.advanceTimersByTime(899);
  expect(started).toHaveLength(5);
  vi.advanceTimersByTime(1);
  expect(started).toHaveLength(6);
});

test('a service that is unavailable is probed by one message at growing intervals, and then the others follow', () => {
  const { limiter, started, holds } = openGate();
  limiter.add([1]);
  limiter.unavailable(1, 'the provider');
  limiter.add(upTo(20).map((n) => 100 + n));
  expect(holds).toEqual([{ service: 'the provider', since: new Date(0) }]);
  expect(started).toEqual([1]);
  for (let probe = 1; probe <= 5; probe += 1) {
    vi.advanceTimersByTime(1_000 * 2 ** (probe - 1));
    expect(started).toHaveLength(1 + probe);
    vi.advanceTimersByTime(600_000);
    expect(started).toHaveLength(1 + probe);
    if (probe < 5) limiter.unavailable(started.at(-1) ?? 0, 'the provider');
  }
  // Another message each time, because the service may refuse a particular one.
  expect(started).toEqual([1, 1, 101, 102, 103, 104]);
  limiter.ended(started.at(-1) ?? 0);
  expect(holds.at(-1)).toBeUndefined();
  expect(limiter.running()).toBe(1);
  for (const running of [2, 4, 8]) {
    for (const one of started.slice(-limiter.running())) limiter.ended(one);
    expect(limiter.running()).toBe(running);
  }
});

test('a message that is refused again is released, unless it is the last one that can end the hold', () => {
  const { limiter, started } = openGate({ concurrency: 2 });
  limiter.add([1, 2]);
  expect([limiter.unavailable(1, 'the provider'), limiter.unavailable(2, 'the provider')]).toEqual(['kept', 'kept']);
  vi.runOnlyPendingTimers();
  expect(limiter.unavailable(1, 'the provider')).toBe('released');
  vi.runOnlyPendingTimers();
  expect(limiter.unavailable(2, 'the provider')).toBe('kept');
  expect({ started, waiting: limiter.waiting() }).toEqual({ started: [1, 2, 1, 2], waiting: [2] });
});

test('probes count toward the rate', () => {
  const { limiter, started } = openGate({ rate: { starts: 1, milliseconds: 60_000 } });
  limiter.add([1]);
  limiter.unavailable(1, 'the provider');
  vi.advanceTimersByTime(59_999);
  expect(started).toEqual([1]);
  vi.advanceTimersByTime(1);
  expect(started).toEqual([1, 1]);
});

const payOrCheck = (item: number) => (item < 100 ? 'pay' : 'check');

test('a message at a step that does not need the service does not end the hold', () => {
  const { limiter, started, holds } = openGate({ concurrency: 1 }, payOrCheck);
  limiter.add([1, 101, 102]);
  limiter.unavailable(1, 'the provider');
  vi.advanceTimersByTime(1_000);
  limiter.ended(101);
  limiter.ended(102);
  expect(started).toEqual([1, 101, 102, 1]);
  expect(holds).toHaveLength(1);
  limiter.ended(1);
  expect(holds).toEqual([{ service: 'the provider', since: new Date(0) }, undefined]);
});

test('any message ends a hold once none is left that needs the service', () => {
  const { limiter, holds } = openGate({}, payOrCheck);
  limiter.add([1]);
  limiter.unavailable(1, 'the provider');
  limiter.takeBack(new Set([1]));
  limiter.add([101]);
  vi.advanceTimersByTime(1_000);
  limiter.ended(101);
  expect(holds).toHaveLength(2);
});

test('messages that started before a hold neither end it nor prolong it', () => {
  const { limiter, started, holds } = openGate();
  limiter.add(upTo(4));
  limiter.unavailable(1, 'the provider');
  limiter.ended(2);
  limiter.unavailable(3, 'the provider');
  expect(holds).toHaveLength(1);
  vi.advanceTimersByTime(1_000);
  expect(started).toEqual([1, 2, 3, 4, 1]);
  limiter.ended(4);
  expect(holds).toHaveLength(1);
  limiter.ended(1);
  expect(holds).toHaveLength(2);
  expect(started).toEqual([1, 2, 3, 4, 1, 3]);
});

test('without a message to try, the next one that arrives probes the service', () => {
  const { limiter, started } = openGate();
  limiter.add([1]);
  limiter.unavailable(1, 'the provider');
  expect(limiter.takeBack(new Set([1]))).toEqual([1]);
  vi.advanceTimersByTime(5_000);
  limiter.add([2, 3]);
  expect(started).toEqual([1, 2]);
});

test('a paused lane starts nothing until it is resumed, and a closed one never', () => {
  const { limiter, started } = openGate();
  limiter.pause(true);
  limiter.add(upTo(2));
  expect(started).toEqual([]);
  limiter.pause(false);
  expect(started).toEqual([1, 2]);
  limiter.unavailable(1, 'the provider');
  limiter.close();
  limiter.add([3]);
  vi.advanceTimersByTime(60_000);
  expect(started).toEqual([1, 2]);
  expect(vi.getTimerCount()).toBe(0);
});

test('a lane has room for as many leases as can start at once', () => {
  const { limiter } = openGate({ concurrency: 3, rate: { starts: 4, milliseconds: 1_000 } });
  expect([limiter.room(2), limiter.room(10)]).toEqual([2, 3]);
  limiter.add([-1, -2, -3]);
  expect(limiter.room(10)).toBe(0);
  for (const item of [-1, -2, -3]) limiter.ended(item);
  expect(limiter.room(10)).toBe(1);
  vi.advanceTimersByTime(1_000);
  expect(limiter.room(10)).toBe(3);
  limiter.pause(true);
  limiter.add([4, -5]);
  expect([limiter.room(10), limiter.excess()]).toEqual([0, [-5]]);
});

test('leases and deliveries take turns in a full lane', () => {
  const { limiter, started } = openGate({ concurrency: 1 });
  limiter.add(upTo(4));
  for (let leased = 0; started.length < 6;) {
    if (limiter.room(10) === 1) limiter.add([(leased -= 1)]);
    limiter.ended(started.at(-1) as number);
  }
  expect(started).toEqual([1, 2, -1, 3, -2, 4]);
});

test('a hold leases one message for each probe, and ends if the line has none left', () => {
  const { limiter, holds } = openGate();
  limiter.add([-1, -2]);
  expect([limiter.unavailable(-1, 'bank'), limiter.unavailable(-2, 'bank')]).toEqual(['released', 'released']);
  expect(limiter.room(10)).toBe(0);
  vi.advanceTimersByTime(1_000);
  expect(limiter.room(10)).toBe(1);
  limiter.add([-1]);
  limiter.unavailable(-1, 'bank');
  vi.advanceTimersByTime(2_000);
  expect(holds).toHaveLength(1);
  vi.advanceTimersByTime(5_000);
  expect(holds).toEqual([expect.objectContaining({ service: 'bank' }), undefined]);
});
