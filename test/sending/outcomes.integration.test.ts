import { randomUUID } from 'node:crypto';
import {
  type AnyKind,
  countMessages,
  defineKind,
  findMessages,
  type MessagesPage,
  notYet,
  outcome,
  type ResultOfKind,
  sendIn,
  Type,
} from 'order-ingestion';
import { expect, expectTypeOf, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { createApplicationPool, createDatabase, createEndput } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';

const data = Type.Object({ n: Type.Number() });
const handle = ({ n }: { n: number }) => Promise.resolve({ n, at: new Date() });
const report = defineKind({ name: 'report', data, handle, group: ({ n }) => n % 2 });
const renamed = defineKind({ name: 'summary', aliases: ['report'], data, handle, hide: ['n'] });
const wait = { wait: '1m' };
const numbers = (length: number) => Array.from({ length }, (_, n) => ({ n }));

async function open(create = createEndput) {
  const { url, drop } = await create();
  const types = { getTypeParser: (type: number) => (type === 25 ? String : () => 'reshaped') };
  const pool = createApplicationPool({ connectionString: url, types });
  const tx = await pool.connect();
  onTestFinished(() => {
    tx.release();
    return pool.end().then(drop);
  });
  const storeAll = () =>
    pool.query(`update ingestion.messages set state = 'stored', due_at = null, attempt = 1;
                insert into ingestion.results (message_id, kind, cycle, result) select message_id, kind, 0, '{"n":1,"at":null}' from ingestion.messages`);
  return { pool, tx, storeAll };
}

test('outcome finds a message by its ID or key, also after a rename', async () => {
  const { pool, storeAll } = await open();
  const dueAt = new Date(Date.now() + 3_600_000);
  const id = await sendIn(pool, report, { n: 1 }, { key: 'k', at: dueAt });
  const empty = { attempt: 0, progress: null, result: null, error: null };
  expect(await outcome(pool, id.toUpperCase())).toEqual({ ...empty, id, kind: 'report', state: 'scheduled', dueAt });
  const other = randomUUID();
  expect(await outcome(pool, other, { wait: '50ms' })).toEqual({
    ...empty,
    id: other,
    kind: null,
    state: 'unknown',
    dueAt: null,
  });
  await storeAll();
  expect((await outcome(pool, { kind: report, id })).result?.n).toBe(1);
  expect(await outcome(pool, { kind: renamed, key: 'k' })).toMatchObject({
    kind: 'summary',
    result: { n: '[hidden]', at: null },
  });
  await expect(outcome(pool, { kind: { ...report, name: 'other' }, id })).rejects.toThrow('not of kind "other"');
});

test('findMessages filters and pages', async () => {
  const { pool } = await open();
  const ids = await sendIn(pool, report, numbers(8));
  await sendIn(pool, report, { n: 0 }, { delay: '1h' });
  const filter = { kind: { ...renamed, group: () => 0 }, state: 'waiting', group: 0, limit: 2 } as const;
  const first = await findMessages(pool, filter);
  const second = await findMessages(pool, { ...filter, after: first.next });
  const idsOf = ({ messages }: MessagesPage) => messages.map(({ id }) => id);
  expect([first, second].flatMap(idsOf)).toEqual(ids.filter((_, n) => n % 2 === 0).sort());
  expect(second.next).toBeNull();
  expect(idsOf(await findMessages(pool))).toHaveLength(9);
  await expect(findMessages(pool, { kind: renamed, group: 0 })).rejects.toThrow('has no groups');
  await expect(findMessages(pool, { state: 'dead', after: first.next })).rejects.toThrow('the same state');
  // @ts-expect-error The option is misspelled.
  await expect(findMessages(pool, { stat: 'dead' })).rejects.toThrow('Did you mean state?');
});

test('countMessages counts by state, also under former names', async () => {
  const { pool, storeAll } = await open();
  await sendIn(pool, report, numbers(5));
  await sendIn(pool, report, { n: 0 }, { delay: '1h' });
  const none = { scheduled: 0, waiting: 0, running: 0, retrying: 0, dead: 0 };
  expect(await countMessages(pool, { kind: renamed })).toEqual({ ...none, scheduled: 1, waiting: 5 });
  expect(await countMessages(pool, { kind: report, group: 1 })).toEqual({ ...none, waiting: 2 });
  await expect(countMessages(pool, { kind: renamed, group: 0 })).rejects.toThrow('has no groups');
  await storeAll();
  expect(await countMessages(pool)).toEqual(none);
});

test('withData adds the data that the handler gets, unless it is hidden, invalid or not kept', async () => {
  const { pool, storeAll } = await open();
  const dataOf = async (kind: AnyKind) =>
    (await findMessages(pool, { kind, withData: true })).messages.map((one) => one.data);
  const id = await sendIn(pool, report, { n: 1 });
  expect(await dataOf(report)).toEqual([{ n: 1 }]);
  expect(await dataOf(renamed)).toEqual([{ n: '[hidden]' }]);
  expect((await findMessages(pool, { kind: report })).messages[0]).not.toHaveProperty('data');
  await expect(findMessages(pool, { withData: true })).rejects.toThrow('needs options.kind');
  await storeAll();
  expect(await dataOf(report)).toEqual([null]);
  await pool.query(`insert into ingestion.kept_data values ($1, 'report')`, [id]);
  expect(await dataOf(report)).toEqual([{ n: 1 }]);

  const login = defineKind({
    name: 'login',
    aliases: ['report'],
    data: z.object({ pin: z.string(), at: z.string() }).transform(({ pin, at }) => ({ code: pin, at: new Date(at) })),
    hide: ['pin'],
    handle: () => undefined,
  });
  await sendIn(pool, login, { pin: 'sésame', at: '2030-01-01' });
  const { messages } = await findMessages(pool, { kind: login, withData: true });
  expect(messages.map((one) => one.data)).toEqual([{ code: '[hidden]', at: new Date('2030-01-01') }, null]);
  const hidden = (await findMessages(pool, { kind: renamed, withData: true })).messages.map((one) => one.data);
  expectTypeOf(hidden).toEqualTypeOf<({ n: number | '[hidden]' } | null)[]>();
  expectTypeOf(messages[0]?.data?.at).toEqualTypeOf<Date | undefined>();
  const page = await findMessages(pool, { kind: report, withData: true });
  expectTypeOf(page.messages.map((one) => one.data)).toEqualTypeOf<({ n: number } | null)[]>();
});

test('outcome adds the data under the same rules, also after a wait', async () => {
  const { pool, storeAll } = await open();
  const id = await sendIn(pool, report, { n: 1 }, { key: 'a' });
  const withData = { withData: true } as const;
  const found = await outcome(pool, { kind: report, key: 'a' }, withData);
  expect(found).toMatchObject({ id, state: 'waiting', data: { n: 1 } });
  expectTypeOf(found.data).toEqualTypeOf<{ n: number } | null>();
  expect((await outcome(pool, { kind: renamed, id }, withData)).data).toEqual({ n: '[hidden]' });
  expect(await outcome(pool, { kind: report, key: 'b' }, withData)).toMatchObject({ state: 'unknown', data: null });
  expect(await outcome(pool, { kind: report, id })).not.toHaveProperty('data');
  await expect(outcome(pool, id, withData)).rejects.toThrow('Pass { kind, id }');
  const waiting = outcome(pool, { kind: report, id }, { ...withData, wait: '1h' });
  await storeAll();
  expect(await waiting).toMatchObject({ state: 'stored', data: null });
  await pool.query(`insert into ingestion.kept_data values ($1, 'report')`, [id]);
  expect((await outcome(pool, { kind: report, id }, withData)).data).toEqual({ n: 1 });
});

test('a page of large data ends early, and the next one continues it', async () => {
  const { pool } = await open();
  const file = defineKind({ name: 'file', data: Type.Object({ text: Type.String() }), handle: () => undefined });
  await sendIn(
    pool,
    file,
    Array.from({ length: 19 }, () => ({ text: 'a'.repeat(250_000) })),
  );
  const first = await findMessages(pool, { kind: file, withData: true });
  const second = await findMessages(pool, { kind: file, withData: true, after: first.next });
  expect([first.messages.length, second.messages.length, second.next]).toEqual([17, 2, null]);
  expect([...first.messages, ...second.messages].every((one) => one.data?.text.length === 250_000)).toBe(true);
});

test('a thousand waiters share one connection, and wait for messages that are still unknown', async () => {
  const { pool, storeAll } = await open();
  let statements = 0;
  pool.on('release', () => (statements += 1));
  const waiting = numbers(1000).map(({ n }) => outcome(pool, { kind: report, key: `${n}` }, wait));
  expect(await outcome(pool, { kind: report, key: '1' }, { wait: '1ms' })).toMatchObject({ state: 'unknown' });
  await eventually(() => expect(statements).toBeGreaterThan(3));
  expect(pool.totalCount).toBe(2);
  await sendIn(pool, report, numbers(1000), { key: ({ n }) => `${n}` });
  await storeAll();
  expect((await Promise.all(waiting)).filter(({ result }) => result?.n === 1)).toHaveLength(1000);
});

test('a wait that cannot succeed is refused, and the transaction stays usable', async () => {
  const { tx } = await open();
  await tx.query('begin');
  const id = await sendIn(tx, report, { n: 1 });
  await expect(outcome(tx, id, wait)).rejects.toThrow('Wait after the commit');
  await tx.query('commit; set default_transaction_isolation to serializable');
  expect(await outcome(tx, id, { wait: '200ms' })).toMatchObject({ state: 'waiting' });
  await tx.query('begin');
  await expect(outcome(tx, id, wait)).rejects.toThrow('Wait outside the transaction');
  expect(await outcome(tx, id)).toMatchObject({ state: 'waiting' });
});

test('a database that is not migrated gets advice', async () => {
  const { tx } = await open(createDatabase);
  await tx.query('begin');
  await expect(outcome(tx, randomUUID(), wait)).rejects.toThrow(/^outcome .* migrate$/);
  await expect(findMessages(tx)).rejects.toThrow(/^findMessages .* migrate$/);
});

test('a result has the type of its handler, as JSON', () => {
  const resultOf = <Of>(kind: Of) => expectTypeOf<ResultOfKind<Of>>(kind as never);
  const base = { name: 'a', data };
  const stored = defineKind({ ...base, store: () => undefined });
  const silent = defineKind({ ...base, handle: () => undefined });
  const row = defineKind({ ...base, table: 'a', columns: ['n'], handle: ({ n }) => Promise.resolve({ n }) });
  const steps = defineKind({ ...base, steps: { first: () => undefined, last: ({ n }) => (n ? { n } : notYet) } });
  resultOf(report).toEqualTypeOf<{ n: number; at: string }>();
  resultOf(stored).toEqualTypeOf<{ n: number }>();
  resultOf(silent).toEqualTypeOf<null>();
  resultOf(row).toEqualTypeOf<{ n: number }>();
  resultOf(steps).toEqualTypeOf<{ n: number } | null>();
  expectTypeOf(defineKind({ ...base, table: 'a', columns: ['a'], handle: () => ({ a: '' }) })).toExtend<typeof row>();
});
