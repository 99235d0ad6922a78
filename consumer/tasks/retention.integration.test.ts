import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { countLetters } from '../../db/destination/dead-letters/dead-letters.ts';
import { registerIntake, registerLanes } from '../../db/destination/lanes.ts';
import { changeOperation, readOperation } from '../../db/destination/dead-letters/operations.ts';
import { advanceHorizons, noteHeartbeat } from '../../db/destination/retention/horizons.ts';
import { forgetPages } from '../../db/destination/retention/parts.ts';
import { takeStep } from '../../db/destination/retention/step.ts';
import { retireMessages } from '../../db/destination/messages/retire.ts';
import { foldTotals, readTotals } from '../../db/destination/totals.ts';
import { inTransaction, type PoolClient, rowsOf } from '../../db/pool.ts';
import { copyOf, defineConfig, defineKind, order, Type } from '../../index.ts';
import { FILTERED } from '../../messages/content.ts';
import { type Name, realName } from '../../rabbitmq/topology.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { runTask } from '../../test/harness/tasks.ts';
import { createConsumerMetrics } from '../observers/metrics.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { passOf, readPassages, retentionTask, unlessFrozen } from './retention.ts';

const { pool } = await openEndput();
const handled = { data: Type.Object({}), handle: () => undefined };
const { kinds, sources } = defineConfig({
  keep: { stored: '30d', discarded: '90d' },
  kinds: [
    defineKind({ ...handled, name: 'mail', aliases: ['email'] }),
    defineKind({ ...handled, name: 'payment', keep: 'forever' }),
    order,
  ],
  sources: {
    shop: {
      url: undefined,
      tables: {
        'public.carts': { kind: copyOf(), deletes: 'follow' },
        'public.invoices': { kind: copyOf(), deletes: 'keep' },
      },
    },
  },
});
const attached = sources.shop?.attached?.tables ?? [];

const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000);
const column = async (query: string, values?: unknown[]) =>
  (await rowsOf<[unknown]>(pool, { text: query, rowMode: 'array' }, values)).flat();

async function insert(table: string, row: Record<string, unknown>): Promise<void> {
  const places = Object.keys(row).map((_, n) => `$${n + 1}`);
  await pool.query(
    `insert into ingestion.${table} (${Object.keys(row).join()}) values (${places.join()})`,
    Object.values(row),
  );
}

async function addMessage(state: string, days: number, more: Record<string, unknown> = {}): Promise<string> {
  const id = randomUUID();
  await insert('messages', {
    ...{ message_id: id, kind: 'mail', source: 'app', state, attempt: 1, changed_at: daysAgo(days) },
    ...(state === 'waiting' && { due_at: new Date() }),
    ...(['dead', 'discarded'].includes(state) && { died_at: daysAgo(days), reason: 'invalid_message', cause_key: id }),
    ...more,
  });
  return id;
}

async function addOperation(act: string, days: number, messageId: string): Promise<string> {
  const id = randomUUID();
  const body = Buffer.from('{}');
  await insert('operations', {
    id,
    act,
    actor: 'ada',
    state: 'done',
    total: 1,
    taken: 1,
    finished_at: daysAgo(days),
    body,
  });
  await insert('acts', {
    operation: id,
    message_id: messageId,
    cycle: 0,
    attempt: 1,
    at: daysAgo(days),
    body_before: body,
  });
  await pool.query('update ingestion.messages set operation = $1, cycle = 1 where message_id = $2', [id, messageId]);
  return id;
}

/** A broker on which only this queue has a message. */
const queuesWith = (full?: string) => (queue: Name) =>
  Promise.resolve({ ready: Number(realName({ prefix: '' }, queue) === full), consumers: 0 });

/** Runs a whole pass, and checks after each step that the totals are the same. */
async function runPass(): Promise<void> {
  const before = await readTotals(pool);
  await pool.query('delete from ingestion.retention');
  let step;
  do {
    await pool.query('update ingestion.retention set due_at = now()');
    step = await takeStep(pool, passOf(kinds, attached));
    expect(await readTotals(pool)).toEqual(before);
  } while (!step?.endedAt);
}

