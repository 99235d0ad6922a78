import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Lane } from '../messages/lanes.ts';
import { createGate, type Hold } from './limiter.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

/** Negative items are leased. */
function openGate(lane: Partial<Lane> = {}, handlerOf: (item: number) => string = () => '') {
  const started: number[] = [];
  const holds: (Hold | undefined)[] = [];
  const gate = createGate<number>({
    lane: { concurrency: Infinity, rate: undefined, ...lane },
    start: (item) => void started.push(item),
    handlerOf,
    isLeased: (item) => item < 0,
    onHold: (hold) => void holds.push(hold),
  });
  return { gate, started, holds };
}
const upTo = (count: number) => Array.from({ length: count }, (_, n) => n + 1);

test('a lane runs as many handlers at a time as its concurrency allows, in order', () => {
  const { gate, started } = openGate({ concurrency: 2 });
  gate.add(upTo(4));
  expect(started).toEqual([1, 2]);
  gate.ended(2);
  expect(started).toEqual([1, 2, 3]);
  expect(gate.running()).toBe(2);
});

test('thousands of handlers that end at once do not overflow the stack', () => {
  let ended = 0;
  const gate = createGate<number>({
    lane: { concurrency: 1, rate: undefined },
    start: (item) => {
      ended += 1;
      gate.ended(item);
    },
    onHold: () => undefined,
  });
  gate.add(upTo(50_000));
  expect(ended).toBe(50_000);
});

test('handlers that use the CPU leave time for other lanes, and all of them start', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  let started = 0;
  const gate = createGate<number>({
    lane: { concurrency: Infinity, rate: undefined },
    start: () => {
      started += 1;
      vi.advanceTimersByTime(15);
    },
    onHold: () => undefined,
  });
  gate.add(upTo(3));
  gate.add(upTo(2));
  for (const expected of [2, 4, 5]) {
    expect(started).toBe(expected);
    await new Promise(setImmediate);
  }
});

test('a lane that waits for its rate does not keep the event loop busy', () => {
  const { gate } = openGate({ rate: { starts: 1, milliseconds: 1_000 } });
  gate.add(upTo(2));
  vi.advanceTimersToNextTimer().advanceTimersToNextTimer();
  expect(gate.running()).toBe(2);
});

test('a lane is full as long as no further message could start', () => {
  const { gate } = openGate({ concurrency: 2 });
  gate.add([1]);
  vi.advanceTimersByTime(1_000);
  expect(gate.fullFor()).toBe(0);
  gate.add([2, 3]);
  vi.advanceTimersByTime(1_000);
  gate.ended(1);
  vi.advanceTimersByTime(1_000);
  expect(gate.fullFor()).toBe(2_000);
  gate.ended(2);
  expect(gate.fullFor()).toBe(0);
});

test('no more than its rate start in any period', () => {
  const { gate, started } = openGate({ rate: { starts: 3, milliseconds: 1_000 } });
  gate.add(upTo(2));
  vi.advanceTimersByTime(900);
  gate.add(upTo(5));
  expect(started).toHaveLength(3);
  vi.advanceTimersByTime(100);
  expect(started).toHaveLength(5);
  vi.advanceTimersByTime(899);
  expect(started).toHaveLength(5);
  vi.advanceTimersByTime(1);
  expect(started).toHaveLength(6);
});

test('a service that is unavailable is probed by one message at growing intervals, and then the others follow', () => {
  const { gate, started, holds } = openGate();
  gate.add([1]);
  gate.unavailable(1, 'the provider');
  gate.add(upTo(20).map((n) => 100 + n));
  expect(holds).toEqual([{ service: 'the provider', since: new Date(0) }]);
  expect(started).toEqual([1]);
  for (let probe = 1; probe <= 5; probe += 1) {
    vi.advanceTimersByTime(1_000 * 2 ** (probe - 1));
    expect(started).toHaveLength(1 + probe);
    vi.advanceTimersByTime(600_000);
    expect(started).toHaveLength(1 + probe);
    if (probe < 5) gate.unavailable(started.at(-1) ?? 0, 'the provider');
  }
  // Another message each time, because the service may refuse a particular one.
  expect(started).toEqual([1, 1, 101, 102, 103, 104]);
  gate.ended(started.at(-1) ?? 0);
  expect(holds.at(-1)).toBeUndefined();
  expect(gate.running()).toBe(1);
  for (const running of [2, 4, 8]) {
    for (const one of started.slice(-gate.running())) gate.ended(one);
    expect(gate.running()).toBe(running);
  }
});

test('a message that is refused again is released, unless it is the last one that can end the hold', () => {
  const { gate, started } = openGate({ concurrency: 2 });
  gate.add([1, 2]);
  expect([gate.unavailable(1, 'the provider'), gate.unavailable(2, 'the provider')]).toEqual(['kept', 'kept']);
  vi.runOnlyPendingTimers();
  expect(gate.unavailable(1, 'the provider')).toBe('released');
  vi.runOnlyPendingTimers();
  expect(gate.unavailable(2, 'the provider')).toBe('kept');
  expect({ started, waiting: gate.waiting() }).toEqual({ started: [1, 2, 1, 2], waiting: [2] });
});

