import { expect, test } from 'vitest';
import { latestTime, nextTime } from './cron.ts';

const HOUR = 3_600_000;

// Each row has the moment when the clocks change, and the hours from then to the run of that day.
test.each([
  ['Europe/Lisbon', '30 1 * * *', '2027-03-28T01:00Z', 0],
  ['Europe/Lisbon', '30 1 * * *', '2027-10-31T01:00Z', -0.5],
  ['Europe/Lisbon', '0 0 1 * * *', '2027-10-31T01:00Z', -1],
  ['America/New_York', '30 2 * * *', '2027-03-14T07:00Z', 0],
  ['America/New_York', '30 1 * * *', '2027-11-07T06:00Z', -0.5],
  ['Australia/Lord_Howe', '15 2 * * *', '2027-10-02T15:30Z', 0],
  ['Australia/Lord_Howe', '45 1 * * *', '2027-04-03T15:00Z', -0.25],
  ['America/Santiago', '@daily', '2027-09-05T04:00Z', 0],
  ['America/Santiago', '0 0 * * *', '2027-04-04T03:00Z', 1],
  ['America/Santiago', '30 23 * * *', '2027-04-04T03:00Z', -0.5],
])('in %s, %s runs once around %s, and frequent jobs go on', (timeZone, cron, moment, hours) => {
  const change = Date.parse(moment);
  const run = change + hours * HOUR;
  for (let quarter = -8; quarter <= 8; quarter += 1)
    for (const now of [-1, 0, 1].map((offset) => change + (quarter * HOUR) / 4 + offset)) {
      const next = nextTime({ cron, timeZone }, now);
      expect(now < run ? next - run : Math.round((next - run) / (24 * HOUR)) - 1).toBe(0);
      expect(nextTime({ cron: '* * * * * *', timeZone }, now)).toBe(now - (now % 1_000) + 1_000);
      expect(nextTime({ cron: '0 * * * *', timeZone }, now) - now).toBeLessThanOrEqual(1.5 * HOUR);
    }
  expect(latestTime({ cron, timeZone }, change - 9_000 * HOUR, run + HOUR)).toBe(run);
  expect(latestTime({ cron, timeZone }, run, run + 20 * HOUR)).toBeUndefined();
});

test.each([
  ['* * * * * *', '2027-06-01T12:34:56Z'],
  ['? ? * * *', '2027-06-01T12:34Z'],
  ['0 0/5 * * * ?', '2027-06-01T12:30Z'],
  ['0 0 0 ? * MON', '2027-05-31T00:00Z'],
  ['0 0 0 15 * ?', '2027-05-15T00:00Z'],
  ['0 0 29 2 *', '2024-02-29T00:00Z'],
])('after years of downtime, the latest time of %s is found', (cron, latest) => {
  expect(latestTime({ cron }, Date.parse('2020-01-01'), Date.parse('2027-06-01T12:34:56Z'))).toBe(Date.parse(latest));
});
