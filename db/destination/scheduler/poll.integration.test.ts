import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { readLanes } from '../lanes.ts';
import { readMessages, sweepOverdue } from '../messages/messages.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';
import { type LaneRules, registerRules } from './rules.ts';
import { pollLane } from './poll.ts';

const { pool } = await openEndput();

async function openScheduler(rules: Partial<LaneRules> = {}) {
  const lane = randomUUID();
  const register = (changed: Partial<LaneRules>) => registerRules(pool, [{ ...laneOf(lane), ...changed }]);
  await register(rules);
  const hasWork = async () => (await readLanes(pool)).find(({ name }) => name === lane)?.hasWork;
  return { ...scriptScheduler(pool, lane), lane, register, hasWork };
}

const atMost = (concurrency: number) => ({ concurrency, rate: undefined });
const perHour = (starts: number) => ({ concurrency: Infinity, rate: { starts, milliseconds: HOUR } });
const REDRIVE = `state = 'waiting', due_at = now(), died_at = null, cycle = cycle + 1, attempt = 0`;

describe('an ordered group', () => {
  test('runs one message at a time in the order of acceptance, and a repeated message keeps its first place', async () => {
    const scheduler = await openScheduler({ ordered: true });
    expect(await scheduler.hasWork()).toBe(false);
    expect(await scheduler.accept(['a3', 'a1', 'a3', 'b1', '_1', '_2'])).toEqual(
      ['a3', 'a1', 'b1', '_1', '_2'].map(scheduler.idOf),
    );
    expect(await scheduler.accept(['a2', 'a1'])).toEqual([scheduler.idOf('a2')]);
    expect(await scheduler.hasWork()).toBe(true);
    const read = await readMessages(pool, [scheduler.idOf('a1'), scheduler.idOf('_1')]);
    expect([...read.values()].map(({ placement }) => placement?.group).sort()).toEqual(['', 'a']);
    expect(await sweepOverdue(pool, { overdue: -HOUR, limit: 10 }, () => Promise.resolve())).toBe(0);

    expect(await scheduler.poll()).toEqual(['_1', '_2', 'a3', 'b1']);
    expect(await scheduler.hasWork()).toBe(false);
    expect(await scheduler.finish('a3')).toEqual(['a1']);
    expect(await scheduler.finish('a1')).toEqual(['a2']);
    for (const name of ['a2', 'b1', '_1', '_2']) expect(await scheduler.finish(name)).toEqual([]);
    expect(await scheduler.rows()).toBe(0);
  });

  test('waits for a retry, which frees its slot in the lane', async () => {
    const scheduler = await openScheduler({ ordered: true, total: atMost(1) });
    await scheduler.accept(['a1', 'a2']);
    expect(await scheduler.poll()).toEqual(['a1']);
    await scheduler.accept(['b1']);
    expect(await scheduler.finish('a1', 'retry')).toEqual(['b1']);
    expect(await scheduler.finish('b1')).toEqual([]);
    await scheduler.pass(HOUR);
    expect(await scheduler.poll()).toEqual(['a1']);
  });

  test('is blocked by a dead letter until that is redriven, discarded or deleted', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a1', 'a2', 'a3', 'b1', 'b2', 'c1', 'c2']);
    for (const name of await scheduler.poll()) expect(await scheduler.finish(name, 'dead')).toEqual([]);
    expect(await scheduler.hasWork()).toBe(false);
    await scheduler.operate('a1', REDRIVE);
    await scheduler.operate('b1', `state = 'discarded'`);
    await pool.query('delete from ingestion.messages where message_id = $1', [scheduler.idOf('c1')]);
    expect(await scheduler.poll()).toEqual(['a1', 'b2', 'c2']);
  });

  test('passes a dead letter if the lane says so, and a redrive joins its end', async () => {
    const scheduler = await openScheduler({ ordered: true, deadBlocks: false });
    await scheduler.accept(['a1', 'a2', 'a3']);
    await scheduler.poll();
    expect(await scheduler.finish('a1', 'dead')).toEqual(['a2']);
    await scheduler.operate('a1', REDRIVE);
    expect(await scheduler.finish('a2')).toEqual(['a3']);
    expect(await scheduler.finish('a3')).toEqual(['a1']);
  });

  test('is joined by a scheduled message only when that is due', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a1', 'b1'], { at: new Date(Date.now() + HOUR) });
    await scheduler.accept(['a2']);
    await scheduler.operate('b1', `due_at = due_at + interval '2 hours'`);
    expect(await scheduler.poll()).toEqual(['a2']);
    expect(await scheduler.finish('a2')).toEqual([]);
    const { wakeIn } = await pollLane(pool, { lane: scheduler.lane, room: 1, leaseTime: HOUR });
    expect(wakeIn).toBeGreaterThan(60_000);
    await scheduler.pass(HOUR);
    expect(await scheduler.poll()).toEqual(['a1']);
  });
});

