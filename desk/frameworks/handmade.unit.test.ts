import { expect, test } from 'vitest';
import { messageOf } from './message.ts';
import { deathOf } from '../read/death.ts';
import { headersAfterRedrive } from '../send/properties.ts';

const messageWith = (headers: Record<string, unknown>) => messageOf({ queue: 'dead', headers }, Buffer.alloc(0));
const deathBy = (headers: Record<string, unknown>) => deathOf(messageWith(headers));
const REJECTED = {
  'x-death': [{ queue: 'billing', reason: 'rejected', 'routing-keys': ['billing'] }],
  ...{ 'x-first-death-reason': 'rejected', 'x-first-death-queue': 'billing', 'x-first-death-exchange': '' },
  ...{ 'x-last-death-reason': 'rejected', 'x-last-death-queue': 'billing', 'x-last-death-exchange': '' },
};

test.each([
  ...['x-error', 'X-Error', 'x_error', 'x-exception', 'x-error-message', 'x-last-error'],
  ...['x-failure-reason', 'x-death-reason', 'x-dead-letter-reason'],
])('the header %s becomes the cause, and a redrive removes it', (name) => {
  expect(deathBy({ [name]: 'declined' })).toMatchObject({ message: 'declined', last: 'reported' });
  expect(headersAfterRedrive(messageWith({ [name]: 'declined', tenant: 'a' }), undefined)).toEqual({ tenant: 'a' });
});

test.each(['x-original-queue', 'x-originalQueue', 'x-source-queue'])(
  'the header %s names the queue, and does not go back',
  (name) => {
    expect(deathBy({ [name]: 'billing' }).queue).toBe('billing');
    expect(headersAfterRedrive(messageWith({ [name]: 'billing' }), undefined)).toEqual({});
  },
);

test("a redrive keeps an error header without the prefix x-, because it may be the publisher's", () => {
  const headers = { errorMessage: 'declined', original_queue: 'billing' };
  expect(deathBy(headers)).toMatchObject({ message: 'declined', last: 'reported', queue: 'billing' });
  expect(headersAfterRedrive(messageWith(headers), undefined)).toEqual(headers);
});

test('a parked message only loses the header that has become its cause', () => {
  const published = { 'x-failure-reason': 'no funds', errorMessage: 'no funds' };
  const headers = { ...published, 'x-error': 'timeout' };
  expect(deathBy(headers).message).toBe('timeout');
  expect(headersAfterRedrive(messageWith(headers), undefined)).toEqual(published);
  expect(headersAfterRedrive(messageWith({ ...headers, why: 'down' }), 'why')).toEqual(headers);
});

test('an error can be an object, or have its class in another header', () => {
  const error = { name: 'TypeError', message: 'no account', stack: 'at charge' };
  for (const value of [error, JSON.stringify(error)])
    expect(deathBy({ 'x-error': value })).toMatchObject({ message: 'TypeError: no account', stack: 'at charge' });
  expect(deathBy({ 'x-error': 'no account', 'x-error-type': 'TypeError' }).message).toBe('TypeError: no account');
});

test.each([
  [true, 'rejected'],
  ['True', 'rejected'],
  [false, 'reported'],
  ['false', 'reported'],
])('with x-ingestion-retry set to %j, a parked message counts as %s', (value, last) => {
  expect(deathBy({ 'x-error': 'declined', 'x-ingestion-retry': value })).toMatchObject({ message: 'declined', last });
});

test('a rejected message with a reason from the AMQP 1.0 outcome modified still counts as rejected', () => {
  for (const name of ['x-opt-dead-letter-reason', 'x-error'])
    expect(deathBy({ ...REJECTED, [name]: 'declined' })).toMatchObject({ message: 'declined', last: 'rejected' });
});

test('the header "error" of a rejected message does not become its cause', () => {
  const headers = { ...REJECTED, error: 'disk full' };
  expect(deathBy(headers).message).toBe('a consumer of queue billing rejected it');
  expect(headersAfterRedrive(messageWith(headers), undefined)).toEqual({ error: 'disk full' });
});
