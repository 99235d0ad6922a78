import Type from 'typebox';
import { describe, expect, expectTypeOf, test } from 'vitest';
import { tryKind } from '../testing/try-kind.ts';
import { receivedMessageOf, decodeJson, type Incoming } from './incoming.ts';
import { MAX_BODY_BYTES } from './body.ts';
import { contentOf } from './content.ts';
import { defineKind } from './define-kind.ts';
import { type AnyKind, kindsOf } from './message-kind.ts';
import { newMessage } from './message.ts';
import { receivedOf } from './received.ts';

const anything = defineKind({ name: 'event', on: { '*': (data) => data } });

const arrive = (bytes: Buffer, more: Partial<Incoming> = {}) =>
  receivedMessageOf({ kind: anything, source: 'hooks', bytes, payload: decodeJson(bytes), metadata: {}, ...more });
const read = (arrival: ReturnType<typeof arrive>, kind: AnyKind = anything) =>
  contentOf(newMessage(arrival), kindsOf(kind));

describe('a received payload', () => {
  test('is embedded as it arrived, before the metadata', () => {
    const json = '{ "id": 820982911946154508,\n "price": 1.10 }';
    const arrival = arrive(Buffer.from(json), { key: 'evt_1', metadata: { type: 'paid' } });
    expect(String(arrival.body())).toBe(
      `{"message_id":"${arrival.messageId}","origin":{"system":"hooks"},"data":${json},"received":{"type":"paid"}}`,
    );
    expect(read(arrival)).toMatchObject({
      message: { data: { id: '820982911946154508', price: 1.1 } },
      metadata: { type: 'paid' },
    });
  });

  test('has an ID that depends on its kind and key, and a new one without a key', () => {
    const idOf = (more: Partial<Incoming>) => arrive(Buffer.from('{}'), more).messageId;
    // Destinations keep these IDs, so they must never change.
    expect(idOf({ key: 'evt_1' })).toMatchInlineSnapshot(`"d6611962-c395-865a-8829-8cf7cd1e0912"`);
    expect(idOf({ key: 'evt_1', kind: { ...anything, name: 'other' } })).not.toBe(idOf({ key: 'evt_1' }));
    expect(idOf({})).not.toBe(idOf({}));
  });

  const large = 'x'.repeat(MAX_BODY_BYTES);
  test.each([
    ['a NUL', '{"a":"\\u0000"}', { a: '\0' }],
    ['half of a surrogate pair', '{"a":"\\ud83d"}', { a: '\ud83d' }],
    ['a byte order mark', '\ufeff{"a":1}', { a: 1 }],
    ['an array', '[1]', [1]],
    ['null', 'null', null],
    ['a large integer', '12345678901234567890', '12345678901234567890'],
    ['more bytes than our queues take', `"${large}"`, large],
    ['the deepest nesting', `${'['.repeat(499)}${']'.repeat(499)}`, expect.any(Array) as unknown],
  ])('reaches the handler with %s', (_, json, data) => {
    expect(read(arrive(Buffer.from(json)))).toMatchObject({ message: { data } });
  });

  test.each([
    ['is empty', Buffer.alloc(0), 'is not JSON'],
    ['is not UTF-8', Buffer.from([0x22, 0xff, 0x22]), 'is not JSON'],
    ['would add a field to the envelope', Buffer.from('1,"origin":{}'), 'is not JSON'],
    ['is nested too deeply', Buffer.from(`${'['.repeat(500)}${']'.repeat(500)}`), 'is nested deeper than 499 levels'],
  ])('keeps its bytes if it %s', (_, bytes, reason) => {
    const arrival = arrive(bytes);
    expect(read(arrival)).toEqual({ unreadable: expect.stringContaining(reason) as unknown });
    expect(receivedOf(JSON.parse(String(arrival.body())))?.bytes).toBe(bytes.toString('base64'));
  });

  test('keeps its bytes if JSON cannot represent what a decoder has made of them', () => {
    const decoded = (data: unknown) => read(arrive(Buffer.from('x'), { payload: { data } }));
    expect(decoded({ id: 2n ** 63n })).toMatchObject({ message: { data: { id: '9223372036854775808' } } });
    expect(decoded({ ratio: NaN })).toEqual({ unreadable: expect.stringContaining('"ratio" is NaN') as unknown });
  });
});

