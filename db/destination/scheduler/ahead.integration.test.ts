import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { findUnchanged } from './ahead.ts';
import { leaveToExpire } from './jobs.ts';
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

test('a recalled job is kept for the cancel, and is leased again without a crash if that never comes', async () => {
  const scheduler = await openLane();
  const { lane, accept, poll, leaseOf, idOf } = scheduler;
  await accept(NAMES);
  await poll({ room: 1, ahead: 2 });
  const recalled = [leaseOf('_2'), leaseOf('_3')];
  const cancel = (name: string) =>
    rowsOf(pool, `select ingestion.cancel_message($1, 0, 0, 'test', null, 'title', $1) as outcome`, [idOf(name)]);
  for (const { messageId } of recalled) await pool.query('select ingestion.recall_job($1)', [messageId]);
  expect(await cancel('_2')).toEqual([{ outcome: 'too_late' }]);

  await returnUnused(pool, lane, recalled);
  expect(await cancel('_2')).toEqual([{ outcome: 'canceled' }]);
  expect(
    await rowsOf(pool, 'select from ingestion.line where message_id = $1 and lease is not null', [idOf('_3')]),
  ).toHaveLength(1);
  await scheduler.pass(2 * HOUR);
  expect(await poll({ room: 9, countsExpiriesUntil: new Date(Date.now() + HOUR) })).toEqual(['_1', '_3', '_4']);
  expect(leaseOf('_3').expiries).toBe(0);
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
  expect(NAMES.map(leaseOf).map(({ expiries, ahead }) => [expiries, ahead !== undefined])).toEqual([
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

test.each([
  ['an earlier attempt', 'attempt = 1'],
  ['a debounce key', `debounce = '{"wait": 0}'`],
])('leasing ahead stops at a job with %s', async (_, set) => {
  const { accept, poll, idOf } = await openLane();
  await accept(NAMES);
  await poll({ room: 0 });
  await pool.query(`update ingestion.messages set ${set} where message_id = $1`, [idOf('_3')]);
  expect(await poll({ room: 1, ahead: 3 })).toEqual(['_1', '_2']);
});

test.each([
  ['nothing', 'select $1::uuid', ['_2', '_3']],
  ['any change of its row', 'update ingestion.messages set title = title where message_id = $1', ['_3']],
  ['its deletion', 'delete from ingestion.messages where message_id = $1', ['_3']],
  [
    'a pause',
    'update ingestion.lanes set paused_at = now() where name = (select lane from ingestion.messages where message_id = $1)',
    [],
  ],
  [
    'a new shared limit',
    'update ingestion.lanes set concurrency = 1 where name = (select lane from ingestion.messages where message_id = $1)',
    [],
  ],
])('the check before the start of a job notices %s', async (_, change, expected) => {
  const { lane, accept, poll, leaseOf, idOf } = await openLane();
  await accept(NAMES);
  await poll({ room: 1, ahead: 2 });
  await pool.query(change, [idOf('_2')]);
  const jobs = ['_2', '_3'].flatMap((name) => leaseOf(name).ahead ?? []);
  expect(await findUnchanged(pool, lane, jobs)).toEqual(new Set(expected.map(idOf)));
});

test('a lease that is abandoned counts no crash and is not shown as waiting', async () => {
  const scheduler = await openLane();
  const { lane, accept, poll, leaseOf, idOf } = scheduler;
  await accept(NAMES);
  await poll({ room: 3 });
  await leaveToExpire(pool, lane, [leaseOf('_1')]);
  expect((await readQueuePosition(pool, idOf('_1')))?.status).toBe('running');
  await scheduler.pass(2 * HOUR);
  await poll({ countsExpiriesUntil: new Date(Date.now() + HOUR) });
  expect(NAMES.map((name) => leaseOf(name).expiries)).toEqual([0, 1, 1, 0]);
});
