// Known causes on a desk whose letters wait an hour for their retry.
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import type { Terminal } from '../../cli/api-client/terminal.ts';
import { runCommand } from '../../cli/desk/desk.fixture.ts';
import { listKnown, removeKnown } from '../../cli/desk/known.ts';
import { inTransaction } from '../../db/pool.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { holdKnownCauses } from '../store/known-causes.ts';
import type { Caller } from '../teams/teams.fixture.ts';
import { endedCausesTask } from './cleanup.ts';
import { type KnownDesk, startKnownDesk } from './known.fixture.ts';

const queue = 'billing.invoices';
const TEST_ACCOUNT = { to: 'ada@test.example' };
const where = ['body.to~@test.'];

let desk: KnownDesk;
let billing: Caller;
let zebra: Caller;
beforeAll(async () => {
  desk = await startKnownDesk();
  [billing, zebra] = [await desk.callerWith('operator', ['billing']), await desk.callerWith('operator', ['zebra'])];
  await eventually(async () => expect((await billing.get('/v0/queues')).text).toContain(queue));
});
beforeEach(async () => {
  const forget = `update ingestion.messages set state = 'stored', due_at = null, died_at = null, cause_key = null, first_seen_at = '2020-01-01'`;
  await desk.pool.query(`delete from ingestion.known_causes; delete from ingestion.letter_sends; ${forget}`);
});
afterAll(() => desk.stop());

const runAs = ({ token }: Caller, action: (terminal: Terminal) => Promise<number>) =>
  runAction(desk.url, action, false, { INGESTION_TOKEN: token });
const untilStatus = (caller: Caller, code: number, said: string, options = {}) =>
  eventually(async () => {
    const status = await runAs(caller, (terminal) => showStatus(terminal, options));
    expect(status.text).toContain(said);
    expect(status.code, status.text).toBe(code);
  });
async function listed(state: string) {
  const { json } = await desk.operator.get(`/v0/dead-letters?state=${state}&queue=${queue}`);
  return json.dead_letters as { message_id: string; known?: { note: string } }[];
}

test('present and future letters get the note, and the others do not', async () => {
  await desk.fail(queue, 2, TEST_ACCOUNT);
  await desk.fail(queue, 1, { to: 'bob@example.com' });
  await desk.fail('billing.refunds', 1, TEST_ACCOUNT);
  expect(await desk.add({ queue, where })).toMatchObject({ letters: { retrying: 2, dead: 0 }, hints: [] });
  await desk.fail(queue, 1, TEST_ACCOUNT);
  const notes = (await listed('retrying')).map(({ known }) => known?.note);
  expect(notes).toEqual(['Test accounts', undefined, 'Test accounts', 'Test accounts']);
  const metrics = (await desk.operator.get('/metrics')).text;
  expect(metrics).toMatch(/queue_known_letters\{.*billing\.invoices.*\} 3\n/);
  expect(metrics).toMatch(/queue_retrying_letters\{.*billing\.invoices.*\} 1\n/);
});

test('known letters are a note in status, and a problem again once their cause is removed', async () => {
  await desk.fail(queue, 2, TEST_ACCOUNT);
  const flags = ['--queue', queue, '--where', ...where, '--note', 'OPS-12', '--no-retry', '--unless-over', '20/h'];
  const text = await runCommand('known', { INGESTION_URL: desk.url, INGESTION_TOKEN: billing.token }, 'add', ...flags);
  expect(text).toContain('It escalates above 20/h, counted from now.');
  expect(text).toContain('It covers 2 present letters: 2 dead, 0 retrying.');
  expect(await desk.statesOf(await desk.fail(queue, 1, TEST_ACCOUNT))).toEqual({ dead: 1 });
  const note = 'Known causes cover 3 dead and 0 retrying letters';
  await untilStatus(desk.operator, 0, note);
  await untilStatus(desk.operator, 0, note, { queue: [queue] });
  await untilStatus(billing, 0, note);
  expect((await zebra.get('/v0/overview')).text).not.toContain('Known');
  const [letter] = await listed('dead');
  expect((await billing.get(`/v0/dead-letters/${letter?.message_id}`)).text).toContain('allows no retries');

  const [, id = ''] = /known cause (\w+)/.exec(text) ?? [];
  expect((await runAs(billing, (terminal) => listKnown(terminal, { limit: 20 }))).text).toMatch(
    /body\.to~@test\..*OPS-12/,
  );
  await runAs(billing, (terminal) => removeKnown(terminal, id));
  await untilStatus(billing, 1, '3 dead letters need a decision');
  await untilStatus(desk.operator, 1, '3 dead letters need a decision');
});

