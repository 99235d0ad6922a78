import { Compile } from 'typebox/compile';
import { expect, test } from 'vitest';
import type { AttemptRecord } from '../../../messages/attempt-record.ts';
import { KindsByName, kindsOf } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { copyOf } from '../../../messages/source-table.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { orderOf } from '../../../plugins/orders/web/fields.ts';
import { type KnownMessage, MessageDetails, messageDetails } from './details.ts';

const ID = '08d0382e-8681-58ff-a43e-12f9d167641c';
const NOW = new Date('2026-01-01T01:00:00.000Z');
const ago = (seconds: number) => new Date(NOW.getTime() - seconds * 1000);
const error = { kind: 'transient', message: 'why' } as const;

const record = (attempt: number, seconds: number, outcome: AttemptRecord['outcome'] = 'retrying'): AttemptRecord => ({
  message_id: ID,
  cycle: 0,
  processing: { processing_attempts: attempt, processing_info: 'info', processing_times: 3 },
  origin: { system: 'system_1' },
  order: { id: 7, product: 'Tea', price: '1.00', created_at: '2026-01-01T00:00:00.000000Z' },
  processed_at: ago(seconds).toISOString(),
  outcome,
  ...(outcome !== 'succeeded' && { error }),
  consumer: 'host:1',
});
const message = (attempt: number, seconds: number, more: object = {}) => {
  const body = Buffer.from(JSON.stringify({ order: { id: 7, product: 'Tea', price: '1.00' } }));
  return {
    ...{ messageId: ID, kind: 'order', source: 'system_1', cycle: 0, attempt, body: () => body },
    ...{ state: 'dead', settledAt: ago(seconds), reason: 'attempts_exhausted', error },
    ...more,
  } as KeptMessage;
};
const waiting = (attempt: number, seconds: number) =>
  message(attempt, seconds, { state: 'waiting', dueAt: ago(seconds - 10), reason: undefined });

function details(given: Partial<KnownMessage>) {
  const known = {
    kinds: kindsOf(order),
    messageId: ID,
    message: undefined,
    records: [],
    maxAttempts: 5,
    ttl: 600_000,
    now: NOW,
    ...given,
  };
  const found = messageDetails(known);
  if (found !== undefined) expect([...Compile(MessageDetails).Errors(found)]).toEqual([]);
  return found && { ...found, order: orderOf(known) };
}
const places = (found: ReturnType<typeof details>) =>
  found?.timeline.map(({ attempt, record: kind, outcome }) => `${attempt} ${kind} ${outcome ?? 'null'}`);

test('an order without a row and without records is unknown', () => {
  expect(details({})).toBeUndefined();
  expect(details({ records: undefined })).toBeUndefined();
});

test('an order whose row was deleted is described by its records', () => {
  const found = details({ records: [record(1, 15)] });
  expect(found).toMatchObject({ state: 'unsettled', source: 'system_1', order: { source_id: 7 }, position: null });
});

test('a message that retention has deleted is unknown, even if its records still exist', () => {
  const kinds = new KindsByName(kindsOf(order), { keep: { stored: '2m' } });
  expect(details({ kinds, records: [record(1, 121, 'succeeded')] })).toBeUndefined();
  expect(details({ kinds, records: [record(1, 119, 'succeeded')] })).toBeDefined();
});

test('a waiting order has its attempts so far and the time of the next one', () => {
  const found = details({ message: waiting(2, 5), records: [record(1, 15), record(2, 5)] });
  expect(found).toMatchObject({
    state: 'waiting',
    history: 'complete',
    next_attempt_at: ago(-5).toISOString(),
    source: 'system_1',
    title: 'Tea',
    order: { source_id: 7, product: 'Tea' },
  });
  expect(places(found)).toEqual(['1 recorded retrying', '2 recorded retrying']);
});

test('a dead letter has its five attempts and its reason', () => {
  const records = [1, 2, 3, 4, 5].map((attempt) => record(attempt, 50 - attempt, attempt === 5 ? 'dead' : 'retrying'));
  const found = details({ message: message(5, 45), records });
  expect(found).toMatchObject({ state: 'dead', reason: 'attempts_exhausted', error, history: 'complete' });
  expect(found?.timeline).toHaveLength(5);
});

test('old attempts without a record have expired, and recent ones are not recorded yet', () => {
  const old = details({ message: message(3, 1_000) });
  expect(places(old)).toEqual(['1 expired retrying', '2 expired retrying', '3 expired dead']);
  expect(old?.history).toBe('expired');
  const partly = details({ message: message(3, 100), records: [record(3, 100, 'dead')] });
  expect(places(partly)).toEqual(['1 expired retrying', '2 expired retrying', '3 recorded dead']);
  const overtaken = details({ message: message(3, 2), records: [record(1, 20), record(3, 2, 'dead')] });
  expect(places(overtaken)).toEqual(['1 recorded retrying', '2 not_yet retrying', '3 recorded dead']);
  expect(overtaken?.history).toBe('complete');
  const fresh = details({ message: waiting(2, 0), records: [record(1, 10)] });
  expect(places(fresh)).toEqual(['1 recorded retrying', '2 not_yet retrying']);
  expect(fresh?.history).toBe('complete');
});

test('state and position are known even if the log is unavailable', () => {
  const found = details({ message: waiting(2, 5), records: undefined });
  expect(found).toMatchObject({ state: 'waiting', position: { attempt: 2 }, history: 'unavailable' });
  expect(places(found)).toEqual(['1 unavailable retrying', '2 unavailable retrying']);
});

test('a redriven dead letter is waiting, and attempts of its first cycle may have expired', () => {
  const found = details({ message: { ...waiting(1, 5), cycle: 1 } });
  expect(found).toMatchObject({ state: 'waiting', position: { cycle: 1, attempt: 1 }, history: 'expired' });
  const records = [record(1, 50, 'dead')];
  expect(places(details({ message: { ...waiting(0, 5), cycle: 1 }, records }))).toEqual(['1 recorded dead']);
});

test('an invalid body does not break the details', () => {
  for (const body of ['', 'null', '[]', '{"order":5}', '{"order":{"id":"x","product":7}}', '\u0000'])
    expect(details({ message: message(1, 5, { body: () => Buffer.from(body) }) })).toBeDefined();
});

test('the number of attempts is that of the kind, if it has a retry policy', () => {
  const kinds = kindsOf({ ...order, retries: { attempts: 3 } });
  expect(details({ kinds, message: message(3, 1) })?.max_attempts).toBe(3);
  expect(details({ message: message(3, 1) })?.max_attempts).toBe(5);
});

test('a stored message whose body and records were deleted is named after its kind', () => {
  const stored = message(1, 1_000, {
    kind: 'mail',
    state: 'stored',
    body: () => undefined,
    reason: undefined,
    error: undefined,
  });
  expect(details({ message: stored })).toMatchObject({ state: 'stored', kind: 'mail', title: 'mail' });
});

test('a copy that records only failures says why an attempt has no record, and is named by its key', () => {
  const kinds = kindsOf(copyOf({ record: 'failures' })('public.items'));
  const row = { kind: 'items', state: 'stored', cycle: 2, error: undefined, reason: undefined, body: () => undefined };
  const version = { number: 9, key: '{"id":"7"}' };
  const of = (more = {}) => details({ kinds, message: message(1, 1, { ...row, version, ...more }) });
  expect(of()).toMatchObject({
    title: 'items 7',
    history: 'failures_only',
    timeline: [{ record: 'omitted', outcome: 'succeeded' }],
  });
  expect(of({ followsFailure: true })?.timeline).toMatchObject([{ record: 'not_yet' }]);
});
