import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { readFollowUps, readParent } from '../db/destination/messages/follow-ups.ts';
import { takeStep } from '../db/destination/retention/step.ts';
import { readReceivedBalance } from '../db/destination/totals.ts';
import { rowsOf } from '../db/pool.ts';
import { defineKind } from '../messages/define-kind.ts';
import { sendingOf } from '../messages/follow-ups.ts';
import { FOLLOW_UP_SOURCE } from '../messages/outgoing.ts';
import type { Send } from '../messages/send.ts';
import { type AnyKind, kindsOf } from '../messages/message-kind.ts';
import { lanesOf } from '../messages/lanes.ts';
import { type Attempt, messageAfter, newMessage } from '../messages/message.ts';
import { retryPolicyOf } from '../messages/retries.ts';
import { notYet } from '../messages/steps.ts';
import { laneKey } from '../rabbitmq/topology.ts';
import { openEndput } from '../test/harness/databases.ts';
import { outletOn } from '../test/harness/fake-broker.ts';
import { recordAttempts } from './pipeline/after-settling.ts';
import { createHandlers } from './pipeline/handlers.ts';
import { createOutageHold } from './outage/hold.ts';
import { createDecide } from './pipeline/outcome.ts';
import { passOf } from './tasks/retention.ts';
import { settleAttempts } from './pipeline/settle.ts';
import { openStores } from './pipeline/stores.ts';

const logger = pino({ level: 'silent' });
const cutOff = new AbortController().signal;
const { pool, url } = await openEndput();
await pool.query('create table public.numbers (message_id uuid primary key, n int check (n <> 2))');

const data = Type.Object({ n: Type.Integer() });
const note = defineKind({ name: 'note', data: Type.Object({ text: Type.String() }), handle: () => undefined });

/** Opens a lane for a parent kind, and forgets the arrivals of earlier tests. */
async function openLane(kind: AnyKind) {
  await pool.query('delete from ingestion.arrivals');
  const kinds = kindsOf(kind, note);
  const decide = createDecide(kinds, () => retryPolicyOf(5, '10s'));
  const hold = createOutageHold({ limit: 600_000, cutOff, logger, onOutage: () => undefined });
  const common = { kinds, pool, hold, decide, logger, cutOff, timeout: 600_000, sending: sendingOf(kinds) };
  const stores = openStores(url, 'test', { ...common, concurrency: 1 });
  onTestFinished(stores.close);
  const openSession = () => expect.unreachable('these handlers send no queries');
  const handle = createHandlers({ ...common, openSession, isAnswering: () => Promise.resolve(true) });
  const run = async (message: Attempt['message']) => (await handle(message)) as Attempt;
  const messageOf = (n: number, messageId: string = randomUUID()) => {
    const body = Buffer.from(JSON.stringify({ message_id: messageId, data: { n } }));
    return newMessage({ messageId, kind: kind.name, source: 'test', traceparent: undefined, body: () => body });
  };
  return {
    ...{ kinds, run, messageOf },
    runAll: (...numbers: number[]) => Promise.all(numbers.map((n) => run(messageOf(n)))),
    settle: (attempts: readonly Attempt[]) => settleAttempts(attempts, { ...common, stores }),
  };
}

/** The texts of the notes in the order of their acceptance. */
async function accepted(): Promise<string[]> {
  const text = `select convert_from(body, 'utf8')::json #>> '{data,text}' as text
                  from ingestion.arrivals join ingestion.message_bodies using (message_id) order by n`;
  return (await rowsOf<{ text: string }>(pool, text)).map((row) => row.text);
}

test('only committed attempts send, and only once, although their batch is split and repeated', async () => {
  const { runAll, settle } = await openLane(
    defineKind({
      ...{ name: 'number', data, table: 'numbers', columns: ['n'] },
      handle: ({ n }, { send }) => {
        send(note, { text: `${n}` });
        if (n === 1) throw new Error('it fails');
        return { n };
      },
    }),
  );
  const attempts = await runAll(0, 1, 2, 3, 4);
  // Another consumer has settled a failed attempt of the last message first.
  const outcome = { state: 'waiting', delay: 1, error: { kind: 'transient', message: 'elsewhere' } } as const;
  await settle(attempts.slice(4).map((attempt) => ({ ...attempt, outcome })));
  await settle(attempts);
  expect(await settle(attempts)).toEqual([]);
  expect(await accepted()).toEqual(['0', '3']);
});

