import { expect, test } from 'vitest';
import { listLetters, showLetter } from '../../cli/api-client/letters.ts';
import { changeMessage, findMessages, runSchedule, showMessage } from '../../cli/api-client/messages.ts';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { countBlockedWaits } from '../../db/destination/waits/links.ts';
import { inTransaction } from '../../db/pool.ts';
import { sendIn } from '../../index.ts';
import { SEND_IN_SOURCE } from '../../messages/outgoing.ts';
import { countWaiting } from '../../tables/verify/verifications.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { runTasks } from '../harness/tasks.ts';
import { approval, sleeper, startWaits } from './waits.fixture.ts';

const asOperator = (url: string) => async (action: Parameters<typeof runAction>[1]) =>
  (await runAction(url, action, false, { DESK_OPERATOR_PASSWORD: OPERATOR.password })).text;

test('an operator sees what holds a wait, and ends or cancels it', async () => {
  const { pool, url, get, until, column, sendBatch, continued } = await startWaits();
  const run = asOperator(url);
  const { message_id: passing } = await sendBatch('pass');
  const letters = () => run((terminal) => listLetters(terminal, [], { limit: 9 }));
  expect(await countBlockedWaits(pool)).toEqual([]);
  expect(await letters()).not.toContain('holds a wait');

  const { message_id: id, wait, actions, timeline } = await sendBatch('block');
  const messages = [{ state: 'dead' }, { kind: 'approval', state: 'unknown', key: null }, { state: 'stored' }];
  expect(wait).toMatchObject({ step: 'split', total: 3, messages });
  expect([actions, timeline[0]?.info]).toEqual([['cancel', 'run'], 'Step split is waiting for other messages.']);
  const dead = wait?.messages[0]?.message_id ?? '';
  expect(await get(`messages/${dead}`)).toMatchObject({
    waiters: [
      { message_id: id, is_held: true },
      { message_id: passing, is_held: false },
    ],
  });
  expect(await run((terminal) => showMessage(terminal, id))).toMatch(
    /1 of 3 ended, held by 1 dead letter.*deadline.*has not arrived +invoice-7/s,
  );
  expect(await run((terminal) => findMessages(terminal, [], { kind: 'batch', limit: 9 }))).toMatch(/waiting +33%/);
  expect(await letters()).toContain('holds a wait');
  expect(await run((terminal) => showLetter(terminal, dead, {}))).toContain('holds a wait');
  await until('overview', { kinds: [{}, { problems: [{ code: 'waits_blocked', section: `message=${id}` }] }, {}] });
  expect(await run((terminal) => showStatus(terminal, {}))).toContain('batch: 1 message waits for a dead letter');

  // With more dead letters than awaited messages, the search starts from the other side.
  await pool.query(`insert into ingestion.messages (message_id, kind, source, state, died_at)
                    select gen_random_uuid(), 'line', 'app', 'dead', now() from generate_series(1, 9)`);
  expect(await countBlockedWaits(pool)).toEqual([{ kind: 'batch', waiters: 1, example: id }]);

  await run((terminal) => changeMessage(terminal, 'cancel', passing));
  const event = await sendIn(pool, approval, { name: 'Ana' }, { key: 'invoice-7' });
  await until(`messages/${event}`, { state: 'stored', waiters: [{ message_id: id, is_held: false }] });
  await run((terminal) => changeMessage(terminal, 'run', id));
  await until(`messages/${id}`, { state: 'stored' });
  expect(continued).toMatchObject([{ timedOut: true }]);
  expect(await countBlockedWaits(pool)).toEqual([]);
  expect(await column(`select action from ingestion.audit where detail ? 'message_id' order by at`)).toEqual([
    'cancel_message',
    'run_now',
  ]);
});

test('a long wait is not a backlog, retry or problem, even if it holds a group, a debounce key or a schedule', async () => {
  const ordered = sleeper('ordered', { lane: 'ordered', ordered: true, group: () => 'a' });
  const debounced = sleeper('debounced', { debounce: { key: () => 'a', wait: '1ms' } });
  const recurring = sleeper('recurring', { schedule: { cron: '0 0 29 2 *' } });
  const { pool, url, get, until, column } = await startWaits(ordered, debounced, recurring);
  await asOperator(url)((terminal) => runSchedule(terminal, 'recurring'));
  for (const kind of [ordered, debounced]) {
    const id = await sendIn(pool, kind, {});
    await until(`messages/${id}`, { line: { status: 'waiting' }, timeline: [{ info: 'Step rest is sleeping.' }] });
    expect((await runAction(url, (terminal) => showMessage(terminal, id))).text).toContain('step rest sleeps until');
    await until(`messages/${await sendIn(pool, kind, {})}`, { line: { status: 'behind' } });
  }
  await pool.query(`update ingestion.messages set due_at = due_at - interval '1d', changed_at = changed_at - interval '1d';
                    update ingestion.schedules set next_at = '2004-02-29Z'`);
  const resting = (n: number) => ({
    waiting: n,
    in_waits: n,
    backlog: 0,
    retries: 0,
    scheduled: 0,
    oldest_waiting_at: null,
  });
  const overdue = { ...resting(1), schedule: { next_at: '2004-02-29T00:00:00.000Z' } };
  await until('overview', { verdict: 'ok', kinds: [{}, {}, resting(2), {}, resting(2), overdue] });
  const sources = [1, 4].map((n) => ({ scheduled: n, in_waits: n, difference: 0 }));
  await until('balance', { balanced: true, sources });
  for (const dueFor of [undefined, 0]) expect(await countWaiting(pool, SEND_IN_SOURCE, ['ordered'], dueFor)).toBe(0);
  const { lanes } = await get<{ lanes: { line?: { ordered: boolean } }[] }>('lanes');
  expect(lanes.find(({ line }) => line?.ordered)?.line).toMatchObject({ backlog: 0, ready_since: null });
  expect(await column('select sum(ingestion.runnable_messages(name))::int from ingestion.lanes')).toEqual([0]);
  await eventually(async () => {
    await runTasks('standstills');
    expect(await column(`select name from ingestion.waiting_work where (place, name) = ('lane', 'ordered')`)).toEqual(
      [],
    );
  });
});

test('status reports that consumers do not check the waits', async () => {
  const { pool, until, sendBatch } = await startWaits();
  const { message_id: id } = await sendBatch('pass');
  await inTransaction(pool, async (client) => {
    await client.query('set local idle_in_transaction_session_timeout = 0; select ingestion.lock_waits()');
    await until(`messages/${await sendIn(pool, approval, { name: 'Ana' }, { key: 'invoice-7' })}`, { state: 'stored' });
    await runTasks('standstills');
    await pool.query(`update ingestion.waiting_work set since = since - interval '1h' where place = 'waits'`);
    await until('overview', { problems: [{ code: 'stalled', name: 'ingestion.wait_changes' }] });
  });
  await until(`messages/${id}`, { state: 'stored' });
  await runTasks('standstills');
  await until('overview', { problems: [] });
});
