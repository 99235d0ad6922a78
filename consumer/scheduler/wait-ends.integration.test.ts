import { defineKind, outcome, sendIn, sleepFor, Type, waitFor, type WaitResult } from 'order-ingestion';
import { expect, test } from 'vitest';
import { runMessageNow } from '../../db/destination/scheduler/later.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createStage } from '../../test/schedules/schedules.fixture.ts';

const data = Type.Object({ key: Type.String() });
const approval = defineKind({ name: 'approval', data, handle: () => undefined });
const refund = defineKind({
  ...{ name: 'refund', data, lane: 'refunds', keep: { result: '1d' } },
  steps: {
    review({ key }, { send }) {
      if (key === 'child') send(approval, { key }, { key });
      return waitFor([{ kind: approval, key }], { timeout: '1d' });
    },
    finish: (_, { results }) => ((results.review as WaitResult).timedOut ? 'timeout' : 'ended'),
  },
});

async function open() {
  const stage = await createStage();
  const until = (id = '', expected: object) =>
    eventually(async () => expect(await outcome(stage.pool, id)).toMatchObject(expected));
  const context = {
    pool: stage.pool,
    kinds: kindsOf({ ...refund, formerSteps: { review: 'renamed' } }),
    lanes: { of: () => 'refunds' },
  };
  const runNow = (id = '', step?: string, issued?: number) =>
    runMessageNow(id, 'test', { ...context, maxAttemptsOf: () => 1, record: () => Promise.resolve() }, issued, step);
  return { ...stage, until, runNow };
}

test('an event that has committed before the deadline counts, although it is handled after it', async () => {
  const { pool, consumer, column, until, runNow } = await open();
  const onlyRefunds = () => consumer([approval, refund], { LANES: 'refunds' });
  const first = await onlyRefunds();
  const keys = ['timely', 'ended', 'late', 'scheduled', 'child'];
  const ids = await sendIn(
    pool,
    refund,
    keys.map((key) => ({ key })),
  );
  for (const id of ids) await until(id, { progress: 0 });
  await first.stop();
  const approve = (key: string, options = {}) => sendIn(pool, approval, { key }, { key, ...options });
  await Promise.all([approve('timely'), approve('ended'), approve('scheduled', { delay: '1h' })]);
  await pool.query('select ingestion.wake_waiters($1)', [ids]);
  await approve('late');

  await onlyRefunds();
  const [timely, ended, ...others] = ids;
  for (const id of others) await until(id, { result: 'timeout' });
  expect(await column('select count(deadline)::int from ingestion.open_waits join ingestion.waits using (id)')).toEqual(
    [2],
  );
  await runNow(ended, 'renamed');
  await until(ended, { result: 'timeout' });
  await consumer([approval, refund]);
  await until(timely, { result: 'ended', attempt: 2 });
});

test('a child that is deleted by hand has ended, whether it had succeeded or not, and even before the wait', async () => {
  const { pool, consumer, column, until, runNow } = await open();
  const parent = defineKind({
    ...{ name: 'parent', data, keep: { result: '1d' } },
    steps: {
      early: (given, { send }) => send(approval, given, { delay: '1h' }),
      rest: () => sleepFor('1d'),
      join(given, { send, results }) {
        send(approval, given, { key: 'done' });
        send(approval, given, { key: 'later', delay: '1h' });
        const keyed = ['done', 'later'].map((key) => ({ kind: approval, key }));
        return waitFor([results.early as string, ...keyed], { timeout: '1d' });
      },
    },
  });
  await consumer([parent, approval]);
  const remove = () => column(`delete from ingestion.messages where kind = 'approval' returning state`);
  const id = await sendIn(pool, parent, { key: 'a' });
  await until(id, { state: 'waiting', attempt: 2 });
  expect(await remove()).toEqual(['waiting']);
  await runNow(id);
  await until(id, { progress: expect.closeTo(2 / 3) as number });
  // Until the next sample, a deleted message could still be listed as running.
  await eventually(async () => expect(await column('select kind from ingestion.running')).toEqual([]));
  expect((await remove()).sort()).toEqual(['stored', 'waiting']);
  await until(id, { result: { timedOut: false, outcomes: Array(3).fill({ state: 'unknown' }) } });
});

test('running a message now ends only the wait that was meant', async () => {
  const { pool, consumer, until, runNow } = await open();
  const rest = () => sleepFor('1d');
  const kind = defineKind({ name: 'patient', data, steps: { first: rest, second: rest, third: rest } });
  await consumer([kind]);
  const id = await sendIn(pool, kind, { key: 'a' });
  await until(id, { state: 'waiting', attempt: 1 });
  expect(await runNow(id, '')).toBe('other_wait');
  expect(await runNow(id, undefined, 7)).toBe('due');
  await until(id, { state: 'waiting', attempt: 2 });
  const { dueAt } = await outcome(pool, id);
  const repeated = [await runNow(id), await runNow(id, 'first'), await runNow(id, undefined, 7)];
  expect(repeated).toEqual(['other_wait', 'other_wait', 'due']);
  await pool.query(`select ingestion.run_message_now($1, 0, 1, 'a slow caller', null, 'primary')`, [id]);
  expect(await outcome(pool, id)).toMatchObject({ attempt: 2, dueAt });

  expect(await runNow(id, 'second')).toBe('due');
  await until(id, { state: 'waiting', attempt: 3 });
  await pool.query('update ingestion.commands set issued = issued - 61e6');
  expect(await runNow(id)).toBe('due');
  await until(id, { state: 'stored' });
});
