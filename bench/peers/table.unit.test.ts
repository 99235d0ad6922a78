import { expect, it } from 'vitest';
import { medianBy } from '../result.ts';
import { linesOf, type Outcome } from './table.ts';

/** Takes the rounds of each contender, such as `1 2 3, 4 5 6`. */
const outcomesOf = (label: string, rounds: string): Outcome[] =>
  (['ours', 'bullmq', 'graphile-worker', 'no-broker'] as const).flatMap((contender, index) => {
    const values = rounds.split(', ')[index]?.split(' ').map(Number);
    return values
      ? [{ contender, figures: { [label]: medianBy(values, Number) ?? NaN }, rounds: { [label]: values } }]
      : [];
  });
const cellsOf = (outcomes: Outcome[]) => linesOf('send', outcomes).flat().slice(1).filter(Boolean).join(' ');

it.each([
  ['the highest rate', 'messages/s', '7 8 9, 4 5 6, 1 2 5', '**8** 5 2'],
  ['the lowest time', 'ms', '5 8 9, 4 5 6, 1 2 3', '8 5 **2**'],
  ['both of our columns', 'ms', '1 2 3, 5 6 7, 7 8 9, 2 3 4', '**2** **3** 6 8'],
  ['no rate that overlaps with the second', 'messages/s', '5 8 9, 4 5 6', '8 5'],
  ['no rate that overlaps only with the last', 'messages/s', '7 8 9, 4 5 6, 1 2 8', '8 5 2'],
  ['no time that overlaps', 'ms', '1 2 5, 4 5 6', '2 5'],
  ['nothing if two rounds are equal', 'messages/s', '6 8 9, 4 5 6', '8 5'],
  ['nothing after a single round', 'messages/s', '9, 1', '9 1'],
  ['nothing without a second contender', 'messages/s', '7 8 9', '8'],
])('the table marks %s', (_, label, rounds, cells) => {
  expect(cellsOf(outcomesOf(label, rounds))).toBe(cells);
});

it('figures that were measured once are rounded, and have no winner', () => {
  expect(
    cellsOf([
      { contender: 'ours', figures: { ms: 2_000.4 } },
      { contender: 'bullmq', figures: { ms: 3.14 } },
    ]),
  ).toBe('2,000 3.1');
});

it('a row with a failure shows it, and has no winner', () => {
  const failure: Outcome = { contender: 'graphile-worker', figures: {}, error: 'stuck' };
  expect(cellsOf([...outcomesOf('ms', '1 2 3, 4 5 6'), failure])).toBe('2 5 failed');
  expect(cellsOf([failure])).toBe('failed');
});
