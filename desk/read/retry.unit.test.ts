import { expect, test } from 'vitest';
import { decideRetry } from './retry.ts';

const NOW = Date.UTC(2027, 0, 1);
const policy = { maxAttempts: 3, delays: [1_000, 60_000], jitter: 0 };
const rejected = { last: 'rejected' };
const minutesAgo = (minutes: number) => ({ ...rejected, diedAt: new Date(NOW - minutes * 60_000) });

test.each([
  ['the first rejection', rejected, { deaths: 0 }, { retry: { cycle: 1, delay: 1_000 } }],
  ['the second rejection', rejected, { deaths: 1 }, { retry: { cycle: 2, delay: 60_000 } }],
  ['the last attempt', rejected, { deaths: 2 }, {}],
  ['a rejection 59 minutes ago', minutesAgo(59), { deaths: 0 }, { retry: { cycle: 1, delay: 1_000 } }],
  ['a rejection 61 minutes ago', minutesAgo(61), { deaths: 0 }, { why: 'old' }],
  ['an error from a framework', { last: 'reported' }, { deaths: 0 }, { why: 'given_up' }],
  ['an expiry', { last: 'expired' }, { deaths: 0 }, { why: 'expired' }],
  ['an overflow', { last: 'maxlen' }, { deaths: 0 }, { why: 'overflowed' }],
  ['a delivery limit', { last: 'delivery_limit' }, { deaths: 0 }, { why: 'crashed' }],
  ['a letter without a death', {}, { deaths: 0 }, { why: 'not_rejected' }],
  ['a reason that RabbitMQ does not have', { last: 'constructor' }, { deaths: 0 }, { why: 'not_rejected' }],
  ['a letter without an ID that may be repeated', rejected, { deaths: 0, isIndistinct: true }, { why: 'indistinct' }],
  ['a copy', rejected, { deaths: 0, isCopy: true }, { why: 'copy' }],
  ['a failed redrive', rejected, { deaths: 1, isOfOperator: true }, {}],
  [
    'a lookalike of a redrive',
    rejected,
    { deaths: 1, isOfOperator: true, isInherited: true },
    { why: 'resembles_redriven' },
  ],
  ['a lookalike of a last attempt', rejected, { deaths: 2, isInherited: true }, { why: 'resembles_exhausted' }],
])('the decision after %s', (_, death, past, decision) => {
  expect(decideRetry(death, past, policy, NOW)).toEqual(decision);
});

test('an import retries nothing', () => {
  expect(decideRetry(rejected, { deaths: 0 }, undefined, NOW)).toEqual({ why: 'imported' });
});
