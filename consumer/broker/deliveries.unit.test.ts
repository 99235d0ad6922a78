import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { idOfBytes, MAX_BODY_BYTES, parseBody } from '../../messages/body.ts';
import config from '../../ingestion.config.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { copyOf } from '../../messages/source-table.ts';
import { anyMessage } from '../../test/harness/any-message.ts';
import { deliveryOf, orderMessage } from '../../test/harness/deliveries.ts';
import { paddedBody } from '../../test/harness/padded-body.ts';
import { readDelivery } from './deliveries.ts';

const ID = '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55';
const ORDER = orderMessage({ messageId: ID });
const read = (body: unknown, properties: Parameters<typeof deliveryOf>[1] = {}) =>
  readDelivery(deliveryOf(body, properties), config.kinds);

test('the header redelivered counts on a ticket, and on an order only from a trusted user', () => {
  const headers = { redelivered: 1 };
  expect(read([{ id: ID, cycle: 0, attempt: 1 }], { type: 'ticket', headers }).redelivered).toBe(true);
  expect(read(ORDER, { type: 'order', headers }).redelivered).toBe(false);
  const copy = deliveryOf(ORDER, { type: 'order', headers, userId: 'us' });
  expect(readDelivery(copy, config.kinds, new Set(['us'])).redelivered).toBe(true);
});

test('an invalid order gets the same reason with and without the property messageId', () => {
  const contents = [{}, { messageId: ID }].map(
    (properties) => read({ ...ORDER, order: {} }, properties).members[0]?.message?.content,
  );
  expect(contents[0]).toEqual({ unreadable: expect.stringMatching(/^order /) as string });
  expect(contents[1]).toEqual(contents[0]);
});

test('an order from a source starts at position (0, 0) regardless of its headers', () => {
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  const headers = { attempt: 4, cycle: 2, traceparent };
  expect(read(ORDER, { messageId: ID, type: 'order', headers })).toMatchObject({
    redelivered: false,
    members: [
      {
        messageId: ID,
        cycle: 0,
        attempt: 0,
        message: { kind: 'order', source: 'system_1', traceparent, content: { message: ORDER } },
      },
    ],
  });
  // An order that is published by hand needs no properties.
  expect(read(ORDER).members).toMatchObject([{ messageId: ID, message: { kind: 'order' } }]);
});

test('each order of a list becomes a message with its own body, even if one of them is unreadable', () => {
  const other = orderMessage();
  const spoiled = { ...orderMessage(), order: 'none' };
  const { members } = read([ORDER, spoiled, other], { type: 'order' });
  const spoiledBody = Buffer.from(JSON.stringify(spoiled));
  expect(members.map(({ messageId }) => messageId)).toEqual([ID, idOfBytes(spoiledBody), other.message_id]);
  expect(members.map(({ message }) => message?.body()?.toString())).toEqual(
    [ORDER, spoiled, other].map((one) => JSON.stringify(one)),
  );
});

test('a ticket names positions, and any other body of type ticket is an unreadable message', () => {
  const named = { id: ID, cycle: 1, attempt: 3 };
  expect(read([named], { type: 'ticket' }).members).toEqual([{ messageId: ID, cycle: 1, attempt: 3, isForeign: true }]);
  const many = Array.from({ length: 201 }, () => named);
  for (const body of [
    [],
    {},
    'x',
    [{ ...named, cycle: -1 }],
    [{ ...named, attempt: 2 ** 31 }],
    [{ ...named, id: 'x' }],
    many,
  ]) {
    const { members } = read(body, { type: 'ticket' });
    expect(members).toMatchObject([
      { cycle: 0, attempt: 0, message: { kind: 'ticket', content: { unreadable: expect.any(String) as string } } },
    ]);
  }
});

