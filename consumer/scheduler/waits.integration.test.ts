import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  cancelIn,
  defineKind,
  InvalidMessageError,
  type JobContext,
  outcome,
  sendIn,
  sleepFor,
  Type,
  waitFor,
  type WaitResult,
} from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { eraseMessages } from '../../db/destination/erasure/erase.ts';
import { change } from '../../db/destination/messages/change.ts';
import { expireKept } from '../../db/destination/messages/kept.ts';
import { beginCycle } from '../../db/destination/messages/transitions.ts';
import { forgetPages } from '../../db/destination/retention/parts.ts';
import { inTransaction } from '../../db/pool.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { createApplicationPool } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { runTasks } from '../../test/harness/tasks.ts';
import { openConsumers } from '../consumers.fixture.ts';

const data = Type.Object({ name: Type.String() });
const timeout = '1d';
const approval = defineKind({ name: 'approval', data, keep: { result: '1d' }, handle: (given) => given });

/** A kind that waits as told, and notes each time that it continues. */
function parentOf(wait: (name: string, context: JobContext) => unknown, options: object = {}) {
  const seen: (WaitResult & { name: string })[] = [];
  const kind = defineKind({
    ...{ name: 'parent', data, ...options },
    steps: {
      wait: ({ name }, context) => wait(name, context),
      finish: ({ name }, { results }) => void seen.push({ name, ...(results.wait as WaitResult) }),
    },
  });
  return { kind, seen };
}

function childOf() {
  const runs: string[] = [];
  const broken = new Set(['bad']);
  const kind = defineKind({
    ...{ name: 'child', data, keep: { result: '1d' } },
    handle({ name }) {
      runs.push(name);
      if (broken.has(name)) throw new InvalidMessageError('Ada is unknown');
      return name.toUpperCase();
    },
  });
  return { kind, runs, broken };
}

async function open(...kinds: AnyKind[]) {
  const system = await openConsumers();
  const pool = createApplicationPool({ connectionString: system.urls.endput });
  onTestFinished(() => pool.end());
  await system.start([...kinds, approval]);
  const until = (id: string, expected: object) =>
    eventually(async () => expect(await outcome(pool, id)).toMatchObject(expected));
  const untilEmpty = (...tables: string[]) =>
    eventually(async () => {
      for (const table of tables) expect(await system.query(`table ingestion.${table}`), table).toEqual([]);
    });
  const redrive = (messageId: string) => change(pool, beginCycle, [{ messageId }]);
  const runNow = (id: string) =>
    pool.query(
      `select ingestion.run_message_now(message_id, cycle, attempt, 'test', null, 'primary') from ingestion.messages where message_id = $1`,
      [id],
    );
  return { ...system, pool, until, untilEmpty, redrive, runNow };
}

test('a dead child holds its parent, which writes nothing, and continues once after a redrive', async () => {
  const child = childOf();
  let ids: string[] = [];
  const parent = parentOf((_, { send }) => {
    ids = ['a', 'bad', 'c', 'a'].map((name) => send(child.kind, { name }, { key: name }));
    return waitFor(ids, { timeout });
  });
  const { publisher, query, until, untilStates, untilEmpty, redrive } = await open(parent.kind, child.kind);
  const id = await publisher.send(parent.kind, { name: 'p' });
  await untilStates({ waiting: 1, stored: 2, dead: 1 });
  await until(id, { state: 'waiting', progress: 0.75 });
  await eventually(async () => expect(await query('select message_id from arrivals')).toEqual([{ message_id: id }]));
  await untilEmpty('line', 'wait_changes');
  const version = () => query(`select xmin::text, xmax::text from messages where kind = 'parent'`);
  const before = await version();
  await redrive(ids[1] ?? '');
  await untilStates({ waiting: 1, stored: 2, dead: 1 });
  await untilEmpty('wait_changes');
  expect(await version()).toEqual(before);

  child.broken.clear();
  await redrive(ids[1] ?? '');
  await untilStates({ stored: 4 });
  const outcomes = ['A', 'BAD', 'C', 'A'].map((result, n) => ({
    ...{ id: ids[n], kind: 'child', state: 'stored', attempt: 1, result, progress: null, dueAt: null, error: null },
  }));
  expect(parent.seen).toEqual([{ name: 'p', timedOut: false, outcomes }]);
  expect(child.runs.toSorted()).toEqual(['a', 'bad', 'bad', 'bad', 'c']);
  await untilEmpty('waits', 'awaited', 'arrivals', 'wait_changes');
});

