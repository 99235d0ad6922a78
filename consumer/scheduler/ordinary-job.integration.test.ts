// What keeps a single job cheap. These tests count statements, and the benchmarks measure their time.
import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  type Check,
  checkForWork,
  CONFIGS_WAKE_UP,
  SERVER_WAKE_UP,
  TOTALS_WAKE_UP,
} from '../../db/destination/check.ts';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { settle } from '../../db/destination/messages/settle.ts';
import { pollLane, type PollRequest } from '../../db/destination/scheduler/poll.ts';
import { registerRules } from '../../db/destination/scheduler/rules.ts';
import { HOUR, scriptScheduler } from '../../db/destination/scheduler/scheduler.fixture.ts';
import { SQL_JOBS_WAKE_UP } from '../../db/destination/scheduler/unplaced.ts';
import { registerKinds } from '../../db/destination/kinds.ts';
import { foldTotals } from '../../db/destination/totals.ts';
import { Client } from '../../db/client.ts';
import { createPool, hasRow, rowsOf } from '../../db/pool.ts';
import { defineKind, sendIn, Type } from '../../index.ts';
import { laneOf } from '../../messages/lanes.ts';
import type { Attempt, KeptMessage } from '../../messages/message.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createLeaseKeeper } from './keeper.ts';
import { createLeases } from './leases.ts';
import { holdsUpOthers } from './pump.ts';
import { createWakeUps, LONGEST_REST } from './wake-ups.ts';

const { pool, url } = await openEndput();
const logger = pino({ level: 'silent' });

async function openLane() {
  const lane = `l${randomUUID().slice(0, 8)}`;
  await registerRules(pool, [laneOf(lane)]);
  await registerKinds(pool, [{ name: lane, lane, ordered: false, isServed: true }]);
  const kind = defineKind({ name: lane, data: Type.Object({}), handle: () => undefined });
  const request = (more: Partial<PollRequest> = {}) => pollLane(pool, { lane, room: 100, leaseTime: HOUR, ...more });
  return { ...scriptScheduler(pool, lane), lane, kind, request };
}

async function connect() {
  const client = new Client({ connectionString: url });
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}
const untilBlocked = () =>
  eventually(async () => {
    const blocked = `select from pg_stat_activity where datname = current_database() and wait_event = 'advisory'`;
    expect(await hasRow(pool, blocked)).toBe(true);
  });

