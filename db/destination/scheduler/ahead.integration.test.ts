import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { returnUnused } from './poll.ts';
import { readQueuePosition } from './queue-position.ts';
import { type LaneRules, registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();
const NAMES = ['_1', '_2', '_3', '_4'];

async function openLane(rules: Partial<LaneRules> = {}) {
  const lane = randomUUID();
  await registerRules(pool, [{ ...laneOf(lane), ...rules }]);
  return { ...scriptScheduler(pool, lane), lane };
}

test('a job that is leased ahead is not shown as running, and returns to its place without a trace', async () => {
  const { lane, accept, poll, leaseOf, idOf } = await openLane();
  await accept(NAMES);
  expect(await poll({ room: 1, ahead: 2 })).toEqual(['_1', '_2', '_3']);
  const statusOf = async (name: string) => (await readQueuePosition(pool, idOf(name)))?.status;
  expect(await Promise.all(NAMES.map(statusOf))).toEqual(['running', 'ready', 'ready', 'ready']);
  expect(await rowsOf(pool, 'select running, queued from ingestion.lane_backlog($1)', [lane])).toEqual([
    { running: 1, queued: 3 },
  ]);

  await returnUnused(pool, lane, [leaseOf('_2')]);
  expect(await poll({ room: 1 })).toEqual(['_2']);
  expect(leaseOf('_2')).toMatchObject({ redelivered: false, expiries: 0 });
});

test('a crash does not count against it, and it is not leased ahead again, so a real culprit is still found', async () => {
  const scheduler = await openLane();
  const { accept, poll, leaseOf } = scheduler;
  await accept(NAMES);
  await poll({ room: 1, ahead: 2 });
  await scheduler.pass(2 * HOUR);
  const countsExpiriesUntil = new Date(Date.now() + HOUR);
  expect(await poll({ room: 1, ahead: 9, countsExpiriesUntil })).toEqual(['_1']);
  expect(await poll({ room: 2, ahead: 9 })).toEqual(['_2', '_3', '_4']);
  expect(NAMES.map(leaseOf).map(({ expiries, isAhead = false }) => [expiries, isAhead])).toEqual([
    [1, false],
    [0, false],
    [0, false],
    [0, true],
  ]);
});

test.each([
  ['a shared concurrency', { total: { concurrency: 9, rate: undefined } }, NAMES, {}],
  ['a shared rate', { total: { concurrency: Infinity, rate: { starts: 1_000, milliseconds: 1 } } }, NAMES, {}],
  ['a group', {}, ['a1', 'a2', 'a3'], {}],
  ['a group that waits beside them', {}, [...NAMES, 'a1', 'a2'], {}],
  ['a priority', {}, NAMES, { priority: -1 }],
])('with %s, no job is leased ahead', async (_, rules, names, options) => {
  const { accept, poll } = await openLane(rules);
  await accept(names, options);
  expect(await poll({ room: 1, ahead: 2 })).toHaveLength(1);
});

test('a paused lane leases nothing ahead', async () => {
  const { lane, accept, poll } = await openLane();
  await accept(NAMES);
  await pool.query('update ingestion.lanes set paused_at = now() where name = $1', [lane]);
  expect(await poll({ room: 0, ahead: 2 })).toEqual([]);
});