test('an event counts from any sender, before or after the wait', async () => {
  const hook = defineKind({
    name: 'hook',
    data,
    handle: (given, { send }) => send(approval, given, { key: given.name }),
  });
  const parent = parentOf((key) => waitFor([{ kind: approval, key }], { timeout }));
  const { pool, publisher, untilStates } = await open(parent.kind, hook);
  const approve = async (when: string) => {
    await sendIn(pool, approval, { name: `${when} 0` }, { key: `${when} 0` });
    await publisher.send(approval, { name: `${when} 1` }, { key: `${when} 1` });
    await publisher.send(hook, { name: `${when} 2` });
  };
  await approve('early');
  await untilStates({ stored: 4 });
  await sendIn(
    pool,
    parent.kind,
    ['early', 'late'].flatMap((when) => [0, 1, 2].map((n) => ({ name: `${when} ${n}` }))),
  );
  await untilStates({ stored: 7, waiting: 3 });
  await approve('late');
  await untilStates({ stored: 14 });
  expect(parent.seen).toHaveLength(6);
  for (const { name, ...result } of parent.seen)
    expect(result).toMatchObject({ timedOut: false, outcomes: [{ result: { name } }] });
});

test('an end counts although its transaction cannot see the wait', async () => {
  const parent = parentOf((id) => waitFor([id], { timeout }));
  const { pool, until } = await open(parent.kind);
  // The first transaction ends its message before any wait exists. The second does so later, but with an older snapshot.
  for (const isFirst of [true, false]) {
    const event = await sendIn(pool, approval, { name: 'a' }, { delay: '1h' });
    const tx = await pool.connect();
    await tx.query('begin isolation level repeatable read');
    await cancelIn(tx, event);
    if (isFirst) await tx.query('set constraints all immediate');
    const id = await sendIn(pool, parent.kind, { name: event });
    await until(id, { state: 'waiting', progress: 0 });
    await runTasks('waits');
    await tx.query('commit');
    tx.release();
    await until(id, { state: 'stored' });
    expect(parent.seen.at(-1)).toMatchObject({
      timedOut: false,
      outcomes: [{ state: 'discarded', reason: 'canceled' }],
    });
  }
});

test('a deadline, a sleep and an empty list end without a message, and the last step can wait', async () => {
  const kind = defineKind({
    ...{ name: 'patient', data, keep: { result: '1d' } },
    steps: {
      none: () => waitFor([], { timeout }),
      rest: () => sleepFor('300ms'),
      last(_, { results }) {
        expect(results).toEqual({ none: { timedOut: false, outcomes: [] }, rest: { timedOut: true, outcomes: [] } });
        return waitFor([{ kind: approval, key: 'never' }], { timeout: '300ms' });
      },
    },
  });
  const { publisher, until, query } = await open(kind);
  const id = await publisher.send(kind, { name: 'a' });
  await until(id, { state: 'stored', result: { timedOut: true, outcomes: [{ kind: 'approval', state: 'unknown' }] } });
  expect(await query(`select from messages where changed_at - first_seen_at >= '500 ms'`)).toHaveLength(1);
});