describe('a lease', () => {
  test('is redelivered after it has expired, and its former holder can neither renew nor release the new one', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a1', 'a2']);
    await scheduler.poll();
    const lost = scheduler.leaseOf('a1');
    await scheduler.pass(HOUR);
    expect(await scheduler.hasWork()).toBe(true);
    expect(await scheduler.poll({ takesBack: false })).toEqual([]);
    expect(await scheduler.poll({ countsExpiriesUntil: new Date(Date.now() + HOUR) })).toEqual(['a1']);
    expect(scheduler.leaseOf('a1')).toMatchObject({ redelivered: true, expiries: 1 });
    const late = await pollLane(pool, {
      lane: scheduler.lane,
      room: 1,
      leaseTime: HOUR,
      renew: [lost],
      giveBack: [lost],
    });
    expect(late).toMatchObject({ granted: [], renewed: new Set() });
    expect(await scheduler.finish('a1', 'stored', { release: [lost] })).toEqual([]);
    expect(await scheduler.poll({ release: [scheduler.leaseOf('a1')] })).toEqual(['a2']);
  });

  test('counts no lease expiry if it is renewed late, given back, or has run out during an outage', async () => {
    const scheduler = await openScheduler();
    await scheduler.accept(['a1']);
    await scheduler.poll();
    await scheduler.pass(HOUR);
    expect(await scheduler.poll({ renew: [scheduler.leaseOf('a1')] })).toEqual([]);
    expect(await scheduler.poll({ giveBack: [scheduler.leaseOf('a1')] })).toEqual(['a1']);
    await scheduler.pass(HOUR);
    expect(await scheduler.poll({ countsExpiriesUntil: new Date(0) })).toEqual(['a1']);
    expect(scheduler.leaseOf('a1')).toMatchObject({ redelivered: true, expiries: 0 });
  });
});

describe('limits', () => {
  test('a small group alternates with a large one that came first', async () => {
    const scheduler = await openScheduler();
    await scheduler.accept([...Array.from({ length: 50 }, (_, n) => `a${n}`), 'b1', 'b2', 'b3']);
    const started = [];
    for (let n = 0; n < 6; n += 1) started.push(...(await scheduler.poll({ room: 1 })));
    expect(started.sort()).toEqual(['a0', 'a1', 'a2', 'b1', 'b2', 'b3']);
  });

  test('concurrency is limited for the lane and for each group, and a new limit applies at once', async () => {
    const scheduler = await openScheduler({ total: atMost(3), perGroup: atMost(2) });
    await scheduler.accept(['a1', 'a2', 'a3', 'a4']);
    expect(await scheduler.poll()).toEqual(['a1', 'a2']);
    await scheduler.accept(['b1', 'b2']);
    expect(await Promise.all([scheduler.poll(), scheduler.poll(), scheduler.poll()]).then((all) => all.flat())).toEqual(
      ['b1'],
    );
    await scheduler.register({ perGroup: atMost(3) });
    expect(await scheduler.poll()).toEqual(['a3', 'b2']);
  });

  test('the rate of a lane spaces its starts, saves none up, and does not outlast a change', async () => {
    const scheduler = await openScheduler({ total: perHour(2) });
    await scheduler.accept(['_1', '_2', '_3', '_4']);
    expect([await scheduler.poll(), await scheduler.poll()]).toEqual([['_1'], []]);
    await scheduler.pass(HOUR * 0.75);
    expect([await scheduler.poll(), await scheduler.poll()]).toEqual([['_2'], []]);
    await scheduler.register({ total: perHour(60) });
    await scheduler.pass(60_000);
    expect(await scheduler.poll()).toEqual(['_3']);
  });

  test('the rate of a group is remembered while the group is empty', async () => {
    const scheduler = await openScheduler({ perGroup: perHour(1) });
    await scheduler.accept(['a1']);
    await scheduler.poll();
    await scheduler.finish('a1');
    await scheduler.accept(['a2', 'b1']);
    expect(await scheduler.poll()).toEqual(['b1']);
    await scheduler.finish('b1');
    await scheduler.pass(HOUR);
    expect(await scheduler.poll()).toEqual(['a2']);
    await scheduler.finish('a2');
    await scheduler.pass(HOUR);
    await scheduler.poll();
    expect(await scheduler.rows()).toBe(0);
  });
});

