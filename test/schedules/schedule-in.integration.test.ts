import { expect, onTestFinished, test } from 'vitest';
import { runErase } from '../../cli/api-client/erase.ts';
import { createWebClient } from '../../cli/api-client/client.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { checkForWork } from '../../db/destination/check.ts';
import { SCHEDULES_WAKE_UP } from '../../db/destination/scheduler/keyed-schedules.ts';
import { inTransaction } from '../../db/pool.ts';
import {
  consumeUntilIdle,
  defineKind,
  findSchedules,
  type HandlerContext,
  InvalidMessageError,
  scheduleIn,
  Type,
  unscheduleIn,
} from '../../index.ts';
import { latestTime, nextTime } from '../../messages/cron.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { runTasks } from '../harness/tasks.ts';
import { createStage } from './schedules.fixture.ts';

/** These expressions are only due on leap days. */
const [OLD, NEW] = ['0 0 29 2 *', '0 1 29 2 *'];
const latestOf = (cron: string) => new Date(latestTime({ cron }, 0, Date.now()) ?? NaN);
const data = Type.Object({ box: Type.String(), token: Type.Optional(Type.String()) });
const kindOf = (more: object = {}) => defineKind({ name: 'sync', data, handle: () => undefined, ...more });
const sync = kindOf();

async function open() {
  const stage = await createStage({ broker: false });
  const { pool } = stage;
  const calls: (HandlerContext & { box: string; end: (error?: Error) => void })[] = [];
  onTestFinished(() => calls.forEach(({ end }) => end()));
  return {
    ...stage,
    calls,
    /** A handler that runs until the test ends it. */
    handle: ({ box }: { box: string }, context: HandlerContext) =>
      new Promise((resolve, reject) => calls.push({ ...context, box, end: (e) => (e ? reject(e) : resolve(1)) })),
    add: (key: string, cron = OLD, kind = sync) => scheduleIn(pool, kind, { box: key }, { key, cron }),
    list: async (kind = sync) => (await findSchedules(pool, { kind, withData: true })).schedules,
    /** Pretends that no consumer has run since 2001. */
    age: () =>
      pool.query(
        `update ingestion.keyed_schedules set since = '2001-01-01Z', next_at = '2004-02-29Z', check_at = '2004-02-29Z', last_at = null`,
      ),
    states: () => stage.column('select state from ingestion.messages order by first_seen_at'),
    async desk(kinds: Parameters<typeof stage.web>[0]) {
      const web = await stage.web(kinds);
      const { token } = await logIn(web);
      const get = async (query = '') =>
        (await call(web, 'GET', `/v0/keyed-schedules${query}`, undefined, token)).body as {
          schedules: { id: string; key: string }[];
          next: string;
        };
      const post = (path: string, body?: object) => call(web, 'POST', `/v0/${path}`, body, token);
      return { web, token, get, post };
    },
  };
}

test('schedules commit and roll back with their transaction, and a refused call leaves it intact', async () => {
  const { pool, add, list } = await open();
  await add('kept');
  const undone = inTransaction(pool, async (tx) => {
    await scheduleIn(tx, sync, { box: 'a' }, { key: 'undone', cron: OLD });
    expect(await unscheduleIn(tx, sync, { key: 'kept' })).toBe(true);
    expect((await findSchedules(tx, { kind: sync })).schedules).toMatchObject([{ key: 'undone' }]);
    throw new Error('roll back');
  });
  await expect(undone).rejects.toThrow('roll back');
  const times = { cron: NEW, timeZone: 'Asia/Tokyo' };
  await inTransaction(pool, async (tx) => {
    await expect(scheduleIn(tx, sync, { box: 1 } as never, { key: 'a', cron: OLD })).rejects.toThrow(
      InvalidMessageError,
    );
    await expect(scheduleIn(tx, sync, { box: 'a' }, { key: 'a', cron: '0 0 31 2 *' })).rejects.toThrow('never due');
    expect(await unscheduleIn(tx, sync, { key: 'undone' })).toBe(false);
    await scheduleIn(tx, sync, { box: 'replaced' }, { key: 'kept', ...times });
  });
  const nextAt = new Date(nextTime(times, Date.now()));
  expect(await list()).toEqual([
    { key: 'kept', ...times, nextAt, lastAt: null, lastId: null, data: { box: 'replaced' } },
  ]);
});

