import fc from 'fast-check';
import { expect, test } from 'vitest';
import { indented, inLayoutOf } from '../../apis/pages/browser/desk/json-layout.js';

test('JSON is indented like JSON.stringify does, and gets its own layout back', () => {
  fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const body = JSON.stringify(value);
      expect(indented(body)).toBe(JSON.stringify(value, undefined, 2));
      expect(inLayoutOf(body, indented(body))).toBe(body);
    }),
  );
});

test('writing an edit back never changes what it means', () => {
  fc.assert(
    fc.property(fc.jsonValue(), fc.jsonValue(), (before, after) => {
      const edited = JSON.stringify(after, undefined, 2);
      expect(JSON.parse(inLayoutOf(JSON.stringify(before), edited))).toEqual(JSON.parse(edited));
    }),
  );
});

test.each([
  ['a value', '{"a": 1.0, "b":"x" , "a":2e1}', '"x"', '"y"', '{"a": 1.0, "b":"y" , "a":2e1}'],
  ['a new field', '{"a": 1, "b": 2}', '"b": 2', '"b": 2,\n  "c": 3', '{"a": 1, "b": 2, "c": 3}'],
  ['a removed field', ' {"a":1,"b":2,"c":3}\r\n', '"b": 2,', '', ' {"a":1,"c":3}\r\n'],
  ['a string with spaces', '{"a":"{ x, y }"}', 'x', ' z', '{"a":"{  z, y }"}'],
])('the edit of %s keeps all other bytes', (_, body, old, replacement, expected) => {
  expect(inLayoutOf(body, indented(body).replace(old, replacement))).toBe(expected);
});

test.each(['{\n\t"a": 1\n}', '<a>1</a>', '{"a":'])('the body %j is shown and saved as it is', (body) => {
  expect([indented(body), inLayoutOf(body, '{ "a":  2 }')]).toEqual([body, '{ "a":  2 }']);
});
