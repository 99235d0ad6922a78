import { expect, onTestFinished, test, vi } from 'vitest';
import { type Lane, laneOf } from '../../messages/lanes.ts';
import type { Message } from '../../messages/message.ts';
import type { Logger } from '../../runtime/logger.ts';
import { watchCrowding } from './crowding.ts';

const handlers = (length: number) => Array.from({ length }, () => ({ kind: 'resize' }) as Message);
const slow = handlers(101);

/** Watches the lane in two sessions. */
function warningsOf(lane: Lane, list: () => Message[]) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const warn = vi.fn();
  for (let session = 0; session < 2; session += 1) {
    const stop = watchCrowding(lane, { warn } as unknown as Logger, () => list().length, list);
    vi.advanceTimersByTime(10_000);
    stop();
  }
  return warn.mock.calls;
}

test('a lane without a limit warns once about more than 100 slow handlers', () => {
  expect(warningsOf(laneOf('images'), () => slow)).toEqual([
    [{ lane: 'images', kinds: ['resize'], handlers: 101 }, expect.stringContaining('lane: { concurrency: 10 }')],
  ]);
});

test.for<[string, Partial<Lane>, () => Message[]]>([
  ['100 slow handlers', {}, () => slow.slice(1)],
  ['fast handlers', {}, () => handlers(500)],
  ['a limit of its own', { concurrency: 500 }, () => slow],
  ['a shared limit', { total: { ...laneOf('images').total, concurrency: 500 } }, () => slow],
])('a lane with %s does not warn', ([, options, list]) => {
  expect(warningsOf({ ...laneOf('images'), ...options }, list)).toEqual([]);
});
