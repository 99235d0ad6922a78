import { expect, test } from 'vitest';
import { failureOf, textOf, TransientError, Unavailable, unavailableService } from './failure.ts';

test('a failure includes its causes', () => {
  const refused = new AggregateError([], '');
  const fetching = new TypeError('fetch failed', { cause: Object.assign(refused, { code: 'ECONNREFUSED' }) });
  const error = new TransientError('the payment provider does not answer', { cause: fetching });
  expect(failureOf(error)).toMatchObject({
    kind: 'transient',
    message: 'the payment provider does not answer: fetch failed: ECONNREFUSED',
  });
});

test.each<[unknown, string, RegExp | undefined]>([
  [{ message: 'card declined', code: 'P0001' }, 'card declined', /^\[P0001\]: card declined$/],
  [{ status: 402 }, '{ status: 402 }', undefined],
  [new TransientError('busy'), 'busy', undefined],
  [
    new RangeError('no charge', { cause: { message: 'declined', cause: 'no funds' } }),
    'no charge: declined: no funds',
    /^RangeError: no charge\n +at .*failure\.unit\.test.*\nCaused by: declined\nCaused by: no funds$/s,
  ],
  [new AggregateError([new Error('first')], 'all failed'), 'all failed: first', /\nCaused by: Error: first\n +at /],
])('the failure of a thrown value has its message and stack: case %#', (thrown, message, stack) => {
  expect(failureOf(thrown)).toEqual({
    kind: 'transient',
    message,
    stack: stack && (expect.stringMatching(stack) as string),
  });
});

test('every thrown value has a text, even one whose causes form a circle', () => {
  const circle = new Error('a');
  circle.cause = circle;
  expect(textOf(circle)).toBe('a');
  for (const thrown of [undefined, null, '', new Error(''), Object.create(null)]) expect(textOf(thrown)).not.toBe('');
});

test.each([
  [new Unavailable('the\0 provider'), 'the provider'],
  [Object.assign(new Error('from another library'), { code: 'UNAVAILABLE' }), undefined],
])('the service of %s can be stored', (error, service) => {
  expect(unavailableService(error)).toBe(service);
});
