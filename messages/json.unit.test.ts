import fc from 'fast-check';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { parseBody } from './body.ts';
import { writeBody } from './content.ts';
import { defineKind } from './define-kind.ts';
import { parseJson, writeJson } from './json.ts';

test.each([
  '820982911946154508',
  '-9007199254740993',
  '750727362669609000',
  '12345678901234567.891',
  '1.0000000000000001',
  '70368744177664.09',
  '0.1234567890123456789',
  '1e999',
  '-1.5E-400',
])('%s arrives as a string of its digits', (digits) => {
  const text = `{"a": ${digits}, "b":[\n${digits},1], "c": "x: ${digits}", "d\\":${digits}": 2}`;
  expect(parseJson(text)).toEqual({ a: digits, b: [digits, 1], c: `x: ${digits}`, [`d":${digits}`]: 2 });
});

test.each([
  '9007199254740991',
  '9007199254740992',
  '1000000000000000000',
  '0.30000000000000004',
  '21.100000000000001',
  '8.800000000000001',
  '1.500000000000000000000',
  '0.000000000000000000000',
  '1.2345678901234567e+19',
  '1e300',
  `1${'0'.repeat(300)}`,
])('%s stays a number', (digits) => {
  expect(parseJson(`[${digits}]`)).toEqual([Number(digits)]);
});

test('every double is read as it was written', () => {
  const doubles = fc.oneof(
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.double({ min: 1e15, max: 1e22, noNaN: true }),
  );
  fc.assert(fc.property(doubles, (number) => (parseJson(writeJson([number])) as number[])[0] === number));
});

const MESSAGE_ID = '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55';
const common = { name: 'post', title: () => 'post', table: 'posts', columns: [], handle: () => ({}) };

test('a kind that expects an integer refuses one that would be rounded, and says why', () => {
  const kind = defineKind({ ...common, data: Type.Object({ id: Type.Integer() }) });
  const body = parseBody(`{"message_id":"${MESSAGE_ID}","data":{"id":820982911946154508}}`);
  expect(() => kind.read(body)).toThrow(/^data\.id must be integer \(JavaScript would round 820982911946154508, /);
});

test('a publisher can send a bigint, but not a number that JSON lacks', () => {
  const kind = defineKind({ ...common, data: Type.Object({}) });
  const send = (data: object) => parseBody(writeBody(kind, { message_id: MESSAGE_ID, data }));
  expect(send({ small: 5n, large: 820982911946154508n, double: 2 ** 70 / 3 })).toMatchObject({
    data: { small: 5, large: '820982911946154508', double: 2 ** 70 / 3 },
  });
  expect(() => send({ ratio: NaN })).toThrow('"ratio" is NaN');
});

test('keeps the digits of a number beside a string with millions of escapes', () => {
  const json = `["${'\\n'.repeat(12_000_000)}\\\\", "\\", 820982911946154508", 820982911946154508]`;
  expect((parseJson(json) as string[]).slice(1)).toEqual(['", 820982911946154508', '820982911946154508']);
});
