import { pino } from 'pino';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { newMessage, type Outcome } from '../../messages/message.ts';
import type { StoreMany } from '../../messages/store.ts';
import { FAILURES, type LaneOptions, messageOf, numbers, openStoreTables, swallow } from './stores.fixture.ts';

const { openLaneOf, column, effects } = await openStoreTables();
const data = Type.Object({ n: Type.Integer() });
const range = (length: number) => Array.from({ length }, (_, n) => n);
const statesOf = (outcomes: (Outcome | undefined)[]) => outcomes.map((outcome) => outcome?.state);

/** Opens a lane whose `storeMany` inserts its numbers and then calls `after`. `calls` lists the numbers of each call. */
function openLane(after: StoreMany<number> = swallow, options?: LaneOptions) {
  const calls: number[][] = [];
  const kind = defineKind({
    name: 'number',
    data,
    handle: ({ n }) => n,
    async storeMany(batch, shared) {
      const results = batch.map(({ result }) => result);
      calls.push(results);
      const values = [results, batch.map(({ context }) => context.messageId)];
      await shared.client.query('insert into effects (n, note) select * from unnest($1::int[], $2::text[])', values);
      return after(batch, shared);
    },
  });
  return { calls, run: openLaneOf(kindsOf(kind), options) };
}

test('a call gets up to 1,000 results, each with its context, and commits with their messages', async () => {
  const { calls, run } = openLane();
  const messages = numbers(1_002);
  await run(messages);
  expect(calls).toEqual([range(1_000), [1_000, 1_001]]);
  const committedTogether = await column(`
    select note as value from effects join ingestion.messages m on message_id = note::uuid
     where state = 'stored' and m.xmin::text = transaction order by n`);
  expect(committedTogether).toEqual(messages.map(({ messageId }) => messageId));
});

test.each(FAILURES)('if storeMany %s, only the message that causes it fails', async (_, fail, state, error) => {
  const { calls, run } = openLane((batch, { client }) => batch.some(({ result }) => result === 2) && fail(client));
  const outcomes = await run(numbers(32));
  expect(statesOf(outcomes)).toEqual(range(32).map((n) => (n === 2 ? state : 'stored')));
  expect(outcomes[2]?.error?.message).toMatch(error);
  expect(await effects()).toEqual(range(32).filter((n) => n !== 2));
  if (!error.test('lost')) expect(calls).toHaveLength(11);
});

test('the follow-ups and settings of a failed call are dropped, even if it reorders its batch', async () => {
  const tenants = new Set<unknown>();
  const { run } = openLane(async (batch, { client }) => {
    const { rows } = await client.query<{ tenant: string | null }>(`select current_setting('app.tenant', true) tenant`);
    tenants.add(rows[0]?.tenant ?? '');
    await client.query(`set app.tenant to 'a'`);
    for (const { result, context } of batch.reverse()) context.send('number', { n: result });
    if (batch.some(({ result }) => result === 3)) throw new Error('no');
  });
  const outcomes = await run(numbers(4));
  const sent = outcomes.map((outcome) => outcome?.followUps?.map(({ body }): unknown => JSON.parse(String(body))));
  expect(sent).toMatchObject([[{ data: { n: 0 } }], [{ data: { n: 1 } }], [{ data: { n: 2 } }], undefined]);
  expect(await column(`select 1 as value from ingestion.messages where source = 'follow-up'`)).toHaveLength(3);
  expect([...tenants]).toEqual(['']);
});

test('a statement that hangs is canceled, and only its message fails', async () => {
  const hang: StoreMany<number> = ([first], { client }) => first?.result === 0 && client.query('select pg_sleep(3600)');
  const outcomes = await openLane(hang, { timeout: 2_000 }).run(numbers(2));
  expect(outcomes).toMatchObject([
    { error: { message: 'storeMany did not finish within 2000 ms' } },
    { state: 'stored' },
  ]);
  expect(await effects()).toEqual([1]);
});