describe('a held group', () => {
  const down = { service: 'the endpoint' };
  const holdsOf = (lane: string) =>
    rowsOf(
      pool,
      'select key, held_for, failed_probes from ingestion.groups where lane = $1 and held_since is not null',
      [lane],
    );

  test('is probed by one message at growing intervals, while other groups go on', async () => {
    const scheduler = await openScheduler();
    /** Releases a lease with a hold, and resolves with the seconds until the next probe. */
    const refuse = async (name: string) => {
      const release = [{ ...scheduler.leaseOf(name), hold: down }];
      const { moment } = await pollLane(pool, { lane: scheduler.lane, room: 0, leaseTime: HOUR, release });
      const text = 'select held_until from ingestion.groups where lane = $1 and held_since is not null';
      const [group] = await rowsOf<{ held_until: Date }>(pool, text, [scheduler.lane]);
      return Math.round((Number(group?.held_until) - Number(moment)) / 1_000);
    };
    await scheduler.accept(['a1', 'a2', 'a3']);
    await scheduler.poll();
    expect(await refuse('a1')).toBe(1);
    // These were already running, so they neither prolong the hold nor end it.
    await refuse('a2');
    await scheduler.finish('a3', 'stored', { room: 0 });
    expect(await holdsOf(scheduler.lane)).toEqual([{ key: 'a', held_for: 'the endpoint', failed_probes: 0 }]);

    await scheduler.accept(['a4', 'a5']);
    const intervals = [];
    for (let n = 0; n < 6; n += 1) {
      await scheduler.pass(30_000);
      const probes = [...(await scheduler.poll()), ...(await scheduler.poll())];
      expect(probes).toHaveLength(1);
      intervals.push(await refuse(probes[0] ?? ''));
    }
    expect(intervals).toEqual([2, 4, 8, 16, 30, 30]);

    await scheduler.pass(30_000);
    const [probe = ''] = await scheduler.poll();
    await scheduler.accept(['b1']);
    expect(await scheduler.poll()).toEqual(['b1']);
    expect(await scheduler.finish(probe)).toHaveLength(3);
    expect(await holdsOf(scheduler.lane)).toEqual([]);
  });

  test('waits for the delay of RetryLater, even if it is empty in between', async () => {
    const scheduler = await openScheduler();
    await scheduler.accept(['a1']);
    await scheduler.poll();
    await scheduler.finish('a1', 'dead', { release: [{ ...scheduler.leaseOf('a1'), hold: { delay: HOUR } }] });
    await scheduler.accept(['a2', 'b1']);
    expect(await scheduler.poll()).toEqual(['b1']);
    await scheduler.finish('b1');
    await scheduler.pass(HOUR);
    expect(await scheduler.poll()).toEqual(['a2']);
    await scheduler.finish('a2');
    expect(await scheduler.rows()).toBe(0);
  });

  test('keeps its order', async () => {
    const scheduler = await openScheduler({ ordered: true });
    await scheduler.accept(['a1', 'a2']);
    await scheduler.poll();
    await scheduler.poll({ room: 0, release: [{ ...scheduler.leaseOf('a1'), hold: down }] });
    await scheduler.pass(1_000);
    expect(await scheduler.poll()).toEqual(['a1']);
  });
});
