import { expect, test } from 'vitest';
import { retriesLeft } from './brake.ts';

test.each([
  ['no retries yet', { sent: 0, survived: 0, idleFor: Infinity }, 100],
  ['some retries without an outcome', { sent: 40, survived: 0, idleFor: 0 }, 60],
  ['a hundred retries, none of which has survived', { sent: 100, survived: 0, idleFor: 0 }, 0],
  ['the same a second later', { sent: 100, survived: 0, idleFor: 1_000 }, 1],
  ['a hundred retries that have all survived', { sent: 100, survived: 100, idleFor: 0 }, 400],
  ['many retries, of which a quarter have survived', { sent: 1_000, survived: 250, idleFor: 0 }, 100],
  ['many retries, of which a fifth have survived', { sent: 1_000, survived: 200, idleFor: 0 }, 0],
])('the budget of a queue with %s', (_, counts, left) => {
  expect(retriesLeft(counts)).toBe(left);
});