test('pages cover all names of a renamed kind, whose keys stay the same schedules', async () => {
  const { pool, add, list, ...stage } = await open();
  const renamed = kindOf({ name: 'fetch', aliases: ['sync'], handle: stage.handle });
  for (const key of ['a', 'c', 'd']) await add(key);
  for (const key of ['b', 'c']) await add(key, OLD, renamed);
  const first = await findSchedules(pool, { kind: renamed, limit: 3 });
  expect(first.schedules.map(({ key }) => key)).toEqual(['a', 'b', 'c']);
  expect(await findSchedules(pool, { kind: renamed, after: first.next })).toMatchObject({
    schedules: [{ key: 'd' }],
    next: null,
  });
  expect((await findSchedules(pool, { kind: renamed, key: 'bb' })).schedules).toEqual([]);
  expect(await unscheduleIn(pool, renamed, { key: 'd' })).toBe(true);
  await add('b', OLD, kindOf({ name: 'fetch' }));
  expect(await list(renamed)).toHaveLength(3);
  await stage.age();
  await stage.consumer([renamed]);
  await eventually(() => expect(stage.calls.map(({ box }) => box).sort()).toEqual(['a', 'b', 'c']));
});

test.each([OLD, NEW])('the latest missed time runs once, even if the schedule is replaced with %s', async (cron) => {
  const stage = await open();
  await stage.add('a');
  await stage.age();
  await scheduleIn(stage.pool, sync, { box: 'newer' }, { key: 'a', cron });
  const kinds = [kindOf({ handle: stage.handle })];
  await Promise.all([stage.consumer(kinds), stage.consumer(kinds)]);
  await eventually(() => expect(stage.calls).toMatchObject([{ box: 'newer', scheduledAt: latestOf(OLD) }]));
  stage.calls[0]?.end();
  await eventually(async () => expect(await stage.states()).toEqual(['stored']));
  await runTasks('schedules');
  const nextAt = new Date(nextTime({ cron }, Date.now()));
  expect(await stage.list()).toMatchObject([{ nextAt, lastAt: latestOf(OLD), lastId: stage.calls[0]?.messageId }]);
  expect(await stage.states()).toEqual(['stored']);
});

test('runs of one key never overlap, even after a redrive, and other keys go on', async () => {
  const { calls, ...stage } = await open();
  const kinds = [kindOf({ handle: stage.handle })];
  await stage.consumer(kinds);
  const { post } = await stage.desk(kinds);
  for (const key of ['a', 'b']) await stage.add(key);
  await stage.age();
  await eventually(() => expect(calls).toHaveLength(2));
  const [slow = expect.fail(), failing = expect.fail()] = calls;
  const before = await stage.column<string>('select distinct group_key from ingestion.line order by 1');

  failing.end(new InvalidMessageError('no such box'));
  await stage.age();
  await eventually(() => expect(calls.map(({ box }) => box)).toEqual([slow.box, failing.box, failing.box]));
  await runTasks('schedules');
  expect(await stage.states()).toHaveLength(3);
  await post('dead-letters/redrive', { selection: { message_ids: [failing.messageId] } });
  const waiting = 'select group_key from ingestion.line where lease is null';
  await eventually(async () => expect(before).toContain((await stage.column(waiting))[0]));
  expect(calls).toHaveLength(3);
});

test('an open transaction, an unknown time zone and outdated data hold up no other schedule', async () => {
  const { pool, ...stage } = await open();
  for (const key of ['locked', 'unknown zone', 'outdated', 'fine']) await stage.add(key);
  await stage.age();
  await pool.query(`update ingestion.keyed_schedules set time_zone = 'Mars/Gale' where key = 'unknown zone'`);
  const stricter = kindOf({ data: Type.Object({ box: Type.String({ maxLength: 6 }) }) });
  await inTransaction(pool, async (tx) => {
    await unscheduleIn(tx, sync, { key: 'locked' });
    await stage.consumer([stricter]);
    await eventually(async () => expect((await stage.states()).sort()).toEqual(['dead', 'stored']));
  });
  expect(await stage.list(stricter)).toMatchObject([{ key: 'fine' }, { data: null }, { lastId: null }]);
});

test('a short run starts the time that has waited for the previous run', async () => {
  const stage = await open();
  await stage.add('a');
  await stage.age();
  await stage.pool.query(`update ingestion.keyed_schedules set check_at = now() + interval '1 day'`);
  await consumeUntilIdle(stage.configOf([sync]), { env: stage.env, logger: stage.logger });
  expect(await stage.states()).toEqual(['stored']);
});

test('the check for work reads no schedule that is not due, and ignores those whose kind is gone', async () => {
  const { pool, ...stage } = await open();
  await (await stage.consumer([sync])).stop();
  await stage.add('a', OLD, kindOf({ name: 'gone' }));
  await stage.age();
  await pool.query(`
    insert into ingestion.keyed_schedules
    select gen_random_uuid(), 'sync', n, cron, time_zone, body, null, since, now() + interval '1 day', now() + interval '1 day'
      from ingestion.keyed_schedules, generate_series(1, 2000) n`);
  await inTransaction(pool, async (tx) => {
    const read = `select pg_stat_get_xact_tuples_returned(oid) + pg_stat_get_xact_tuples_fetched(oid) as n from pg_class
                   where starts_with(relname, 'keyed_schedules') order by relname`;
    const before = (await tx.query(read)).rows;
    expect((await checkForWork(tx as never)).due).not.toContain(SCHEDULES_WAKE_UP);
    expect((await tx.query(read)).rows).toEqual(before);
  });
  await stage.age();
  expect((await checkForWork(pool)).due).toContain(SCHEDULES_WAKE_UP);
});

