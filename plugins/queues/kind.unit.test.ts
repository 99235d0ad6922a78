import { describe, expect, test } from 'vitest';
import { webService } from '../../apis/web/process.ts';
import { setUpConsumer } from '../../consumer/configuration.ts';
import { defineConfig, defineKind, type From, Type } from '../../index.ts';
import { receivedMessageOf } from '../../messages/incoming.ts';
import { MAX_PAYLOAD_BYTES } from '../../messages/body.ts';
import { readContent } from '../../messages/content.ts';
import type { QueueDelivery } from '../../messages/from.ts';
import { type AnyKind, kindsOf } from '../../messages/message-kind.ts';
import { receivedOf } from '../../messages/received.ts';
import { plainHeaders } from '../../rabbitmq/foreign/headers.ts';
import { faultOfQueue, queuesOf, sourceOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { incomingOf } from './store.ts';

const handle = () => undefined;
const kindWith = (from: object, name = 'billing'): AnyKind => defineKind({ name, from: from as From, handle });

function receive(kind: AnyKind, body: string | object, properties: object = {}) {
  const content = Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
  const delivery = { content, properties, fields: { exchange: 'events', routingKey: 'invoice.paid' } };
  const incoming = incomingOf(delivery as never, kind, { source: 'queue:q', queueName: 'q' });
  const arrival = receivedMessageOf(incoming);
  return { ...incoming, ...arrival, stored: () => JSON.parse(String(arrival.body())) as unknown };
}

describe('CloudEvents', () => {
  const kind = kindWith({ queue: 'q' });
  const attributes = { specversion: '1.0', id: '7', source: '/billing', type: 'invoice.sent', subject: 'ana' };
  const data = { cents: 250 };
  const inHeaders = (prefix: string) => ({
    headers: Object.fromEntries(Object.entries(attributes).map(([name, value]) => [prefix + name, value])),
  });
  const structured = { contentType: 'application/cloudevents+json; charset=utf-8' };
  const base64 = Buffer.from(JSON.stringify(data)).toString('base64');

  test('an event is the same message in every mode', () => {
    const all = [
      ...['cloudEvents:', 'cloudEvents_', 'ce-', 'ce_'].map((prefix) => receive(kind, data, inHeaders(prefix))),
      receive(kind, { ...attributes, data }, { ...structured, messageId: 'another' }),
      receive(kind, { ...attributes, data_base64: base64 }, structured),
      receive(kind, { ...attributes, data }, { contentType: 'application/json' }),
    ];
    for (const { stored } of all)
      expect(stored()).toMatchObject({ data, received: { type: 'invoice.sent', headers: { 'ce-subject': 'ana' } } });
    expect(new Set(all.map(({ messageId }) => messageId)).size).toBe(1);
    expect(receive(kind, { ...attributes, source: '/other', data }).messageId).not.toBe(all[0]?.messageId);
  });

  test('decode gets only the data', () => {
    const text = kindWith({ queue: 'q', decode: (body: Buffer) => ({ text: body.toString() }) });
    for (const { payload } of [
      receive(text, '<a/>', inHeaders('ce-')),
      receive(text, { ...attributes, data: '<a/>' }, structured),
    ])
      expect(payload).toMatchObject({ data: { text: '<a/>' } });
  });

  test('an event without an ID is not treated as a duplicate of another one', () => {
    const { key, payload } = receive(kind, { ...attributes, id: undefined, data }, structured);
    expect({ key, payload }).toEqual({
      key: undefined,
      payload: { error: expect.stringContaining('attribute id') as string },
    });
  });
});

test('a letter that could not be decoded gets its type after decode is corrected, and after an edit', () => {
  const from = { queue: 'q', type: ({ headers }: QueueDelivery) => String(headers.task) };
  const kindOf = (more: object): AnyKind =>
    defineKind({ name: 'task', from: { ...from, ...more }, on: { audit: handle, '*': handle } });
  const body = receive(kindOf({}), 'not JSON', { headers: { task: 'audit' } }).stored() as object;
  const corrected = kindOf({ decode: (bytes: Buffer) => ({ text: String(bytes) }) });
  const typed = { message: { data: { text: 'not JSON' } }, metadata: { type: 'audit', headers: { task: 'audit' } } };
  expect(readContent('task', body, kindsOf(corrected))).toMatchObject(typed);
  const edited = {
    ...body,
    data: { text: 'not JSON' },
    received: { ...receivedOf(body), bytes: undefined, error: undefined },
  };
  expect(readContent('task', edited, kindsOf(kindOf({})))).toMatchObject(typed);
});

describe('keys', () => {
  const receiveWith = (key: () => unknown) => receive(kindWith({ queue: 'q', key }), {}, { messageId: 'same' });

  test.each([undefined, null, ''])('messages with the key %j are separate', (key) => {
    const [one, other] = [receiveWith(() => key), receiveWith(() => key)];
    expect(one.payload).toMatchObject({ data: {} });
    expect(one.messageId).not.toBe(other.messageId);
  });

  test.each([{}, [[]], true, NaN, 2 ** 53, Promise.resolve('a')])('the key %s is refused', (given) => {
    const { key, payload } = receiveWith(() => given);
    expect({ key, payload }).toEqual({
      key: undefined,
      payload: { error: expect.stringContaining('from.key') as string },
    });
  });

  test('an integer above 2^53 is a key if it has all its digits', () => {
    const kind = kindWith({ queue: 'q', key: ({ data }: { data: { id: unknown } }) => Number(data.id) });
    expect(receive(kind, '{"id":1500000000000000000}').key).toBe('1500000000000000000');
    expect(receive(kind, '{"id":1500000000000000001}').key).toBeUndefined();
  });

  test('a number and its text are the same key', () => {
    expect(receiveWith(() => 0).messageId).toBe(receiveWith(() => '0').messageId);
  });
});

test('the option "on" ignores other types, but not a message without a type', () => {
  const on = { 'invoice.sent': handle };
  const kind = defineKind({ name: 'billing', from: { queue: 'q' }, on });
  expect(defineConfig({ kinds: [kind] }).warnings).toEqual([]);
  expect(receive(kind, {}, { type: 'invoice.sent' }).isIgnored).toBe(false);
  expect(receive(kind, {}, { type: 'other' }).isIgnored).toBe(true);
  expect(() => kind.read(receive(kind, {}).stored())).toThrow('Set from.type');
  const bound = defineKind({ name: 'billing', from: { exchange: 'events', routingKey: '#' }, on });
  expect(receive(bound, {})).toMatchObject({ isIgnored: true, metadata: { type: 'invoice.paid' } });
});

test('a message that could not be decoded is read once decode is corrected', () => {
  const broken = kindWith({ queue: 'q' });
  const stored = receive(broken, 'cents=250').stored();
  expect(stored).toMatchObject({ received: { bytes: Buffer.from('cents=250').toString('base64') } });
  expect(() => broken.read(stored)).toThrow('set from.decode');
  const corrected = defineKind({
    name: 'billing',
    data: Type.Object({ cents: Type.String() }),
    from: {
      queue: 'q',
      decode: (body) => Object.fromEntries(new URLSearchParams(body.toString())),
      type: ({ data }) => data.cents,
    },
    handle,
  });
  expect(corrected.read(stored)).toMatchObject({
    data: { cents: '250' },
    received: { type: '250', routingKey: 'invoice.paid' },
  });
});

test('a body above the limit is kept, and is not decoded', () => {
  const kind = kindWith({ queue: 'q', decode: () => ({}) });
  const delivery = { content: Buffer.alloc(MAX_PAYLOAD_BYTES + 1), properties: {}, fields: {} };
  const { payload, bytes } = incomingOf(delivery as never, kind, { source: 'queue:q', queueName: 'q' });
  expect(payload).toEqual({ error: expect.stringContaining('the limit is') as string });
  expect(bytes === delivery.content).toBe(true);
});

test('headers of all types become JSON', () => {
  const decimal = (digits: number) => ({ '!': 'decimal', value: { places: 2, digits } });
  expect(
    plainHeaders({
      nested: [{ time: { '!': 'timestamp', value: 86_400 } }, null, true],
      milliseconds: { '!': 'timestamp', value: 1_800_000_000_000 },
      numbers: [decimal(1_250), decimal(2 ** 32 - 5), NaN, 1.5],
      bytes: [Buffer.from('é'), Buffer.of(255)],
    }),
  ).toEqual({
    nested: [{ time: '1970-01-02T00:00:00.000Z' }, null, true],
    milliseconds: 1_800_000_000_000,
    numbers: ['12.50', '-0.05', 'NaN', 1.5],
    bytes: ['é', '/w=='],
  });
});

describe('mistakes', () => {
  test.each([
    [{}, 'queue must be the name'],
    [{ qeue: 'q' }, 'Did you mean queue?'],
    [{ queue: 'q', exchange: 'e' }, 'use either queue'],
    [{ queue: 'q', routingKey: 'k' }, 'routingKey needs exchange'],
    [{ exchange: 'e' }, 'exchange needs routingKey'],
    [{ queue: 'q', key: 'id' }, 'from.key must be a synchronous function'],
    [{ queue: 'q', url: 'amqp://user:12/secret@host' }, /^(?!.*secret).*percent-encoded/],
  ])('%j is refused', (from, message) => {
    expect(() => kindWith(from)).toThrow(message);
  });

  test('two kinds cannot read one queue, or share a source name in the balance', () => {
    const beside = (from: object) => () => defineConfig({ kinds: [kindWith({ queue: 'q' }), kindWith(from, 'other')] });
    expect(beside({ queue: 'q', source: 'other' })).toThrow('both read the queue q');
    expect(beside({ queue: 'q', url: 'amqp://elsewhere' })).toThrow('give one of them the option source');
    expect(beside({ queue: 'q', url: 'amqp://elsewhere', source: 'other' })).not.toThrow();
    const [one = '', other] = ['a', 'b'].map((end) => sourceOfQueue('q'.repeat(100) + end));
    expect([one.length, one === other]).toEqual([63, false]);
  });

  test('our own queues and exchanges cannot be read, and url needs a value', () => {
    const faultOf = (from: object, prefix = '') => {
      const { kinds } = defineConfig({ kinds: [kindWith(from)] });
      return queuesOf(kinds).map(({ queue }) => faultOfQueue(queue, { url: 'amqp://broker', prefix }, kinds))[0];
    };
    for (const queue of ['primary_queue', 'dlq_queue', 'wait_500'])
      expect(faultOf({ queue })).toContain('our own queues');
    expect(faultOf({ queue: 'dlq_queue', url: 'amqp://other:password@broker:5672/%2F' })).toContain('our own queues');
    expect(faultOf({ exchange: 'attempts', routingKey: '#' })).toContain('our own exchanges');
    expect(faultOf({ queue: 'dlq_queue' }, 'ingestion.')).toBeUndefined();
    expect(faultOf({ queue: 'dlq_queue', url: 'amqp://broker/other' })).toBeUndefined();
    expect(faultOf({ queue: 'q', url: undefined })).toContain('url has no value');
  });

  test('no process that would declare the exchange of another program starts', () => {
    const { kinds } = defineConfig({ kinds: [kindWith({ exchange: 'orders', routingKey: '#' })] });
    const database = 'postgres://database/destination';
    const env = { RABBITMQ_URL: 'amqp://broker', DESTINATION_DATABASE_URL: database, ATTEMPT_LOG_URL: database };
    expect(() => setUpConsumer(env, kinds)).toThrow('orders is one of our own exchanges');
    expect(() => webService(env, kinds, {})).toThrow('orders is one of our own exchanges');
    expect(() => setUpConsumer({ ...env, RABBITMQ_PREFIX: 'ingestion.' }, kinds)).not.toThrow();
  });
});
