import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { cancelIn, defineKind, outcome, sendIn, Type } from 'order-ingestion';
import type pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { openConsumers } from '../../consumer/consumers.fixture.ts';
import { causeKey } from '../../messages/cause.ts';
import { createApplicationPool } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { runTasks } from '../harness/tasks.ts';

const data = Type.Object({ text: Type.String() });
const note = defineKind({ name: 'note', data, handle: () => undefined, title: ({ text }) => text });
const wait = { wait: '1m' };
const CANCELED = { state: 'discarded', reason: 'canceled' };

async function open(settings = {}) {
  const system = await openConsumers();
  const pool = createApplicationPool({ connectionString: system.urls.endput });
  const tx = await pool.connect();
  onTestFinished(() => {
    tx.release();
    return pool.end();
  });
  const start: typeof system.start = (kinds) =>
    system.start(kinds, { ATTEMPT_LOG_URL: system.urls.endput, SWEEP_INTERVAL: '100ms', ...settings });
  const untilLogged = (id: string, expected: string[]) =>
    eventually(async () => {
      const text = `select concat_ws(' ', cycle, attempt, document ->> 'outcome') as line from ingestion_log.attempts where message_id = $1 order by 1`;
      expect((await pool.query<{ line: string }>(text, [id])).rows.map(({ line }) => line)).toEqual(expected);
    });
  return { ...system, pool, tx, start, untilLogged };
}

/** A handler that holds the message `held` until `release` is called. */
function holding() {
  const gate = new AbortController();
  const opened = once(gate.signal, 'abort');
  const started: string[] = [];
  async function handle({ text }: { text: string }) {
    started.push(text);
    if (text === 'held') await opened;
    return text;
  }
  const untilHeld = () => eventually(() => expect(started).toContain('held'));
  return { started, handle, untilHeld, release: () => gate.abort() };
}

test('cancels and sends take effect at the commit, in the order of their calls', async () => {
  const { pool, tx, query, start } = await open();
  await start([note]);
  const later = (text: string, key = text, client: pg.Pool | pg.PoolClient = pool) =>
    sendIn(client, note, { text }, { key, delay: '1h' });
  const [kept, gone, row] = [await later('kept'), await later('gone'), await later('row'), await later('moved')];
  await pool.query('update ingestion.messages set version = 1 where message_id = $1', [row]);
  await tx.query('begin; savepoint one');
  await cancelIn(tx, kept);
  await tx.query('rollback to one');
  expect(await cancelIn(tx, gone.toUpperCase())).toBe('accepted');
  expect(await cancelIn(tx, await sendIn(tx, note, { text: 'new' }))).toBe('accepted');
  expect(await cancelIn(tx, randomUUID())).toBe('unknown');
  await expect(cancelIn(tx, row)).rejects.toThrow('row of an attached table');
  await expect(cancelIn(tx, { kind: { ...note, name: 'other' }, id: kept })).rejects.toThrow('not of kind "other"');
  for (const text of ['moved once', 'moved twice']) {
    await cancelIn(tx, { kind: note, key: 'moved' });
    await later(text, 'moved', tx);
  }
  await query('select from messages for update nowait');
  const done = await sendIn(pool, note, { text: 'done' });
  await outcome(pool, done, wait);
  expect(await cancelIn(tx, done)).toBe('too_late');
  await tx.query('commit');

  expect(await query('select json_object_agg(title, state) as states from jobs')).toEqual([
    {
      states: {
        kept: 'scheduled',
        row: 'scheduled',
        gone: 'discarded',
        new: 'discarded',
        'moved twice': 'scheduled',
        done: 'stored',
      },
    },
  ]);
  expect(await query(`select from audit where action = 'cancel_message'`)).toHaveLength(4);
  const cause = causeKey('canceled', 'canceled', 'canceled');
  expect(await query(`select from messages where cause_key = '${cause}'`)).toHaveLength(2);
});

test.each([false, true])(
  'a running attempt is dropped and recorded, and its group goes on (resent: %s)',
  async (resends) => {
    const { pool, tx, query, start, untilLogged } = await open();
    const { handle, untilHeld, release } = holding();
    await query('create table public.notes (n serial, text text)');
    const kind = defineKind({
      ...{ name: 'note', data, handle, group: () => 1, ordered: true },
      store: (text, { client }) => client.query('insert into public.notes (text) values ($1)', [text]),
    });
    await start([kind]);
    const id = await sendIn(pool, kind, { text: 'held' }, { key: 'k' });
    await untilHeld();
    await tx.query('begin');
    await cancelIn(tx, id);
    if (resends) await sendIn(tx, kind, { text: 'again' }, { key: 'k' });
    const last = await sendIn(tx, kind, { text: 'last' });
    await tx.query('commit');
    release();
    await outcome(pool, last, wait);
    expect(await query('select text from public.notes order by n')).toEqual(
      [{ text: 'again' }, { text: 'last' }].slice(resends ? 0 : 1),
    );
    expect(await outcome(pool, id)).toMatchObject({ attempt: 1, ...(resends ? { state: 'stored' } : CANCELED) });
    await untilLogged(id, resends ? ['0 1 dead', '1 1 succeeded'] : ['0 1 dead']);
  },
);

