import { randomUUID } from 'node:crypto';
import Type, { type Static } from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { registerLanes as declareLanes } from '../../../db/destination/lanes.ts';
import { registerRules } from '../../../db/destination/scheduler/rules.ts';
import { pollLane } from '../../../db/destination/scheduler/poll.ts';
import { insertAllWaiting } from '../../../db/destination/messages/accept.ts';
import { readTotals } from '../../../db/destination/totals.ts';
import { countWaiting } from '../../../tables/verify/verifications.ts';
import { defineKind } from '../../../messages/define-kind.ts';
import type { GroupHold } from '../../../messages/group-hold.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import { createMetricsRegistry } from '../../../runtime/meters.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { balanceTable, verdictOf } from '../../../cli/api-client/balance.ts';
import { balanceOf } from '../balance/balance.ts';
import { registerCommands } from '../dead-letters/commands.ts';
import { registerDeadLetters } from '../dead-letters/dead-letters.ts';
import { silent } from '../dead-letters/letters.fixture.ts';
import type { Operation } from '../dead-letters/operation-view.ts';
import { registerOperations } from '../dead-letters/operations.ts';
import { startWorker } from '../dead-letters/worker.ts';
import { type LaneList, registerLanes } from '../lanes/lanes.ts';
import { createDesk } from '../access/desk.fixture.ts';
import { type MessageDetails, registerMessageDetails } from '../messages/details.ts';
import { createWebMetrics } from '../metrics.ts';
import { createSchedulerCounter, exportSchedulerMetrics } from './counts.ts';
import { type BlockedGroupPage, type BlockedMessagePage, type HeldGroupPage, registerGroups } from './groups.ts';
import { registerScheduled, type ScheduledPage } from './scheduled.ts';

const handle = () => undefined;
const kinds = kindsOf(
  defineKind({
    name: 'account',
    data: Type.Object({ account: Type.String() }),
    group: (event) => event.account,
    ordered: true,
    lane: { name: 'accounts', total: { concurrency: 50 } },
    handle,
  }),
  defineKind({ name: 'reminder', data: Type.Object({}), handle }),
);
const lanes = lanesOf(kinds);
const DAY = 24 * 3_600_000;

const envelopeOf = (id: string, data: object) => ({
  schema_version: 1,
  message_id: id,
  origin: { system: 'app' },
  data,
});

