import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { registerIntake } from '../lanes.ts';
import { change } from '../messages/change.ts';
import { discard, redrive } from '../messages/transitions.ts';
import { releaseGroup } from './later.ts';
import { reportIntakeLag } from './pending.ts';
import { pollLane } from './poll.ts';
import { type LaneRules, registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();

async function openScheduler(rules: Partial<LaneRules> = {}) {
  const lane = randomUUID();
  await registerRules(pool, [{ ...laneOf(lane), ...rules }]);
  const script = scriptScheduler(pool, lane);
  /** Admits all that it can without running anything, and resolves with the messages of group `a` in their order. */
  async function admit() {
    while ((await pollLane(pool, { lane, room: 0, leaseTime: HOUR })).wakeIn === 0);
    const rows = await rowsOf(
      pool,
      `select message_id from ingestion.line where lane = $1 and group_key = 'a' order by place`,
      [lane],
    );
    return rows.map((row) => [...script.ids].find(([, id]) => id === row.message_id)?.[0]);
  }
  const runnable = async () =>
    (await rowsOf<{ n: number }>(pool, 'select ingestion.runnable_messages($1) as n', [lane]))[0]?.n;
  return { ...script, lane, admit, runnable };
}

async function apply(action: typeof redrive, messageId: string) {
  const text = 'select revision from ingestion.messages where message_id = $1';
  const rows = await rowsOf<{ revision: number }>(pool, text, [messageId]);
  return change(
    pool,
    action,
    rows.map(({ revision }) => ({ messageId, revision, operation: randomUUID() })),
  );
}

const inHours = (hours: number) => new Date(Date.now() + hours * HOUR);
const many = (group: string, length: number) => Array.from({ length }, (_, n) => `${group}${n}`);

describe('a scheduled message that became due while no consumer ran', () => {
  test.each([
    [0, 0],
    [2_100, 2_100],
  ])(
    'joins its ordered group at its time, among %i immediate and %i scheduled others',
    async (immediate, scheduled) => {
      const scheduler = await openScheduler({ ordered: true });
      await scheduler.accept(['a2'], { at: inHours(1) });
      await scheduler.accept([...many('b', immediate), 'a1']);
      await scheduler.accept([...many('c', scheduled), 'a3'], { at: inHours(2) });
      await scheduler.accept(['a5'], { at: inHours(4) });
      await scheduler.pass(3 * HOUR);
      await scheduler.accept(['a4']);
      await scheduler.pass(2 * HOUR);
      expect(await scheduler.admit()).toEqual(['a1', 'a2', 'a3', 'a4', 'a5']);
    },
  );

  test('is not pulled ahead of the intake queue by a redrive', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a1']);
    await scheduler.poll();
    await scheduler.finish('a1', 'dead');
    await scheduler.accept(['a3'], { at: inHours(1) });
    await scheduler.pass(2 * HOUR);
    await reportIntakeLag(pool, scheduler.lane, HOUR);
    expect(await apply(redrive, scheduler.idOf('a1'))).toHaveLength(1);
    await scheduler.admit();
    await scheduler.accept(['a2'], { sentAt: Number(inHours(-2)) });
    await scheduler.pass(HOUR);
    expect(await scheduler.admit()).toEqual(['a1', 'a2', 'a3']);
  });

  test('stays behind an earlier message although a later one of another group was accepted first', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a2', ...many('c', 2_100)], { at: inHours(1) });
    await scheduler.pass(2 * HOUR);
    await scheduler.accept(['b1']);
    await scheduler.accept(['a1'], { sentAt: Number(inHours(-2)) });
    expect(await scheduler.admit()).toEqual(['a1', 'a2']);
  });

  test('takes the position of a command to run it now, which has waited with it', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a1'], { at: inHours(-1), sentAt: Number(inHours(-3)) });
    await pool.query(`select ingestion.run_message_now($1, 0, 0, 'ann', null, null)`, [scheduler.idOf('a1')]);
    await scheduler.accept(['a2'], { sentAt: Number(inHours(-2)) });
    expect(await scheduler.admit()).toEqual(['a1', 'a2']);
  });

  test('waits for the earlier messages in the intake queue, but not for a consumer that has stopped reporting', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await registerIntake(pool, scheduler.lane);
    await scheduler.accept(['a2'], { at: inHours(1) });
    await scheduler.accept(['a4'], { at: inHours(3) });
    await scheduler.pass(5 * HOUR);
    expect(await scheduler.admit()).toEqual([]);
    await reportIntakeLag(pool, scheduler.lane, HOUR);
    await scheduler.accept(['a1'], { sentAt: Number(inHours(-5)) });
    expect(await scheduler.admit()).toEqual(['a1']);
    await scheduler.accept(['a3'], { sentAt: Number(inHours(-3)) });
    expect(await scheduler.admit()).toEqual(['a1', 'a2', 'a3']);
    await scheduler.pass(HOUR);
    expect(await scheduler.admit()).toEqual(['a1', 'a2', 'a3', 'a4']);
  });
});

