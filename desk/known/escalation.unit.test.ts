import { expect, test } from 'vitest';
import { limitsAfter, limitsOfRenewal, readRate, writeRate } from './escalation.ts';

const [MINUTE, HOUR] = [60_000, 3_600_000];
const NOW = 1_000 * HOUR;
const every = (gap: number, length: number) => Array.from({ length }, (_, n) => NOW - (n + 1) * gap);

test.each([
  ['no letters', [], ['20/m', '20/h']],
  ['one letter a day', every(24 * HOUR, 30), ['20/m', '20/h']],
  ['five letters in a row', every(1, 5), ['20/m', '50/h']],
  ['a burst of 100 letters', every(100, 100), ['200/m', '1000/h']],
  ['ten letters a minute', every(MINUTE / 10, 6_000), ['100/m', '6000/h']],
  ['a burst of 60 letters two days ago', every(1, 60).map((time) => time - 48 * HOUR), ['120/m', '120/h']],
])('after %s, the default limits leave room for as many again', (_, deaths, limits) => {
  expect(limitsAfter(deaths, NOW).limits.map(writeRate)).toEqual(limits);
});

test('a renewal keeps the room for the bursts that a cause had at first', () => {
  const first = limitsAfter(every(100, 100), NOW);
  expect(limitsOfRenewal(first)).toEqual(first);
});

test("a renewal replaces an operator's limit with those of the usual rate", () => {
  const { limits } = limitsOfRenewal({ usualRate: 5, limits: [{ letters: 5_000, seconds: 3_600 }] });
  expect(limits.map(writeRate)).toEqual(['20/m', '50/h']);
});

test.each(['5/m', '20/h', '999999/d'])('the rate %s is written as it was read', (text) => {
  expect(writeRate(readRate(text) ?? expect.unreachable())).toBe(text);
});

test.each(['20', '0/h', '1.5/h', '20/s', '20/hour', ' 20/h'])('"%s" is not a rate', (text) => {
  expect(readRate(text)).toBeUndefined();
});
