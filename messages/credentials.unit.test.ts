import { expect, test } from 'vitest';
import { hideCredentials } from './credentials.ts';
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
