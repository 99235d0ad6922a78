import { expect, test } from 'vitest';
import { isGradual } from './rise.ts';

test.each([
  ['nothing was held', [10, 20, 40, 80, 160, 320, 640]],
  ['one group was held', [507, 10, 20, 40, 80, 160, 320]],
  ['three groups were held', [483, 1000, 1000, 10, 20, 40]],
  ['one group left no trace', [507, 10, 40, 80, 160]],
])('a rise is gradual if %s', (_, sizes) => {
  expect(isGradual(sizes)).toBe(true);
});

test.each([
  ['the limit is ignored', [507, 1000, 1000, 1000]],
  ['the size quadruples', [10, 40, 160, 640]],
  ['held groups raise the limit', [483, 1000, 1000, 80, 160, 320]],
])('a rise is too fast if %s', (_, sizes) => {
  expect(isGradual(sizes)).toBe(false);
});
