// What the members of a team can do with their own queues. Deliveries are counted at the services.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { type Caller, startTeams, type TeamDesk } from './teams.fixture.ts';

let desk: TeamDesk;
let operator: Caller;
let viewer: Caller;
let admin: Caller;

beforeAll(async () => {
  desk = await startTeams({ delay: '100ms' });
  operator = await desk.callerWith('operator', ['billing']);
  viewer = await desk.callerWith('viewer', ['billing']);
  admin = await desk.callerWith('operator', null);
});
afterAll(() => desk.stop());

const byIds = (ids: readonly string[]) => ({ selection: { message_ids: ids } });
const untilStates = (ids: readonly string[], state: string) =>
  eventually(async () => expect(await desk.statesOf(ids)).toEqual(ids.map(() => state)));
/** A member sees the first letter of a queue a moment later than we store it. */
async function parkVisibly(...args: Parameters<TeamDesk['park']>): Promise<string[]> {
  const ids = await desk.park(...args);
  await eventually(async () => expect((await viewer.get(`/v0/messages/${ids[0]}`)).status).toBe(200));
  return ids;
}

/** Resolves once the sender has retried a letter that came after all earlier ones. */
const untilSenderHasPassed = async () => untilStates(await desk.park('zebras', 1, { isRetried: true }), 'stored');

test('"all letters" are those of the team, also behind a shared dead-letter queue', async () => {
  const own = [...(await parkVisibly('billing.invoices', 2)), ...(await parkVisibly('billing.refunds', 3))];
  const others = await desk.park('zebra.sms', 4);
  const all = { selection: { filter: {} } };
  expect((await viewer.post('/v0/dead-letters/redrive', all)).status).toBe(403);

  const { json: started } = await operator.post('/v0/dead-letters/redrive', all);
  await untilStates(own, 'stored');
  expect([desk.delivered('billing.invoices'), desk.delivered('billing.refunds')]).toEqual([2, 3]);
  expect(desk.delivered('zebra.sms')).toBe(0);
  await untilStates(others, 'dead');

  const queues = ['billing.invoices', 'billing.refunds'];
  expect((await viewer.get('/v0/operations')).json).toMatchObject({ operations: [{ id: started.id, queues }] });
  expect((await viewer.get('/v0/audit')).json).toMatchObject({ entries: [{ action: 'redrive', queues }] });
});

test('sending to another queue needs rights on both', async () => {
  const ids = await parkVisibly('billing.invoices', 1);
  const sendTo = (caller: Caller, to: string) => caller.post('/v0/dead-letters/redrive', { ...byIds(ids), to });
  expect((await sendTo(operator, 'zebra.mail')).status).toBe(403);
  await untilStates(ids, 'dead');
  await eventually(async () =>
    expect((await admin.get('/v0/audit?limit=1')).json).toMatchObject({ entries: [{ action: 'refused' }] }),
  );

  expect((await sendTo(await desk.callerWith('operator', ['billing', 'zebra']), 'zebra.mail')).status).toBe(202);
  await eventually(() => expect(desk.delivered('zebra.mail')).toBe(1));
});

test('a member edits, discards and restores their letters', async () => {
  const [edited = '', discarded = ''] = await parkVisibly('billing.refunds', 2);
  const before = desk.delivered('billing.refunds');
  const edit = await operator.post(`/v0/dead-letters/${edited}/edit`, {
    cycle: 0,
    changes: { text: '{"name":"new"}' },
  });
  expect(edit.status).toBe(202);
  await eventually(() => expect(desk.delivered('billing.refunds')).toBe(before + 1));

  await operator.post('/v0/dead-letters/discard', { ...byIds([discarded]), reason: 'a test' });
  await untilStates([discarded], 'discarded');
  await operator.post('/v0/dead-letters/restore', byIds([discarded]));
  await untilStates([discarded], 'dead');
});

test('a team that the config lacks gives no rights', async () => {
  const [id] = await parkVisibly('billing.invoices', 1);
  const orphan = await desk.callerWith('operator', ['gone']);
  for (const path of ['/v0/queues', '/v0/dead-letters', `/v0/dead-letters/${id}`, '/v0/audit', '/v0/lanes'])
    expect([path, (await orphan.get(path)).status]).toEqual([path, 403]);
});

test('a global user sees who owns each queue', async () => {
  const { queues } = (await admin.get('/v0/queues')).json as { queues: { queue: string; teams: string[] }[] };
  expect(Object.fromEntries(queues.map(({ queue, teams }) => [queue, teams]))).toMatchObject({
    'billing.invoices': ['billing'],
    'zebra.sms': ['zebra'],
    zebras: [],
  });
});

test('a pause holds the retries of one queue, but not its redrives, until they are resumed', async () => {
  const queue = 'billing.refunds';
  const dead = await parkVisibly(queue, 1);
  const before = desk.delivered(queue);
  expect((await viewer.post('/v0/retries/pause', { queue })).status).toBe(403);
  expect((await operator.post('/v0/retries/pause', { queue, comment: 'A deploy' })).json).toMatchObject({
    changed: [queue],
  });
  expect((await operator.post('/v0/retries/pause', { queue })).json).toMatchObject({ changed: [], unchanged: [queue] });

  const held = await desk.park(queue, 3, { isRetried: true });
  // This queue has the same dead-letter queue.
  await untilStates(await desk.park('zebra.sms', 1, { isRetried: true }), 'stored');
  await operator.post('/v0/dead-letters/redrive', byIds(dead));
  await untilStates(dead, 'stored');
  expect(desk.delivered(queue)).toBe(before + 1);
  await eventually(async () => expect((await viewer.get('/v0/overview')).text).toMatch(/retries_paused.*A deploy/));

  await operator.post('/v0/retries/resume', { queue });
  await untilStates(held, 'stored');
  expect(desk.delivered(queue)).toBe(before + 4);
  await eventually(async () => expect((await viewer.get('/v0/overview')).text).not.toContain('retries_paused'));
  expect((await viewer.get('/v0/audit?limit=3')).json.entries).toMatchObject([
    { action: 'resume_retries', queues: [queue] },
    { action: 'redrive' },
    { action: 'pause_retries', queues: [queue], detail: { comment: 'A deploy' } },
  ]);
});

test('a stop makes waiting and new retries dead letters, which stay dead after a resume', async () => {
  const queue = 'billing.invoices';
  const before = desk.delivered(queue);
  await operator.post('/v0/retries/pause', { queue });
  const waiting = await desk.park(queue, 3, { isRetried: true });
  const { json: stopped } = await operator.post('/v0/retries/stop', { queue_patterns: ['*'] });
  expect(stopped).toMatchObject({ changed: ['billing.invoices', 'billing.refunds'] });
  expect(await desk.statesOf(waiting)).toEqual(['dead', 'dead', 'dead']);
  const later = await desk.park(queue, 2, { isRetried: true });
  await untilStates(later, 'dead');
  expect((await viewer.get(`/v0/dead-letters/${later[0]}`)).text).toContain('has stopped the retries of its queue');

  await operator.post('/v0/retries/resume', { queue_patterns: ['*'] });
  await untilSenderHasPassed();
  expect(desk.delivered(queue)).toBe(before);
  await untilStates(await desk.park(queue, 1, { isRetried: true }), 'stored');
  await operator.post('/v0/dead-letters/redrive', byIds([...waiting, ...later]));
  await untilStates([...waiting, ...later], 'stored');
  expect(desk.delivered(queue)).toBe(before + 6);
  await eventually(async () => expect((await admin.get('/v0/balance')).json).toMatchObject({ balanced: true }));
});
