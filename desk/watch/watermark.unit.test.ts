import fc from 'fast-check';
import { expect, test } from 'vitest';
import { advance, confirm, NO_PROGRESS } from './watermark.ts';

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