/** A desk with its worker. The test takes the part of the consumer. */
async function setUp() {
  const registry = createMetricsRegistry({}, { isEmbedded: true });
  const done = () => Promise.resolve();
  const shared = {
    ...{ kinds, lanes, logger: silent, maxAttempts: 5, attemptLogTtl: 600_000, record: done },
    metrics: createWebMetrics(registry, kinds),
    attemptLog: { attemptsOf: () => Promise.resolve([]) },
    queues: { readyIn: () => Promise.resolve(0), inFlightOf: () => Promise.resolve(0) },
  };
  const desk = await createDesk({}, (app, given) => {
    const services = { ...given, ...shared, readSchedulerCounts: createSchedulerCounter(given.pool) };
    for (const register of [registerCommands, registerOperations, registerDeadLetters, registerLanes])
      register(app, services);
    registerGroups(app, services);
    registerScheduled(app, services);
    registerMessageDetails(app, services, []);
    exportSchedulerMetrics(services);
  });
  const { app, pool, endput: sql } = desk;
  await declareLanes(
    pool,
    [...lanes.all.keys()].map((name) => ({ name, kinds: lanes.kindsIn(name) })),
  );
  await registerRules(pool, lanes.all.values());
  const worker = startWorker({
    ...shared,
    pool,
    transport: { announce: done, record: done, copyLetters: done, purgeLetters: done },
  });
  onTestFinished(() => worker.stop(5_000));
  const { token } = await desk.logIn('operator');
  const get = async <Answer>(url: string) => (await desk.get(url, token)).json<Answer>();
  const post = (url: string, payload: object) =>
    app.inject({ method: 'POST', url, payload, headers: { authorization: `Bearer ${token}` } });
  const poll = (more = {}) => pollLane(pool, { lane: 'accounts', room: 0, leaseTime: DAY, ...more });
  const operationOf = (id: string) => get<Static<typeof Operation>>(`/v0/operations/${id}`);

  async function finish(started: Awaited<ReturnType<typeof post>>) {
    expect(started.statusCode, started.body).toBe(202);
    const { id } = started.json<{ id: string }>();
    await eventually(async () => expect((await operationOf(id)).state).toBe('done'));
  }

  return {
    ...{ ...desk, sql, registry, token, get, post, finish, operationOf },
    /** Accepts a message for each key, and resolves with their IDs. */
    accept: async (keys: readonly string[], { kind = 'account', at }: { kind?: string; at?: Date } = {}) => {
      const messages = keys.map((group) => {
        const messageId = randomUUID();
        const body = () => Buffer.from(JSON.stringify(envelopeOf(messageId, { account: group })));
        const placement = { lane: lanes.of(kind), group, at };
        return { messageId, kind, source: 'app', traceparent: undefined, body, placement };
      });
      return insertAllWaiting(pool, messages);
    },
    /** Gives the first message of each ready group an outcome, and resolves with their IDs. */
    run: async (outcome: 'stored' | 'dead' | GroupHold) => {
      const { granted } = await poll({ room: 50 });
      const ids = granted.map(({ messageId }) => messageId);
      const death = `died_at = clock_timestamp(), reason = 'attempts_exhausted', error_kind = 'transient', error_message = 'closed'`;
      if (typeof outcome === 'string')
        for (const id of ids)
          await sql(
            `update messages set state = $2, attempt = 1, due_at = null ${outcome === 'dead' ? `, ${death}, cause_key = $1` : ''}
              where message_id = $1`,
            [id, outcome],
          );
      await poll({
        release: granted.map((lease) => ({ ...lease, ...(typeof outcome === 'object' && { hold: outcome }) })),
      });
      return ids;
    },
    act: async (act: 'redrive' | 'discard' | 'restore', ...ids: (string | undefined)[]) =>
      finish(
        await post(`/v0/dead-letters/${act}`, {
          selection: { message_ids: ids },
          ...(act === 'discard' && { reason: 'wrong' }),
        }),
      ),
    edit: (id = '', account: string) =>
      post(`/v0/dead-letters/${id}/edit`, { cycle: 0, body: envelopeOf(id, { account }) }),
    positionOf: async (id = '') => (await get<MessageDetails>(`/v0/messages/${id}`)).line,
    balance: async (rows: number) => {
      const reads = {
        totals: await readTotals(pool),
        lines: await createSchedulerCounter(pool)(),
        queues: { ready: 0, inHand: 0, deadLetters: 0 },
        sources: new Map([['app', { rows, unpublished: 0, running: false }]]),
      };
      return balanceOf(reads, () => true, new Date());
    },
  };
}

test('shows what waits behind a dead letter, runs the letter first after a redrive, and releases its group after a discard', async () => {
  const { app, accept, run, act, get, logIn, positionOf, balance, registry } = await setUp();
  const [a1, b1, a2, a3, b2] = await accept(['<a>', 'b', '<a>', '<a>', 'b']);
  expect(await balance(5)).toMatchObject({ quiet: false, balanced: null, sources: [{ in_flight: 5 }] });
  await run('dead');

  const first = await get<Static<typeof BlockedGroupPage>>('/v0/blocked-groups?limit=1');
  expect(first.groups).toMatchObject([{ lane: 'accounts', group: '<a>', waiting: 2, dead_letter: { message_id: a1 } }]);
  expect(await get(`/v0/blocked-groups?after=${first.next}`)).toMatchObject({ groups: [{ group: 'b' }], next: null });
  const behind = await get<Static<typeof BlockedMessagePage>>(`/v0/blocked-groups/${a1}/messages?limit=1`);
  expect(behind.messages).toMatchObject([{ message_id: a2 }]);
  expect(await get(`/v0/blocked-groups/${a1}/messages?after=${behind.next}`)).toMatchObject({
    messages: [{ message_id: a3 }],
  });
  expect(await get(`/v0/dead-letters/${a1}`)).toMatchObject({ line: { status: 'blocking', waiting: 2 } });
  expect(await positionOf(a3)).toMatchObject({ status: 'blocked', behind: a1, group: '<a>' });
  expect((await get<Static<typeof LaneList>>('/v0/lanes')).lanes[0]?.line).toMatchObject({
    ...{ ordered: true, total: { concurrency: 50, rate: null }, ready_since: null },
    ...{ backlog: 0, blocked: 3, blocked_groups: 2, blocked_since: first.groups[0]?.since },
  });
  await eventually(async () =>
    expect(await registry.metrics()).toContain('storefront_line_blocked_groups{lane="accounts"} 2'),
  );
  const report = await balance(5);
  expect(report).toMatchObject({ balanced: true, sources: [{ in_flight: 0, blocked: 3, dead: 2 }] });
  expect(verdictOf(report).text).toContain('3 messages wait behind dead letters');
  expect(await balance(6)).toMatchObject({ balanced: false, sources: [{ difference: 1 }] });

  for (const token of [undefined, 'a.b.c', (await logIn('customer')).token])
    for (const url of ['/v0/blocked-groups', `/v0/dead-letters/${a1}`, `/v0/messages/${a2}`]) {
      const { body } = await app.inject({ url, headers: token ? { authorization: `Bearer ${token}` } : {} });
      expect(body, url).toContain('"group":null');
    }

  await act('redrive', a1);
  await act('discard', b1);
  expect(await get('/v0/blocked-groups')).toEqual({ groups: [], next: null });
  expect(await balance(5)).toMatchObject({ quiet: false, sources: [{ in_flight: 4 }] });
  expect(await positionOf(a3)).toMatchObject({ status: 'behind', behind: a1 });
  expect((await run('stored')).sort()).toEqual([a1, b2].sort());
  expect([await run('stored'), await run('stored')]).toEqual([[a2], [a3]]);
});