test('a cause discards its letters in the name of its author, and spares one that was restored', async () => {
  await desk.fail(queue, 1, TEST_ACCOUNT);
  const { actor, letters } = await desk.add({ queue, where, effect: 'discard' }, billing);
  expect(letters.discarded).toBe(1);
  const mark = await desk.fail(queue, 1, TEST_ACCOUNT);
  expect(await desk.statesOf(mark)).toEqual({ discarded: 1 });
  const [{ message_id: id } = expect.unreachable()] = await listed('discarded');
  const details = (await billing.get(`/v0/dead-letters/${id}`)).text;
  expect(details).toContain(actor);
  expect(details).toContain('Test accounts (known cause');
  expect((await billing.get('/v0/operations')).json).toMatchObject({
    operations: [{ actor, kind: 'discard', state: 'done' }],
  });

  await billing.post('/v0/dead-letters/restore', { selection: { message_ids: [id] } });
  await eventually(async () => expect(await desk.statesOf(mark)).toEqual({ dead: 1 }));
  await billing.post('/v0/dead-letters/redrive', { selection: { message_ids: [id] } });
  await eventually(async () => expect(await listed('dead')).toMatchObject([{ times_sent: 1, known: {} }]));
});

test('a flood makes a cause escalate, notify and stop discarding, until it is added again', async () => {
  await desk.fail(queue, 5, TEST_ACCOUNT);
  const { id, unless_over: limits } = await desk.add({ queue, where, effect: 'discard' });
  expect(limits).toEqual(['20/m', '50/h']);
  const { discarded = 0, waiting = 0 } = await desk.statesOf(await desk.fail(queue, 500, TEST_ACCOUNT));
  expect(discarded).toBeLessThanOrEqual(20);
  expect(discarded + waiting).toBe(500);
  expect(await desk.list()).toMatchObject([
    { state: 'escalated', escalation: { over: '20/m' }, letters: { new: 500 } },
  ]);
  await untilStatus(billing, 1, 'has escalated above 20/m');
  const alerts = () => desk.heard.filter(({ type }) => type === 'known_escalated.open');
  const trouble = { known_cause: id, detail: 'Test accounts', limit: '20/m', usual_per_hour: 5 };
  await eventually(() => expect(alerts()).toMatchObject([{ team: 'billing', data: { troubles: [trouble] } }]));

  expect(await desk.add({ queue, where, effect: 'discard' })).toMatchObject({
    id,
    renewed: true,
    letters: { discarded: 505 },
  });
  await untilStatus(billing, 0, 'Nothing is wrong');
});

test('the same flood escalates again, however often its cause is added again', async () => {
  await desk.fail(queue, 5, TEST_ACCOUNT);
  const { unless_over, usual_per_hour } = await desk.add({ queue, where });
  await desk.fail(queue, 60, TEST_ACCOUNT);
  const hints = [expect.stringContaining('escalates again if the flood goes on')];
  expect(await desk.add({ queue, where })).toMatchObject({ state: 'active', unless_over, usual_per_hour, hints });
  expect(await desk.list()).toMatchObject([{ letters: { new: 0, last_hour: 60 } }]);
  expect(await desk.add({ queue, where, unless_over: '1000/h' })).toMatchObject({ unless_over: ['1000/h'] });
  await desk.pool.query('update ingestion.known_causes set ends_at = now()');
  expect(await desk.add({ queue, where })).toMatchObject({ unless_over, usual_per_hour, hints: [] });
  await desk.fail(queue, 60, TEST_ACCOUNT);
  expect(await desk.list()).toMatchObject([{ state: 'escalated' }]);
});

test('a cause escalates above its own limit, and only its new letters count', async () => {
  await desk.fail(queue, 30, TEST_ACCOUNT);
  await desk.add({ queue, where, unless_over: '2/d' });
  await desk.fail(queue, 2, TEST_ACCOUNT);
  expect(await desk.list()).toMatchObject([{ state: 'active' }]);
  await desk.fail(queue, 1, TEST_ACCOUNT);
  expect(await desk.list()).toMatchObject([{ state: 'escalated' }]);
});

test('an ended cause has no effect, and is deleted a week later', async () => {
  await desk.add({ queue, where, effect: 'discard' });
  const endDaysAgo = async (days: number) => {
    await desk.pool.query(`update ingestion.known_causes set ends_at = now() - $1 * interval '1 day'`, [days]);
    await endedCausesTask({ pool: desk.pool, isConsuming: () => true }).runOnce(new AbortController().signal);
  };
  await endDaysAgo(6);
  expect(await desk.statesOf(await desk.fail(queue, 1, TEST_ACCOUNT))).toEqual({ waiting: 1 });
  expect(await desk.list()).toMatchObject([{ state: 'ended' }]);
  await endDaysAgo(8);
  expect(await desk.list()).toEqual([]);
});

