import { expect, test } from 'vitest';
import { splitError } from './deaths.ts';

test.each([
  ['no tariff (not retried: its service has already given up)', { error: 'no tariff', notRetried: 'given_up' }],
  ['no tariff (not retried: the service said so)', { error: 'no tariff (not retried: the service said so)' }],
])('only our own words are split off the error %j of release 1.7.0', (text, parts) => {
  expect(splitError(text)).toEqual(parts);
});