test('the order of the calls holds across attempts, a key counts once, and the books balance', async () => {
  const { kinds, runAll, settle } = await openLane(
    defineKind({
      ...{ name: 'number', data },
      handle: async ({ n }, { send }) => {
        send(note, { text: `a${n}` });
        await Promise.resolve();
        send(note, { text: `b${n}` }, { delay: '1h' });
        send(note, { text: `key ${n}` }, { key: 'once' });
      },
    }),
  );
  const settled = await settle((await runAll(0, 1, 2)).reverse());
  await settle(await runAll(3));
  expect(await accepted()).toEqual(['a0', 'a1', 'a2', 'b0', 'key 0', 'b1', 'b2', 'a3', 'b3']);
  const [books] = await readReceivedBalance(pool, []);
  expect(books).toMatchObject({ source: FOLLOW_UP_SOURCE, received: books?.waiting, duplicates: 3 });

  const publications: unknown[] = [];
  const outlet = outletOn((some) => Promise.resolve(void publications.push(...some)), kinds);
  await recordAttempts(settled, { ...outlet, kinds, lanes: lanesOf(kinds), maxAttemptsOf: () => 5 });
  expect(publications).toMatchObject([{ type: 'ticket', routingKey: laneKey('note') }]);
});

test('a store that fails sends nothing, and one that runs again after a rollback sends once', async () => {
  const calls: number[] = [];
  let late: Send | undefined;
  const { runAll, settle } = await openLane(
    defineKind({
      ...{ name: 'number', data },
      handle: ({ n }, { send }) => {
        send(note, { text: `handler ${n}` });
        return n;
      },
      store: (n, { send }) => {
        calls.push(n);
        late = send;
        send(note, { text: `store ${n}` });
        if (n === 1) throw new Error('it fails');
      },
    }),
  );
  const attempts = await runAll(0, 1, 2);
  await settle(attempts.slice(2));
  // The last message is settled already, so a transaction that includes it is rolled back.
  await settle(attempts);
  expect(calls.filter((n) => n === 2)).toHaveLength(2);
  expect(await accepted()).toEqual(['handler 2', 'store 2', 'handler 0', 'store 0']);
  expect(late?.(note, { text: 'late' })).toBe('00000000-0000-0000-0000-000000000000');
});

test('each finished step commits its follow-ups, which are linked to its attempt', async () => {
  let polls = 0;
  const { run, runAll, settle } = await openLane(
    defineKind({
      ...{ name: 'number', data },
      steps: {
        reserve: (_, { send }) => send(note, { text: 'reserved' }),
        pay: (_, { send }) => {
          send(note, { text: `poll ${(polls += 1)}` });
          return polls === 1 ? notYet : undefined;
        },
      },
    }),
  );
  let [attempt] = (await settle(await runAll(0))) as [Attempt];
  expect(await accepted()).toEqual(['reserved']);
  while (attempt.outcome.state === 'waiting')
    [attempt] = (await settle([await run(messageAfter(attempt))])) as [Attempt];
  expect(await accepted()).toEqual(['reserved', 'poll 2']);

  const { messageId } = attempt.message;
  const children = await readFollowUps(pool, messageId);
  expect(children).toMatchObject([1, 3].map((number) => ({ kind: 'note', state: 'waiting', attempt: number })));
  expect(await readParent(pool, children[1]?.messageId ?? '')).toMatchObject({ messageId, state: 'stored' });
});

test('a row that returns after retention has deleted its message sends again, although its earlier follow-up still exists', async () => {
  const { kinds, run, messageOf, settle } = await openLane(
    defineKind({
      ...{ name: 'row', data, keep: { stored: '1d' } },
      handle: ({ n }, { send }) => void send(note, { text: `version ${n}` }),
    }),
  );
  const messageId = randomUUID();
  const insertRow = async (number: number) => {
    const version = { number, digest: 'a'.repeat(32), key: '{"id":"1"}' };
    await settle([await run({ ...messageOf(number, messageId), version })]);
  };
  await insertRow(1);
  await pool.query(
    `update ingestion.messages set state = 'deleted', version = 2, content = null, changed_at = now() - interval '2 days' where kind = 'row'`,
  );
  expect(await takeStep(pool, passOf(kinds, []))).toMatchObject({ deleted: { part: 'messages', rows: 1 } });
  await insertRow(3);
  expect(await accepted()).toEqual(['version 1', 'version 3']);
});