test('probes count toward the rate', () => {
  const { gate, started } = openGate({ rate: { starts: 1, milliseconds: 60_000 } });
  gate.add([1]);
  gate.unavailable(1, 'the provider');
  vi.advanceTimersByTime(59_999);
  expect(started).toEqual([1]);
  vi.advanceTimersByTime(1);
  expect(started).toEqual([1, 1]);
});

const payOrCheck = (item: number) => (item < 100 ? 'pay' : 'check');

test('a message at a step that does not need the service does not end the hold', () => {
  const { gate, started, holds } = openGate({ concurrency: 1 }, payOrCheck);
  gate.add([1, 101, 102]);
  gate.unavailable(1, 'the provider');
  vi.advanceTimersByTime(1_000);
  gate.ended(101);
  gate.ended(102);
  expect(started).toEqual([1, 101, 102, 1]);
  expect(holds).toHaveLength(1);
  gate.ended(1);
  expect(holds).toEqual([{ service: 'the provider', since: new Date(0) }, undefined]);
});

test('any message ends a hold once none is left that needs the service', () => {
  const { gate, holds } = openGate({}, payOrCheck);
  gate.add([1]);
  gate.unavailable(1, 'the provider');
  gate.takeBack(new Set([1]));
  gate.add([101]);
  vi.advanceTimersByTime(1_000);
  gate.ended(101);
  expect(holds).toHaveLength(2);
});

test('messages that started before a hold neither end it nor prolong it', () => {
  const { gate, started, holds } = openGate();
  gate.add(upTo(4));
  gate.unavailable(1, 'the provider');
  gate.ended(2);
  gate.unavailable(3, 'the provider');
  expect(holds).toHaveLength(1);
  vi.advanceTimersByTime(1_000);
  expect(started).toEqual([1, 2, 3, 4, 1]);
  gate.ended(4);
  expect(holds).toHaveLength(1);
  gate.ended(1);
  expect(holds).toHaveLength(2);
  expect(started).toEqual([1, 2, 3, 4, 1, 3]);
});

test('without a message to try, the next one that arrives probes the service', () => {
  const { gate, started } = openGate();
  gate.add([1]);
  gate.unavailable(1, 'the provider');
  expect(gate.takeBack(new Set([1]))).toEqual([1]);
  vi.advanceTimersByTime(5_000);
  gate.add([2, 3]);
  expect(started).toEqual([1, 2]);
});

test('a paused lane starts nothing until it is resumed, and a closed one never', () => {
  const { gate, started } = openGate();
  gate.pause(true);
  gate.add(upTo(2));
  expect(started).toEqual([]);
  gate.pause(false);
  expect(started).toEqual([1, 2]);
  gate.unavailable(1, 'the provider');
  gate.close();
  gate.add([3]);
  vi.advanceTimersByTime(60_000);
  expect(started).toEqual([1, 2]);
  expect(vi.getTimerCount()).toBe(0);
});

test('a lane has room for as many leases as can start at once', () => {
  const { gate } = openGate({ concurrency: 3, rate: { starts: 4, milliseconds: 1_000 } });
  expect([gate.room(2), gate.room(10)]).toEqual([2, 3]);
  gate.add([-1, -2, -3]);
  expect(gate.room(10)).toBe(0);
  for (const item of [-1, -2, -3]) gate.ended(item);
  expect(gate.room(10)).toBe(1);
  vi.advanceTimersByTime(1_000);
  expect(gate.room(10)).toBe(3);
  gate.pause(true);
  gate.add([4, -5]);
  expect([gate.room(10), gate.surplus()]).toEqual([0, [-5]]);
});

test('leases and deliveries take turns in a full lane', () => {
  const { gate, started } = openGate({ concurrency: 1 });
  gate.add(upTo(4));
  for (let leased = 0; started.length < 6;) {
    if (gate.room(10) === 1) gate.add([(leased -= 1)]);
    gate.ended(started.at(-1) as number);
  }
  expect(started).toEqual([1, 2, -1, 3, -2, 4]);
});

test('a hold leases one message for each probe, and ends if the line has none left', () => {
  const { gate, holds } = openGate();
  gate.add([-1, -2]);
  expect([gate.unavailable(-1, 'bank'), gate.unavailable(-2, 'bank')]).toEqual(['released', 'released']);
  expect(gate.room(10)).toBe(0);
  vi.advanceTimersByTime(1_000);
  expect(gate.room(10)).toBe(1);
  gate.add([-1]);
  gate.unavailable(-1, 'bank');
  vi.advanceTimersByTime(2_000);
  expect(holds).toHaveLength(1);
  vi.advanceTimersByTime(5_000);
  expect(holds).toEqual([expect.objectContaining({ service: 'bank' }), undefined]);
});
