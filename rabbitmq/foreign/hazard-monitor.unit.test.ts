import { expect, test } from 'vitest';
import { restAfter } from './hazard-monitor.ts';

test('a failing reader backs off exponentially, and stops before the broker would drop the message', () => {
  expect([1, 2, 3, 4, 5].map((failures) => restAfter(failures, 5))).toEqual([0, 0, 60_000, 120_000, Infinity]);
  expect(restAfter(1_000, undefined)).toBe(3_600_000);
});
