import { expect, test } from 'vitest';
import { statementsIn } from './sql-tokens.ts';

test.each([
  ['an empty string', "''"],
  ['doubled quotes', "'''; end; '''"],
  ['a backslash in a plain string', String.raw`'a\'`],
  ['escapes', String.raw`E'\'; end; ''\\'`],
  ['a quote in a comment', "-- '\n'a'"],
  ['a string of 10 MB', `E'${'a'.repeat(1e7)}'`],
])('the statement after %s is found', (_, literal) => {
  expect(statementsIn(`select ${literal}; commit`)).toEqual(['select ?', 'commit']);
});
