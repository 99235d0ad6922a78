import { expect, test } from 'vitest';
import { deliveredUntil, finishedUntil, observe, UNOBSERVED } from './service.ts';

const SECOND = 1_000;
const WATCH = 10 * SECOND;
const LAG = 6 * SECOND;

/** Each count is `[second, ready]`, and with statistics also `[unacknowledged, delivered, finished]`. */
const progressAfter = (counts: readonly (readonly number[])[]) =>
  counts.reduce((progress, [second = 0, ready = 0, unacknowledged, delivered = 0, finished = 0]) => {
    const at = second * SECOND;
    const statistics = { at: at - LAG, isEmpty: ready + (unacknowledged ?? 0) === 0, totals: { delivered, finished } };
    return observe(progress, { at, ready, statistics: unacknowledged === undefined ? undefined : statistics });
  }, UNOBSERVED);

// prettier-ignore
test.each([
  ['has no backlog', [[1, 0], [2, 0]], 2],
  ['is stuck', [[1, 7], [2, 7], [3, 9]], -Infinity],
  ['has a backlog that shrinks and grows', [[1, 7], [2, 3], [3, 9], [4, 6]], 2],
  ['has a steady backlog, and no statistics', [[1, 7], [2, 7], [3, 7]], -Infinity],
  ['has a steady backlog, and totals', [[1, 7, 1, 100], [2, 7, 1, 105], [3, 7, 1, 110]], 1],
  ['has totals that start again', [[1, 7, 1, 100], [2, 7, 1, 0], [3, 7, 1, 7]], 2],
])('the time up to which letters are delivered by a queue that %s', (_, counts, second) => {
  expect(deliveredUntil(progressAfter(counts))).toBe(second * SECOND);
});

// prettier-ignore
test.each([
  ['is idle', [[100, 0, 0]], 94],
  ['was idle once', [[100, 0, 0], [110, 0, 3]], 94],
  ['holds a message and finishes nothing', [[100, 0, 1, 5, 4], [900, 0, 1, 5, 4]], -Infinity],
  ['is never idle, and finishes other messages', [[100, 0, 1, 5, 4], [195, 0, 1, 8, 7], [200, 0, 1, 9, 8]], 80],
  ['has stopped finishing messages', [[100, 0, 1, 5, 4], [105, 0, 1, 6, 5], [900, 0, 1, 6, 5]], 94],
  ['has no statistics', [[200, 0]], 80],
])('the time up to which canaries are finished by a service that %s', (_, counts, second) => {
  expect(finishedUntil(progressAfter(counts), WATCH)).toBe(second * SECOND);
});
