import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { toPublications } from '../../../apis/source/publications.ts';
import { MAX_BODY_BYTES, parseBody } from '../../../messages/body.ts';
import { readOrderMessage } from '../message.ts';
import { messageOfOrder, type OrderStamp, processingTimes } from './outgoing.ts';
import { ORDERS_EXCHANGE } from '../../../rabbitmq/topology.ts';

const simulation = { enabled: true, maxAttempts: 5 };
const stamp = {
  system: 'system_1',
  identity: {
    namespace: '0b8f5b1e-3a59-4a55-8f0a-6d2a53c1a111',
    database_resource: 'db_postgres_1',
    schema_resource: 'public',
    table_resource: 'orders',
  },
  simulation,
};
const order = {
  id: 1,
  product: 'Product 14437',
  price: '274.00',
  created_at: '2024-01-16T17:51:41.887123Z',
  security_check: true,
};
const row = order;
const envelope = { lane: 'primary', user: 'ingestion', version: 1_800_000_000_000_000 };
const rows = (count: number, more = {}) =>
  Array.from({ length: count }, (_, id) => messageOfOrder({ ...row, id, ...more }, stamp));
const publish = (one: typeof row, by: OrderStamp = stamp) => toPublications([messageOfOrder(one, by)], envelope, false);
const idOf = (one: typeof row, by: OrderStamp = stamp) => publish(one, by)[0]?.messageId;

describe('the message of a row', () => {
  it('has the documented body and matching properties', () => {
    const [publication, ...others] = publish(row);
    expect(others).toEqual([]);
    const body = readOrderMessage(parseBody(publication?.body ?? Buffer.alloc(0)));
    expect(body).toEqual({
      schema_version: 1,
      message_id: publication?.messageId,
      processing: { processing_times: body.processing.processing_times },
      origin: {
        system: 'system_1',
        database_resource: 'db_postgres_1',
        schema_resource: 'public',
        table_resource: 'orders',
      },
      order,
    });
    expect(publication).toMatchObject({
      exchange: ORDERS_EXCHANGE,
      mandatory: true,
      type: 'order',
      appId: 'system_1',
      userId: 'ingestion',
      headers: {
        traceparent: expect.stringMatching(/^00-[0-9a-f]{32}-[0-9a-f]{16}-01$/) as string,
        version: envelope.version,
      },
    });
  });
  it('has a fixed body, byte for byte', () => {
    expect(publish(row)[0]?.body.toString()).toBe(
      '{"schema_version":1,"message_id":"018d1366-833f-86bb-96ca-5c0f601538ab","processing":{"processing_times":5},"origin":{"system":"system_1","database_resource":"db_postgres_1","schema_resource":"public","table_resource":"orders"},"order":{"id":1,"product":"Product 14437","price":"274.00","created_at":"2024-01-16T17:51:41.887123Z","security_check":true}}',
    );
  });
  it('has a different id in another database, in another system, and for a reused row id', () => {
    const identity = { ...stamp.identity, namespace: '7d0c9f3e-0f8c-4d4c-9d7e-2b6f0f6f2222' };
    const ids = [
      idOf(row),
      idOf(row, { ...stamp, identity }),
      idOf(row, { ...stamp, system: 'system_2' }),
      idOf({ ...row, created_at: '2024-01-16T17:51:41.887124Z' }),
    ];
    expect(new Set(ids).size).toBe(4);
  });
  it('has an id that starts with the time of the row, so later rows have higher ids', () => {
    const times = [
      '1969-07-20T20:17:40.000000Z',
      '1970-01-01T00:00:00.001000Z',
      row.created_at,
      '9999-12-31T23:59:59Z',
    ];
    const ids = times.map((created_at) => idOf({ ...row, created_at }) ?? '');
    expect(ids.toSorted()).toEqual(ids);
    expect(ids[2]?.replace('-', '').slice(0, 12)).toBe(Date.parse(row.created_at).toString(16).padStart(12, '0'));
    for (const id of ids) expect(id).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  });
});

describe('many rows', () => {
  const largest = { product: '\u0001'.repeat(10_000), price: `-${'9'.repeat(131_072)}.${'9'.repeat(16_383)}` };

  it('are published as lists of 50, which hold the same orders as single messages', () => {
    const lists = toPublications(rows(120), envelope, true);
    expect(lists.map(({ headers }) => headers)).toEqual(
      [50, 50, 20].map((members) => ({ members, version: envelope.version })),
    );
    const alone = toPublications(rows(120), envelope, false).map(({ body }) => parseBody(body));
    expect(lists.flatMap(({ body }) => parseBody(body))).toEqual(alone);
  });
  it('fit into a message, even the largest that the table allows', () => {
    const lists = toPublications([...rows(2, largest), ...rows(60, { product: 'x'.repeat(10_000) })], envelope, true);
    for (const { body } of lists) expect(body.length).toBeLessThanOrEqual(MAX_BODY_BYTES);
    expect(lists.flatMap(({ body }) => parseBody(body))).toHaveLength(62);
    expect(lists.length).toBeLessThan(8);
  });
});

describe('the simulated failures of a row', () => {
  it('are the same every time it is published', () => {
    const messageId = randomUUID();
    const first = processingTimes({ messageId, securityCheck: true }, simulation);
    expect(processingTimes({ messageId, securityCheck: true }, simulation)).toBe(first);
  });
  it('are spread evenly over the allowed attempts if its security check passed', () => {
    const counts = new Map<number, number>();
    for (let n = 0; n < 10_000; n += 1) {
      const times = processingTimes({ messageId: randomUUID(), securityCheck: true }, simulation);
      counts.set(times, (counts.get(times) ?? 0) + 1);
    }
    expect([...counts.keys()].sort()).toEqual([1, 2, 3, 4, 5]);
    for (const count of counts.values()) expect(count).toBeGreaterThan(1_700);
  });
  it('never end if its security check failed, and do not occur if they are switched off', () => {
    const dead = { messageId: randomUUID(), securityCheck: false };
    expect(processingTimes(dead, simulation)).toBe(6);
    expect(processingTimes(dead, { enabled: false, maxAttempts: 5 })).toBe(1);
  });
});
