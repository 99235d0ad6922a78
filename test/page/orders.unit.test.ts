import { expect, test } from 'vitest';
import { orderQuery } from '../../plugins/orders/pages/browser/live/orders.js';
import { isMessageId, messageLink } from '../../apis/pages/browser/view/hash-link.js';

test('a URL fragment identifies a message', () => {
  const id = '08d0382e-8681-58ff-a43e-12f9d167641c';
  expect(messageLink.named(messageLink.hashOf(id))).toBe(id);
  expect(messageLink.named(messageLink.hashOf('a/b#c d%'))).toBe('a/b#c d%');
  for (const other of ['', '#', '#products', '#message=', '#letter=1'])
    expect(messageLink.named(other)).toBeUndefined();
});

test('a source with a number is a lookup, anything else a text search', () => {
  expect(orderQuery('system_1#149')).toEqual({ source: 'system_1', source_id: '149' });
  expect(orderQuery('Product 149')).toEqual({ search: 'Product 149' });
  expect(orderQuery('mug #1')).toEqual({ search: 'mug #1' });
  expect(isMessageId('08D0382E-8681-58ff-a43e-12f9d167641c')).toBe(true);
  expect(isMessageId('08d0382e')).toBe(false);
});
