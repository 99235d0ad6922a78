import { expect, test } from 'vitest';
import { advance, type Generation, SETTLED_AFTER } from './generations.ts';
import { deployBefore } from './onset.ts';

/** Each survey lists its connections as letters. Returns the numbers of the surveys that complete a deploy. */
function deploysIn(surveys: string[], interval = 10_000): number[] {
  let generation: Generation | undefined;
  return surveys.flatMap((connections, n) => {
    const next = advance(generation, connections.split(''), n * interval);
    generation = next.generation;
    return next.replacement ? n : [];
  });
}

test.each([
  ['the first consumers are not a deploy', ['', 'ab', 'ab'], []],
  ['a replacement at once is a deploy', ['ab', 'cd', 'cd'], [1]],
  ['a stop and a start are a deploy', ['ab', '', '', 'c'], [3]],
  ['a rolling restart is one deploy', ['ab', 'abc', 'bc', 'bcd', 'cd', 'cd'], [4]],
  ['scaling up and down is not a deploy', ['a', 'ab', 'abc', 'a'], []],
  ['a consumer that subscribes again on its connection is not a deploy', ['a', '', 'a'], []],
])('%s', (_, surveys, expected) => {
  expect(deploysIn(surveys)).toEqual(expected);
});

test('scaling down to a consumer that was added long ago is not a deploy', () => {
  expect(deploysIn(['a', 'ab', 'ab', 'b'], SETTLED_AFTER)).toEqual([]);
});

test('a rolling restart begins with its first new consumer', () => {
  const first = advance(undefined, ['a', 'b'], 0);
  const second = advance(first.generation, ['b', 'c'], 10);
  const { replacement } = advance(second.generation, ['d', 'c'], 20);
  expect([...(replacement?.newcomers ?? [])].flat()).toEqual(['c', 0, 'd', 10]);
});

const MINUTE = 60_000;
const failuresFrom = (first: number) => Array.from({ length: 100 }, (_, n) => first + n * 1_000);

test('letters that begin within minutes of a deploy are attributed to it, despite a stray one', () => {
  expect(deployBefore([0, 90 * MINUTE], [MINUTE, ...failuresFrom(91 * MINUTE)])).toBe(90 * MINUTE);
});

test.each([
  ['began before it', [MINUTE], failuresFrom(0), undefined],
  ['began long after it', [0], failuresFrom(30 * MINUTE), undefined],
  ['follow one of many restarts', [0, 1, 2, 3, 4].map((n) => n * MINUTE), failuresFrom(5 * MINUTE), undefined],
  ['are only selected from then on', [0], failuresFrom(MINUTE), MINUTE],
])('letters that %s are not attributed to a deploy', (_, deploys, failures, selectedFrom) => {
  expect(deployBefore(deploys, failures, selectedFrom)).toBeUndefined();
});