test.each([
  ['throws', () => Promise.reject(new Error('no')), 255],
  ['hangs', () => new Promise(swallow), 150],
])('a function that always %s fails every message after a bounded number of calls', async (how, fail, maxCalls) => {
  let calls = 0;
  const storeMany = () => {
    calls += 1;
    return fail();
  };
  const kinds = kindsOf(defineKind({ name: 'number', data, storeMany }));
  const outcomes = await openLaneOf(kinds, how === 'hangs' ? { timeout: 5 } : {})(numbers(128));
  expect(statesOf(outcomes)).toEqual(Array(128).fill('waiting'));
  expect(calls).toBeLessThanOrEqual(maxCalls);
});

test.each([
  ['deadlocks', `do $$ begin raise deadlock_detected; end $$`],
  ['lost connections', 'select pg_terminate_backend(pg_backend_pid())'],
])('%s of a batch do not count against its messages', async (_, statement) => {
  let calls = 0;
  const { run } = openLane((_, { client }) => (calls += 1) <= 3 && client.query(statement));
  expect(statesOf(await run(numbers(2)))).toEqual(['stored', 'stored']);
  expect(await effects()).toEqual([0, 1]);
});

test('an interrupted call uses up no attempt', async () => {
  const stop = new AbortController();
  expect(await openLane(() => stop.abort(), { cutOff: stop.signal }).run(numbers(2))).toEqual([undefined, undefined]);
  expect(await effects()).toEqual([]);
});

test('a batch runs again without the messages that another consumer has settled', async () => {
  const messages = numbers(4);
  await openLane().run(messages.slice(1, 3));
  const { calls, run } = openLane();
  expect(statesOf(await run(messages))).toEqual(['stored', undefined, undefined, 'stored']);
  expect(calls).toEqual([range(4), [0, 3]]);
  expect(await effects()).toEqual(range(4));
});

test('interleaved kinds get one call each, while store and storeDeletion get one per message', async () => {
  const calls: string[] = [];
  const batching = (name: string) =>
    defineKind({
      name,
      data,
      storeMany: (batch) => calls.push(`${name} ${batch.map(({ result }) => result.n).join()}`),
      storeDeletion: ({ n }) => calls.push(`delete ${n}`),
    });
  const kind = batching('a');
  const single = defineKind({ name: 'c', data, store: ({ n }) => calls.push(`c ${n}`) });
  const deletion = newMessage(messageOf('a', {}), { kind, deletion: { isFollowed: true, key: {}, keyData: { n: 9 } } });
  const messages = ['a', 'b', 'c', 'a', 'b', 'c'].map((name, n) => messageOf(name, { n }));
  await openLaneOf(kindsOf(kind, batching('b'), single))(messages.toSpliced(1, 0, deletion));
  expect(calls).toEqual(['a 0,3', 'delete 9', 'b 1,4', 'c 2', 'c 5']);
});

test('an error that only occurs with several entries is logged, although no attempt fails', async () => {
  const lines: string[] = [];
  const kind = defineKind({
    name: 'single',
    data: Type.Object({}),
    storeMany(batch) {
      if (batch.length > 1) throw new Error('one at a time');
    },
  });
  const run = openLaneOf(kindsOf(kind), { logger: pino({}, { write: (line) => lines.push(line) }) });
  expect(await run(range(2).map(() => messageOf('single', {})))).toMatchObject([
    { state: 'stored' },
    { state: 'stored' },
  ]);
  expect(lines.join()).toContain('one at a time');
});

test('an error that quotes the whole batch reveals no hidden value in outcomes or the log', async () => {
  const lines: string[] = [];
  const kind = defineKind({
    name: 'card',
    data: Type.Object({ card: Type.String() }),
    hide: ['card'],
    storeMany(batch) {
      const error = new Error(`declined: ${batch.map(({ result }) => result.card).join(' ')}`);
      batch[0]?.context.log.warn(error);
      throw error;
    },
  });
  const run = openLaneOf(kindsOf(kind), { logger: pino({}, { write: (line) => lines.push(line) }) });
  const outcomes = await run(range(4).map((n) => messageOf('card', { card: `zqsecret${n}` })));
  for (const text of [lines.join(), JSON.stringify(outcomes.map((outcome) => outcome?.error))]) {
    expect(text).toContain('declined');
    expect(text).not.toContain('zqsecret');
  }
  expect(lines.filter((line) => line.includes('splitting the batch'))).toHaveLength(1);
});
