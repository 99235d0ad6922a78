import { expect, test } from 'vitest';
import { fitQueues, type Mark } from './progress-marks.ts';

test('a mark has the latest time of each queue', () => {
  const queues: Mark['queues'] = [
    ['billing', 1],
    ['mail', 2],
    ['billing', 3],
  ];
  expect(Object.fromEntries(fitQueues(queues))).toEqual({ billing: 3, mail: 2 });
});

test('a mark fits into a frame, and says until when it has left out queues', () => {
  const fitted = fitQueues(Array.from({ length: 5_000 }, (_, n) => [`fila de cobrança ${n + 1}`, n + 1]));
  expect(Buffer.byteLength(JSON.stringify(fitted))).toBeLessThan(7_500);
  expect(fitted[0]).toEqual(['fila de cobrança 5000', 5_000]);
  expect(fitted.at(-1)).toEqual(['', 5_001 - fitted.length]);
  expect(fitQueues(fitted)).toEqual(fitted);
});