describe('a poll', () => {
  const comparable = (rows: Map<string, KeptMessage> | undefined, id: string) => {
    const row = rows?.get(id);
    return { ...row, body: row?.body(), dueAt: row?.dueAt instanceof Date };
  };

  test('brings the rows of a few new leases, as a separate read would', async () => {
    const { accept, request, idOf } = await openLane();
    await accept(['_1', 'ä"1']);
    const { rows } = await request();
    const ids = ['_1', 'ä"1'].map(idOf);
    const read = await readMessages(pool, ids);
    expect(read.size).toBe(2);
    for (const id of ids) expect(comparable(rows, id)).toEqual(comparable(read, id));
  });

  test('brings no rows if they could fill the socket, or if another consumer may be about to settle one', async () => {
    const { accept, request, messageOf } = await openLane();
    await accept(Array.from({ length: 11 }, (_, n) => `_${n}`));
    const many = await request();
    expect([many.granted.length, many.rows]).toEqual([11, undefined]);

    await insertAllWaiting(pool, [messageOf('_small'), { ...messageOf('_large'), body: () => Buffer.alloc(9_000) }]);
    const large = await request();
    expect([large.granted.length, large.rows]).toEqual([2, undefined]);

    const again = await request({ giveBack: many.granted.slice(0, 1) });
    expect([again.granted.length, again.rows]).toEqual([1, undefined]);
  });

  test('brings a row as it is after the wait for the lane', async () => {
    const { accept, request, idOf, lane } = await openLane();
    await accept(['_1']);
    const other = await connect();
    await other.query('begin');
    await other.query('select from ingestion.lock_lane($1)', [lane]);
    const polling = request();
    await untilBlocked();
    await other.query('update ingestion.messages set cycle = 7 where message_id = $1', [idOf('_1')]);
    await other.query('commit');
    expect((await polling).rows?.get(idOf('_1'))?.cycle).toBe(7);
  });

  test('asks for another one only while a sender is committing', async () => {
    const { request, kind } = await openLane();
    const [sender, gate] = [await connect(), await connect()];
    await gate.query('select pg_advisory_lock(1)');
    // This trigger fires after ours, and holds up the rest of the commit.
    await sender.query(`
      create temp table late (n int);
      create function pg_temp.pause() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock(1); return null; end';
      create constraint trigger pause after insert on late initially deferred for each row execute function pg_temp.pause()`);
    await sender.query('begin');
    await sendIn(sender, kind, {});
    expect((await request()).wakeIn).toBeGreaterThan(60_000);

    const committing = sender.query('insert into late values (1); commit');
    await untilBlocked();
    expect(await request()).toMatchObject({ granted: [], wakeIn: 20 });
    await gate.query('select pg_advisory_unlock(1)');
    await committing;
    const last = await request();
    expect(last.granted).toHaveLength(1);
    expect(last.wakeIn).toBeGreaterThan(60_000);
  });

  test('lets a sender stay silent beside one that notifies, except during its check for senders', async () => {
    const { kind, lane } = await openLane();
    const [poller, listener] = [await connect(), await connect()];
    const lock = (name: string) => listener.query('select pg_advisory_lock(hashtextextended($1, 0))', [name]);
    const notified: unknown[] = [];
    listener.on('notification', ({ payload }) => notified.push(payload));
    await listener.query('listen ingestion_sent');
    await lock(`ingestion.sent ${lane}`);
    await poller.query('begin');
    await pollLane(poller as never, { lane, room: 1, leaseTime: HOUR });
    await sendIn(pool, kind, {});
    await pool.query(`notify ingestion_sent, 'mark'`);

    await lock(`ingestion.sending ${lane}`);
    await sendIn(pool, kind, {});
    await eventually(() => expect(notified).toEqual(['mark', lane]));
  });
});

describe('the release of a lease', () => {
  async function openLeases(names: string[]) {
    const scheduler = await openLane();
    await scheduler.accept(names);
    const onDue = vi.fn();
    const keeper = createLeaseKeeper({ leaseTime: HOUR, handlerTimeout: HOUR, outageHold: HOUR });
    const leases = createLeases({ lane: scheduler.lane, pool, keeper, cutOff: new AbortController().signal, onDue });
    onTestFinished(() => leases.close());
    const { granted } = await leases.poll(10);
    const release = (n: number, mayLinger: boolean) =>
      granted.slice(n, n + 1).forEach((lease) => leases.release(Object.assign(lease, { mayLinger })));
    return { leases, onDue, release };
  }

  test('waits for another reason to poll, but not for long', async () => {
    const { leases, onDue, release } = await openLeases(['_1', '_2']);
    release(0, true);
    release(1, true);
    expect(leases.needsPoll()).toBe(false);
    await eventually(() => expect(onDue).toHaveBeenCalled());
    expect(leases.needsPoll()).toBe(true);
  });

  test('does not wait together with an urgent one, or at a stop', async () => {
    const { leases, release } = await openLeases(['_1', '_2', '_3', '_4']);
    release(0, true);
    release(1, false);
    release(2, true);
    expect(leases.needsPoll()).toBe(true);
    await leases.poll(0);
    release(3, true);
    expect(leases.needsPoll()).toBe(false);
    leases.close();
    expect(leases.needsPoll()).toBe(true);
  });

  test.each([
    ['nothing', false, {}, {}, Infinity],
    ['a retry', true, {}, { state: 'waiting' }, Infinity],
    ['a redrive', true, {}, { state: 'dead' }, Infinity],
    ['a group', true, { placement: { group: 'a' } }, {}, Infinity],
    ['a newer version', true, { version: { number: 1 } }, {}, Infinity],
    ['a debounce key', true, { content: { message: {}, timing: { debounce: {} } } }, {}, Infinity],
    ['a shared slot', true, {}, {}, 5],
  ])('if %s depends on it, is urgent: %s', (_, isUrgent, message, outcome, concurrency) => {
    const attempt = { message: { placement: { group: '' }, ...message }, outcome: { state: 'stored', ...outcome } };
    const lane = { ...laneOf('any'), total: { concurrency, rate: undefined } };
    expect(holdsUpOthers(attempt as Attempt, lane)).toBe(isUrgent);
  });
});

