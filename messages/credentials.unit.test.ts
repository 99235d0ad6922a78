import { expect, test } from 'vitest';
import { hideCredentials, restoreCredentials } from './credentials.ts';
import { receivedOf } from './received.ts';

const TOKEN = 'tok-4f9a8b7c6d';
const headersOf = (headers: object) => receivedOf(hideCredentials({ received: { headers } }))?.headers;

test.each([
  'Authorization',
  'proxy-authorization',
  'Cookie',
  'X-Api-Key',
  'accessToken',
  'Acme.Auth.Token',
  'x-auth',
  'password',
])('the header %s is hidden, also inside a table', (name) => {
  expect(headersOf({ [name]: 'a', context: { [name]: 7 } })).toEqual({
    [name]: '[hidden]',
    context: { [name]: '[hidden]' },
  });
});

test.each(['author', 'token_type', 'idempotency-key', 'x-original-routing-key', 'traceparent'])(
  'the header %s is shown',
  (name) => {
    expect(headersOf({ [name]: 'a' })).toEqual({ [name]: 'a' });
  },
);

test('a bearer token is hidden under any name, and in the headers that quote it', () => {
  expect(headersOf({ caller: `Bearer ${TOKEN}`, 'x-error': `${TOKEN} has expired` })).toEqual({
    caller: '[hidden]',
    'x-error': '[hidden] has expired',
  });
});

test('a wrapper is shown without the credentials in its body, and an edit restores them', () => {
  const text = `{"headers":{"token":"${TOKEN}"},"n":1}`;
  const received = { headers: { token: TOKEN }, death: {}, bytes: btoa(text), rawProperties: btoa(TOKEN) };
  const envelope = { data: JSON.parse(text) as unknown, received };
  const shown = text.replace(TOKEN, '[hidden]');
  expect(hideCredentials(envelope)).toEqual({
    data: JSON.parse(shown) as unknown,
    received: { headers: { token: '[hidden]' }, death: {}, bytes: btoa(shown) },
  });
  expect(restoreCredentials(envelope, text, shown.replace(':1', ':2'))).toBe(text.replace(':1', ':2'));
  expect(() => restoreCredentials(envelope, text, shown + shown)).toThrow('keep each [hidden]');
});
