import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { advance, changeInGap, confirm, NO_PROGRESS, upSince } from './watermark.ts';

/** Each count is `[waiting, gone]`, and count number n is taken at the time n. */
const watermarkAfter = (counts: readonly (readonly number[])[]) =>
  counts.reduce((progress, [waiting = 0, gone = 0], at) => advance(progress, { at, waiting, gone }), NO_PROGRESS)
    .watermark;

// prettier-ignore
test.each([
  ['is empty', [[0, 0], [0, 0]], 1],
  ['has an unread backlog', [[5, 0], [5, 0], [9, 0]], -Infinity],
  ['was empty before its backlog', [[0, 0], [5, 0], [9, 2]], 0],
  ['lacks one letter of its first backlog', [[5, 0], [8, 4]], -Infinity],
  ['is never empty, but is being read', [[5, 0], [5, 3], [5, 6], [5, 9]], 1],
  ['grows faster than it is read', [[10, 0], [100, 10], [1_000, 100]], 0],
  ['is emptied by another reader', [[5, 0], [3, 0], [0, 0]], 2],
  ['gets back the deliveries of a broken connection', [[5, 0], [5, 0], [1, 4]], -Infinity],
])('the watermark of a queue that %s', (_, counts, watermark) => {
  expect(watermarkAfter(counts)).toBe(watermark);
});

test('the watermark is the last count before which all letters have been read', () => {
  const steps = fc.array(fc.tuple(fc.nat(20), fc.nat(20)), { minLength: 1, maxLength: 40 });
  fc.assert(
    fc.property(steps, (drawn) => {
      const arrivals: number[] = [];
      let gone = 0;
      const counts = drawn.map(([arriving, reading], at) => {
        arrivals.push(...Array<number>(arriving).fill(at));
        gone += arrivals.splice(0, reading).length;
        return [arrivals.length, gone];
      });
      const last = (arrivals[0] ?? drawn.length) - 1;
      expect(watermarkAfter(counts)).toBe(last < 0 ? -Infinity : last);
    }),
  );
});

test.each([
  ['there is no other reader', Infinity, 20, 0],
  ['another reader has stored what it got before the first count', 15, 10, 1],
  ['another reader still holds an earlier delivery', 5, -Infinity, 2],
])('the confirmed watermark if %s', (_, storedUntil, watermark, left) => {
  const candidates = [10, 20].map((time) => ({ watermark: time, reachedAt: time + 1 }));
  expect(confirm(candidates, storedUntil)).toEqual({ watermark, candidates: candidates.slice(2 - left) });
});

describe('after a gap, a dead-letter queue', () => {
  const gap = { at: 1_000, nodes: ['a'], uptimes: {}, serviceNodes: [['b']], hasFailed: false, shortestOutage: 5 };
  const replicated = { nodes: ['a', 'b', 'c'] };
  test.each([
    ['was up since its node started', { uptimes: { a: 300, b: 900 } }, 700],
    ['was up since most of its nodes started', { ...replicated, uptimes: { a: 900, b: 0, c: 600 } }, 400],
    ['was up if a majority reports an uptime', { ...replicated, uptimes: { a: 900, c: 600 } }, 400],
    ['may have been down if only a minority reports one', { ...replicated, uptimes: { a: 900 } }, 995],
    ['is down with most of its nodes', { ...replicated, uptimes: { a: 900, b: 0, c: 0 } }, 1_000],
    ['may have been down if no uptime is known', {}, 995],
    ['may have been down if its nodes are unknown', { nodes: [], serviceNodes: [[]] }, 995],
    ['has missed nothing if it shares the only node of the service', { serviceNodes: [['a']] }, -Infinity],
    [
      'may have missed a death on that node if the broker was unreachable',
      { serviceNodes: [['a']], hasFailed: true },
      995,
    ],
    ['may have missed a death of a replicated service', { serviceNodes: [['a', 'b', 'c']] }, 995],
  ])('%s', (_, changes, since) => {
    const { uptimes, ...rest } = { ...gap, ...changes };
    expect(upSince({ ...rest, uptimes: new Map(Object.entries<number>(uptimes)) })).toBe(since);
  });
});

test.each([
  ['are the same', { delivered: 2, fetched: 9 }, true, undefined],
  ['have grown by our polls', { delivered: 2, fetched: 20 }, true, undefined],
  ['have grown by our subscription', { delivered: 5, fetched: 9 }, false, undefined],
  ['show a consumer, although we poll', { delivered: 5, fetched: 9 }, true, 'shared'],
  ['have started again', { delivered: 2, fetched: 0 }, true, 'missing'],
])('the outage of a dead-letter queue whose totals %s', (_, after, onlyPolls, outage) => {
  expect(changeInGap({ delivered: 2, fetched: 9 }, after, onlyPolls)).toBe(outage);
});
