import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { InvalidMessageError, RetryLater, Unavailable } from '../../messages/failure.ts';
import { type AnyKind, type Handler, kindsOf, type Row } from '../../messages/message-kind.ts';
import type { Message } from '../../messages/message.ts';
import { order } from '../../plugins/orders/kind.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { runSteps } from '../../messages/steps.ts';
import { isForgotten } from '../../test/harness/garbage.ts';
import { LONGEST_OVERTIME } from './deadlines.ts';
import { createHandlers, type HandlerOptions } from './handlers.ts';
import { createDecide } from './outcome.ts';
import { DestinationOutageError } from '../outage/hold.ts';

const ROW: Row = {
  system: 'system_1',
  source_id: 1,
  product: 'x',
  price: '1.00',
  security_check: true,
  created_at: '2026-01-01T00:00:00Z',
};
const kinds = kindsOf(order);
const never = new AbortController().signal;
const messageOf = (handle: Handler<unknown>) =>
  ({
    ...{ messageId: 'a', kind: 'order', cycle: 0, attempt: 0, state: 'new', body: () => undefined },
    content: { kind: { ...order, handle } as AnyKind, message: {} },
  }) as unknown as Message;
const stuck: Handler<unknown> = () => new Promise(() => undefined);

const handlersWith = (options: Partial<HandlerOptions> = {}) =>
  createHandlers({
    ...{ kinds, logger: pino({ level: 'silent' }), timeout: 5_000, cutOff: never },
    decide: createDecide(kinds, () => retryPolicyOf(5, '10s')),
    openSession: () => expect.unreachable('this test has no destination'),
    isAnswering: () => Promise.resolve(true),
    ...options,
  });

async function outcomeOf(handle: Handler<unknown>, options?: Partial<HandlerOptions>) {
  const end = await handlersWith(options)(messageOf(handle));
  return end && 'outcome' in end ? end.outcome : end;
}

test('the row to store is what a handler returns or resolves with', async () => {
  expect(await outcomeOf(() => ROW)).toMatchObject({ state: 'stored', row: ROW });
  expect(await outcomeOf(() => Promise.resolve(ROW))).toMatchObject({ state: 'stored', row: ROW });
  // Without a promise, thousands of messages are processed in one turn of the event loop.
  expect(handlersWith()(messageOf(() => ROW))).not.toBeInstanceOf(Promise);
});

test.each<[unknown, string, string]>([
  [new Error('no route'), 'transient', 'no route'],
  ['a text', 'transient', 'a text'],
  [undefined, 'transient', 'undefined'],
  ['', 'transient', 'an error without a message'],
  [new Error('\0'), 'transient', 'an error without a message'],
  [Object.create(null), 'transient', 'an error without a message'],
  [new InvalidMessageError('bad'), 'invalid_message', 'bad'],
  [new Error(`a\0b${'x'.repeat(2_000)}`), 'transient', `ab${'x'.repeat(998)}`],
])('anything a handler throws becomes a failure with a storable message: %o', async (thrown, kind, message) => {
  const failing: Handler<unknown> = () => {
    throw thrown;
  };
  expect(await outcomeOf(failing)).toMatchObject({ error: { kind, message } });
});

const circle: Record<string, unknown> = {};
circle.self = circle;

test.each<[unknown, string]>([
  [undefined, 'the handler returned no row'],
  [{ ...ROW, price: undefined }, '"price" is missing'],
  [{ ...ROW, color: 'red' }, '"color", which is not a column of orders'],
  [[ROW], 'the handler returned no row'],
  [{ ...ROW, price: new Map() }, '"price" that cannot be stored: values of type Map'],
  [{ ...ROW, price: { net: Promise.resolve(1) } }, '"price" that cannot be stored: values of type Promise'],
  [{ ...ROW, price: circle }, '"price" that cannot be stored: it refers to itself'],
  [{ ...ROW, created_at: new Date(NaN) }, '"created_at" that cannot be stored: it has an invalid date'],
])('an invalid row is not retried, and its error names the column: case %#', async (returned, message) => {
  const error = { kind: 'refused_by_endput', message: expect.stringContaining(message) as string };
  expect(await outcomeOf(() => returned as Row)).toMatchObject({ state: 'dead', error });
  expect(await outcomeOf(() => Promise.resolve(returned as Row))).toMatchObject({ state: 'dead', error });
});

