import { expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { letterWith } from '../store/letters.fixture.ts';
import { documentOf, writeDocument } from './document.ts';
import { maskOfLetter, maskOrOutline } from './mask.ts';

const SECRET = 'secret@example.com';
const ERROR = `no mailbox '${SECRET}'`;
const kind = deadLettersOf('dead', { hide: ['email', 'authorization'] });

test.each([
  ['a field', JSON.stringify({ email: SECRET })],
  ['a positional argument', JSON.stringify([[SECRET], {}, {}])],
  ['an argument that the data repeats', JSON.stringify({ args: [SECRET], options: { traceback: `no ${SECRET}` } })],
  ['a field of a message in Base64', JSON.stringify({ failed: btoa(JSON.stringify({ email: SECRET })) })],
  ['a body that is not JSON', SECRET],
])('hide keeps %s out of errors and headers, and the original stays', (_, body) => {
  const letter = letterWith({ body, headers: { error: ERROR, authorization: 'secret' } });
  const error = maskOfLetter(kind, letter)?.(ERROR);
  const document = writeDocument(documentOf(kind, letter, 'queue:dead')).toString();
  expect(error).toContain('no mailbox');
  expect(JSON.stringify([error, document])).not.toMatch(new RegExp(`secret|${btoa('secret')}|rawProperties|bytes`));
  expect([letter.body.toString(), letter.headers]).toEqual([body, { error: ERROR, authorization: 'secret' }]);
});

test('a letter without hidden fields or credentials needs no mask', () => {
  expect(maskOfLetter(deadLettersOf('dead'), letterWith({ headers: { tenant: 'acme' } }))).toBeUndefined();
});

test('a mask removes every quoted value once the content of a letter is gone', () => {
  expect(maskOrOutline(kind, undefined)(ERROR)).not.toContain('secret');
});