test('a letter of an unordered lane can change its group before the scheduler has noticed its death', async () => {
  const { accept, run, edit, sql } = await setUp();
  const [letter] = await accept(['a']);
  await run('dead');
  await sql('update ingestion.lanes set ordered = false');
  expect((await edit(letter, 'b')).statusCode).toBe(202);
});

test('a letter without a place joins the end of the group that its body names, and one that blocks cannot change its group', async () => {
  const { accept, run, act, edit, finish, sql, positionOf } = await setUp();
  const [blocking, next] = await accept(['a', 'a']);
  await run('dead');
  expect((await edit(blocking, 'b')).json()).toMatchObject({ statusCode: 409, code: 'LETTER_BLOCKS_GROUP' });
  await act('discard', blocking);
  expect(await run('stored')).toEqual([next]);
  await act('restore', blocking);
  await finish(await edit(blocking, 'b'));
  expect(await positionOf(blocking)).toMatchObject({ group: 'b', status: 'ready' });

  // These letters died before their kind had a group, in the reverse order of their IDs.
  const old = [randomUUID(), randomUUID()].sort().reverse();
  for (const id of old)
    await sql(
      `with body as (insert into message_bodies (message_id, body) values ($1, $2))
       insert into messages (message_id, kind, source, state, attempt, died_at, reason, error_kind, error_message, cause_key)
       values ($1, 'account', 'app', 'dead', 1, now(), 'attempts_exhausted', 'transient', 'closed', $1)`,
      [id, Buffer.from(JSON.stringify(envelopeOf(id, { account: 'b' })))],
    );
  await act('redrive', ...old);
  expect([...(await run('stored')), ...(await run('stored')), ...(await run('stored'))]).toEqual([blocking, ...old]);
});

test('a canary does not wait for a message that is blocked, and does not take it for a success', async () => {
  const { accept, run, act, post, operationOf } = await setUp();
  const [restored] = await accept(['a', 'a']);
  await run('dead');
  await act('discard', restored);
  await run('dead');
  await act('restore', restored);
  const { id } = (await post('/v0/dead-letters/redrive', { selection: { filter: {} }, canary: {} })).json<{
    id: string;
  }>();
  // The restored letter is sent first, and lands behind the other one, which then dies again.
  await eventually(async () => expect(await operationOf(id)).toMatchObject({ messages: { sent: 1 } }));
  expect(await run('dead')).toEqual([]);
  await eventually(async () => expect(await operationOf(id)).toMatchObject({ messages: { sent: 2 } }));
  expect(await run('dead')).toHaveLength(1);
  await eventually(async () => {
    expect(await operationOf(id)).toMatchObject({ state: 'stopped', canary: { step: 1 }, messages: { sent: 2 } });
  });
});

test('lists held groups, and says that their messages wait for the service', async () => {
  const { accept, run, get, positionOf } = await setUp();
  const [, , waiting] = await accept(['a', 'b', 'a']);
  await run({ service: 'the bank' });
  const { groups, next } = await get<Static<typeof HeldGroupPage>>('/v0/held-groups?limit=1');
  expect(groups).toMatchObject([{ lane: 'accounts', group: 'a', service: 'the bank', waiting: 2 }]);
  expect(await get(`/v0/held-groups?after=${next}`)).toMatchObject({ groups: [{ group: 'b' }], next: null });
  expect(await positionOf(waiting)).toMatchObject({ status: 'held', service: 'the bank' });
});

