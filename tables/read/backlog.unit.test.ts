import { expect, test } from 'vitest';
import { createAges } from './backlog.ts';

test('the lag counts from when the oldest waiting change was first seen', () => {
  const ages = createAges();
  ages.note({ oldest: 1, newest: 10 }, 1_000);
  ages.note({ oldest: 5, newest: 20 }, 2_000);
  expect(ages.oldest(2_500)).toBe(1_500);
  ages.note({ oldest: 11, newest: 30 }, 3_000);
  expect(ages.oldest(3_000)).toBe(1_000);
  ages.note({ oldest: null, newest: null }, 4_000);
  expect(ages.oldest(5_000)).toBe(0);
});

test('a busy table that is never empty has no lag, and a stuck one keeps its lag however many readings follow', () => {
  const [busy, stuck] = [createAges(), createAges()];
  for (let n = 1; n <= 5_000; n += 1) {
    busy.note({ oldest: n, newest: n }, n);
    stuck.note({ oldest: 1, newest: n }, n);
  }
  expect([busy.oldest(5_000), stuck.oldest(5_000)]).toEqual([0, 4_999]);
});
