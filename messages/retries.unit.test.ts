import { expect, test } from 'vitest';
import { RetryLater } from './failure.ts';
import { kindsOf, type RetryOptions } from './message-kind.ts';
import { order } from '../plugins/orders/kind.ts';
import { chooseRetryTransport } from '../rabbitmq/tickets.ts';
import { delayBefore, delaysOf, policiesOf, retryPolicyOf } from './retries.ts';

const preset = retryPolicyOf(5, '10s');
const policyOf = (retries: RetryOptions) => policiesOf(kindsOf({ ...order, retries }), preset)('order');

test.each([
  ['10s', [10_000, 10_000, 10_000]],
  ['1s, 5s,30s', [1_000, 5_000, 30_000, 30_000]],
  ['0s', [0, 0, 0, 0]],
])('with delays %s the last one repeats', (delays, expected) => {
  const policy = retryPolicyOf(5, delays);
  expect(expected.map((_, n) => delayBefore(n + 2, policy))).toEqual(expected);
});

test('a kind overrides the settings, and the others keep them', () => {
  const retries = { attempts: 8, delays: ['1s', '1m'], jitter: 0.2 };
  const kinds = kindsOf({ ...order, retries }, { ...order, name: 'other' });
  const of = policiesOf(kinds, preset);
  expect(of('order')).toEqual({ maxAttempts: 8, delays: [1_000, 60_000], jitter: 0.2 });
  expect(of('other')).toBe(preset);
  expect(policyOf({ attempts: 2 })).toEqual({ maxAttempts: 2, delays: [10_000], jitter: 0 });
  expect(delaysOf(kinds, of).sort((a, b) => a - b)).toEqual([1_000, 2_000, 10_000, 60_000]);
});

test('a backoff doubles up to its max', () => {
  const policy = policyOf({ attempts: 100, backoff: { first: '1s', max: '1h' } });
  const seconds = [2, 3, 4, 13, 14, 100].map((next) => delayBefore(next, policy) / 1_000);
  expect(seconds).toEqual([1, 2, 4, 2_048, 3_600, 3_600]);
  expect(policy.delays).toHaveLength(13);
});

test.each([
  [{}, [1_000, 2_000, 4_000, 8_000]],
  [{ attempts: 1 }, [1_000]],
])('a backoff with %o has only the delays that a message can reach', (more, delays) => {
  expect(policyOf({ backoff: { first: '1s', max: '1h' }, ...more }).delays).toEqual(delays);
});

test.each(['ttl', 'plugin'] as const)('transport %s has an exact ticket for each delay of a backoff', (name) => {
  const kinds = kindsOf({ ...order, retries: { attempts: 100, backoff: { first: '3s', max: '49d' } } });
  const of = policiesOf(kinds, preset);
  const transport = chooseRetryTransport(name, delaysOf(kinds, of), { offersDelayedExchange: true, version: '4' });
  expect(of('order').delays.map((delay) => transport.delayFor(delay))).toEqual(of('order').delays);
});

test('jitter varies a delay in both directions', () => {
  const policy = policyOf({ jitter: 0.2 });
  expect([0, 0.5, 1].map((random) => delayBefore(2, policy, () => random))).toEqual([8_000, 10_000, 12_000]);
});

test.each<[RetryOptions, string]>([
  [{ attempts: 0 }, 'kind "order": retries.attempts must be an integer from 1 to 100'],
  [{ attempt: 1 } as RetryOptions, 'kind "order": retries.attempt is not an option. Did you mean attempts?'],
  [{ retryBackoff: true } as RetryOptions, 'kind "order": retries.retryBackoff is not an option. Use backoff'],
  [{ backoff: 2 as never }, 'kind "order": retries.backoff must have the two durations first and max, such as'],
  [{ backoff: null as never }, 'must have the two durations'],
  [{ backoff: { first: '1s' } as never }, 'must have the two durations'],
  [{ backoff: { first: '1s', max: '1h', factor: 3 } as never }, 'must have the two durations'],
  [{ backoff: { first: '0s', max: '1h' } }, 'retries.backoff.first must be at least 1ms'],
  [{ backoff: { first: '1h', max: '1s' } }, 'retries.backoff.max must be at least as long as first'],
  [{ backoff: { first: '1s', max: '50d' } }, 'retries.backoff.max must be at most 49 days'],
  [{ backoff: { first: '1s', max: '1h' }, delays: ['1s'] }, 'retries has both delays and backoff'],
  [3 as RetryOptions, 'kind "order": retries must be an object'],
  [{ jitter: 20 }, 'kind "order": retries.jitter must be a number from 0 to 1'],
  [{ delays: [] }, 'retries.delays must be a list of durations'],
  [{ delays: ['10'] }, 'retries.delays must be durations such as 500ms, 10s, 5m or 2h, and not ["10"]'],
  [{ delays: ['1200h'] }, 'retries.delays has a delay longer than 49 days'],
])('%o is rejected with a message that says what is valid', (retries, message) => {
  expect(() => policyOf(retries)).toThrow(message);
});

test('RetryLater takes a duration or the value of a Retry-After header', () => {
  expect(new RetryLater('30s').delay).toBe(30_000);
  expect(new RetryLater('120').delay).toBe(120_000);
  expect(new RetryLater(new Date(Date.now() + 60_000).toUTCString()).delay).toBeGreaterThan(58_000);
  expect(new RetryLater(new Date(0).toUTCString()).delay).toBe(0);
  expect(new RetryLater('1.5').delay).toBe(1_500);
  expect(new RetryLater('Sunday, 06-Nov-94 08:49:37 GMT').delay).toBe(0);
  expect(() => new RetryLater('soon')).toThrow('"soon" is not a duration');
});
