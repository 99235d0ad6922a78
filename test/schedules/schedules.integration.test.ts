import { expect, onTestFinished, test, vi } from 'vitest';
import { createWebClient } from '../../cli/api-client/client.ts';
import { runSchedule } from '../../cli/api-client/messages.ts';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { SILENT_ROUNDS } from '../../consumer/scheduler/rules.ts';
import { createWakeUps } from '../../consumer/scheduler/wake-ups.ts';
import { createSchedules } from '../../consumer/tasks/schedules.ts';
import { type HandlerContext, InvalidMessageError, kindsOf, RetryLater } from '../../index.ts';
import { latestTime } from '../../messages/cron.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { runTask, runTasks } from '../harness/tasks.ts';
import { createStage, digest } from './schedules.fixture.ts';

const EVERY_SECOND = '* * * * * *';
/** These expressions are only due on leap days. */
const [OLD, NEW] = ['0 0 29 2 *', '0 1 29 2 *'];
const latestOf = (cron: string) => new Date(latestTime({ cron }, 0, Date.now()) ?? NaN);
const CRONS = 'select cron from ingestion.schedules';
const STATES = 'select state from ingestion.messages order by first_seen_at';

async function passRounds() {
  for (let round = 0; round <= SILENT_ROUNDS + 1; round += 1) await runTasks('kinds', 'schedules');
}

test('several consumers create one run for each time, even under two names, and the balance counts them', async () => {
  const stage = await createStage();
  const kinds = [
    digest(EVERY_SECOND),
    digest(EVERY_SECOND),
    digest(EVERY_SECOND, { name: 'summary', aliases: ['digest'] }),
  ];
  await Promise.all(kinds.map((kind) => stage.consumer([kind])));
  const web = await stage.web(kinds.slice(2));
  await eventually(async () => expect((await stage.runs()).length).toBeGreaterThan(2));
  const seconds = (await stage.runs()).map((at) => at.getTime() / 1_000);
  expect(seconds).toEqual([...new Set(seconds.map(Math.floor))]);
  expect(await stage.column(CRONS)).toEqual([EVERY_SECOND]);
  // A request can share the read that began when the web process started, before the first run.
  await eventually(async () =>
    expect((await call(web, 'GET', '/v0/balance')).body).toMatchObject({
      sources: [{ source: 'ingestion:schedule', received: { unaccounted: 0 } }],
    }),
  );
});

test.each([OLD, NEW])('after downtime, the latest missed time runs once if consumers return with %s', async (cron) => {
  const stage = await createStage();
  await (await stage.consumer([digest(OLD)])).stop();
  expect(await stage.column(STATES)).toEqual([]);
  await stage.age();
  await stage.consumer([digest(NEW), digest(undefined, { name: 'other' })], { LANES: 'other' });
  const { text } = await runAction((await stage.web([digest(OLD)])).url, (terminal) => showStatus(terminal, {}));
  expect(text).toMatch(/SCHEDULES.*2004-02-29T00:00:00Z +0 0 29 2 \* \(UTC\).*digest: The next run .* overdue/s);

  await Promise.all([stage.consumer([digest(cron)]), stage.consumer([digest(cron)])]);
  await eventually(async () => expect(await stage.runs()).toEqual([latestOf(OLD)]));
  await stage.pool.query('delete from ingestion.messages');
  await stage.consumer([digest(cron)]);
  await passRounds();
  expect(await stage.column(STATES)).toEqual([]);
});

test('the newest expression wins, and the old one catches up after a rollback', async () => {
  const stage = await createStage();
  await stage.consumer([digest(OLD)]);
  const newer = await stage.consumer([digest(NEW)]);
  await passRounds();
  expect([await stage.column(CRONS), await stage.column(STATES)]).toEqual([[NEW], []]);
  await newer.stop();
  await stage.age();
  await passRounds();
  await eventually(async () => expect(await stage.runs()).toEqual([latestOf(OLD)]));
  expect(await stage.column(CRONS)).toEqual([OLD]);
});

test('an idle schedule runs no statements, and a reconnect does not undo a change', async () => {
  const stage = await createStage();
  await (await stage.consumer([digest(OLD)])).stop();
  const context = { ...stage, lanes: lanesOf(kindsOf(digest(OLD))), wakeUps: createWakeUps() };
  const [old, newer] = createSchedules([digest(OLD), digest(NEW)], context);
  for (const schedule of [old, newer, old]) await schedule?.register();
  for (const schedule of [old, newer]) await runTask(schedule?.task);
  expect(await stage.column(CRONS)).toEqual([NEW]);
  const connect = vi.spyOn(stage.pool, 'connect');
  newer?.onConfirmed(['digest']);
  await runTask(newer?.task);
  expect(connect).not.toHaveBeenCalled();
});

