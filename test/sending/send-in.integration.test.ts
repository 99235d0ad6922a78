import { drizzle } from 'drizzle-orm/node-postgres';
import { CamelCasePlugin, Kysely, PostgresDialect } from 'kysely';
import { cancelIn, defineKind, findMessages, outcome, sendIn, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { z } from 'zod';
import { soleShare } from '../../db/budget.ts';
import { openConsumers } from '../../consumer/consumers.fixture.ts';
import { listenTask } from '../../consumer/scheduler/listen.ts';
import { createWakeUps } from '../../consumer/scheduler/wake-ups.ts';
import { registerKinds } from '../../db/destination/kinds.ts';
import { findByKey } from '../../db/destination/messages/keys.ts';
import { forgetPages } from '../../db/destination/retention/parts.ts';
import { foldTotals, readReceivedBalance } from '../../db/destination/totals.ts';
import { createPool, inTransaction, rowsOf } from '../../db/pool.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createDatabase, createEndput } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';

const logger = pino({ level: 'silent' });
const data = Type.Object({ text: Type.String() });
const textOf = ({ text }: { text: string }) => text;
const note = defineKind({ name: 'note', data, handle: () => undefined, title: textOf });

function connect(url: string) {
  const pool = createPool(url, { name: 'application', logger });
  onTestFinished(() => pool.end());
  const begin = async (level = 'read committed') => {
    const client = await pool.connect();
    onTestFinished(() => client.release(true));
    await client.query(`begin isolation level ${level}; select 1`);
    return client;
  };
  const titles = async () =>
    (await rowsOf<{ text: string }>(pool, 'select title as text from ingestion.messages order by 1')).map(textOf);
  return { url, pool, begin, titles };
}

async function open(create = createEndput) {
  const { url, drop } = await create();
  onTestFinished(drop);
  return connect(url);
}

test('a message exists if and only if the transaction of pg, Drizzle or Kysely commits', async () => {
  const { pool, begin, titles } = await open();
  const kysely = new Kysely({ dialect: new PostgresDialect({ pool }), plugins: [new CamelCasePlugin()] });
  for (const fate of ['commits', 'fails']) {
    const end = () => expect(fate).toBe('commits');
    await Promise.allSettled([
      inTransaction(pool, (tx) => sendIn(tx, note, { text: `pg ${fate}` }).then(end)),
      drizzle(pool).transaction((tx) => sendIn(tx, note, { text: `drizzle ${fate}` }).then(end)),
      kysely.transaction().execute((tx) => sendIn(tx, note, { text: `kysely ${fate}` }).then(end)),
    ]);
  }
  const client = await begin();
  await client.query('savepoint one');
  await sendIn(client, note, { text: 'undone' }, { key: 'k' });
  await client.query('rollback to one');
  await sendIn(client, note, { text: 'redone "é😀\\' }, { key: 'k' });
  await client.query('commit');
  expect(await titles()).toEqual(['drizzle commits', 'kysely commits', 'pg commits', 'redone "é😀\\']);
  expect(await rowsOf(pool, 'table ingestion.sends')).toEqual([]);

  for (const db of [drizzle(pool), kysely]) {
    const id = await sendIn(db, note, { text: 'canceled' });
    expect(await cancelIn(db, id)).toBe('accepted');
    expect((await findMessages(db, { state: 'discarded' })).messages[0]).toEqual(await outcome(db, id, { wait: '1m' }));
  }
});

test('invalid calls write nothing, and leave the transaction usable', async () => {
  const { begin, titles } = await open();
  const client = await begin();
  const one = { text: 'one' };
  const list = defineKind({ name: 'list', data: z.array(z.number()), handle: () => undefined, title: String });
  // @ts-expect-error The text is missing.
  await expect(sendIn(client, note, [one, {}])).rejects.toThrow(/kind "note".*entry 1/);
  // @ts-expect-error An array needs a function.
  await expect(sendIn(client, note, [one, one], { key: 'k' })).rejects.toThrow('its own key');
  // @ts-expect-error An array is always a list of messages.
  await expect(sendIn(client, list, [1, 2])).rejects.toThrow('To send this array as one, wrap it');
  // @ts-expect-error The option is misspelled.
  await expect(sendIn(client, note, one, { dely: '1s' })).rejects.toThrow('Did you mean delay?');
  // @ts-expect-error This is not a client.
  await expect(sendIn({}, note, one)).rejects.toThrow('the first argument');
  // @ts-expect-error A name is not enough.
  await expect(sendIn(client, 'note', one)).rejects.toThrow('sendIn: kind must be');
  await expect(sendIn(client, note, one, { key: '' })).rejects.toThrow('key must be');
  expect(await sendIn(client, note, [])).toEqual([]);
  await sendIn(client, list, [[1, 2]]);
  await client.query('commit');
  expect(await titles()).toEqual(['1,2']);
});

test.each(['ingestion:send-in', 'keyed:shop'])('search and erasure find a key of source %s', async (source) => {
  const { pool } = await open();
  const id = await sendIn(pool, note, { text: 'a' }, { key: 'welcome:7' });
  await pool.query('update ingestion.messages set source = $1', [source]);
  expect(await findByKey(pool, kindsOf(note), 'welcome:7')).toEqual([id]);
});

test('an unprepared database gets advice, and an attached destination counts as the destination', async () => {
  const client = await (await open(createDatabase)).begin();
  await expect(sendIn(client, note, { text: 'a' })).rejects.toThrow(/migrate.*attach/);
  expect((await client.query('commit')).command).toBe('COMMIT');

  const { begin, titles } = await open();
  const both = await begin();
  await both.query('commit');
  await runPlan(both, await planAttach(both, []));
  await sendIn(both, note, { text: 'a' });
  expect(await titles()).toEqual(['a']);
});

test.each(['read committed', 'repeatable read', 'serializable'])(
  'an open %s transaction blocks no sender, and gets the time of its commit',
  async (level) => {
    const { pool, begin } = await open();
    const [slow, quick] = [await begin(level), await begin(level)];
    await sendIn(slow, note, { text: 'slow' });
    await sendIn(quick, note, { text: 'quick' });
    await quick.query('commit');
    await foldTotals(pool);
    await slow.query('commit');
    expect(await rowsOf(pool, 'select title from ingestion.messages order by due_at')).toEqual([
      { title: 'quick' },
      { title: 'slow' },
    ]);
    expect(await readReceivedBalance(pool, [])).toMatchObject([
      { source: 'ingestion:send-in', received: 2, waiting: 2 },
    ]);
  },
);

test('a repeated key waits neither for an open sender nor for a consumer, and causes no deadlock', async () => {
  const { pool, begin, titles } = await open();
  const [first, second] = [await begin(), await begin()];
  await sendIn(first, note, { text: 'slow' }, { key: 'k' });
  await sendIn(pool, note, { text: 'quick' }, { key: 'k' });
  await second.query('update ingestion.messages set attempt = 1');
  await first.query('commit; begin');
  expect(await titles()).toEqual(['quick']);

  const many = Array.from({ length: 500 }, (_, n) => ({ text: String(n) }));
  await sendIn(first, note, many, { key: textOf });
  await sendIn(second, note, many.toReversed(), { key: textOf });
  await Promise.all([first.query('commit'), second.query('commit')]);
  expect(await readReceivedBalance(pool, [])).toMatchObject([{ received: 501, waiting: 501, duplicates: 501 }]);
});

test('a commit waits only for those with a common key, whatever the order of the calls', async () => {
  const { pool, begin, titles } = await open();
  const [blocker, first, second, other] = [await begin(), await begin(), await begin(), await begin()];
  const send = async (client: typeof first, texts: string) => {
    for (const text of texts.split(' ')) await sendIn(client, note, { text }, { key: text });
  };
  await send(blocker, 'b');
  await blocker.query('set constraints all immediate');
  await Promise.all([send(first, 'a b c'), send(second, 'c b a'), send(other, 'x y')]);
  const commits = Promise.all([first.query('commit'), second.query('commit')]);
  const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
  await eventually(async () => expect(await rowsOf(pool, waiting)).toHaveLength(2));
  await other.query('commit');
  expect(await titles()).toEqual(['x', 'y']);
  await blocker.query('commit');
  await commits;
  expect(await titles()).toEqual(['a', 'b', 'c', 'x', 'y']);
});

test('many calls keep their order and take few locks, also if their early acceptance is rolled back', async () => {
  const { pool, begin } = await open();
  const client = await begin();
  const ids = [];
  for (let n = 0; n < 1_002; n += 1) ids.push(await sendIn(client, note, { text: 'a' }, { key: String(n) }));
  await client.query('savepoint early; set constraints all immediate');
  expect((await rowsOf(client, 'select from pg_locks where pid = pg_backend_pid()')).length).toBeLessThan(64);
  await client.query('rollback to early');
  ids.push(await sendIn(client, note, { text: 'last' }));
  await client.query('commit');
  expect(await rowsOf(pool, 'select message_id as id from ingestion.arrivals order by n')).toEqual(
    ids.map((id) => ({ id })),
  );
});

test('a commit wakes the lane, also after the listening connection broke', async () => {
  const { url, pool } = await open();
  await registerKinds(pool, [{ name: 'note', lane: 'notes', ordered: false, isServed: true }]);
  const [tasks, wakeUps] = [createTasks(logger), createWakeUps()];
  onTestFinished(tasks.stop);
  tasks.start({ ...listenTask(url, wakeUps, soleShare(1)), interval: 1 });
  const listeners = `from pg_stat_activity where datname = current_database() and query like 'listen%' and state = 'idle'`;
  for (const onWakeUp of [vi.fn(), vi.fn()]) {
    wakeUps.listen('notes', onWakeUp);
    await eventually(async () => expect(await rowsOf(pool, `select ${listeners}`)).toHaveLength(1));
    await sendIn(pool, note, { text: 'a' });
    await eventually(() => expect(onWakeUp).toHaveBeenCalledOnce());
    await pool.query(`select pg_terminate_backend(pid, 20000) ${listeners}`);
  }
});

test('messages wait in order for a consumer with their kind, and stay counted after retention', async () => {
  const { urls, start, untilStates } = await openConsumers();
  const { pool, titles } = connect(urls.endput);
  const ran: string[] = [];
  const event = defineKind({
    ...{ name: 'event', data, group: () => 'all', ordered: true },
    handle: ({ text }) => ran.push(text),
    store: (n, { client }) => sendIn(client, note, { text: String(n) }),
  });
  await start([note]);
  await sendIn(pool, event, [{ text: 'c' }, { text: 'a' }, { text: 'b' }]);
  await sendIn(pool, { ...note, lane: 'outdated' }, { text: 'other' });
  await untilStates({ waiting: 3, stored: 1 });
  await start([note, event]);
  await untilStates({ stored: 7 });
  expect(ran).toEqual(['c', 'a', 'b']);

  await eventually(async () => expect(await rowsOf(pool, 'table ingestion.line')).toEqual([]));
  const kinds = [{ kind: 'note', lane: 'primary', stored: 0, deleted: 0, discarded: 0, dead: 0, history: 0 }];
  await inTransaction(pool, (client) =>
    forgetPages(client, 'messages', { kinds, unknown: null, audit: null }, { from: 0, to: 9 }),
  );
  await foldTotals(pool);
  expect(await titles()).toHaveLength(3);
  expect(await readReceivedBalance(pool, [])).toMatchObject([{ received: 7, stored: 7 }]);
});

test('the publisher cancels a message by its key, and the next send replaces it or fails loudly', async () => {
  const { urls, start, untilStates, publisher } = await openConsumers();
  const { pool, begin, titles } = connect(urls.endput);
  await start([note]);
  await sendIn(pool, note, { text: 'old' }, { key: 'k', delay: '1d' });
  const stale = await begin('repeatable read');
  expect(await publisher.cancel(note, { key: 'k' })).toBe('canceled');
  await sendIn(stale, note, { text: 'stale' }, { key: 'k' });
  await expect(stale.query('commit')).rejects.toMatchObject({ code: '40001' });
  await sendIn(pool, note, { text: 'later' }, { key: 'k', delay: '2d' });
  expect(await publisher.cancel(note, { key: 'k' })).toBe('canceled');
  await sendIn(pool, note, { text: 'new' }, { key: 'k' });
  await untilStates({ stored: 1 });
  expect(await titles()).toEqual(['new']);
  expect(await readReceivedBalance(pool, [])).toMatchObject([{ received: 1, stored: 1 }]);
});

test('priority and debounce apply to the messages of a transaction', async () => {
  const { urls, start, untilStates } = await openConsumers();
  const ran: string[] = [];
  const page = defineKind({
    name: 'page',
    data,
    handle: ({ text }) => void ran.push(text),
    priority: ({ text }) => text.length,
    debounce: { key: ({ text }) => text.charAt(0), wait: '10ms' },
  });
  await start([page]);
  await sendIn(connect(urls.endput).pool, page, [{ text: 'a1' }, { text: 'a2' }, { text: 'urgent' }]);
  await untilStates({ stored: 2, deleted: 1 });
  expect(ran).toEqual(['urgent', 'a2']);
});
