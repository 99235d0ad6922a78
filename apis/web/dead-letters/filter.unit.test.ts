import { expect, test } from 'vitest';
import { kindsOf } from '../../../messages/message-kind.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { readLetterFilter } from './filter.ts';

const kinds = kindsOf({ ...order, aliases: ['purchase_order'] });
const ID = '5e1b1a52-6f6e-5a8b-9e0c-0a3a5d3f6b1e';

test.each([
  '2026-01-31T12:00:00Z',
  '2026-01-31t12:00:00.000z',
  '2026-01-31 12:00:00Z',
  '2026-01-31T13:00:00+01:00',
  '2026-01-31 13:00:00+0100',
  '2026-01-31T13:00:00 01:00',
])('a filter accepts the time %s', (died_from) => {
  expect(readLetterFilter({ died_from }, kinds)).toEqual({ died_from: '2026-01-31T12:00:00.000Z' });
});

test('a filter accepts a cause key in upper case', () => {
  expect(readLetterFilter({ cause_key: ID.toUpperCase() }, kinds)).toEqual({ cause_key: ID });
});

test('a filter by kind matches all names of the kind, and a kind that the config no longer has', () => {
  for (const kind of ['order', 'purchase_order'])
    expect(readLetterFilter({ kind }, kinds)).toEqual({ kinds: ['order', 'purchase_order'] });
  expect(readLetterFilter({ kind: 'invoice' }, kinds)).toEqual({ kinds: ['invoice'] });
});