test('later steps get the outcomes of the moment when the wait ended, except for what was erased', async () => {
  const child = childOf();
  const seen: unknown[] = [];
  let ids: string[] = [];
  const kind = defineKind({
    ...{ name: 'parent', data },
    steps: {
      split: (_, { send }) =>
        waitFor((ids = ['bad', 'bad', 'ada'].map((name) => send(child.kind, { name }))), { timeout, onDead: 'pass' }),
      rest: () => sleepFor('1d'),
      finish: (_, { results }) => void seen.push(results.split),
    },
  });
  const { pool, until, redrive, runNow } = await open(kind, child.kind);
  const id = await sendIn(pool, kind, { name: 'p' });
  await until(id, { state: 'waiting', attempt: 2 });
  const [redriven = '', ...messageIds] = ids;
  child.broken.clear();
  await redrive(redriven);
  await until(redriven, { state: 'stored' });
  await eraseMessages(pool, {
    messageIds,
    orphans: [],
    backlogged: [],
    withFollowUps: false,
    by: { actor: 'test', comment: '' },
  });
  await runNow(id);
  await until(id, { state: 'stored' });
  const outcomes = [
    { state: 'dead', error: 'Ada is unknown' },
    { state: 'dead', error: 'the error message was erased' },
    { state: 'stored', result: null, resultNotKept: 'erased' },
  ];
  expect(seen).toMatchObject([{ timedOut: false, outcomes }]);
});

const debouncedChild = defineKind({
  ...{ name: 'child', data, keep: { result: '1d' }, debounce: { key: () => 'one', wait: '1h' } },
  handle: ({ name }) => name,
});

test('canceling a parent leaves its child to the other parent, which follows each replacement', async () => {
  const parent = parentOf((name, { send }) =>
    waitFor([send(debouncedChild, { name }, { key: 'shared' })], { timeout }),
  );
  const { pool, query, until, untilStates, untilEmpty, runNow } = await open(parent.kind, debouncedChild);
  const [first = '', second = ''] = await sendIn(pool, parent.kind, [{ name: 'a' }, { name: 'b' }]);
  for (const id of [first, second]) await until(id, { progress: 0 });
  await cancelIn(pool, first);
  await untilStates({ discarded: 1, waiting: 2 });
  let id = '';
  for (const name of ['newer', 'newest']) {
    id = await sendIn(pool, debouncedChild, { name });
    await eventually(async () => expect(await query('select message_id as id from awaited')).toEqual([{ id }]));
  }
  await runNow(id);
  await untilEmpty('waits');
  expect(parent.seen).toMatchObject([{ name: 'b', timedOut: false, outcomes: [{ id, result: 'newest' }] }]);
});

test('a wait follows earlier replacements, even if retention then deletes the replaced messages', async () => {
  const parent = parentOf((key) => waitFor([{ kind: debouncedChild, key }], { timeout }));
  const { pool, query, until, untilStates, runNow } = await open(parent.kind, debouncedChild);
  let last = '';
  for (const [n, key] of ['ada', 'bob', 'cy'].entries()) {
    last = await sendIn(pool, debouncedChild, { name: key }, { key });
    if (n > 0) await untilStates({ waiting: 1, deleted: n });
  }
  const [late = '', patient = ''] = await sendIn(pool, parent.kind, [{ name: 'ada' }, { name: 'ada' }]);
  for (const id of [late, patient]) await until(id, { state: 'waiting', progress: 0 });
  // No erasure of the replaced message would find its key here.
  expect(await query(`select from awaited where key = 'ada'`)).toEqual([]);
  const kinds = [{ kind: 'child', lane: 'none', stored: 0, deleted: 0, discarded: 0, dead: 0, history: 0 }];
  await inTransaction(pool, (client) =>
    forgetPages(client, 'messages', { kinds, unknown: null, audit: null }, { from: 0, to: 9 }),
  );
  await untilStates({ waiting: 3 });
  await runNow(late);
  await until(late, { state: 'stored' });
  await runNow(last);
  await until(patient, { state: 'stored' });
  expect(parent.seen).toMatchObject([
    { timedOut: true, outcomes: [{ id: last, state: 'scheduled' }] },
    { timedOut: false, outcomes: [{ id: last, state: 'stored', result: 'cy' }] },
  ]);
});

