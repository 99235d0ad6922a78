import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { readLanes } from '../lanes.ts';
import { readMessages, sweepOverdue } from '../messages/messages.ts';
import { HOUR, scriptLine } from './scheduler.fixture.ts';
import { type LaneRules, registerRules } from './rules.ts';
import { pollLane } from './poll.ts';

const { pool } = await openEndput();

async function openLine(rules: Partial<LaneRules> = {}) {
  const lane = randomUUID();
  const register = (changed: Partial<LaneRules>) => registerRules(pool, [{ ...laneOf(lane), ...changed }]);
  await register(rules);
  const hasWork = async () => (await readLanes(pool)).find(({ name }) => name === lane)?.hasWork;
  return { ...scriptLine(pool, lane), lane, register, hasWork };
}

const atMost = (concurrency: number) => ({ concurrency, rate: undefined });
const perHour = (starts: number) => ({ concurrency: Infinity, rate: { starts, milliseconds: HOUR } });
const REDRIVE = `state = 'waiting', due_at = now(), died_at = null, cycle = cycle + 1, attempt = 0`;

test('release 1.2.0 can open the destination until a message uses the line', async () => {
  const opensFrom = () => rowsOf(pool, 'select opens_from from ingestion.store_format');
  const line = await openLine({ ordered: true });
  await line.turn();
  expect(await opensFrom()).toEqual([{ opens_from: 3 }]);
  await line.accept(['a1']);
  expect(await opensFrom()).toEqual([{ opens_from: 5 }]);
});

describe('an ordered group', () => {
  test('runs one message at a time in the order of acceptance, and a repeated message keeps its first place', async () => {
    const line = await openLine({ ordered: true });
    expect(await line.hasWork()).toBe(false);
    expect(await line.accept(['a3', 'a1', 'a3', 'b1', '_1', '_2'])).toEqual(
      ['a3', 'a1', 'b1', '_1', '_2'].map(line.idOf),
    );
    expect(await line.accept(['a2', 'a1'])).toEqual([line.idOf('a2')]);
    expect(await line.hasWork()).toBe(true);
    const read = await readMessages(pool, [line.idOf('a1'), line.idOf('_1')]);
    expect([...read.values()].map(({ placement }) => placement?.group).sort()).toEqual(['', 'a']);
    expect(await sweepOverdue(pool, { overdue: -HOUR, limit: 10 }, () => Promise.resolve())).toBe(0);

    expect(await line.turn()).toEqual(['_1', '_2', 'a3', 'b1']);
    expect(await line.hasWork()).toBe(false);
    expect(await line.finish('a3')).toEqual(['a1']);
    expect(await line.finish('a1')).toEqual(['a2']);
    for (const name of ['a2', 'b1', '_1', '_2']) expect(await line.finish(name)).toEqual([]);
    expect(await line.rows()).toBe(0);
  });

  test('waits for a retry, which frees its slot in the lane', async () => {
    const line = await openLine({ ordered: true, total: atMost(1) });
    await line.accept(['a1', 'a2']);
    expect(await line.turn()).toEqual(['a1']);
    await line.accept(['b1']);
    expect(await line.finish('a1', 'retry')).toEqual(['b1']);
    expect(await line.finish('b1')).toEqual([]);
    await line.pass(HOUR);
    expect(await line.turn()).toEqual(['a1']);
  });

  test('is blocked by a dead letter until that is redriven, discarded or deleted', async () => {
    const line = await openLine({ ordered: true });
    await line.accept(['a1', 'a2', 'a3', 'b1', 'b2', 'c1', 'c2']);
    for (const name of await line.turn()) expect(await line.finish(name, 'dead')).toEqual([]);
    const behind = await rowsOf(pool, 'select ingestion.behind($1, 5) as id', [line.idOf('a1')]);
    expect(behind).toEqual([{ id: line.idOf('a2') }, { id: line.idOf('a3') }]);
    expect(await line.hasWork()).toBe(false);
    await line.operate('a1', REDRIVE);
    await line.operate('b1', `state = 'discarded'`);
    await pool.query('delete from ingestion.messages where message_id = $1', [line.idOf('c1')]);
    expect(await line.turn()).toEqual(['a1', 'b2', 'c2']);
  });

  test('passes a dead letter if the lane says so, and a redrive joins its end', async () => {
    const line = await openLine({ ordered: true, deadBlocks: false });
    await line.accept(['a1', 'a2', 'a3']);
    await line.turn();
    expect(await line.finish('a1', 'dead')).toEqual(['a2']);
    await line.operate('a1', REDRIVE);
    expect(await line.finish('a2')).toEqual(['a3']);
    expect(await line.finish('a3')).toEqual(['a1']);
  });

  test('is joined by a scheduled message only when that is due', async () => {
    const line = await openLine({ ordered: true });
    await line.accept(['a1', 'b1'], { at: new Date(Date.now() + HOUR) });
    await line.accept(['a2']);
    await line.operate('b1', `due_at = due_at + interval '2 hours'`);
    expect(await line.turn()).toEqual(['a2']);
    expect(await line.finish('a2')).toEqual([]);
    const { wakeIn } = await pollLane(pool, { lane: line.lane, room: 1, leaseTime: HOUR });
    expect(wakeIn).toBeGreaterThan(HOUR / 2);
    await line.pass(HOUR);
    expect(await line.turn()).toEqual(['a1']);
  });
});

