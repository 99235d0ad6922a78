import { expect, test } from 'vitest';
import { type Lane, laneOf } from '../../messages/lanes.ts';
import { createLookahead } from './ahead.ts';

/** A lane whose ten slots are always full. */
function fullLane(options: Partial<Lane> = {}) {
  let [time, ended] = [0, 0];
  const lookahead = createLookahead({ ...laneOf('a'), concurrency: 10, ...options }, () => time);
  lookahead.note({ running: 10, ended });
  return {
    wanted: () => lookahead.wanted(),
    run(jobs: number, duration: number) {
      for (let n = 0; n < jobs; n += 1) {
        time += duration / 10;
        lookahead.note({ running: 10, ended: (ended += 1) });
      }
      return lookahead.wanted();
    },
    pass: (milliseconds: number) => (time += milliseconds),
  };
}

test.each([
  [0, 50],
  [20, 25],
  [250, 2],
  [1_000, 0],
])('jobs of %i ms keep %i others waiting', (duration, wanted) => {
  expect(fullLane().run(100, duration)).toBe(wanted);
});

test('nothing is leased ahead before a job has ended, or once they have stopped ending', () => {
  const lane = fullLane();
  expect(lane.wanted()).toBe(0);
  lane.run(100, 20);
  lane.pass(51);
  expect(lane.wanted()).toBe(0);
  expect(lane.run(5, 5_000)).toBe(0);
  expect(lane.run(200, 20)).toBeGreaterThan(20);
});

test.each([{ hasPriorities: true }, { ordered: true }, { concurrency: Infinity }] as const)(
  '%j leases nothing ahead',
  (options) => {
    expect(fullLane(options).run(100, 20)).toBe(0);
  },
);
