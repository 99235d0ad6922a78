import { brotliCompressSync, brotliDecompressSync, deflateSync, gunzipSync, gzipSync, inflateSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { MAX_BODY_BYTES } from '../../messages/body.ts';
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { documentOf, writeDocument } from '../fields/document.ts';
import { type LetterParts, letterWith } from '../store/letters.fixture.ts';
import { correctLetter } from './correct.ts';
import { rulesFromExport } from './exported.ts';
import type { Rule } from './rules.ts';

interface Line {
  data?: unknown;
  origin: unknown;
  received: Record<string, unknown>;
}
type Change = (line: Line) => unknown;

/** Like jq, this reformats the line and rounds its numbers. Returns the letter, or undefined if nothing has changed. */
function reimported(parts: LetterParts, change: Change, hide?: string[]) {
  const kind = deadLettersOf('billing.dlq', { ...(hide && { hide }) });
  const letter = letterWith(parts);
  const line = JSON.parse(writeDocument(documentOf(kind, letter, 'queue:billing.dlq')).toString()) as Line;
  change(line);
  const found = rulesFromExport(kind, letter, JSON.stringify(line, null, 2), { source: 'queue:billing.dlq' });
  if ('refusal' in found) throw new Error(found.refusal);
  if (found.rules.length === 0) return undefined;
  const result = correctLetter(kind, letter, JSON.parse(JSON.stringify(found.rules)) as Rule[]);
  if ('refusal' in result) throw new Error(result.refusal);
  return result.letter;
}

const data = (json: string) => (line: Line) => (line.data = JSON.parse(json) as unknown);
const received = (fields: object) => (line: Line) => Object.assign(line.received, fields);
const bodyAfter = (body: string, json: string, hide?: string[]) =>
  reimported({ body }, data(json), hide)?.body.toString();
const [A, B, OTHER] = ['820982911946154508', '820982911946154509', '920982911946154508'];
const LARGEST = String(Number.MAX_VALUE);

test('an export that was only reformatted has no changes', () => {
  const parts = { body: `{"b": ${A}, "a": [1.50, "\\u00e9"], "k": 1, "k": 2}`, headers: { a: 1 } };
  expect(reimported(parts, data(`{"a":[1.5,"é"],"k":2,"b":${A}}`))).toBeUndefined();
});

test.each([
  [`{"id": ${A}, "p": 1.50, "c": "SFR"}`, `{"id":${A},"p":1.5,"c":"CHF"}`, `{"id": ${A}, "p": 1.50, "c": "CHF"}`],
  [`{"id": ${A}, "b": ${B}}`, `{"b":${B},"key":${A}}`, `{"key": ${A}, "b": ${B}}`],
  [`{"id":${A},"o":{}}`, `{"o":{"ids":[${A}]}}`, `{"o":{"ids":[${A}]}}`],
  ['[{"a":1.0}, {"a":2.0,"b.c":1}]', '[{"a":1},{"a":2,"b.c":"x"}]', '[{"a":1.0}, {"a":2.0,"b.c":"x"}]'],
  ['{"x":1e400,"y":-1e400,"n":1}', `{"x":${LARGEST},"y":-${LARGEST},"n":2}`, '{"x":1e400,"y":-1e400,"n":2}'],
  ['{"x":1e400,"o":{}}', `{"o":{"y":[${LARGEST}]}}`, '{"o":{"y":[1e400]}}'],
  ['[1.0, 2.0, 3.0]', '[1,3]', '[1.0, 3.0]'],
  ['[1.0, 2.0]', '[1,2,3]', '[1.0, 2.0, 3]'],
  [
    `[{"id":${A},"n":1.0},{"id":${B},"n":2}]`,
    `[{"id":${B},"n":2},{"id":${A},"n":1}]`,
    `[{"id":${B},"n":2},{"id":${A},"n":1.0}]`,
  ],
  [`[${A},${OTHER}]`, `[${OTHER},${A}]`, `[${OTHER},${A}]`],
])('%s, changed to %s, keeps its other bytes', (body, json, expected) => {
  expect(bodyAfter(body, json)).toBe(expected);
});

test('a long number that an editor has changed in its last digit counts as changed', () => {
  const [kind, letter] = [deadLettersOf('billing.dlq'), letterWith({ body: `{"id":${A}}` })];
  const line = writeDocument(documentOf(kind, letter, 'queue')).toString();
  expect(rulesFromExport(kind, letter, line.replace(A, B), { source: 'queue' })).toMatchObject({
    rules: [{ field: 'body.id', value: B }],
  });
});

test.each([
  [`{"a":${A},"b":${B}}`, `{"c":${A}}`],
  [`[${A},${B}]`, `[${B}]`],
])('%s, changed to %s, is refused because the rounded number is ambiguous', (body, json) => {
  expect(() => bodyAfter(body, json)).toThrow('could be one of several');
});

const PEOPLE = '[{"pin":"p-one","name":"Ada","n":1},{"pin":"p-two","name":"Bob","n":2}]';
const people = (...rows: [string, number][]) =>
  JSON.stringify({ l: rows.map(([name, n]) => ({ pin: '[hidden]', name, n })) });

test('a hidden value that stays in place keeps its value', () => {
  expect(bodyAfter(`{"l":${PEOPLE}}`, people(['Ada', 5], ['Bob', 6]), ['pin'])).toBe(
    `{"l":${PEOPLE.replace(':1', ':5').replace(':2', ':6')}}`,
  );
  expect(bodyAfter(`{"l":${PEOPLE}}`, people(['Bob', 2]), ['pin'])).toBe('{"l":[{"pin":"p-two","name":"Bob","n":2}]}');
});

test.each([
  ['{"pin":"p-one"}', '{"code":"[hidden]"}'],
  [`{"l":${PEOPLE}}`, people(['Bob', 2], ['Ada', 1])],
  [`{"l":${PEOPLE}}`, people(['Bob', 5], ['Ada', 6])],
  [`{"l":${PEOPLE}}`, people(['Bob', 5])],
])('%s, changed to %s, is refused because a hidden value has moved', (body, json) => {
  expect(() => bodyAfter(body, json, ['pin'])).toThrow('has [hidden] in a new place');
});

test('changes of the headers count', () => {
  const parts = { headers: { a: 1, b: 'x', c: true, d: '2' } };
  const headers = { z: 1, b: '5', d: 2, e: '7' };
  expect(reimported(parts, received({ headers }))?.headers).toEqual(headers);
});

describe('a compressed body', () => {
  const text = (currency: string) => `{ "id": ${A},\n "pin": "p-one", "currency" : "${currency}", "price": 1.50 }`;
  const toFrancs: Change = (line) => Object.assign(line.data as object, { currency: 'CHF' });
  const withLength = (bytes: number) => ({ body: gzipSync(`{"currency":"SFR","note":"${'x'.repeat(bytes)}"}`) });

  test.each([
    ['gzip', gzipSync, gunzipSync],
    ['deflate', deflateSync, inflateSync],
    ['br', brotliCompressSync, brotliDecompressSync],
  ])('in %s is corrected through its data, and keeps its other bytes', (contentEncoding, pack, unpack) => {
    const letter = reimported({ body: pack(text('SFR')), properties: { contentEncoding } }, toFrancs);
    expect(unpack(letter?.body ?? '').toString()).toBe(text('CHF'));
  });

  test('has no changes if its export was only reformatted', () => {
    expect(reimported({ body: gzipSync(text('SFR')) }, () => undefined)).toBeUndefined();
  });

  test.each<[string, object, string[]?]>([
    ['a hidden value', {}, ['pin']],
    ['a credential', { token: 'tok-4f9a8b7c6d' }],
  ])('keeps %s, which its data does not show', (_, headers, hide) => {
    const withSecret = (currency: string) => text(currency).replace('p-one', 'tok-4f9a8b7c6d');
    const change: Change = (line) => {
      expect(line.data).toMatchObject({ pin: '[hidden]' });
      toFrancs(line);
    };
    const letter = reimported({ body: gzipSync(withSecret('SFR')), headers: { ...headers } }, change, hide);
    expect(gunzipSync(letter?.body ?? '').toString()).toBe(withSecret('CHF'));
  });

  test('is refused if its content is too large to edit', () => {
    expect(() => reimported(withLength(MAX_BODY_BYTES), toFrancs)).toThrow(`more than ${MAX_BODY_BYTES} bytes`);
  });

  test('has no data if its content is too large to unpack', () => {
    expect(() => reimported(withLength(MAX_UNPACKED_BYTES), data('{}'))).toThrow('its export has no field data');
  });
});

test('a body in another character set is corrected through its data', () => {
  const properties = { contentType: 'application/json; charset=ISO-8859-1' };
  const letter = reimported({ body: Buffer.from('{"a": "ü", "n": 1}', 'latin1'), properties }, data('{"a":"ü","n":2}'));
  expect(letter?.body.toString('latin1')).toBe('{"a": "ü", "n": 2}');
});

test('changed bytes replace the body, in its compression', () => {
  const letter = reimported({ body: gzipSync('<a>1</a>') }, received({ bytes: btoa('<a>2</a>') }));
  expect(gunzipSync(letter?.body ?? '').toString()).toBe('<a>2</a>');
});

test.each<[Change, string]>([
  [received({ routingKey: 'other' }), 'received.routingKey differs'],
  [(line) => (line.origin = {}), 'origin differs'],
  [(line) => delete line.data, 'lacks the field data'],
  [data('[]'), 'another type'],
  [data(`{"a":${'['.repeat(500)}${']'.repeat(500)}}`), 'nested too deeply'],
  [received({ bytes: '?' }), 'in Base64'],
  [received({ bytes: btoa('{"a":secret') }), 'its body was JSON, and the new one is not'],
  [(line) => [data('{"a":2}')(line), received({ bytes: btoa('{"a":3}') })(line)], 'both data and received.bytes'],
])('a change that we cannot apply is refused (%#)', (change, why) => {
  expect(() => reimported({ body: '{"a":1}' }, change)).toThrow(why);
});

test('the corrected body parses to the changed data', () => {
  const { value } = fc.letrec<{ value: unknown }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(1, 2, 'x', null),
      fc.array(tie('value'), { maxLength: 4 }),
      fc.dictionary(fc.constantFrom('a', 'b', 'a.b', ''), tie('value'), { noNullPrototype: true }),
    ),
  }));
  fc.assert(
    fc.property(value, value, (old, now) => {
      const [body, json] = [JSON.stringify({ a: old }, null, 1), JSON.stringify({ a: now })];
      expect(JSON.parse(bodyAfter(body, json) ?? body)).toEqual({ a: now });
    }),
    { seed: 1, numRuns: 300 },
  );
});

test.each([
  ['turned into a string', '"820982911946154500"'],
  ['made part of a text', '"ord-8.209829119461545e+17"'],
])('a long number that jq has rounded and %s is refused', (_, value) => {
  const [kind, letter] = [deadLettersOf('billing.dlq'), letterWith({ body: '{"id":820982911946154508}' })];
  const line = writeDocument(documentOf(kind, letter, 'queue'))
    .toString()
    .replace('820982911946154508', value);
  expect(rulesFromExport(kind, letter, line, { source: 'queue' })).toEqual({
    refusal: 'body.id has a long number that your tool has rounded. Use one that keeps all digits',
  });
});