test('a removed schedule is not shown, and does not catch up when it is added again', async () => {
  const stage = await createStage();
  await (await stage.consumer([digest(OLD)])).stop();
  await stage.age();
  await stage.consumer([digest(undefined)]);
  const { body } = await call(await stage.web([digest(undefined)]), 'GET', '/v0/overview');
  expect(body).toHaveProperty('verdict', 'ok');
  expect(body).not.toHaveProperty('kinds.0.schedule');
  await stage.consumer([digest(OLD)]);
  await passRounds();
  expect(await stage.column(STATES)).toEqual([]);
});

test.each([
  { how: 'redriven', ordered: false },
  { how: 'edited', ordered: true },
])('a dead run that is $how overlaps no other run (ordered lane: $ordered)', async ({ how, ordered }) => {
  const stage = await createStage();
  const calls: (HandlerContext & { end: (error?: Error) => void })[] = [];
  onTestFinished(() => calls.forEach(({ end }) => end()));
  const handle = (_: unknown, context: HandlerContext) =>
    new Promise((resolve, reject) => calls.push({ ...context, end: (error) => (error ? reject(error) : resolve(1)) }));
  const started = async (n: number) => {
    await eventually(() => expect(calls).toHaveLength(n));
    return calls[n - 1] ?? expect.fail();
  };
  const kinds = [
    digest(OLD, { handle }),
    digest(undefined, { name: 'other', lane: 'primary', group: () => 1, ordered }),
  ];
  await Promise.all([stage.consumer(kinds), stage.consumer(kinds)]);
  const web = await stage.web(kinds);
  const { token } = await logIn(web);
  const post = async (path: string, body?: object) => (await call(web, 'POST', `/v0/${path}`, body, token)).status;
  const leases = () => stage.column('select lease is not null from ingestion.line order by place');
  const runNow = () => post('schedules/digest/run');

  expect((await call(web, 'POST', '/v0/schedules/digest/run')).status).toBe(401);
  expect(await post('schedules/other/run')).toBe(404);
  expect((await Promise.all([runNow(), runNow()])).sort()).toEqual([200, 409]);
  const first = await started(1);
  expect(await stage.column(`select actor from ingestion.audit where action = 'run_schedule'`)).toEqual(['operator']);
  await stage.age();
  await passRounds();
  expect(await stage.column(STATES)).toEqual(['waiting']);
  first.end(new InvalidMessageError('no recipients'));

  const second = await started(2);
  expect((await call(web, 'GET', '/v0/blocked-groups')).body).toMatchObject({ groups: [] });
  const edit = { cycle: 0, body: { message_id: first.messageId, data: {} } };
  expect(
    await (how === 'edited'
      ? post(`dead-letters/${first.messageId}/edit`, edit)
      : post('dead-letters/redrive', { selection: { message_ids: [first.messageId] } })),
  ).toBeLessThan(300);
  await eventually(async () => expect(await leases()).toEqual([true, false]));
  expect((await call(web, 'GET', `/v0/messages/${first.messageId}`)).body).toHaveProperty(
    'line.behind',
    second.messageId,
  );
  second.end(new RetryLater('1h'));
  await eventually(async () => expect(await leases()).toEqual([false, false]));
  expect(await post(`messages/${second.messageId}/run`)).toBe(200);
  (await started(3)).end();
  const redriven = await started(4);
  expect(await runNow()).toBe(409);
  redriven.end();

  const [manual, missed] = [first.scheduledAt, latestOf(OLD)];
  expect(calls.map(({ scheduledAt }) => scheduledAt)).toEqual([manual, missed, missed, manual]);
  await eventually(async () => expect(await stage.runs()).toEqual([missed, manual]));
});

test('the command starts a run, and the series goes on after its retry is canceled or erased', async () => {
  const stage = await createStage();
  const kinds = [digest(OLD, { handle: () => Promise.reject(new RetryLater('1h')) })];
  await stage.consumer(kinds);
  const web = await stage.web(kinds);
  const { token } = await logIn(web);
  const client = createWebClient({ INGESTION_TOKEN: token }, web.url);
  const run = () => runAction(web.url, (terminal) => runSchedule({ ...terminal, web: client }, 'digest'));
  const resting = () => stage.column('select message_id from ingestion.line where lease is null and until > now()');
  const cancel = (id: string) => client.post(`/v0/messages/${id}/cancel`);
  const erase = (id: string) => client.post('/v0/erasures', { selection: { message_ids: [id] }, reason: 'a request' });
  for (const end of [erase, cancel]) {
    const id = (await run()).text.trim().slice(-36);
    await eventually(async () => expect(await resting()).toEqual([id]));
    await expect(run()).rejects.toThrow('Another run of digest has not ended');
    await end(id);
    await eventually(async () => expect(await resting()).toEqual([]));
  }
  expect((await run()).code).toBe(0);
});
