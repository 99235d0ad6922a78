import { expect, test } from 'vitest';
import { keepsGrowing } from './plan.ts';

const seriesOf = (size: (sample: number) => number) => Array.from({ length: 30 }, (_, sample) => size(sample));

test('a store that grows steadily fails the soak run, and one that levels off or fluctuates does not', () => {
  const sizes: ((sample: number) => number)[] = [
    (sample) => sample * 100,
    (sample) => Math.min(sample, 10) * 100,
    (sample) => (sample % 5 === 0 ? 0 : sample * 100),
    (sample) => sample,
  ];
  expect(sizes.map((size) => keepsGrowing(seriesOf(size), 10))).toEqual([true, false, false, false]);
});
