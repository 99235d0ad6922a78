import { expect, onTestFinished, test } from 'vitest';
import { insertRuns } from '../../db/destination/scheduler/schedules.ts';
import { inTransaction } from '../../db/pool.ts';
import { defineKind, type HandlerContext, InvalidMessageError, scheduleIn, sendIn, Type } from '../../index.ts';
import { idOfSchedule, runOf, templateOf } from '../../messages/runs.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { createStage } from './schedules.fixture.ts';

const data = Type.Object({ box: Type.String(), owner: Type.String() });

/** Starts a web process for a kind with a group, whose handlers run until the test ends them. */
async function open(options: object = {}) {
  const { pool, column, ...stage } = await createStage({ broker: false });
  const calls: { box: string; id: string; end: (error?: Error) => void }[] = [];
  let isOver = false;
  onTestFinished(() => {
    isOver = true;
    calls.forEach(({ end }) => end());
  });
  const handle = ({ box }: { box: string }, { messageId: id }: HandlerContext) =>
    isOver || new Promise((resolve, reject) => calls.push({ box, id, end: (e) => (e ? reject(e) : resolve(1)) }));
  const ungrouped = defineKind({ name: 'sync', data, handle });
  const kind = defineKind({ name: 'sync', data, handle, group: ({ owner }) => owner, ...options });
  const web = await stage.web([kind]);
  const { token } = await logIn(web);
  const post = (path: string, body?: object) => call(web, 'POST', `/v0/${path}`, body, token);
  const started = (...boxes: string[]) => eventually(() => expect(calls.map(({ box }) => box)).toEqual(boxes));
  return {
    ...{ pool, column, calls, kind, post, started },
    consumer: () => stage.consumer([kind]),
    add: (key: string, owner = 'ana') => scheduleIn(pool, kind, { box: key, owner }, { key, cron: '0 0 29 2 *' }),
    run: async (key: string) => (await post(`keyed-schedules/${idOfSchedule(kind, key)}/run`)).status,
    /** Creates a run in the schedule's own group, as a version of the kind without `group` does. */
    runUngrouped(key: string) {
      const id = idOfSchedule(kind, key);
      const body = templateOf(kind, { box: key, owner: 'ana' }, id);
      return inTransaction(pool, (tx) => insertRuns(tx, [runOf(ungrouped, 'sync', new Date(), { id, body })]));
    },
    /** Lets the first call become a dead letter. */
    async fail() {
      calls[0]?.end(new InvalidMessageError('no such box'));
      await eventually(async () =>
        expect(await column('select state from ingestion.messages where died_at is not null')).toEqual(['dead']),
      );
      await eventually(async () =>
        expect(await column('select from ingestion.line where lease is not null')).toEqual([]),
      );
    },
    redrive: () => post('dead-letters/redrive', { selection: { message_ids: [calls[0]?.id] } }),
    /** Waits until polls have admitted so many unfinished messages, and checks how many of them have a lease. */
    async settled(waiting: number, leased: number) {
      const counts = `select array[(select count(*)::int from ingestion.messages where state = 'waiting'), count(*)::int] from ingestion.arrivals`;
      await eventually(async () => expect(await column(counts)).toEqual([[waiting, 0]]));
      expect(await column('select from ingestion.line where lease is not null')).toHaveLength(leased);
    },
  };
}
const LANE = { lane: { concurrency: 10 } };

test('runs share the limit of their group with its other jobs, and other groups go on', async () => {
  const { calls, ...stage } = await open({ lane: { concurrency: 10, perGroup: { concurrency: 1 } } });
  await stage.consumer();
  await sendIn(stage.pool, stage.kind, { box: 'job', owner: 'ana' });
  await stage.started('job');
  await Promise.all([stage.add('a'), stage.add('b'), stage.add('c', 'bo')]);
  await stage.pool.query(
    `update ingestion.keyed_schedules set since = '2001-01-01Z', next_at = '2004-02-29Z', check_at = '2004-02-29Z'`,
  );
  await stage.started('job', 'c');
  await stage.settled(4, 2);
  calls[0]?.end();
  await eventually(() => expect(calls).toHaveLength(3));
  await stage.settled(3, 2);
});

test('runs keep their order among the jobs of an ordered group, which their dead letters block', async () => {
  const { calls, ...stage } = await open({ ...LANE, ordered: true });
  await (await stage.consumer()).stop();
  await stage.add('a');
  await stage.run('a');
  await sendIn(stage.pool, stage.kind, { box: 'job', owner: 'ana' });
  await stage.consumer();
  await stage.started('a');
  await stage.fail();
  await stage.settled(1, 0);
  expect(await stage.run('a')).toBe(409);
  await stage.redrive();
  await stage.started('a', 'a');
  calls[1]?.end();
  await stage.started('a', 'a', 'job');
});

test.each([
  ['with', 'with'],
  ['without', 'with'],
  ['with', 'without'],
])('a redriven run %s a group waits for a newer run %s one, and holds up no other key', async (older, newer) => {
  const { calls, ...stage } = await open(LANE);
  const runBy = (group: string) => (group === 'with' ? stage.run('a') : stage.runUngrouped('a'));
  await stage.consumer();
  await Promise.all([stage.add('a'), stage.add('b')]);
  await runBy(older);
  await stage.started('a');
  await stage.fail();
  await stage.add('a', 'bo');
  await runBy(newer);
  await stage.started('a', 'a');
  await stage.redrive();
  await stage.settled(2, 1);
  await stage.run('b');
  await stage.started('a', 'a', 'b');
  calls[1]?.end();
  await stage.started('a', 'a', 'b', 'a');
  expect(await stage.column(`select group_key from ingestion.line`)).toEqual(['ana', 'ana']);
  expect(await stage.run('a')).toBe(409);

  // A version without the group does not see the redriven run.
  await stage.runUngrouped('a');
  await stage.settled(3, 2);
  calls[3]?.end();
  await stage.started('a', 'a', 'b', 'a', 'a');
  calls.forEach(({ end }) => end());
  await eventually(async () => expect(await stage.column('select from ingestion.debounced')).toEqual([]));
});

test('erasure by key finds the finished runs in a group, and not those of other keys', async () => {
  const { calls, ...stage } = await open(LANE);
  await stage.consumer();
  await Promise.all([stage.add('a'), stage.add('b')]);
  await stage.run('a');
  await stage.started('a');
  await stage.run('b');
  await stage.started('a', 'b');
  calls.forEach(({ end }) => end());
  await eventually(async () => expect(await stage.column('select from ingestion.line')).toEqual([]));
  const { body } = await stage.post('erasures', { selection: { kind: 'sync', key: 'a' }, reason: 'a request' });
  expect(body).toMatchObject({ messages: [{ message_id: calls[0]?.id }], incomplete: [] });
});