describe('on', () => {
  const github = defineKind({
    name: 'github',
    on: {
      'issues.opened': (data: { number: number }) => data.number,
      issues: (_, { action }) => Promise.resolve(`other: ${action}`),
    },
    store: (result) => expectTypeOf(result).toEqualTypeOf<number | string>(),
  });

  test('prefers the type with its action, and ignores other types', async () => {
    expect(await tryKind(github, { number: 7 }, { type: 'issues', action: 'opened' })).toMatchObject({ result: 7 });
    expect(await tryKind(github, {}, { type: 'issues', action: 'closed' })).toMatchObject({ result: 'other: closed' });
    for (const type of ['push', 'constructor']) {
      expect(await tryKind(github, {}, { type })).toMatchObject({ state: 'ignored' });
      expect(arrive(Buffer.from('{}'), { kind: github, metadata: { type } }).isIgnored).toBe(true);
    }
  });

  test('does not ignore a message without a type', () => {
    const arrival = arrive(Buffer.from('{}'), { kind: github });
    expect(read(arrival, github)).toEqual({ unreadable: expect.stringContaining('has no type') as unknown });
  });

  test('does not ignore a payload whose action cannot be read', () => {
    const kind = defineKind({ name: 'github', on: { 'issues.opened': () => undefined } });
    const isIgnored = (type: string) => arrive(Buffer.from('{"action":'), { kind, metadata: { type } }).isIgnored;
    expect([isIgnored('issues'), isIgnored('push')]).toEqual([false, true]);
  });

  test('makes a dead letter of a stored message whose type has lost its handler', () => {
    const stored = arrive(Buffer.from('{}'), { metadata: { type: 'push' } });
    expect(read(stored, { ...github, name: 'event' })).toEqual({
      unreadable: expect.stringContaining('has no handler for the type push') as unknown,
    });
  });

  test('returns rows for a table, from validated data', async () => {
    const payment = defineKind({
      name: 'payment',
      data: Type.Object({ amount: Type.Integer() }),
      table: 'payments',
      columns: ['amount'],
      on: {
        paid: ({ amount }) => ({ amount }),
        refunded: ({ amount }) => Promise.resolve({ amount: 0 - amount }),
        // @ts-expect-error The row lacks a column.
        failed: () => ({}),
      },
    });
    expect(await tryKind(payment, { amount: 5 }, { type: 'refunded' })).toMatchObject({ row: { amount: -5 } });
    expect(await tryKind(payment, { amount: 'five' }, { type: 'paid' })).toMatchObject({ reason: 'invalid_message' });
  });

  test('is refused if it is empty, or beside another handler', () => {
    expect(() => defineKind({ name: 'a', on: {} })).toThrow('needs a function for each type');
    expect(() => defineKind({ name: 'a', on: { a: () => 1 }, handle: () => 1 })).toThrow('both on and handle');
  });
});

test('a title from a large payload is shortened for the attempt log', () => {
  const kind = defineKind({ name: 'event', title: String, on: { '*': () => undefined } });
  const body = { message_id: '5e1b1a52-6f6e-5a8b-9e0c-0a3a5d3f6b1e', data: 'x'.repeat(1_000), received: {} };
  expect(kind.record(kind.read(body)).title).toHaveLength(256);
});

test('every step sees the metadata', async () => {
  const kind = defineKind({
    name: 'billing',
    data: Type.Object({}),
    steps: {
      first: (_, { routingKey }) => routingKey,
      second: (_, { results, headers }) => [results.first as string, headers],
    },
  });
  const tried = await tryKind(kind, {}, { routingKey: 'billing.eu', headers: { tenant: 'a' } });
  expect(tried.result).toEqual(['billing.eu', { tenant: 'a' }]);
});