test('finished messages go when their time is over, unless something still needs them', async () => {
  const row = { kind: 'carts', version: 1, content: randomUUID() };
  const inLine = await addMessage('stored', 99, { lane: 'mail', group_key: '' });
  await insert('line', { message_id: inLine, lane: 'mail', group_key: '' });
  await insert('lanes', { name: 'theirs', kinds: ['theirs'] });
  const recent = await addMessage('stored', 29);
  const staying = {
    recent,
    inLine,
    firstOfKey: await addMessage('stored', 99, { reused_as: recent }),
    recentlyDiscarded: await addMessage('discarded', 89),
    dead: await addMessage('dead', 999),
    waiting: await addMessage('waiting', 999),
    forever: await addMessage('discarded', 999, { kind: 'payment' }),
    ofAnotherConfig: await addMessage('discarded', 999, { kind: 'theirs' }),
    orderWithoutVersion: await addMessage('stored', 999, { kind: 'order' }),
    row: await addMessage('stored', 999, row),
    discardedRow: await addMessage('discarded', 999, row),
    filteredRow: await addMessage('deleted', 999, { ...row, content: FILTERED }),
    keptRow: await addMessage('deleted', 999, { kind: 'invoices', version: 1 }),
  };
  const discarded = await addMessage('discarded', 91);
  await insert('message_bodies', { message_id: discarded, body: '{}' });
  await insert('follow_ups', { message_id: discarded, parent_id: recent, cycle: 0, attempt: 1, call: 0 });
  await insert('commands', { message_id: discarded, action: 'cancel', issued: Date.now() * 1_000, frees_key: true });
  const letter = await addMessage('discarded', 91, { died_in: 'billing' });
  await insert('letter_sends', { message_id: letter, cycle: 1, origin: 'retry', state: 'died_again', queue: 1 });
  await addMessage('stored', 31, { kind: 'email', reused_as: randomUUID() });
  await addMessage('discarded', 91, { kind: 'unreadable' });
  await addMessage('deleted', 31, { ...row, content: null });

  await runPass();
  const names = new Map(Object.entries(staying).map(([name, id]) => [id, name]));
  const left = (await column('select message_id from ingestion.messages')).map((id) => names.get(String(id)));
  expect(left.sort()).toEqual(Object.keys(staying).sort());
  for (const table of ['message_bodies', 'follow_ups', 'commands', 'letter_sends'])
    expect(await column(`select message_id from ingestion.${table}`), table).toEqual([]);
  const offered = await countLetters(pool, null);
  expect(offered.map(({ kind }) => kind)).not.toContain('unreadable');
  expect(offered.filter(({ kind }) => kind === 'mail').map(({ letters }) => letters)).toEqual([1, 1]);
});

test('history goes with its message or with time, and an operation keeps its progress until then', async () => {
  const row = () => addMessage('stored', 0, { kind: 'carts', version: 1, content: randomUUID() });
  const recent = await addOperation('edit', 31, await addMessage('stored', 31));
  const ofDeadLetter = await addOperation('redrive', 99, await addMessage('dead', 99));
  const ofCurrentEdit = await addOperation('edit', 99, await row());
  await addOperation('redrive', 99, await addMessage('stored', 99));
  await addOperation('redrive', 99, await row());
  for (const [action, days] of [
    ['login', 91],
    ['logout', 89],
    ['erase', 999],
  ] as const)
    await insert('audit', { actor: 'ada', action, at: daysAgo(days) });
  for (const days of [91, 89])
    await insert('commands', {
      message_id: randomUUID(),
      action: String(days),
      issued: daysAgo(days).getTime() * 1_000,
    });
  for (const days of [300, 200, 10]) {
    const times = { sent_at: daysAgo(days), first_received_at: daysAgo(days) };
    const table = { source: 'shop', table_name: 'public.carts', kind: 'carts', applied_to: 'public.carts' };
    await insert('descriptions', { id: String(days), description: '{}', ...table, ...times });
  }

  await runPass();
  await foldTotals(pool);
  const kept = [recent, ofDeadLetter, ofCurrentEdit].sort();
  expect(await column('select id from ingestion.operations order by 1')).toEqual(kept);
  expect(
    await column('select distinct operation from ingestion.totals where operation is not null order by 1'),
  ).toEqual(kept);
  expect(await column('select operation from ingestion.acts order by 1')).toEqual([ofDeadLetter, ofCurrentEdit].sort());
  expect(await readOperation(pool, recent)).toMatchObject({ stored: 1, deadAgain: 0, body: null });
  expect(await column('select action from ingestion.audit order by 1')).toEqual(['erase', 'logout']);
  expect(await column('select action from ingestion.commands')).toEqual(['89']);
  expect(await column('select id from ingestion.descriptions order by 1')).toEqual(['10', '200']);
});

test('a consumer continues the pass of another one, and retiring a source includes its deleted messages', async () => {
  await pool.query(
    `insert into ingestion.messages (message_id, kind, source, state, attempt, changed_at, title)
     select gen_random_uuid(), 'mail', 'old', 'stored', 1, $1, repeat('x', 1000) from generate_series(1, 2000)`,
    [daysAgo(31)],
  );
  await pool.query('delete from ingestion.retention');
  const first = (await takeStep(pool, passOf(kinds, attached)))?.deleted?.rows ?? 0;
  expect(await column(`select page::int from ingestion.retention where part = 'messages'`)).toEqual([128]);

  const metrics = createConsumerMetrics();
  const logger = pino({ level: 'silent' });
  const task = retentionTask({
    pool,
    kinds,
    lanes: lanesOf(kinds),
    attached,
    sources: [],
    readQueue: queuesWith(),
    metrics,
    logger,
  });
  while (!(await metrics.retentionEnded.get()).values[0]?.value) await runTask(task);
  expect(await metrics.registry.metrics()).toContain(
    `consumer_retention_deleted_total{table="messages"} ${2_000 - first}`,
  );

  const ofSource = async () => (await readTotals(pool)).filter(({ source }) => source === 'old');
  expect(await retireMessages(pool, { source: 'old' }, true)).toBe(2_000);
  expect(await ofSource()).toMatchObject([{ state: 'stored', messages: 2_000 }]);
  expect(await retireMessages(pool, { source: 'old' })).toBe(2_000);
  expect(await ofSource()).toEqual([]);
});

