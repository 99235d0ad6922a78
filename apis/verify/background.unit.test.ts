import { expect, test } from 'vitest';
import { pauseAfter } from './background.ts';
import { emptyResult, type TableResult } from '../../tables/verify/result.ts';

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;
const after = (found: Partial<TableResult>, seconds = 1) =>
  pauseAfter({ result: { ...emptyResult(), ...found }, seconds }, DAY);

test('a table is compared again sooner if it differs or was not compared completely, but not for its dead letters', () => {
  expect([after({}), after({ missing: 2, dead: 2 })]).toEqual([DAY, DAY]);
  for (const found of [{ surplus: 1 }, { problem: 'no such column' }, { waited_for: 'a backlog' }])
    expect(after(found)).toBe(10 * MINUTE);
});

test('a long comparison is repeated less often, but at least once in the interval', () => {
  expect([after({ missing: 1 }, 600), after({ missing: 1 }, 20_000)]).toEqual([100 * MINUTE, DAY]);
});
