import fc from 'fast-check';
import { expect, test } from 'vitest';
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { fieldsIn, valuesOf } from '../../messages/fields/fields.ts';
import type { View } from '../../messages/fields/view.ts';
import { fieldsOfLines, linesOf, MAX_LINES_BYTES } from './lines.ts';

const viewOf = (data: unknown, more: Partial<View> = {}): View => ({
  properties: { key: 'order.paid' },
  headers: {},
  body: { format: 'json', json: { data }, bytes: 0 },
  hide: [],
  ...more,
});

function store(view: View) {
  const stored = linesOf(view);
  const fields = fieldsOfLines(stored.lines ?? '', stored.hasPaths, view.hide);
  return { ...stored, fields, valuesOf: (field: string) => valuesOf(fields, field) };
}

const text = fc.string({ unit: 'binary' });
const anyData = fc.dictionary(
  text,
  fc.oneof(text, fc.integer(), fc.array(fc.oneof(text, fc.boolean(), fc.constant(null)))),
);

test('the lines read back as the fields from which they were written', () => {
  fc.assert(
    fc.property(anyData, anyData, (data, headers) => {
      const view = viewOf(data, { headers });
      expect(store(view).fields).toEqual(fieldsIn(view));
    }),
  );
});

test('the lines are ASCII without NUL, whatever the letter has', () => {
  fc.assert(
    fc.property(anyData, (data) => {
      expect(linesOf(viewOf(data)).lines).toMatch(/^[^\0\P{ASCII}]+$/u);
    }),
  );
});

test('a text that is too long is unknown, and the other fields stay', () => {
  const stored = store(viewOf({ currency: 'CHF', file: 'x'.repeat(MAX_LINES_BYTES) }));
  expect([stored.valuesOf('body.currency'), stored.valuesOf('body.file')]).toEqual([['CHF'], undefined]);
  expect(stored.isComplete).toBe(false);
});

test.each([
  ['too much text', viewOf(Array.from({ length: 1_000 }, (_, n) => String(n).padEnd(2_000, 'x')))],
  ['too many bytes', viewOf(0, { body: { format: 'json', json: { data: 1 }, bytes: MAX_UNPACKED_BYTES + 1 } })],
])('a body with %s is left out, and the properties stay', (_, view) => {
  const stored = store(view);
  expect([stored.valuesOf('key'), stored.valuesOf('body')]).toEqual([['order.paid'], undefined]);
  expect(stored).toMatchObject({ hasPaths: false, isComplete: false });
});

test('a letter whose headers are too large has no lines', () => {
  const headers = Object.fromEntries(Array.from({ length: 1_000 }, (_, n) => [n, 'x'.repeat(2_000)]));
  expect(linesOf(viewOf(0, { headers }))).toEqual({ lines: null, hasPaths: false, isComplete: false });
});