describe('the ID is the hash of the bytes, not the claimed ID, for', () => {
  const deep = `{"message_id":"${ID}","x":${'['.repeat(100_000)}${']'.repeat(100_000)}}`;
  test.each<[string, unknown, object, string, string?]>([
    ['a body that is not JSON', Buffer.from('{"message_id": '), {}, 'the body is not JSON'],
    ['an empty body', Buffer.of(), {}, 'the body is not JSON'],
    ['a body that is not UTF-8', Buffer.from([0x7b, 0xff, 0x00]), {}, 'the body is not JSON'],
    [
      'a body that is too large',
      paddedBody(ORDER, MAX_BODY_BYTES + 1),
      {},
      'the body has 262145 bytes, the limit is 262144',
    ],
    ['a body that is nested too deeply', Buffer.from(deep), {}, 'the body is nested deeper than'],
    ['a list with an order that is nested too deeply', Buffer.from(`[${deep}]`), {}, 'the body is nested deeper than'],
    ['an order without an ID', { ...ORDER, message_id: undefined }, {}, 'message_id is missing', 'system_1'],
    [
      'an order whose ID is not a UUID',
      { ...ORDER, message_id: ID.toUpperCase() },
      {},
      'message_id is missing',
      'system_1',
    ],
    ['an empty list', [], {}, 'a list must have 1 to 50 messages'],
    ['a list of too many orders', Array.from({ length: 51 }, () => ORDER), {}, 'a list must have 1 to 50 messages'],
    ['a list with an entry that is not an order', [ORDER, 1], {}, 'a list must have 1 to 50 messages'],
    ['null', null, {}, 'message_id is missing'],
    ['an order with two different IDs', ORDER, { messageId: 'other' }, 'differ', 'system_1'],
    [
      'an order with an unknown version',
      { ...ORDER, schema_version: 99 },
      {},
      'schema_version 99 is not supported',
      'system_1',
    ],
    ['a price that is a number', { ...ORDER, order: { ...ORDER.order, price: 2 } }, {}, 'order.price', 'system_1'],
    ['an unknown type', ORDER, { type: 'invoice' }, 'no handler for messages of type "invoice"', 'system_1'],
  ])('%s', (_, body, properties, reason, source = 'unknown') => {
    const delivery = deliveryOf(body, properties);
    const { members } = readDelivery(delivery, config.kinds);
    expect(members).toMatchObject([
      { messageId: idOfBytes(delivery.content), cycle: 0, attempt: 0, message: { source } },
    ]);
    expect(members[0]?.message?.content).toHaveProperty('unreadable', expect.stringContaining(reason));
    // Comparing large buffers with `toEqual` takes seconds.
    expect(members[0]?.message?.body()?.toString('hex')).toBe(delivery.content.toString('hex'));
  });
});

test('a body of exactly 256 KiB is read', () => {
  expect(read(paddedBody(ORDER, MAX_BODY_BYTES)).members).toMatchObject([
    { messageId: ID, message: { content: { message: { message_id: ID } } } },
  ]);
});

test('any delivery is read without an error, as messages that the destination can store', () => {
  fc.assert(
    fc.property(anyMessage, ({ body, properties }) => {
      const { members } = readDelivery(deliveryOf(body, properties), config.kinds);
      expect(members.length).toBeGreaterThan(0);
      for (const { messageId, message } of members) {
        expect(messageId).toMatch(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
        for (const text of message ? [message.kind, message.source] : []) {
          expect(text).toMatch(/^[^\0]{1,255}$/u);
        }
      }
    }),
    { numRuns: 2_000 },
  );
});

test('a copy or deletion of a row counts only with a version', () => {
  const kind = copyOf({ columns: ['name'] })('people');
  const body = { message_id: ID, key: { id: '1' }, data: { name: 'Ana' } };
  const contentOf = (given: object, type: string, version?: number) => {
    const delivery = deliveryOf(given, { type, userId: 'us', headers: { version } });
    const { members } = readDelivery(delivery, kindsOf(kind, ...config.kinds.values()), new Set(['us']));
    return members[0]?.message?.content;
  };
  expect(contentOf(body, 'people', 1)).toMatchObject({ message: body });
  expect(contentOf({ ...body, deleted: 'follow' }, 'people', 1)).toMatchObject({ deletion: { key: { id: '1' } } });
  const refused = { unreadable: expect.stringMatching(/SOURCE_USERS.*federation.*trust-user-id/) as string };
  expect(contentOf(body, 'people')).toEqual(refused);
  expect(contentOf({ message_id: ID, key: { id: '1' }, deleted: 'keep' }, 'order')).toEqual(refused);
  for (const broken of [
    { ...body, key: {} },
    { message_id: ID, deleted: 'follow' },
  ])
    expect(contentOf(broken, 'people', 1)).toEqual({
      unreadable: expect.stringContaining('key or data is missing') as string,
    });
});

test('a message of a list keeps its numbers for its next attempt', () => {
  const more = '"id":820982911946154508,"double":1.2345678901234567e19';
  const list = Buffer.from(`[${JSON.stringify(ORDER).slice(0, -1)},${more}}]`);
  const kept = read(list).members[0]?.message?.body() ?? '';
  expect(parseBody(kept)).toMatchObject({ id: '820982911946154508', double: 1.2345678901234567e19 });
});

test('a member of a list keeps the body that was sent, even if its handler changes the data', () => {
  const message = read([{ ...ORDER, 'ingestion:headers': { issued: '1' } }], { type: 'order' }).members[0]?.message;
  Object.assign((message?.content as { message: typeof ORDER }).message.order, { changed: true });
  expect(message?.body()?.toString()).toBe(JSON.stringify(ORDER));
});
