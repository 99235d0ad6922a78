import { expect, test } from 'vitest';
import { createBatchSize } from './batch-size.ts';

function batchSize(largest: number) {
  const limits: number[] = [];
  const size = createBatchSize(largest, (limit) => limits.push(limit));
  return { ...size, settled: () => size.begin()(), limits };
}

test('batches start at 10 messages and double up to the largest size', () => {
  const { limit, isRising, settled, limits } = batchSize(200);
  expect(isRising()).toBe(true);
  for (let batch = 0; batch < 6; batch += 1) settled();
  expect(limits).toEqual([10, 20, 40, 80, 160, 200, 200]);
  expect(limit()).toBe(200);
  expect(isRising()).toBe(false);
});

test('after an outage batches start at 10 again, and the batches that were held do not count', () => {
  const { limit, begin, settled, outage } = batchSize(200);
  for (let batch = 0; batch < 6; batch += 1) settled();
  const held = [begin(), begin(), begin()];
  outage();
  expect(limit()).toBe(10);
  for (const end of held) end();
  expect(limit()).toBe(10);
  settled();
  expect(limit()).toBe(20);
});

test('a largest size below 10 is never exceeded', () => {
  const { limit, settled, outage } = batchSize(3);
  settled();
  outage();
  expect(limit()).toBe(3);
});