describe('a new version of a waiting row', () => {
  test.each(['_1 _2 _3', 'a1 a2 a3', 'a1 b1 c1'])('keeps its place among %s', async (given) => {
    const scheduler = await openScheduler();
    const names = given.split(' ');
    await scheduler.accept(names);
    const started: string[] = [];
    for (let round = 0; round < 3; round += 1) {
      const [name = ''] = await scheduler.poll({ room: 1 });
      started.push(name);
      await scheduler.finish(name, 'stored', { room: 0 });
      for (const one of names) await scheduler.operate(one, `state = 'waiting', due_at = now(), cycle = cycle + 1`);
      await scheduler.admit();
    }
    expect(started.sort()).toEqual(names);
  });

  test('takes its place along to another group', async () => {
    const scheduler = await openScheduler();
    await scheduler.accept(['b1', 'a1']);
    await scheduler.admit();
    await scheduler.operate('b1', `due_at = now(), group_key = 'a'`);
    expect(await scheduler.poll({ room: 1 })).toEqual(['b1']);
    expect(await scheduler.finish('b1')).toEqual(['a1']);
    await scheduler.finish('a1');
    expect(await scheduler.rows()).toBe(0);
  });
});

describe.each([false, true])('a group that RetryLater holds (ordered: %s)', (ordered) => {
  async function openHeld() {
    const scheduler = await openScheduler({ ordered });
    await scheduler.accept(['a1', 'a2', 'a3']);
    await scheduler.accept(['a4'], { at: inHours(1) });
    await scheduler.poll({ room: 1 });
    expect(
      await scheduler.finish('a1', 'retry', { release: [{ ...scheduler.leaseOf('a1'), hold: { delay: HOUR } }] }),
    ).toEqual([]);
    return scheduler;
  }

  test('is probed when one of its messages is run now', async () => {
    const scheduler = await openHeld();
    await pool.query(`select ingestion.run_message_now($1, 0, 1, 'ann', null, null)`, [scheduler.idOf('a1')]);
    const probe = ordered ? 'a1' : 'a2';
    expect(await scheduler.poll()).toEqual([probe]);
    expect(await scheduler.finish(probe)).toEqual(ordered ? ['a2'] : ['a1', 'a3']);
  });

  test('continues with its retries when it is released, but leaves its scheduled messages waiting', async () => {
    const scheduler = await openHeld();
    expect(await scheduler.runnable()).toBe(0);
    expect(await releaseGroup(pool, scheduler.idOf('a3'), 'ann')).toBe(true);
    expect(await scheduler.poll()).toEqual(ordered ? ['a1'] : ['a1', 'a2', 'a3']);
  });
});

test('a discarded deletion does not keep the group key of its row', async () => {
  const scheduler = await openScheduler();
  await scheduler.accept(['a1']);
  await scheduler.poll();
  await scheduler.finish('a1', 'dead');
  await scheduler.operate('a1', 'version = 2, content = null');
  await apply(discard, scheduler.idOf('a1'));
  const text = 'select group_key from ingestion.messages where lane = $1';
  expect(await rowsOf(pool, text, [scheduler.lane])).toEqual([{ group_key: '(deleted rows)' }]);
});

test('a lease from another server is not mistaken for a probe, however high its number is', async () => {
  const scheduler = await openScheduler();
  await scheduler.accept(['a1', 'a2', 'a3']);
  await scheduler.poll({ room: 2 });
  const restored = { ...scheduler.leaseOf('a2'), number: 2 ** 52 };
  await pool.query('update ingestion.line set lease = $2 where message_id = $1', [restored.messageId, restored.number]);
  await scheduler.finish('a1', 'retry', { release: [{ ...scheduler.leaseOf('a1'), hold: { delay: HOUR } }] });
  expect(await scheduler.finish('a2', 'stored', { release: [restored] })).toEqual([]);
});

const perHour = { concurrency: Infinity, rate: { starts: 1, milliseconds: HOUR } };
test.each([
  ['no limit', 5, {}],
  ['an order', 1, { ordered: true }],
  ['a limit for each group', 3, { perGroup: { concurrency: 2, rate: undefined } }],
  ['a total limit', 2, { total: { concurrency: 3, rate: undefined } }],
  ['a rate for each group', 1, { perGroup: perHour }],
  ['a total rate', 0, { total: perHour }],
])('with %s, the autoscaler sees the %i messages that could start', async (_, expected, rules) => {
  const scheduler = await openScheduler(rules);
  await scheduler.accept(['c1'], { at: inHours(1) });
  expect(await scheduler.runnable()).toBe(0);
  await scheduler.accept([...many('a', 3), ...many('b', 3)]);
  expect(await scheduler.runnable()).toBeGreaterThan(0);
  await scheduler.poll({ room: 1 });
  expect(await scheduler.runnable()).toBe(expected);
  await pool.query(`update ingestion.lanes set paused_at = now(), paused_by = 'ann' where name = $1`, [scheduler.lane]);
  expect(await scheduler.runnable()).toBe(0);
});