test('a parent waits for the unique job that has replaced its child, and canceling it spares that job', async () => {
  const child = defineKind({ name: 'child', data, unique: () => 'one', handle: () => 0 });
  const parent = parentOf((name, { send }) => waitFor([send(child, { name })], { timeout }));
  const { pool, until, untilStates, runNow } = await open(parent.kind, child);
  const id = await sendIn(pool, child, { name: 'first' }, { delay: '1h' });
  const [canceled = '', other = ''] = await sendIn(pool, parent.kind, [{ name: 'a' }, { name: 'b' }]);
  await untilStates({ waiting: 3, deleted: 2 });
  await cancelIn(pool, canceled);
  await runNow(id);
  await until(other, { state: 'stored' });
  expect(parent.seen).toMatchObject([{ name: 'b', timedOut: false, outcomes: [{ id, state: 'stored' }] }]);
});

test('a wait follows a replacement that its review has missed', async () => {
  const parent = parentOf((key) =>
    waitFor(
      [debouncedChild, approval].map((kind) => ({ kind, key })),
      { timeout },
    ),
  );
  const { pool, query, until, untilEmpty, runNow } = await open(parent.kind, debouncedChild);
  const replaced = await sendIn(pool, debouncedChild, { name: 'a' }, { key: 'a' });
  const id = await sendIn(pool, debouncedChild, { name: 'b' });
  await until(replaced, { state: 'replaced' });
  await until(await sendIn(pool, parent.kind, { name: 'a' }), { progress: 0 });
  await untilEmpty('wait_changes');
  await pool.query('update ingestion.awaited set message_id = $1 where message_id = $2', [replaced, id]);
  await sendIn(pool, approval, { name: 'ada' }, { key: 'a' });
  await eventually(async () => expect(await query(`select from awaited where message_id = '${id}'`)).toHaveLength(1));
  await runNow(id);
  await untilEmpty('waits');
  expect(parent.seen).toMatchObject([{ timedOut: false, outcomes: [{ id, state: 'stored' }, { state: 'stored' }] }]);
});

test('retention keeps a child and its result until the parent has finished', async () => {
  const child = childOf();
  const parent = parentOf((name, { send }) => waitFor([send(child.kind, { name }), randomUUID()], { timeout }));
  const { pool, untilStates, untilEmpty, runNow } = await open(parent.kind, child.kind);
  const kinds = [{ kind: 'child', lane: 'none', stored: 0, deleted: 0, discarded: 0, dead: 0, history: 0 }];
  const expire = async () => {
    await untilEmpty('line');
    await expireKept(pool, { kind: 'child', part: 'result', hidden: 0 }, 0);
    return inTransaction(pool, (client) =>
      forgetPages(client, 'messages', { kinds, unknown: null, audit: null }, { from: 0, to: 9 }),
    );
  };
  const id = await sendIn(pool, parent.kind, { name: 'a' });
  await untilStates({ waiting: 1, stored: 1 });
  expect(await expire()).toBe(0);
  await runNow(id);
  await untilEmpty('waits');
  expect(parent.seen).toMatchObject([{ timedOut: true, outcomes: [{ result: 'A' }, { state: 'unknown' }] }]);
  expect(await expire()).toBe(1);
});

