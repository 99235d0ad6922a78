import { expect, test } from 'vitest';
import { findOwnConsumer } from './clone.ts';

test('an unchanged clone does not count as having its own consumer', () => {
  expect(findOwnConsumer()).toBeUndefined();
});