describe('a lease', () => {
  test('is redelivered after it has lapsed, and its former holder can neither renew nor release the new one', async () => {
    const line = await openLine({ ordered: true });
    await line.accept(['a1', 'a2']);
    await line.turn();
    const lost = line.leaseOf('a1');
    await line.pass(HOUR);
    expect(await line.hasWork()).toBe(true);
    expect(await line.turn({ takesBack: false })).toEqual([]);
    expect(await line.turn({ countsExpiriesUntil: new Date(Date.now() + HOUR) })).toEqual(['a1']);
    expect(line.leaseOf('a1')).toMatchObject({ redelivered: true, lapses: 1 });
    const late = await pollLane(pool, { lane: line.lane, room: 1, leaseTime: HOUR, renew: [lost], giveBack: [lost] });
    expect(late).toMatchObject({ granted: [], renewed: new Set() });
    expect(await line.finish('a1', 'stored', { release: [lost] })).toEqual([]);
    expect(await line.turn({ release: [line.leaseOf('a1')] })).toEqual(['a2']);
  });

  test('counts no lapse if it is renewed late, given back, or has run out during an outage', async () => {
    const line = await openLine();
    await line.accept(['a1']);
    await line.turn();
    await line.pass(HOUR);
    expect(await line.turn({ renew: [line.leaseOf('a1')] })).toEqual([]);
    expect(await line.turn({ giveBack: [line.leaseOf('a1')] })).toEqual(['a1']);
    await line.pass(HOUR);
    expect(await line.turn({ countsExpiriesUntil: new Date(0) })).toEqual(['a1']);
    expect(line.leaseOf('a1')).toMatchObject({ redelivered: true, lapses: 0 });
  });
});