test('a dead letter does not expire while it blocks its group or a parent, even a dead one', async () => {
  const child = childOf();
  const ordered = { ...childOf().kind, name: 'ordered', ordered: true, group: () => 'one' };
  const parent = parentOf((name, { send }) => waitFor([send(child.kind, { name })], { timeout }));
  const failing = defineKind({
    ...{ name: 'failing', data },
    steps: {
      wait: ({ name }, { send }) => waitFor([send(child.kind, { name })], { timeout, onDead: 'pass' }),
      finish: () => Promise.reject(new InvalidMessageError('the child has died')),
    },
  });
  const { pool, query, untilStates, untilEmpty } = await open(parent.kind, child.kind, ordered, failing);
  const times = { lane: 'none', stored: null, deleted: null, discarded: null, dead: 0, history: null };
  async function expire(...names: string[]) {
    const rules = { kinds: names.map((kind) => ({ kind, ...times })), unknown: null, audit: null };
    return inTransaction(pool, (client) => forgetPages(client, 'messages', rules, { from: 0, to: 9 }));
  }
  await sendIn(pool, ordered, [{ name: 'bad' }, { name: 'behind' }]);
  const id = await sendIn(pool, parent.kind, { name: 'bad' });
  await sendIn(pool, failing, { name: 'bad' });
  await untilStates({ waiting: 2, dead: 4 });
  await eventually(async () => expect(await query('select from line')).toHaveLength(2));
  expect(await expire('child', 'ordered')).toBe(0);
  expect(await expire('failing')).toBe(1);
  await cancelIn(pool, id);
  await untilEmpty('waits', 'awaited');
  expect(await expire('child', 'ordered')).toBe(2);
  await untilStates({ waiting: 1, dead: 1, discarded: 1 });
});

test('results beyond 64 MiB are marked as too large', async () => {
  const child = defineKind({ name: 'child', data, keep: { result: '1d' }, handle: () => 'x'.repeat(256 * 1024 - 2) });
  const parent = parentOf((name, { send }) => waitFor(Array<string>(257).fill(send(child, { name })), { timeout }));
  const { pool, untilStates } = await open(parent.kind, child);
  await sendIn(pool, parent.kind, { name: 'a' });
  await untilStates({ stored: 2 });
  const last = parent.seen[0]?.outcomes.slice(-2).map(({ result, resultNotKept }) => [result !== null, resultNotKept]);
  expect(last).toEqual([
    [true, undefined],
    [false, 'too_large'],
  ]);
});

test('one event continues each of many parents once, including one that was locked', async () => {
  const parent = parentOf(() => waitFor([{ kind: approval, key: 'all' }], { timeout }));
  const { pool, query, untilStates, untilEmpty } = await open(parent.kind);
  const [id] = await sendIn(
    pool,
    parent.kind,
    Array.from({ length: 500 }, (_, n) => ({ name: `${n}` })),
  );
  await eventually(async () => expect(await query('select from waits')).toHaveLength(500));
  await inTransaction(pool, async (client) => {
    await client.query('select from ingestion.messages where message_id = $1 for update', [id]);
    await sendIn(pool, approval, { name: 'ada' }, { key: 'all' });
    await untilStates({ stored: 500, waiting: 1 });
  });
  await untilEmpty('waits', 'arrivals');
  expect(parent.seen.filter(({ timedOut }) => !timedOut)).toHaveLength(500);
});

test('a lane starts no more parents while too many of their children are not committed', async () => {
  const name = 'x'.repeat(200_000);
  let started = 0;
  const parent = parentOf(
    (_, { send }) => {
      started += 1;
      return waitFor(
        Array.from({ length: 20 }, () => send(approval, { name }, { key: 'same' })),
        { timeout },
      );
    },
    { lane: { concurrency: 1 } },
  );
  const { pool, untilStates } = await open(parent.kind);
  await inTransaction(pool, async (client) => {
    await client.query('lock ingestion.follow_ups');
    await sendIn(
      pool,
      parent.kind,
      Array.from({ length: 11 }, () => ({ name: 'p' })),
    );
    await eventually(() => expect(started).toBeGreaterThanOrEqual(9));
    await sleep(300);
    expect(started).toBe(9);
  });
  await untilStates({ stored: 12 });
});

