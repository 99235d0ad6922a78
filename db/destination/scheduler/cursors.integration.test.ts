import { randomUUID } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import type { Placement } from '../../../messages/message.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { readLanes } from '../lanes.ts';
import { insertWaiting } from '../messages/accept.ts';
import { readBelowCursor, watchCursors } from './cursors.fixture.ts';
import { type GrantedLease, pollLane } from './poll.ts';
import { type LaneRules, registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();
const many = (prefix: string, length: number) => Array.from({ length }, (_, n) => `${prefix}${n}`);
const atMost = (concurrency: number) => ({ concurrency, rate: undefined });

async function open(rules: Partial<LaneRules> = {}) {
  const name = randomUUID();
  await registerRules(pool, [{ ...laneOf(name), ...rules }]);
  const hasWork = async () => (await readLanes(pool)).find((lane) => lane.name === name)?.hasWork;
  return { ...scriptScheduler(pool, name), name, hasWork };
}

async function begin(text = 'begin'): Promise<PoolClient> {
  const client = await pool.connect();
  onTestFinished(() => client.release(true));
  await client.query(`${text}; set idle_in_transaction_session_timeout = 0`);
  return client;
}

describe('under an old snapshot, a poll reads no more after many jobs than after a few', () => {
  const READ = `select sum(pg_stat_get_xact_tuples_returned(oid))::int as entries, sum(pg_stat_get_xact_blocks_fetched(oid))::int as pages
                  from pg_class where relnamespace = 'ingestion'::regnamespace`;
  const WATCH = `select ingestion.has_work(l), ingestion.runnable_messages(name), ingestion.lane_activity(name, 2), ingestion.lane_backlog(name)
                   from ingestion.lanes l where name = $1`;
  const keys = Array.from({ length: 5 }, () => randomUUID());
  const total = { concurrency: 100, rate: { starts: 1_000_000, milliseconds: 1_000 } };

  test.each<[string, Partial<LaneRules>, (n: number) => Partial<Placement>]>([
    ['with priorities', { total: atMost(100) }, (n) => ({ priority: n % 3 })],
    ['with send times', {}, () => ({ at: new Date(Date.now() - 1_000), sentAt: 0 })],
    ['in ordered groups', { ordered: true }, (n) => ({ group: `g${n}` })],
    ['with limits', { total, perGroup: atMost(50) }, (n) => ({ group: `g${n % 2}`, priority: n % 3 })],
    ['with debounce keys', {}, (n) => ({ debounce: { key: keys[n % 5] ?? '', wait: 0, maxWait: undefined } })],
  ])('%s', async (_, rules, placementOf) => {
    const lane = await open(rules);
    // This leaves a long wait, and in an ordered lane a blocked group. Neither may hold the cursor back.
    await lane.accept(['_slow'], { debounce: { key: randomUUID(), wait: HOUR, maxWait: undefined } });
    await lane.accept(['x']);
    await lane.poll();
    await lane.finish('x', 'dead');
    await begin('begin isolation level repeatable read; select pg_current_xact_id()');

    const costs = [];
    for (let round = 0; round < 60; round += 1) {
      // The statistics of a lane that keeps up say that its tables are empty.
      if (round === 30)
        await pool.query(
          'analyze ingestion.arrivals, ingestion.line, ingestion.groups, ingestion.debounced, ingestion.cursors',
        );
      const messages = many(`_${round} `, 30).map((name, n) => lane.messageOf(name, placementOf(n)));
      await inTransaction(pool, (client) => insertWaiting(client, messages));
      const cost = { entries: 0, pages: 0 };
      const poll = (release: GrantedLease[]) =>
        inTransaction(pool, async (client) => {
          const [before] = await rowsOf<typeof cost>(client, READ);
          await client.query(WATCH, [lane.name]);
          const { granted } = await pollLane(client as unknown as Pool, {
            lane: lane.name,
            room: 100,
            leaseTime: HOUR,
            release,
          });
          const [after] = await rowsOf<typeof cost>(client, READ);
          for (const unit of ['entries', 'pages'] as const)
            cost[unit] += Number(after?.[unit]) - Number(before?.[unit]);
          return granted;
        });
      const granted = await poll([]);
      expect(granted.length).toBeGreaterThanOrEqual(5);
      await pool.query(`update ingestion.messages set state = 'stored', due_at = null where message_id = any ($1)`, [
        granted.map(({ messageId }) => messageId),
      ]);
      await poll(granted);
      costs.push(cost);
    }
    const early = costs[9];
    for (const late of [costs[29], costs[59]]) {
      expect(late?.entries).toBeLessThan(Number(early?.entries) + 40);
      // The indexes gain a level.
      expect(late?.pages).toBeLessThan(Number(early?.pages) * 1.3);
    }
  });
});

describe('the cursor misses no', () => {
  test.each<[string, Partial<Placement>]>([
    ['immediate', {}],
    ['overdue', { at: new Date(1_000), sentAt: 0 }],
  ])('%s entry that commits after later ones were polled', async (_, when) => {
    const [lane, sender] = [await open(), await begin()];
    await insertWaiting(sender, [lane.messageOf('_late', when)]);
    for (const name of many('_', 3)) {
      await lane.accept([name]);
      expect(await lane.poll()).toEqual([name]);
    }
    expect(await lane.hasWork()).toBe(false);
    await sender.query('commit');
    expect(await lane.hasWork()).toBe(true);
    expect(await lane.poll()).toEqual(['_late']);
  });

  test('entry of a restored dump, whose transaction IDs are those of another server', async () => {
    const lane = await open();
    await lane.poll();
    await lane.accept(['_1']);
    await pool.query(
      `update ingestion.cursors set written_by = '3000000000', unseen_from = '3000000000' where lane = $1`,
      [lane.name],
    );
    expect(await lane.hasWork()).toBe(true);
    expect(await lane.poll()).toEqual(['_1']);
  });

  test('group after the clock was set back', async () => {
    const lane = await open({ ordered: true });
    await lane.poll();
    await lane.pass(-HOUR / 2);
    await lane.accept(['a1', 'a2']);
    expect(await lane.poll({ leaseTime: 2 * HOUR })).toEqual(['a1']);
    expect(await lane.finish('a1')).toEqual(['a2']);
  });

  test('lease of a consumer with a shorter lease time', async () => {
    const lane = await open({ total: atMost(2) });
    await lane.accept(['_1', '_2', '_3']);
    await lane.poll({ room: 1 });
    expect([await lane.poll({ leaseTime: HOUR / 4 }), await lane.poll()]).toEqual([['_2'], []]);
    await lane.pass(HOUR / 2);
    expect(await lane.poll()).toEqual(['_2']);
  });

  test('message in a random sequence of sends, commits, polls, failures and expiries', async () => {
    const senders = [await begin(), await begin(), await begin()];
    const action = fc.constantFrom('send', 'send', 'schedule', 'commit', 'poll', 'poll', 'stored', 'retry', 'pass');
    const steps = fc.array(fc.tuple(action, fc.nat(8)), { minLength: 40, maxLength: 60 });
    const property = fc.asyncProperty(fc.boolean(), steps, async (ordered, list) => {
      const lane = await open({ ordered, perGroup: atMost(2) });
      const [running, stored] = [new Set<string>(), new Set<string>()];
      const start = (names: string[]) => names.forEach((name) => running.add(name));
      const end = async (name: string, how: 'stored' | 'retry', room: number) => {
        running.delete(name);
        if (how === 'stored') stored.add(name);
        start(await lane.finish(name, how, { room }));
      };
      for (const [index, [what, n]] of list.entries()) {
        const sender = senders[n % 3] as PoolClient;
        const [first] = running;
        if (what === 'send' || what === 'schedule') {
          const when = { priority: n >> 1, ...(what === 'schedule' && { at: new Date(Date.now() + HOUR) }) };
          await insertWaiting(sender, [lane.messageOf('_ab'.charAt(n / 3) + String(index), when)]);
        } else if (what === 'commit') await sender.query('commit and chain');
        else if (what === 'poll') start(await lane.poll({ room: n }));
        else if (what === 'pass') {
          await lane.pass(HOUR);
          running.clear();
        } else if (first) await end(first, what, n);
        for (const group of 'ab')
          expect([...running].filter((name) => name.startsWith(group)).length).toBeLessThanOrEqual(ordered ? 1 : 2);
      }
      for (const sender of senders) await sender.query('commit and chain');
      start(await lane.poll());
      const overdue = `select from ingestion.arrivals where lane = $1 and at <= now()`;
      expect(await rowsOf(pool, overdue, [lane.name])).toEqual([]);
      await lane.pass(HOUR);
      running.clear();
      start(await lane.poll());
      for (const name of running) await end(name, 'stored', 100);
      expect([stored, await lane.rows()]).toEqual([new Set(lane.ids.keys()), 0]);
    });
    await fc.assert(property, { numRuns: 12 });
  });
});

describe('nothing is written below a cursor', () => {
  /** Adds more pending entries than a poll admits. They have no messages, so they only pass through the backlog. */
  const FLOOD = `
    insert into ingestion.arrivals (lane, at, message_id, stream)
    select $1, at, gen_random_uuid(), ingestion.stream_of(at, (n % 3)::text, n % $2, null)
      from generate_series(1, 2500) n, lateral (select case when n % 5 < 2 then now() - n * interval '1 ms' else '-infinity' end) t (at)`;

  test('in a random sequence with backlogs, debounce keys, holds, reused IDs and leases of different lengths', async () => {
    const senders = [await begin(), await begin()];
    const action = fc.constantFrom(
      ...(['send', 'send', 'debounce', 'schedule', 'commit', 'commit', 'flood', 'poll', 'poll', 'poll'] as const),
      ...(['stored', 'retry', 'hold', 'give back', 'renew', 'reuse', 'pass'] as const),
    );
    const steps = fc.array(fc.tuple(action, fc.nat(8)), { minLength: 50, maxLength: 60 });
    const property = fc.asyncProperty(fc.boolean(), steps, async (ordered, list) => {
      const lane = await open({ ordered, perGroup: atMost(2) });
      const keys = [randomUUID(), randomUUID()];
      const running: string[] = [];
      for (const [index, [what, n]] of list.entries()) {
        const sender = senders[n % 2] as PoolClient;
        const send = (when: Partial<Placement>) =>
          insertWaiting(sender, [lane.messageOf('_ab'.charAt(n / 3) + String(index), when)]);
        const request = { room: n, leaseTime: n % 4 === 0 ? HOUR / 4 : HOUR };
        const poll = async (more = {}) => running.push(...(await lane.poll({ ...request, ...more })));
        if (what === 'send') await send({ priority: n >> 1 });
        else if (what === 'debounce')
          await send({ debounce: { key: keys[n >> 3] ?? '', wait: n % 3 === 0 ? HOUR / 2 : 0, maxWait: undefined } });
        else if (what === 'schedule') await send({ at: new Date(Date.now() + (n - 3) * 60_000), sentAt: 0 });
        else if (what === 'flood') await sender.query(FLOOD, [lane.name, n + 1]);
        else if (what === 'commit') await sender.query('commit and chain');
        else if (what === 'pass') await lane.pass((n * HOUR) / 8);
        else if (what === 'renew') await poll({ renew: running.map(lane.leaseOf) });
        else if (what === 'poll' || running.length === 0) await poll();
        else {
          const name = running.shift() ?? '';
          const lease = lane.leaseOf(name);
          if (what === 'give back') await poll({ giveBack: [lease] });
          else if (what === 'hold') await poll({ release: [{ ...lease, hold: { delay: (n * HOUR) / 8 } }] });
          else if (what === 'reuse')
            await pool.query('select ingestion.detach_entries($1, $2)', [[lease.messageId], [lane.name]]);
          else running.push(...(await lane.finish(name, what, request)));
        }
        expect(await readBelowCursor(pool, lane.name), `after "${what}"`).toEqual([]);
      }
      for (const sender of senders) await sender.query('commit and chain');
      await lane.poll();
    });
    await fc.assert(property, { numRuns: 8, endOnFailure: true });
  });

  const PAST = `'2000-01-01'`;
  const entry = (at: string) =>
    `insert into arrivals (lane, at, n, message_id, xid, stream) overriding system value values ($1, ${at}, 1, gen_random_uuid(), '3', 0)`;
  const backlog = (set: string) =>
    `with cursor as (update cursors set written_by = pg_current_xact_id(), backlog = array[(1, '-infinity', 0, 1)::stretch], ${set} where lane = $1)`;
  const queued = (columns: string, values: string) =>
    `insert into line (message_id, lane, group_key, ${columns}) values (gen_random_uuid(), $1, '', ${values})`;
  const group = (columns: string, values: string) =>
    `insert into groups (lane, key, ${columns}) values ($1, 'a', ${values})`;

  test.each([
    ['unseen, unseen_from and next_at', entry(PAST)],
    ['backlog', `${backlog('first_n = 1')} ${entry(`'-infinity'`)}`],
    ['first_n', `${backlog('first_n = 2')} ${entry(`'-infinity'`)}`],
    ['first_at and first_timed_n', `${backlog(`first_at = ${PAST}, first_timed_n = 2`)} ${entry(PAST)}`],
    ['leases_from', queued('lease, until', `1, ${PAST}`)],
    ['placeholders_from', queued('detached_at', PAST)],
    ['ready_from', group('ready_at, stamp', `${PAST}, ${PAST}`)],
    ['busy_from', group('stamp', PAST)],
    ['held_from', group('held_since', PAST)],
    [
      'debounced_from',
      `insert into debounced (message_id, key, since, moved_to) values ($1::uuid, $1::uuid, now(), -1)`,
    ],
  ])('and the check finds a row below %s', async (column, write) => {
    const lane = await open();
    await lane.poll();
    const client = await begin();
    await client.query(write, [lane.name]);
    expect(await readBelowCursor(client, lane.name)).toMatchObject([{ missed_by: column }]);
  });

  test('and the trigger for whole systems reports a poll that has missed a row', async () => {
    const expectNothingBelow = await watchCursors(pool);
    onTestFinished(async () => {
      await pool.query('drop schema cursor_check cascade');
    });
    const lane = await open();
    await lane.accept(['_1', '_2']);
    await lane.poll({ room: 1 });
    await lane.poll({ leaseTime: HOUR / 4 });
    await expectNothingBelow();
    await pool.query(group('ready_at, stamp', `${PAST}, ${PAST}`), [lane.name]);
    await expect(lane.finish('_1')).rejects.toThrow('rows below the cursor');
    await expect(expectNothingBelow()).rejects.toThrow('ready_from');
  });
});
