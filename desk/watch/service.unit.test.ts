import { expect, test } from 'vitest';
import { deliveredUntil, finishedUntil, observe, UNOBSERVED } from './service.ts';

const SECOND = 1_000;
const WATCH = 10 * SECOND;

/** Each count is `[second, ready]`. With statistics, `unacknowledged`, `delivered` and `finished` follow, and then `reductions` if we can see each report. */
const progressAfter = (counts: readonly (readonly number[])[], consumers = 1) =>
  counts.reduce((progress, [second = 0, ready = 0, unacknowledged, delivered = 0, finished = 0, reductions]) => {
    const at = second * SECOND;
    const statistics = {
      at,
      isEmpty: ready + (unacknowledged ?? 0) === 0,
      totals: { delivered, finished },
      reductions,
      showsEachReport: reductions !== undefined,
    };
    return observe(progress, {
      at,
      ready,
      consumers,
      statistics: unacknowledged === undefined ? undefined : statistics,
    });
  }, UNOBSERVED);

// prettier-ignore
test.each([
  ['has no backlog', [[1, 0], [2, 0]], 2],
  ['is stuck', [[1, 7], [2, 7], [3, 9]], -Infinity],
  ['has a backlog that shrinks and grows', [[1, 7], [2, 3], [3, 9], [4, 6]], 2],
  ['has a steady backlog, and no statistics', [[1, 7], [2, 7], [3, 7]], -Infinity],
  ['has a steady backlog, and totals', [[1, 7, 1, 100], [20, 7, 1, 105], [40, 7, 1, 110], [60, 7, 1, 115]], 1],
  ['has totals that lack an earlier delivery', [[1, 2, 0, 0], [20, 2, 1, 1], [50, 1, 1, 1], [70, 1, 1, 2]], -Infinity],
  ['delivers the same message again and again', [[1, 2, 0, 5], [10, 1, 1, 5], [20, 2, 0, 5], [30, 1, 1, 5]], -Infinity],
  ['has totals that are collected rarely', [[1, 2, 0, 0, 0, 1], [30, 2, 0, 0, 0, 1], [60, 2, 1, 5, 4, 2]], -Infinity],
  ['has totals that start again', [[1, 7, 1, 100], [20, 7, 1, 100], [40, 7, 1, 0], [60, 7, 1, 7]], 20],
])('the time up to which letters are delivered by a queue that %s', (_, counts, second) => {
  expect(deliveredUntil(progressAfter(counts))).toBe(second * SECOND);
});

// prettier-ignore
test.each([
  ['is idle in two new reports', [[90, 0, 0, 0, 0, 1], [92, 0, 0, 0, 0, 1], [94, 0, 0, 0, 0, 2], [100, 0, 0, 0, 0, 3]], 92],
  ['seems idle in a report that may be old', [[400, 0, 0, 5, 5, 1], [450, 0, 0, 5, 5, 1]], 150],
  ['seems idle in one new report, which may have waited for its collection', [[400, 0, 0, 5, 5, 1], [450, 0, 0, 6, 5, 2]], 150],
  ['was idle once', [[90, 0, 0, 0, 0, 1], [95, 0, 0, 0, 0, 2], [100, 0, 0, 0, 0, 3], [105, 0, 3, 3, 0, 4]], 90],
  ['seems idle in statistics without a date', [[400, 0, 0]], 100],
  ['seems idle without a date, and has finished all that it has received since', [[390, 0, 0, 5, 4], [400, 0, 0, 7, 6]], 382],
  ['seems idle without a date, but has received more than it has finished', [[390, 0, 0, 5, 4], [400, 0, 0, 7, 4]], 100],
  ['holds a message and finishes nothing', [[100, 0, 1, 5, 4], [900, 0, 1, 5, 4]], -Infinity],
  ['is never idle, and finishes other messages', [[100, 0, 1, 5, 4], [195, 0, 1, 8, 7], [200, 0, 1, 9, 8]], 80],
  ['has stopped finishing messages', [[100, 0, 1, 5, 4], [105, 0, 1, 6, 5], [900, 0, 1, 6, 5]], 94],
  ['has no statistics', [[200, 0]], 80],
])('the time up to which canaries are finished by a service that %s', (_, counts, second) => {
  expect(finishedUntil(progressAfter(counts), WATCH)).toBe(second * SECOND);
});

// prettier-ignore
test.each([
  ['until the statistics have caught up', [[1, 1, 0, 5], [2, 0, 0, 5], [19, 0, 0, 5]], -Infinity, -Infinity],
  ['if nothing was delivered', [[1, 1, 0, 5], [2, 0, 0, 5], [21, 0, 0, 5]], 2, 21],
  ['while slow statistics have not caught up', [[1, 1, 0, 5, 5, 1], [2, 0, 0, 5, 5, 1], [50, 0, 0, 5, 5, 1]], -Infinity, -Infinity],
  ['if it was declared anew', [[1, 1, 0, 5, 5], [2, 0, 0, 5, 5], [4, 0, 0, 0, 0]], 2, 4],
  ['if a program has polled it', [[1, 1, 0, 5], [2, 0, 0, 5], [4, 0, 0, 6]], -Infinity, 4],
])('a queue that becomes empty without a consumer, %s', (_, counts, purgedAt, delivered) => {
  const progress = progressAfter(counts, 0);
  expect([progress.purgedAt, deliveredUntil(progress)]).toEqual([purgedAt * SECOND, delivered * SECOND]);
});
