import { afterEach, expect, test, vi } from 'vitest';
import { readDuration } from '../cli/web-command.ts';
import { createLimiter } from '../consumer/pipeline/limiter.ts';
import { limitsOf as storedLimitsOf } from '../db/destination/scheduler/rules.ts';
import { RetryLater } from '../messages/failure.ts';
import { formatRate, limitsOf } from '../messages/lane-options.ts';
import { timeOf } from '../messages/later.ts';
import { faultsOfKeep } from '../messages/retention.ts';
import { parseDuration, readConfiguration } from './configuration.ts';
import { consumerSettings } from './settings.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
afterEach(() => void vi.useRealTimers());

const readers = [
  parseDuration,
  readDuration,
  (text: string) => new RetryLater(text).delay,
  (delay: string) => timeOf({ delay }, 0)?.getTime(),
];

test.each(
  Object.entries({
    '1d': DAY,
    '1 hour': HOUR,
    '6m0s': 360_000,
    '1.1h': 3_960_000,
    '2 mins 1.5 seconds': 121_500,
    '1m500ms': 60_500,
    '0.1w': 60_480_000,
  }),
)('%s means the same wherever a duration is taken', (text, milliseconds) => {
  for (const read of readers) expect(read(text)).toBe(milliseconds);
  expect(faultsOfKeep({ stored: text }, [])).toEqual([]);
  const env = { HANDLER_TIMEOUT: text, RETRY_DELAYS: `1s, ${text}` };
  expect(readConfiguration(consumerSettings, env)).toMatchObject(env);
});

test.each(['', '1M', '1 month', '-1s', '1h30', '1,5h', 'h', '2027-02-30T00:00Z', '2027-03-01T09:00'])(
  '"%s" is refused everywhere',
  (text) => {
    for (const read of readers) expect(() => read(text)).toThrow('duration');
    expect(faultsOfKeep({ stored: text }, [])).toHaveLength(1);
  },
);

test('RetryLater takes a point in time', () => {
  vi.useFakeTimers({ now: new Date('2027-03-01T08:00Z') });
  const at = new Date('2027-03-01T09:00Z');
  for (const time of [at, at.toUTCString(), '2027-03-01T10:00+01:00', `${at.getTime()}`, `${at.getTime() / 1_000}`])
    expect(new RetryLater(time).delay).toBe(HOUR);
  expect(new RetryLater('1700000000').delay).toBe(0);
});

test('RetryLater waits for up to a year, and says so if that is less than it was asked for', () => {
  expect(new RetryLater('90d', 'busy')).toMatchObject({ delay: 90 * DAY, message: 'busy' });
  expect(new RetryLater('5y', 'busy')).toMatchObject({
    delay: 367 * DAY,
    message: 'busy (shortened to a year, the longest delay)',
  });
});

test.each([
  ['1000/d', 1_000, DAY],
  ['100/10s', 100, 10_000],
  ['20/50ms', 20, 50],
  ['2/30d', 2, 30 * DAY],
])('both limiters keep to %s', (rate, starts, milliseconds) => {
  const lane = limitsOf([{ rate }]);
  expect(lane.rate && formatRate(lane.rate)).toBe(rate);

  vi.useFakeTimers();
  const times: number[] = [];
  const began = Date.now();
  const gate = createLimiter({ lane, start: () => times.push(Date.now() - began), onHold: () => undefined });
  gate.add(Array.from({ length: starts + 1 }, (_, n) => n));
  vi.runAllTimers();
  expect(times.slice(-2)).toEqual([0, milliseconds]);

  const { burst, spacing } = storedLimitsOf({ total: lane, perGroup: lane });
  const steady = Math.ceil((milliseconds * 1_000) / Number(spacing));
  expect(steady + Number(burst) - 1).toBe(starts);
  expect(steady).toBeGreaterThanOrEqual(0.9 * starts);
});

test.each(['1/0s', '0/s', '1/2y', '1/10', '1/month'])('%s is not a rate', (rate) => {
  expect(limitsOf([{ rate }]).rate).toBeUndefined();
});