/** Says whether a message is left after enough rounds for any copy of it to arrive. */
async function survives(id: string, { full = '', isSourceUp = true } = {}): Promise<boolean> {
  await registerLanes(pool, [
    { name: 'primary', kinds: ['mail'] },
    { name: 'payment', kinds: ['payment'] },
    { name: 'copies', kinds: ['carts'] },
    { name: 'former', kinds: ['carts'] },
  ]);
  await registerIntake(pool, 'primary');
  for (let round = 0; round < 6; round++) {
    if (isSourceUp) await noteHeartbeat(pool, { source: 'app', at: Infinity });
    await advanceHorizons(
      pool,
      await readPassages({ pool, kinds, lanes: lanesOf(kinds), readQueue: queuesWith(full) }),
      ['app'],
      0,
    );
  }
  await runPass();
  return (await column('select 1 from ingestion.messages where message_id = $1', [id])).length > 0;
}

async function addDeletedRow(): Promise<string> {
  await pool.query('truncate ingestion.horizons, ingestion.heartbeats, ingestion.activity');
  return addMessage('deleted', 31, { kind: 'carts', version: 2 });
}

test.each([
  { isSourceUp: false },
  ...['lane_copies', 'quarantine_copies', 'lane_former', 'primary_queue', 'intake_primary'].map((full) => ({ full })),
])('a message stays while a copy of it may still arrive: %j', async (where) => {
  const id = await addDeletedRow();
  expect(await survives(id, where)).toBe(true);
  expect(await survives(id, { full: 'lane_payment' })).toBe(false);
});

test('a message stays while a consumer holds an older delivery, but not for a backlog of newer ones', async () => {
  const id = await addDeletedRow();
  const counts = { rate: 0, succeeded: 0, retrying: 0, dead: 0, in_flight: 1 };
  await insert('activity', { consumer: 'other', kind: 'carts', ...counts, oldest_at: daysAgo(32) });
  expect(await survives(id)).toBe(true);
  await pool.query('update ingestion.activity set oldest_at = $1', [daysAgo(-1)]);
  expect(await survives(id, { full: 'lane_copies' })).toBe(false);
});

test('a consumer that was frozen for longer than the retention settles none of its deliveries', async () => {
  const closers = createClosers(pino({ level: 'silent' }));
  onTestFinished(async () => {
    vi.useRealTimers();
    await closers.closeAll();
  });
  const hold = unlessFrozen((operation) => operation(), kinds, closers);
  const settle = () => hold(() => Promise.resolve('settled'));
  expect(await settle()).toBe('settled');
  vi.setSystemTime(daysAgo(-31));
  await expect(settle()).rejects.toThrow('frozen');
  await expect(settle()).rejects.toThrow('frozen');
});

test('an expired dead letter counts as discarded, but those of rows and of unfinished operations stay', async () => {
  const expiring = defineConfig({
    keep: { dead: '30d' },
    kinds: ['sms', 'fax'].map((name) => defineKind({ ...handled, name })),
  });
  const add = (days: number, more = {}) => addMessage('dead', days, { kind: 'sms', source: 'phone', ...more });
  const paused = { id: randomUUID(), act: 'redrive', actor: 'ada', state: 'paused', total: 1 };
  await insert('operations', { ...paused, kinds: ['fax'], until: daysAgo(50) });
  const staying = [
    await add(29),
    await add(1, { died_at: daysAgo(99) }),
    await add(99, { version: 1, content: randomUUID() }),
    await add(99, { version: 1, row_key: '{}' }),
    await add(99, { kind: 'of another config' }),
  ];
  const needed = [await add(51, { kind: 'fax' }), await add(31, { kind: 'fax', operation: paused.id })];
  await Promise.all([add(31), add(49, { kind: 'fax' })]);
  async function expire() {
    const rules = (client: PoolClient) => passOf(expiring.kinds, []).rules(client, true);
    await pool.query('delete from ingestion.horizons');
    await inTransaction(pool, async (client) =>
      forgetPages(client, 'messages', await rules(client), { from: 0, to: 999 }),
    );
    return column(`select message_id from ingestion.messages where source = 'phone' order by 1`);
  }
  expect(await expire()).toEqual([...staying, ...needed].sort());
  await changeOperation(pool, paused.id, 'cancel', 'ada');
  expect(await expire()).toEqual(staying.sort());

  const totals = async () => (await readTotals(pool)).filter(({ source }) => source === 'phone');
  const counted = await totals();
  await pool.query('select ingestion.recount_messages()');
  expect(await totals()).toEqual(counted);
  expect(counted).toMatchObject([
    { state: 'dead', messages: 5 },
    { state: 'discarded', messages: 4 },
  ]);
  expect((await countLetters(pool, null)).map(({ kind }) => kind)).not.toContain('fax');
});