test('a job with a timeout is aborted', async () => {
  const { pool, start, untilLogged } = await open();
  const kind = defineKind({
    ...{ name: 'note', data, timeout: '1h' },
    handle(_, { signal, progress }) {
      progress(0.5);
      return once(signal, 'abort');
    },
  });
  await start([kind]);
  const id = await sendIn(pool, kind, { text: 'long' });
  await eventually(async () => expect(await outcome(pool, id)).toMatchObject({ state: 'running', progress: 0.5 }));
  await cancelIn(pool, id);
  expect(await outcome(pool, id)).toMatchObject({ ...CANCELED, attempt: 1 });
  await untilLogged(id, ['0 1 dead']);
});

// With 2 connections, a consumer cannot listen for cancels.
test.each(['20', '2'])(
  'with %s connections, a prefetched retry does not start, and its attempt is logged',
  async (size) => {
    const { pool, query, publisher, start, untilLogged } = await open({ DESTINATION_CONNECTIONS: size });
    const { started, handle, untilHeld, release } = holding();
    const kind = defineKind({
      ...{ name: 'note', data, lane: { concurrency: 1 } },
      async handle(given) {
        if ((await handle(given)) === 'fails') throw new Error('down');
      },
      retries: { attempts: 100, delays: ['100ms', '1s'] },
    });
    await start([kind]);
    const id = await publisher.send(kind, { text: 'fails' });
    await publisher.send(kind, { text: 'held' });
    await untilHeld();
    await eventually(async () =>
      expect(await query(`select from messages where due_at < now() - interval '1 s'`)).toHaveLength(1),
    );
    const records = started.slice(1).map((_, n) => `0 ${n + 1} retrying`);
    await untilLogged(id, records.toSorted());
    await query('truncate ingestion_log.attempts');
    await cancelIn(pool, id);
    await untilLogged(id, records.slice(-1));
    await runTasks('cancels');
    release();
    await outcome(pool, await publisher.send(kind, { text: 'last' }), wait);
    expect(started.slice(-2)).toEqual(['held', 'last']);
    expect(await outcome(pool, id)).toMatchObject({ ...CANCELED, attempt: records.length });
  },
);

test('a rescheduled message gives up its debounce key', async () => {
  const { pool, tx, query, start, untilStates } = await open();
  const kind = defineKind({ name: 'note', data, handle: () => 1, debounce: { key: ({ text }) => text, wait: '1h' } });
  await start([kind]);
  const id = await sendIn(pool, kind, { text: 'a' }, { key: 'k' });
  await eventually(async () => expect(await query('table debounced')).toHaveLength(1));
  await tx.query('begin');
  await cancelIn(tx, id);
  await sendIn(tx, kind, { text: 'b' }, { key: 'k' });
  await sendIn(tx, kind, { text: 'a' });
  await tx.query('commit');
  await eventually(async () => expect(await query('select distinct key from debounced')).toHaveLength(2));
  await untilStates({ waiting: 2 });
  await cancelIn(pool, id);
  await eventually(async () => expect(await query('table debounced')).toHaveLength(1));
});

test('a store cancels other messages, but not its own', async () => {
  const { pool, start, untilStates } = await open();
  const kind = defineKind({
    ...{ name: 'stop', data },
    async store({ text }, { client, messageId }) {
      await cancelIn(client, await sendIn(client, note, { text }));
      await cancelIn(client, text);
      await cancelIn(client, messageId);
    },
  });
  await start([note, kind]);
  const ids = await sendIn(pool, note, [{ text: 'a' }, { text: 'b' }], { delay: '1h' });
  await sendIn(
    pool,
    kind,
    ids.map((text) => ({ text })),
  );
  await untilStates({ stored: 2, discarded: 4 });
});

test('transactions that reschedule the same keys in opposite orders do not deadlock', async () => {
  const { pool, query, start, untilStates } = await open();
  const kind = defineKind({
    ...{ name: 'note', data, group: () => 1, retries: { attempts: 100, delays: ['100ms', '1s'] } },
    handle: ({ text }) => text === 'last' || Promise.reject(new Error('down')),
  });
  const consumer = await start([kind]);
  const keys = ['a', 'b', 'c', 'd', 'e'];
  async function reschedule(some: string[], text: string, times: number) {
    const tx = await pool.connect();
    for (let n = 0; n < times; n += 1) {
      await tx.query('begin');
      for (const key of some) await cancelIn(tx, { kind, key }).then(() => sendIn(tx, kind, { text }, { key }));
      await tx.query('commit');
    }
    tx.release();
  }
  await Promise.all([keys, keys.toReversed(), keys.slice(2)].map((some) => reschedule(some, 'fails', 15)));
  await reschedule(keys, 'last', 1);
  await untilStates({ stored: 5 });
  await eventually(async () => expect(await query('table line')).toEqual([]));
  expect(consumer.timesLogged('deadlock')).toBe(0);
});