test('a parent from the broker continues although its consumer stopped right after the commit', async () => {
  const parent = parentOf((name, { send }) => waitFor([send(approval, { name })], { timeout }));
  const { start, publisher, query, untilStates } = await openConsumers();
  const first = await start([parent.kind, approval], { STOP_TIMEOUT: '3s' });
  await query(`create function refuse() returns trigger language plpgsql as 'begin raise cannot_connect_now; end'`);
  await query('create trigger refuse before update of lane on messages for each row execute function refuse()');
  await publisher.send(parent.kind, { name: 'a' });
  await eventually(async () => expect(await query('select from waits')).toHaveLength(1));
  await first.stop();
  expect(parent.seen).toEqual([]);
  await query('drop trigger refuse on messages');
  await start([parent.kind, approval], { SWEEP_INTERVAL: '1h' });
  await untilStates({ stored: 2 });
  expect(parent.seen).toMatchObject([{ timedOut: false }]);
  expect(await query(`select from messages where kind = 'parent' and lane is not null`)).toHaveLength(1);
});

const neverEnds = { state: 'dead', error: expect.stringContaining('can never end') as string };

test('an ordered parent holds its group, and fails if it waits for a message behind it', async () => {
  const ordered = { lane: 'accounts', ordered: true, group: ({ name }: { name: string }) => name } as const;
  const entry = defineKind({ name: 'entry', data, ...ordered, handle: () => 0 });
  const parent = parentOf(
    (name, { send }) =>
      waitFor([name === 'own' ? send(entry, { name }) : { kind: name === 'late' ? entry : approval, key: name }], {
        timeout,
      }),
    ordered,
  );
  const { pool, until, untilStates, untilEmpty, redrive } = await open(parent.kind, entry);
  const [own = '', late = '', fine = ''] = await sendIn(
    pool,
    parent.kind,
    ['own', 'late', 'fine'].map((name) => ({ name })),
  );
  const behind = await sendIn(pool, entry, { name: 'fine' });
  await until(own, neverEnds);
  for (const id of [late, fine]) await until(id, { progress: 0 });
  await untilEmpty('wait_changes');
  await sendIn(pool, entry, { name: 'late' }, { key: 'late' });
  await until(late, neverEnds);
  expect(await outcome(pool, behind)).toMatchObject({ state: 'waiting', attempt: 0 });

  await redrive(late);
  await untilStates({ dead: 1, waiting: 2, stored: 2 });
  await sendIn(pool, approval, { name: 'ada' }, { key: 'fine' });
  await untilStates({ dead: 1, stored: 5 });
  expect(parent.seen).toMatchObject([
    { name: 'late', timedOut: true },
    { name: 'fine', timedOut: false },
  ]);
});

test.for(['itself', 'a message that waits for it'])('a parent fails if its child is replaced by %s', async (by) => {
  const parent = parentOf((key) => waitFor([{ kind: 'parent', key }], { timeout }), {
    unique: ({ name }: { name: string }) => name.toUpperCase(),
  });
  const { pool, query, until, untilStates } = await open(parent.kind);
  await until(await sendIn(pool, parent.kind, { name: 'repeat' }, { key: 'first' }), { progress: 0 });
  if (by !== 'itself') await until(await sendIn(pool, parent.kind, { name: 'first' }), { progress: 0 });
  await sendIn(pool, parent.kind, { name: by === 'itself' ? 'repeat' : 'first' }, { key: 'repeat' });
  await untilStates({ dead: 1, deleted: 1, ...(by !== 'itself' && { waiting: 1 }) });
  expect(await query(`select state, error from jobs where state = 'dead'`)).toEqual([neverEnds]);
});

test('of messages that wait in a circle, one fails', async () => {
  const parent = parentOf((key) => waitFor([randomUUID(), { kind: 'parent', key }], { timeout }));
  const { pool, query, untilStates } = await open(parent.kind);
  for (const [key, name] of Object.entries({ a: 'b', b: 'c', c: 'a', outside: 'a' }))
    await sendIn(pool, parent.kind, { name }, { key });
  await untilStates({ dead: 1, waiting: 3 });
  expect(await query(`select state, error from jobs where state = 'dead'`)).toEqual([neverEnds]);
});
