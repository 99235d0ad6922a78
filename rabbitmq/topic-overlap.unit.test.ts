import { expect, test } from 'vitest';
import { matchesTopic } from './routing.ts';
import { overlapOf } from './topic-overlap.ts';

const upTo = (length: number, words: string[]): string[][] =>
  length === 0 ? [[]] : [[], ...words.flatMap((word) => upTo(length - 1, words).map((rest) => [word, ...rest]))];
const matcherOf = (key: string) => {
  const binding = { source: 'x', destination: 'q', isToQueue: true, key, arguments: {} };
  return (other: string) => matchesTopic(binding, other);
};

test('two patterns overlap exactly if some key matches both, and their overlap is such a key', () => {
  const keys = upTo(4, ['a', 'ab']).map((words) => words.join('.'));
  const patterns = upTo(3, ['a', 'ab', '*', '#']).map((words) => words.join('.'));
  const wrong = patterns.flatMap((first) =>
    patterns.flatMap((second) => {
      const [matchesFirst, matchesSecond] = [matcherOf(first), matcherOf(second)];
      const matchesBoth = (key: string) => matchesFirst(key) && matchesSecond(key);
      const overlap = overlapOf(first, second);
      const isRight = overlap === undefined ? !keys.some(matchesBoth) : matchesBoth(overlap);
      return isRight ? [] : `${first} and ${second}`;
    }),
  );
  expect(wrong).toEqual([]);
});

test('patterns with many wildcards do not take exponential time', () => {
  expect(overlapOf(`${'#.'.repeat(100)}a`, `${'#.'.repeat(100)}b`)).toBeUndefined();
});
