import { expect, test } from 'vitest';
import { type Column, escapedJson, plain, table, wrap } from './text.ts';

const HOSTILE = '\x1b[2J\x1b]0;title\x07paid\r\n\x9b31m\u202eok\x08';

test('text from a message cannot control the terminal, and JSON keeps its value', () => {
  expect(plain(HOSTILE)).toBe('paid ok');
  expect(escapedJson(HOSTILE)).toMatch(/^[ -~]+$/);
  expect(JSON.parse(escapedJson(HOSTILE))).toBe(HOSTILE);
});

const row = {
  kind: '請求',
  count: 5_000,
  error: 'new row for relation "invoices" violates check constraint "positive"',
};
const columns: Column<typeof row>[] = [
  { title: 'kind', of: ({ kind }) => kind },
  { title: 'blocked', of: () => 0, isOptional: true },
  { title: 'letters', of: ({ count }) => count },
  { title: 'error', of: ({ error }) => error, isText: true },
];

test.each([
  [Infinity, ['kind  letters  error', `請求    5,000  ${row.error}`]],
  [
    62,
    [
      'kind  letters  error',
      '請求    5,000  new row for relation "invoices" violates check',
      '               constraint "positive"',
    ],
  ],
  [
    42,
    [
      'kind  letters',
      '請求    5,000',
      '    new row for relation "invoices"',
      '    violates check constraint "positive"',
    ],
  ],
])('a table with a width of %d keeps every word', (width, lines) => {
  expect(table(columns, [row], width)).toEqual(lines);
});

test('a table whose short columns do not fit becomes a list of fields', () => {
  expect(table(columns.slice(0, 3), [row], 12)).toEqual(['kind     請求', 'letters  5,000']);
});

test.each([
  ['an emoji of several characters', '👩‍💻'],
  ['a recent emoji', '🫠'],
  ['vowel signs', 'ดื่ม'],
])('the next column stays aligned after %s', (_, kind) => {
  expect(table(columns.slice(0, 3), [{ ...row, kind }], 80)).toEqual(['kind  letters', `${kind}      5,000`]);
});

test('wrapping neither splits a URL nor composes an accent, so that both can be copied', () => {
  const words = ['see', 'https://example.com/a/long/address', 'cafe\u0301'];
  expect(wrap(words.join(' '), 20)).toEqual(words);
});