test('a success is settled once, in one round trip, with a plan that PostgreSQL keeps', async () => {
  const { accept, request, kind } = await openLane();
  const single = createPool(url, { name: 'test', logger, max: 1 });
  onTestFinished(() => single.end());
  await accept(Array.from({ length: 10 }, (_, n) => `_${n}`));
  const attempts = [...((await request()).rows?.values() ?? [])].map((message): Attempt => ({
    message,
    outcome: { state: 'stored', kind, row: {} },
    endedAt: new Date(),
    durationMs: 1,
  }));
  const client = await single.connect();
  client.release();
  const query = vi.spyOn(client, 'query');
  for (const attempt of attempts) expect(await settle(single, [attempt])).toEqual([attempt]);
  expect(query).toHaveBeenCalledTimes(10);
  expect(await settle(single, attempts.slice(0, 1))).toEqual([]);
  const plans = `select generic_plans > 0 as "isKept" from pg_prepared_statements where name = 'update_message'`;
  expect(await rowsOf(single, plans)).toEqual([{ isKept: true }]);
});

describe('an idle consumer', () => {
  test('learns from one statement which lanes and tasks have work', async () => {
    const { lane, accept, poll } = await openLane();
    const watched = [lane, TOTALS_WAKE_UP, SQL_JOBS_WAKE_UP];
    const due = async () => (await checkForWork(pool)).due.filter((name) => watched.includes(name)).sort();
    await foldTotals(pool);
    expect(await due()).toEqual([]);
    await accept(['_1']);
    expect(await due()).toEqual([TOTALS_WAKE_UP, lane]);
    await poll();
    await pool.query(`select ingestion.send_job($1, '{}')`, [lane]);
    await foldTotals(pool);
    expect(await due()).toEqual([SQL_JOBS_WAKE_UP]);
  });

  test('learns from that statement that a config or the server has changed', async () => {
    await openLane();
    const first = await checkForWork(pool);
    const changes = async (before: Check) =>
      (await checkForWork(pool, before)).due.filter((name) => [CONFIGS_WAKE_UP, SERVER_WAKE_UP].includes(name));
    expect(await changes(first)).toEqual([]);
    expect(await changes({ ...first, signs: first.signs.with(1, 'another start') })).toEqual([SERVER_WAKE_UP]);
    await pool.query(`insert into ingestion.configs values (gen_random_uuid(), '{"kinds":[]}')`);
    expect(await changes(first)).toEqual([CONFIGS_WAKE_UP]);
  });

  test('runs a task once for each wake-up, and otherwise rarely', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const [wakeUps, tasks, runOnce] = [createWakeUps(), createTasks(logger), vi.fn()];
    onTestFinished(() => tasks.stop());
    tasks.start(wakeUps.resting('work', { name: 'work', interval: 1_000, runOnce }));
    await vi.advanceTimersByTimeAsync(20_000);
    expect(runOnce).toHaveBeenCalledTimes(1);
    wakeUps.wakeUp('work');
    await vi.advanceTimersByTimeAsync(20_000);
    expect(runOnce).toHaveBeenCalledTimes(2);
    await vi.advanceTimersByTimeAsync(LONGEST_REST);
    expect(runOnce).toHaveBeenCalledTimes(3);
  });
});
