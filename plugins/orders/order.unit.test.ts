import { describe, expect, test } from 'vitest';
import { attemptContext } from '../../test/harness/attempt-context.ts';
import { orderMessage } from '../../test/harness/deliveries.ts';
import { order } from './kind.ts';
import { orderMessageId, type Order } from './message.ts';

const handle = (fields: Partial<Order>, { times = 1, attempt = 1 } = {}) =>
  order.handle(orderMessage({ times, order: fields }), attemptContext({ attempt }));

test('an order succeeds at the attempt given by processing_times, and fails before', () => {
  for (const attempt of [1, 2]) {
    expect(() => handle({}, { times: 3, attempt })).toThrow('simulated failure: succeeds at attempt 3');
  }
  expect(handle({ product: 'PINK "HEART", LARGE' }, { times: 3, attempt: 3 })).toEqual({
    system: 'system_1',
    source_id: 1,
    product: 'PINK "HEART", LARGE',
    price: '2.50',
    security_check: true,
    created_at: '2026-01-01T00:00:00.000000Z',
  });
});

describe('an invalid order fails at its first attempt, whatever processing_times says:', () => {
  test.each<[string, Partial<Order>, string]>([
    ['an empty product', { product: '' }, 'product is empty'],
    ['a product of spaces', { product: ' \t\n' }, 'product is empty'],
    ['a product that is too long', { product: 'x'.repeat(10_001) }, 'longer than 10000'],
    ['half a surrogate pair', { product: 'a\ud800b' }, 'well-formed'],
    ...[
      '0',
      '0.00',
      '-1.00',
      '1.234',
      '0.0010',
      '24.9001',
      'NaN',
      'Infinity',
      '',
      ' 1',
      '1e3',
      '+1',
      '1,5',
      '.5',
      '5.',
      '9'.repeat(101),
    ].map((price): [string, Partial<Order>, string] => [`price "${price}"`, { price }, 'is not a positive number']),
    ['an id beyond the safe integers', { id: 2 ** 53 }, 'too large'],
    ['a word as time', { created_at: 'yesterday' }, 'not an ISO 8601 time'],
    ['a day that does not exist', { created_at: '2024-13-45T00:00:00Z' }, 'not an ISO 8601 time'],
  ])('%s', (_, fields, reason) => {
    expect(() => handle(fields, { times: 6 })).toThrow(
      expect.objectContaining({ name: 'InvalidMessageError', message: expect.stringContaining(reason) as string }),
    );
  });
});

test.each(['0.01', '1', '1.5', '274.00', '24.9000', '999999999999.99'])('price %s is valid', (price) => {
  expect(handle({ price })).toHaveProperty('price', price);
});

test('the limit of 10,000 characters counts code points, not UTF-16 units', () => {
  const product = '🎁'.repeat(10_000);
  expect(handle({ product })).toHaveProperty('product', product);
});

test('equal rows get the same ID, different rows get different ones, and IDs sort by time of creation', () => {
  const NAMESPACE = 'f81d4fae-7dec-41d0-a765-00a0c91e6bf6';
  const row = { system: 'system_1', table: 'orders', id: '1', createdAt: '2024-01-16T17:51:41.887123Z' };
  const id = orderMessageId(NAMESPACE, row);
  expect(id).toMatch(/^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
  expect(parseInt(id.replace('-', '').slice(0, 12), 16)).toBe(Date.parse(row.createdAt));
  expect(orderMessageId(NAMESPACE, { ...row, id: 1 })).toBe(id);
  const others = [
    orderMessageId(NAMESPACE.replace('f8', 'f9'), row),
    orderMessageId(NAMESPACE, { ...row, system: 'system_2' }),
    orderMessageId(NAMESPACE, { ...row, id: '2' }),
    orderMessageId(NAMESPACE, { ...row, createdAt: '2024-01-16T17:51:41.887124Z' }),
  ];
  expect(new Set([id, ...others]).size).toBe(5);
  expect(orderMessageId(NAMESPACE, { ...row, createdAt: '2024-01-16T17:51:41.888000Z' }) > id).toBe(true);
  // Times before 1970 are clamped to 0.
  expect(orderMessageId(NAMESPACE, { ...row, createdAt: '1960-01-01T00:00:00.000000Z' })).toMatch(/^00000000-0000-8/);
});