test('a step whose result cannot be saved is not retried', async () => {
  expect(await outcomeOf(runSteps({ charge: () => circle, store: () => ROW }))).toMatchObject({
    state: 'dead',
    error: { message: expect.stringContaining('step charge returned a result') as string },
  });
});

test('a promise that is not a native one is awaited', async () => {
  type Settle = (value: unknown) => void;
  const resolving = { then: (resolve: Settle) => resolve(ROW) };
  const rejecting = { then: (_: Settle, reject: Settle) => reject({ message: 'declined' }) };
  expect(await outcomeOf(() => resolving)).toMatchObject({ state: 'stored', row: ROW });
  expect(await outcomeOf(() => rejecting)).toMatchObject({ state: 'waiting', error: { message: 'declined' } });
});

test('a handler can choose the delay before the next attempt', async () => {
  const busy = () => Promise.reject(new RetryLater('30s', 'too many requests'));
  expect(await outcomeOf(busy)).toMatchObject({
    state: 'waiting',
    delay: 30_000,
    error: { message: 'too many requests' },
  });
});

test('an unavailable service is reported without an attempt', async () => {
  expect(await outcomeOf(() => Promise.reject(new Unavailable('the payment provider')))).toEqual({
    unavailable: 'the payment provider',
  });
});

test('a handler that never returns is aborted at its deadline', async () => {
  let isAborted = false;
  const hanging: Handler<unknown> = (_, { signal }) => {
    signal.addEventListener('abort', () => (isAborted = true));
    return new Promise(() => undefined);
  };
  expect(await outcomeOf(hanging, { timeout: 20 })).toMatchObject({
    state: 'waiting',
    error: { kind: 'transient', message: 'no result after 20 ms' },
  });
  expect(isAborted).toBe(true);
});

test('a handler that waits for the destination fails if the destination responds, and otherwise spends no attempt', async () => {
  const asking: Handler<unknown> = async (_, { query }) => (await query<Row>('select pg_sleep(60)', []))[0] ?? ROW;
  const query = () => new Promise<never>(() => undefined);
  const openSession = () => ({ query, finish: query, end: () => undefined });
  expect(await outcomeOf(asking, { timeout: 20, openSession })).toMatchObject({ state: 'waiting' });
  const isAnswering = () => Promise.resolve(false);
  await expect(outcomeOf(asking, { timeout: 20, openSession, isAnswering })).rejects.toThrow(DestinationOutageError);
});

test('a handler that never gets a connection gives up without spending an attempt', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const query = () => new Promise<never>(() => undefined);
  const waiting = { before: 0, since: performance.now() - 20 };
  const end = await outcomeOf((_, context) => context.query('select 1', []).then(() => ROW), {
    timeout: 20,
    openSession: () => ({ query, finish: query, end: () => undefined, waiting }),
    // This is also called for each extension of the deadline.
    onStart: () => void vi.advanceTimersByTime(LONGEST_OVERTIME / 3),
  });
  expect(end).toEqual({ unavailable: expect.stringContaining('DESTINATION_CONNECTIONS') as string });
  expect(performance.now() - waiting.since).toBeGreaterThan(LONGEST_OVERTIME);
});

test('a handler interrupted by shutdown does not count as an attempt', async () => {
  const stop = new AbortController();
  const stopping: Handler<unknown> = (...given) => {
    queueMicrotask(() => stop.abort());
    return stuck(...given);
  };
  expect(await outcomeOf(stopping, { cutOff: stop.signal })).toBeUndefined();
});

test('a handler does not start once its session has ended', async () => {
  let starts = 0;
  const counting = () => {
    starts += 1;
    return Promise.resolve(ROW);
  };
  expect(await outcomeOf(counting, { cutOff: AbortSignal.abort() })).toBeUndefined();
  expect(starts).toBe(0);
});

test('a message can be garbage-collected even if its handler listened to the signal', async () => {
  let given: WeakRef<AbortSignal> | undefined;
  await outcomeOf(
    (_, { signal }) => {
      given = new WeakRef(signal);
      signal.addEventListener('abort', () => undefined);
      return ROW;
    },
    { cutOff: new AbortController().signal },
  );
  expect(given && (await isForgotten(given))).toBe(true);
});