test('operators list, search, run and remove schedules, without seeing hidden values', async () => {
  const { pool, add, ...stage } = await open();
  const secret = kindOf({ name: 'secret', hide: ['token'] });
  for (const key of ['Ana', 'Anabel', 'Bo']) await add(key);
  await add('left', NEW, kindOf({ name: 'gone' }));
  await scheduleIn(pool, secret, { box: 'b', token: 'tok-12345678' }, { key: 'of tok-12345678', cron: NEW });
  expect(await stage.list(secret)).toMatchObject([{ data: { token: '[hidden]' } }]);
  const { web, get, post } = await stage.desk([sync, secret]);
  const keysOf = async (query: string) => (await get(query)).schedules.map(({ key }) => key).sort();

  const first = await get('?limit=3');
  expect(first).toMatchObject({
    kinds: [{ kind: 'gone', is_gone: true }, { is_gone: false }, { kind: 'sync', count: 3, is_gone: false }],
  });
  expect(await keysOf(`?after=${first.next}`)).toEqual(['left', 'of [hidden]']);
  expect(JSON.stringify(await get())).not.toContain('tok-1');
  expect([await keysOf('?key=ana'), await keysOf('?key=tok-1')]).toEqual([['Ana', 'Anabel'], []]);
  expect(await keysOf('?key=of tok-12345678')).toHaveLength(1);
  expect(JSON.stringify((await call(web, 'GET', '/v0/keyed-schedules')).body)).not.toContain('Ana');
  expect((await call(web, 'GET', '/v0/keyed-schedules?key=Ana')).status).toBe(401);

  const [id, gone] = [first.schedules[0]?.id, (await get('?kind=gone')).schedules[0]?.id];
  const statusOf = async (id: unknown, change: string) =>
    (await post(`keyed-schedules/${String(id)}/${change}`)).status;
  expect((await Promise.all([statusOf(id, 'run'), statusOf(id, 'run')])).sort()).toEqual([200, 409]);
  expect([await statusOf(gone, 'run'), await statusOf(gone, 'remove'), await statusOf(gone, 'remove')]).toEqual([
    404, 200, 404,
  ]);
  expect(await stage.column(`select action from ingestion.audit where detail ? 'schedule_id' order by id`)).toEqual([
    'run_schedule',
    'remove_schedule',
  ]);
});

test('erasure by key or group removes schedules with their runs, and erasing only a run says what is left', async () => {
  const { add, ...stage } = await open();
  const kind = kindOf({ group: ({ box }: { box: string }) => `owner of ${box}` });
  const { web, token, get, post } = await stage.desk([kind]);
  for (const key of ['a', 'b', 'c', 'd']) await add(key, OLD, kind);
  for (const { id } of (await get()).schedules) await post(`keyed-schedules/${id}/run`);
  const runs = (await stage.list()).map(({ lastId }) => lastId);
  await unscheduleIn(stage.pool, kind, { key: 'c' });
  const erase = async (selection: object, more = {}) =>
    (await post('erasures', { selection, reason: 'a request', ...more })).body;
  const erased = (n: number) => ({ messages: [{ message_id: runs[n], state: 'discarded' }], incomplete: [] });

  expect(await erase({ kind: 'sync', key: 'a' }, { dry_run: true })).toMatchObject(erased(0));
  expect(await stage.list()).toHaveLength(3);
  expect(await erase({ kind: 'sync', key: 'a' })).toMatchObject({ ...erased(0), schedules: { length: 1 } });
  expect(await erase({ kind: 'sync', group: 'owner of b' })).toMatchObject(erased(1));
  expect(await erase({ kind: 'sync', group: 'owner of c' })).toMatchObject(erased(2));
  expect(await erase({ message_ids: [runs[3]] })).toMatchObject({ incomplete: [{ message_ids: [runs[3]] }] });
  expect(await stage.list()).toMatchObject([{ key: 'd' }]);

  await add('never run');
  const client = createWebClient({ INGESTION_TOKEN: token }, web.url);
  const options = { kind: 'sync', key: ['never run'], dryRun: true };
  const { code, text } = await runAction(web.url, (terminal) => runErase({ ...terminal, web: client }, [], options));
  expect([code, text]).toEqual([0, expect.stringContaining('Would remove 1 schedule.')]);
});