test('a cause can select by the error, and a body that we cannot read matches no condition', async () => {
  await desk.park(queue, 1);
  const { groups } = (await billing.get('/v0/dead-letters/groups')).json as { groups: { cause_key: string }[] };
  await desk.add({ queue, cause_key: groups[0]?.cause_key });
  await desk.add({ queue, where: ['body.to!=ada'], note: 'Not Ada', cause_key: randomUUID() });
  await desk.fail(queue, 1);
  expect(await listed('retrying')).toMatchObject([
    expect.not.objectContaining({ known: expect.anything() as unknown }),
  ]);
  await desk.park(queue, 1);
  expect(await listed('dead')).toMatchObject([{ known: {} }, { known: {} }]);

  const { id } = await desk.add({ queue, where: ['body.to!=ada'] });
  const headers = { 'x-error': 'another error', 'x-original-queue': queue };
  desk.channel.sendToQueue('billing.invoices.dlq', Buffer.from([0xff, 0xfe]), { headers });
  await eventually(async () => expect(await listed('dead')).toHaveLength(3));
  expect((await desk.list()).find((one) => one.id === id)?.letters).toMatchObject({ dead: 2, retrying: 1 });
});

test('adding a cause waits for a reader that has not seen it', async () => {
  let adding: Promise<unknown> | undefined;
  await inTransaction(desk.pool, async (client) => {
    await holdKnownCauses(client);
    adding = desk.add({ queue });
    const waits = `select from pg_locks where relation = 'ingestion.known_causes'::regclass and not granted`;
    await eventually(async () => expect((await desk.pool.query(waits)).rows).not.toEqual([]));
  });
  expect(await adding).toMatchObject({ state: 'active' });
});

test("a member's pattern never covers another team's queue, and that team learns nothing of the cause", async () => {
  const { id } = await desk.add({ queue_patterns: ['*'], where, effect: 'discard' }, billing);
  expect(await desk.statesOf(await desk.fail('zebra.mail', 1, TEST_ACCOUNT))).toEqual({ waiting: 1 });
  expect(await desk.statesOf(await desk.fail('billing.refunds', 1, TEST_ACCOUNT))).toEqual({ discarded: 1 });
  await desk.add({ queue_patterns: ['*'], note: 'Global' });
  expect(await desk.list(billing)).toMatchObject([{ id }]);
  expect(await desk.list(zebra)).toEqual([]);

  const other = randomUUID();
  const [ofBilling, ofNone] = await Promise.all(
    [id, other].map((one) => zebra.post(`/v0/known-causes/${one}/remove`, {})),
  );
  expect([ofBilling?.status, ofBilling?.text.replace(id, other)]).toEqual([404, ofNone?.text]);
  expect((await zebra.post('/v0/known-causes', { queue, note: 'Mine' })).status).toBe(404);
  expect((await zebra.get('/v0/audit')).text).not.toContain(id);
  const audit = (await billing.get('/v0/audit')).text;
  expect(audit).toContain(id);
  expect(audit).not.toContain('@test.');
  const viewer = await desk.callerWith('viewer', ['billing']);
  expect((await viewer.post(`/v0/known-causes/${id}/remove`, {})).status).toBe(403);
});

test('a field that no letter has yet gets a hint', async () => {
  await desk.fail(queue, 1, TEST_ACCOUNT);
  const { hints } = await desk.add({ queue, where: ['body.too=ada'] });
  expect(hints).toEqual([expect.stringContaining('The nearest one is "body.to"')]);
});

test.each([
  [{ queue, where: ['header.authorization=x'] }, 'is hidden'],
  [{ queue, where: ['body.to'] }, 'is incomplete'],
  [{ queue, for: '91d' }, 'from 1s to 90d'],
  [{ queue, unless_over: '20' }, 'is not a rate'],
  [{ queue, note: 'a\0' }, 'contains a NUL'],
  [{ queue_patterns: ['biling.*'] }, 'No queue that you can change matches'],
  [{}, 'Name a queue'],
])('%j is refused', async (command, reason) => {
  expect((await desk.operator.post('/v0/known-causes', { note: 'Tests', ...command })).text).toContain(reason);
  expect(await desk.list()).toEqual([]);
});
