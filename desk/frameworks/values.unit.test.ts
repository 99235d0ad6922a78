import { expect, test } from 'vitest';
import { errorIn, zeroedInJson } from './values.ts';

const FRAMES = 'Traceback (most recent call last):\n  File "a.py", line 1, in bill\n    charge()\n';

test.each([
  ['one line', 'KeyError: 5\n', 'KeyError: 5'],
  [
    "pydantic's details",
    'ValidationError: 1 validation error for Payment\namount\n  Field required [type=missing, input_value={}]\n    See https://errors.pydantic.dev',
    'ValidationError: 1 validation error for Payment amount Field required',
  ],
  [
    "SQLAlchemy's statement",
    "IntegrityError: duplicate key\n[SQL: insert into a]\n[parameters: ('b',)]",
    'IntegrityError: duplicate key',
  ],
  ['a chained error', `KeyError: 5\n\nDuring handling, another occurred:\n\n${FRAMES}ValueError: no`, 'ValueError: no'],
])('finds the error of a Python traceback that ends with %s', (_, end, expected) => {
  expect(errorIn(FRAMES + end).error).toBe(expected);
});

test("resets a counter in a body, and changes neither the message's own field nor its numbers", () => {
  const body = (count: string) => `{"message": {"count": 7, "fee": 1.0}, "headers": {"count": ${count}}, "count": 2}`;
  const reset = (text: string) => zeroedInJson(Buffer.from(text), 'headers', 'count').toString();
  expect([reset(body('3')), reset(body('"3"')), reset(body('null'))]).toEqual([body('0'), body('"0"'), body('null')]);
});
