import { expect, test } from 'vitest';
import type { Lanes } from '../../../messages/lanes.ts';
import { sightingsOf } from './standstills.ts';

const lanes = { namesIn: () => [], unknownAmong: () => [], all: new Map() } as unknown as Lanes;

function sightingsAfter(acknowledged: number, isRunnable: boolean, place = 'lane') {
  const lane = { name: 'mail', kinds: [], mustWait: false, hasLeases: false, isRunnable, firstPending: null };
  const queues = new Map([['lane_mail', { ready: 9 - acknowledged, consumers: 1, unacknowledged: 0, acknowledged }]]);
  return sightingsOf(
    {
      lanes: [lane],
      queues,
      kinds: [],
      activity: [],
      nextSends: new Map(),
      operations: [],
      hasClaims: false,
      firstWaitChange: null,
      prefix: '',
    },
    lanes,
  ).filter((one) => one.place === place);
}

test('acknowledged deliveries count as movement, but not while messages stand still in the scheduler', () => {
  expect(sightingsAfter(2, false)).not.toEqual(sightingsAfter(1, false));
  expect(sightingsAfter(2, true)).toEqual(sightingsAfter(1, true));
  expect(sightingsAfter(2, true)).toMatchObject([{ place: 'lane', name: 'mail' }]);
});

test('the length of the queue of a lane is noted for autoscalers', () => {
  expect(sightingsAfter(2, true, 'depth')).toMatchObject([{ name: 'mail', queued: 7 }]);
  expect(sightingsAfter(9, true, 'depth')).toEqual([]);
});

test.each([
  [false, [{ place: 'letters', name: 'billing.dlq', progress: '"a letter"' }]],
  [true, []],
])('letters that are due can stand still, unless their lane is paused: %s', (mustWait, expected) => {
  const lane = { name: 'letters', kinds: [], mustWait, hasLeases: false, isRunnable: false, firstPending: null };
  const idle = { queues: new Map(), kinds: [], activity: [], operations: [], hasClaims: false, firstWaitChange: null };
  const reads = { ...idle, lanes: [lane], nextSends: new Map([['billing.dlq', 'a letter']]), prefix: '' };
  expect(sightingsOf(reads, { ...lanes, of: () => 'letters' })).toMatchObject(expected);
});