describe('limits', () => {
  test('a small group takes turns with a large one that came first', async () => {
    const line = await openLine();
    await line.accept([...Array.from({ length: 50 }, (_, n) => `a${n}`), 'b1', 'b2', 'b3']);
    const started = [];
    for (let n = 0; n < 6; n += 1) started.push(...(await line.turn({ room: 1 })));
    expect(started.sort()).toEqual(['a0', 'a1', 'a2', 'b1', 'b2', 'b3']);
  });

  test('concurrency is limited for the lane and for each group, and a new limit applies at once', async () => {
    const line = await openLine({ total: atMost(3), perGroup: atMost(2) });
    await line.accept(['a1', 'a2', 'a3', 'a4']);
    expect(await line.turn()).toEqual(['a1', 'a2']);
    await line.accept(['b1', 'b2']);
    expect(await Promise.all([line.turn(), line.turn(), line.turn()]).then((all) => all.flat())).toEqual(['b1']);
    await line.register({ perGroup: atMost(3) });
    expect(await line.turn()).toEqual(['a3', 'b2']);
  });

  test('the rate of a lane spaces its starts, saves none up, and does not outlast a change', async () => {
    const line = await openLine({ total: perHour(2) });
    await line.accept(['_1', '_2', '_3', '_4']);
    expect([await line.turn(), await line.turn()]).toEqual([['_1'], []]);
    await line.pass(HOUR * 0.75);
    expect([await line.turn(), await line.turn()]).toEqual([['_2'], []]);
    await line.register({ total: perHour(60) });
    await line.pass(60_000);
    expect(await line.turn()).toEqual(['_3']);
  });

  test('the rate of a group is remembered while the group is empty', async () => {
    const line = await openLine({ perGroup: perHour(1) });
    await line.accept(['a1']);
    await line.turn();
    await line.finish('a1');
    await line.accept(['a2', 'b1']);
    expect(await line.turn()).toEqual(['b1']);
    await line.finish('b1');
    await line.pass(HOUR);
    expect(await line.turn()).toEqual(['a2']);
    await line.finish('a2');
    await line.pass(HOUR);
    await line.turn();
    expect(await line.rows()).toBe(0);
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
    const line = await openLine();
    /** Releases a lease with a hold, and resolves with the seconds until the next probe. */
    const refuse = async (name: string) => {
      const release = [{ ...line.leaseOf(name), hold: down }];
      const { moment } = await pollLane(pool, { lane: line.lane, room: 0, leaseTime: HOUR, release });
      const text = 'select held_until from ingestion.groups where lane = $1 and held_since is not null';
      const [group] = await rowsOf<{ held_until: Date }>(pool, text, [line.lane]);
      return Math.round((Number(group?.held_until) - Number(moment)) / 1_000);
    };
    await line.accept(['a1', 'a2', 'a3']);
    await line.turn();
    expect(await refuse('a1')).toBe(1);
    // These were already running, so they neither prolong the hold nor end it.
    await refuse('a2');
    await line.finish('a3', 'stored', { room: 0 });
    expect(await holdsOf(line.lane)).toEqual([{ key: 'a', held_for: 'the endpoint', failed_probes: 0 }]);

    await line.accept(['a4', 'a5']);
    const intervals = [];
    for (let n = 0; n < 6; n += 1) {
      await line.pass(30_000);
      const probes = [...(await line.turn()), ...(await line.turn())];
      expect(probes).toHaveLength(1);
      intervals.push(await refuse(probes[0] ?? ''));
    }
    expect(intervals).toEqual([2, 4, 8, 16, 30, 30]);

    await line.pass(30_000);
    const [probe = ''] = await line.turn();
    await line.accept(['b1']);
    expect(await line.turn()).toEqual(['b1']);
    expect(await line.finish(probe)).toHaveLength(3);
    expect(await holdsOf(line.lane)).toEqual([]);
  });

  test('waits for the delay of RetryLater, even if it is empty in between', async () => {
    const line = await openLine();
    await line.accept(['a1']);
    await line.turn();
    await line.finish('a1', 'dead', { release: [{ ...line.leaseOf('a1'), hold: { delay: HOUR } }] });
    await line.accept(['a2', 'b1']);
    expect(await line.turn()).toEqual(['b1']);
    await line.finish('b1');
    await line.pass(HOUR);
    expect(await line.turn()).toEqual(['a2']);
    await line.finish('a2');
    expect(await line.rows()).toBe(0);
  });

  test('keeps its order', async () => {
    const line = await openLine({ ordered: true });
    await line.accept(['a1', 'a2']);
    await line.turn();
    await line.turn({ room: 0, release: [{ ...line.leaseOf('a1'), hold: down }] });
    await line.pass(1_000);
    expect(await line.turn()).toEqual(['a1']);
  });
});
