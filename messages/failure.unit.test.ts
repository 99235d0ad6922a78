import { expect, test } from 'vitest';
import { failureOf, textOf, TransientError, Unavailable, unavailableService } from './failure.ts';

test('a failure includes its causes', () => {
  const refused = new AggregateError([], '');
  const fetching = new TypeError('fetch failed', { cause: Object.assign(refused, { code: 'ECONNREFUSED' }) });
  const error = new TransientError('the payment provider does not answer', { cause: fetching });
  expect(failureOf(error)).toEqual({
    kind: 'transient',
    message: 'the payment provider does not answer: fetch failed: ECONNREFUSED',
  });
});

test('every thrown value has a text, even one whose causes form a circle', () => {
  const circle = new Error('a');
  circle.cause = circle;
  expect(textOf(circle)).toBe('a: a: a: a');
  for (const thrown of [undefined, null, '', new Error(''), Object.create(null)]) expect(textOf(thrown)).not.toBe('');
});

test.each([
  [new Unavailable('the\0 provider'), 'the provider'],
  [new Unavailable(null as never), 'a service'],
  [new Unavailable(undefined as never), 'a service'],
  [Object.assign(new Error('from another library'), { code: 'UNAVAILABLE' }), undefined],
])('the service of %s can be stored', (error, service) => {
  expect(unavailableService(error)).toBe(service);
});
