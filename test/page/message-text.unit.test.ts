import { describe, expect, test } from 'vitest';
import { draftOf } from '../../apis/pages/browser/dead-letters/message-text.js';
import {
  fieldOfRefusal,
  fieldsOf,
  isOrder,
  setField,
} from '../../plugins/orders/pages/browser/dead-letters/order-fields.js';
import { order } from '../../plugins/orders/kind.ts';

const ID = '08d0382e-8681-58ff-a43e-12f9d167641c';
const message = {
  schema_version: 1,
  message_id: ID,
  processing: { processing_times: 2 },
  origin: { system: 'system_1', database_resource: 'd', schema_resource: 's', table_resource: 't' },
  order: {
    id: 149,
    product: 'White mug',
    price: '12.50',
    created_at: '2026-01-01T09:00:00.123456Z',
    security_check: true,
  },
};
test('an API error is shown at the field it names', () => {
  expect(fieldOfRefusal('Invalid order: Product is empty.')).toBe('product');
  expect(fieldOfRefusal('invalid order: product is empty')).toBe('product');
  expect(fieldOfRefusal('invalid order: price "x" is not a positive number')).toBe('price');
  expect(fieldOfRefusal('origin.system must be string')).toBe('json');
});

describe('a draft', () => {
  const letter = (text: string, encoding: 'utf8' | 'base64' = 'utf8') => ({
    message_id: ID,
    body: { encoding, text, bytes: text.length, cut: false },
    template: order.template?.(ID, 'system_1') ?? null,
  });

  test('keeps the digits of large numbers, also after a field was changed', () => {
    const { text } = draftOf(letter('{"order":{"id":820982911946154508,"price":12345678901234567.891}}'));
    expect(fieldsOf(text)?.price).toBe('12345678901234567.891');
    expect(setField(text, 'product', 'Tea')).toMatch(/"id": 820982911946154508,\s+"price": 12345678901234567.891,/);
  });

  test('starts with the message, with a corrected ID, or with an empty message', () => {
    expect(draftOf(letter(JSON.stringify(message)))).toEqual({
      text: JSON.stringify(message, undefined, 2),
      is: 'as_it_was',
    });
    const given = draftOf(letter('{"order":{"product":"x"}}'));
    expect(given.is).toBe('given_its_id');
    expect(JSON.parse(given.text)).toEqual({ message_id: ID, order: { product: 'x' } });
    for (const unread of [letter('{'), letter('[1]'), letter('AAAA', 'base64')]) {
      const { text, is } = draftOf(unread);
      expect(is).toBe('empty');
      expect(JSON.parse(text)).toMatchObject({ message_id: ID, origin: { system: 'system_1' }, order: { price: '' } });
    }
  });

  test('of another kind starts with an example, and has no fields for product and price', () => {
    const template = { message_id: ID, origin: { system: 'weather' }, data: { celsius: 1 } };
    expect(draftOf({ ...letter('{'), template })).toEqual({
      text: JSON.stringify(template, undefined, 2),
      is: 'empty',
    });
    expect(JSON.parse(draftOf({ ...letter('{'), template: null }).text)).toEqual({ message_id: ID });
    expect([letter('{').template, template, null].map((one) => isOrder({ template: one }))).toEqual([
      true,
      false,
      false,
    ]);
  });

  test('keeps fields and text in sync', () => {
    const text = setField(setField(JSON.stringify(message), 'product', '"}<b>'), 'price', '1.00');
    expect(fieldsOf(text)).toEqual({ product: '"}<b>', price: '1.00' });
    expect(JSON.parse(text)).toEqual({ ...message, order: { ...message.order, product: '"}<b>', price: '1.00' } });
    expect(fieldsOf('{"order":{"price":12.5}}')).toEqual({ product: '', price: '12.5' });
    for (const odd of ['{', '[]', '"text"', 'null']) expect(fieldsOf(odd)).toBeUndefined();
    expect(setField('{', 'price', '1')).toBe('{');
  });
});