test('pages through held groups whose messages have the highest priority', async () => {
  const { accept, run, get, sql } = await setUp();
  await sql('update ingestion.lanes set ordered = false, group_concurrency = 1');
  await accept(['a', 'b', 'a', 'b']);
  await sql('update messages set priority = 10000');
  await run({ service: 'the bank' });
  const { next } = await get<Static<typeof HeldGroupPage>>('/v0/held-groups?limit=1');
  expect(await get(`/v0/held-groups?after=${next}`)).toMatchObject({ groups: [{ group: 'b' }], next: null });
});

test('an operator releases one held group, and the audit log shows it', async () => {
  const { accept, run, get, post, sql } = await setUp();
  const [first] = await accept(['a', 'b', 'a']);
  await run({ delay: DAY });
  const { groups } = await get<Static<typeof HeldGroupPage>>('/v0/held-groups');
  const release = () => post(`/v0/held-groups/${groups[0]?.message_id}/release`, {});
  expect((await release()).json()).toEqual({ message_id: first, result: 'released' });
  expect((await release()).json()).toMatchObject({ code: 'GROUP_NOT_HELD' });
  expect(await run('stored')).toEqual([first]);
  expect(await sql(`select actor, detail from audit where action = 'release_group'`)).toEqual([
    { actor: 'olga', detail: { lane: 'accounts', message_id: first } },
  ]);
});

test('lists scheduled messages, keeps the balance, and lets only operators cancel or run them', async () => {
  const { accept, get, token, logIn, positionOf, balance, sql, pool, app } = await setUp();
  const change = (id = '', what: string, as = token) =>
    app.inject({ method: 'POST', url: `/v0/messages/${id}/${what}`, headers: { authorization: `Bearer ${as}` } });
  const inDays = (days: number) => new Date(Date.now() + days * DAY);
  const [third] = await accept([''], { kind: 'reminder', at: inDays(3) });
  const [second] = await accept(['a'], { at: inDays(2) });
  const [first] = await accept([''], { kind: 'reminder', at: inDays(1) });
  const list = async (query: string) => {
    const page = await get<Static<typeof ScheduledPage>>(`/v0/scheduled-messages?${query}`);
    return { ...page, ids: page.messages.map(({ message_id: id }) => id) };
  };
  const page = await list('limit=2');
  expect(page.ids).toEqual([first, second]);
  expect(page.kinds).toEqual([
    { kind: 'account', count: 1 },
    { kind: 'reminder', count: 2 },
  ]);
  expect((await list(`after=${page.next}`)).ids).toEqual([third]);
  expect((await list('kind=reminder')).ids).toEqual([first, third]);
  expect(await positionOf(first)).toMatchObject({ status: 'scheduled' });
  expect(await countWaiting(pool, 'app', ['reminder'])).toBe(0);
  const report = await balance(3);
  expect(report).toMatchObject({ balanced: true, sources: [{ scheduled: 3, in_flight: 0 }], queues: { retries: 0 } });
  expect(balanceTable(report)).toMatch(/in flight +scheduled +stored/);

  expect((await change(first, 'cancel', (await logIn('viewer')).token)).statusCode).toBe(403);
  expect((await change(randomUUID(), 'run')).statusCode).toBe(404);
  expect((await change(first, 'cancel')).json()).toEqual({ message_id: first, result: 'canceled' });
  expect((await change(first, 'run')).json()).toMatchObject({ code: 'MESSAGE_NOT_WAITING' });
  expect((await change(second, 'run')).json()).toMatchObject({ result: 'due' });
  expect(
    await sql(`select actor, action from audit where action in ('cancel_message', 'run_now') order by id`),
  ).toEqual([
    { actor: 'olga', action: 'cancel_message' },
    { actor: 'olga', action: 'run_now' },
  ]);
  expect(await balance(3)).toMatchObject({ quiet: false, sources: [{ scheduled: 1, in_flight: 1, discarded: 1 }] });

  // The time of the last one comes.
  await sql(`update messages set due_at = now(), changed_at = now() - interval '3 days' where message_id = $1`, [
    third,
  ]);
  expect((await list('')).ids).toEqual([]);
  expect(await balance(3)).toMatchObject({ sources: [{ in_flight: 2 }] });
});
