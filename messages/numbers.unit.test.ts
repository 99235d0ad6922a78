import Type from 'typebox';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';
import { z } from 'zod';
import { tryKind } from '../testing/try-kind.ts';
import { parseBody } from './body.ts';
import type { DataSchema } from './data.ts';
import { defineKind } from './define-kind.ts';
import { hideInBody, restoreHidden } from './hide.ts';
import { parseJson, writeJson } from './json.ts';
import { needsNumber } from './numbers.ts';

const DIGITS = '21.6666666666666667';
const ROUNDED = Number(DIGITS);
/** `#` stands for a long fraction. */
const textOf = (data: string) =>
  `{"message_id":"0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55","data":${data.replaceAll('#', DIGITS)}}`;
const kindOf = (data: DataSchema, more = {}) =>
  defineKind({ name: 'reading', data, handle: (given) => given, ...more });
const read = (schema: DataSchema, data: string, more = {}) => kindOf(schema, more).read(parseBody(textOf(data))).data;

const typeBox = {
  ...{ object: Type.Object, array: Type.Array, record: Type.Record, union: Type.Union, tuple: Type.Tuple },
  ...{
    number: Type.Number,
    string: Type.String,
    literal: Type.Literal,
    optional: Type.Optional,
    null: Type.Null,
    any: Type.Any,
  },
};

describe.each(Object.entries({ TypeBox: typeBox, Zod: z, Valibot: v }))('with %s', (_, library) => {
  const s = library as typeof z;
  const plain = s.object({ n: s.number() });
  const either = s.union([s.number(), s.string()]);
  const nullable = s.union([s.number(), s.null()]);

  test.each([
    DIGITS,
    '1234567.666666666667',
    '-0.33333333333333333333',
    '123456789012.66666667',
    '3.33333333333333333333E-7',
  ])('a number takes %s', (digits) => {
    expect(read(plain, `{"n":${digits}}`)).toEqual({ n: Number(digits) });
  });

  test.each([
    '9007199254740993',
    '9007199254740993.0000000000',
    '12345678901234567.89',
    '70368744177664.09',
    '99999999999.999999',
    '1e999',
    '1.5e-400',
    '"#"',
  ])('a number refuses %s', (digits) => {
    expect(() => read(plain, `{"n":${digits},"other":#}`)).toThrow(/^data\.n/);
  });

  test('only the fields that need a number are rounded, at any depth', () => {
    const schema = s.object({
      list: s.array(plain),
      byName: s.record(s.string(), nullable),
      pair: s.tuple([s.number(), s.string()]),
      optional: s.optional(s.number()),
      either,
      any: s.any(),
    });
    const list = Array(50).fill('{"n":#}').join();
    expect(
      read(schema, `{"list":[${list}],"byName":{"a/~b":#,"c":null},"pair":[#,#],"optional":#,"either":#,"any":#}`),
    ).toEqual({
      list: Array(50).fill({ n: ROUNDED }),
      byName: { 'a/~b': ROUNDED, c: null },
      pair: [ROUNDED, DIGITS],
      optional: ROUNDED,
      either: DIGITS,
      any: DIGITS,
    });
  });

  test('in a union of objects, the alternative that fits decides', () => {
    const variant = (type: string, a: z.ZodType, b: z.ZodType) => s.object({ type: s.literal(type), a, b });
    const schema = s.object({
      all: s.array(s.union([variant('x', s.number(), s.string()), variant('y', either, s.number())])),
    });
    expect(read(schema, '{"all":[{"type":"x","a":#,"b":#},{"type":"y","a":#,"b":#}]}')).toEqual({
      all: [
        { type: 'x', a: ROUNDED, b: DIGITS },
        { type: 'y', a: DIGITS, b: ROUNDED },
      ],
    });
  });

  test('the error names the field that is really invalid', () => {
    expect(() => read(s.object({ n: s.number(), name: s.string() }), '{"n":#,"name":1}')).toThrow(/^data\.name/);
  });

  test('an upgrade can move a fraction, and does not see current data', () => {
    const upgrade = ({ old = 0 }) => ({ n: old });
    for (const data of ['{"old":#}', '{"n":#}']) expect(read(plain, data, { upgrade })).toEqual({ n: ROUNDED });
  });

  test('a column needs a number only if it cannot be a string', () => {
    const fields = { n: s.number(), nullable, list: s.array(s.number()), either, text: s.string(), any: s.any() };
    const { schemaChecker } = kindOf(s.object(fields));
    const needing = [...Object.keys(fields), 'other'].filter(
      (name) => schemaChecker && needsNumber(schemaChecker, name, name === 'list'),
    );
    expect(needing).toEqual(['n', 'nullable', 'list']);
  });
});

const Reading = Type.Object({ n: Type.Number(), unit: Type.String({ default: 'C' }) });

test('defaults and titles work, and the body keeps its digits', () => {
  const kind = defineKind({ name: 'reading', data: Reading, title: ({ n }) => n.toFixed(1), handle: () => 0 });
  const text = textOf('{"n":#,"quoted":"#"}');
  const body = parseBody(text);
  expect(kind.read(body).data).toEqual({ n: ROUNDED, unit: 'C', quoted: DIGITS });
  expect(kind.title(body)).toBe('21.7');
  expect(writeJson(body)).toBe(text);
});

test('an edit of a body with hidden fields keeps numbers and strings apart', () => {
  const text = textOf('{"n":#,"quoted":"#","list":[{"secret":#},{"secret":"#"}]}');
  const shown = writeJson(hideInBody(['secret'], parseBody(text)));
  expect(writeJson(restoreHidden(['secret'], parseJson(shown), parseBody(text)))).toBe(text);
});

test('a handler can pass its data on to a kind that declares the number', async () => {
  const parent = defineKind({
    name: 'parent',
    data: Type.Object({}),
    handle: (data, { send }) => send(kindOf(Reading), data),
  });
  expect(await tryKind(parent, parseJson(`{"n":${DIGITS}}`) as object)).toMatchObject({
    state: 'stored',
    logs: [{ level: 'warn', field: 'data.n' }],
  });
});
