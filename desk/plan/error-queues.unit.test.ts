import { expect, test } from 'vitest';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { matchesIn } from './matches.ts';
import { DESK, evidenceIn, type Known, planIn } from './plan.fixture.ts';
import { selectAll } from './plan.ts';

function isTaken(pattern: string, queues: Described['queues'], known: Record<string, Known> = {}) {
  const survey = surveyLike({ queues });
  const matches = matchesIn(survey, { ...selectAll(DESK), patterns: [pattern] }, evidenceIn(survey, known));
  return matches.some(({ obstacle }) => !obstacle);
}

test.each([
  ['*', 'orders_error', false],
  ['*_*', 'orders_error', false],
  ['*_error', 'orders_error', true],
  ['orders*', 'orders_error', true],
  ['EasyNetQ*', 'EasyNetQ_Default_Error_Queue', true],
  ['*.failed', 'orders.failed', true],
  ['orders.*', 'orders.failed', false],
  ['orders*', 'orders', false],
])('the pattern %s takes the queue %s, which no queue feeds: %s', (pattern, queue, expected) => {
  expect(isTaken(pattern, { [queue]: {} })).toBe(expected);
});

test('a pattern does not take an error queue that another program reads or has read', () => {
  expect(isTaken('*_error', { log_error: { consumers: 1 } })).toBe(false);
  expect(isTaken('*_error', { log_error: {} }, { log_error: { readerSeenAgo: 1e9 } })).toBe(false);
  expect(isTaken('*_error', { log_error: { listed: { message_stats: { deliver: 5, ack: 5 } } } })).toBe(false);
});

test('the plan has the depth and the pattern of each error queue, and does not list it as losing', () => {
  const patterns = {
    a_error: '*_error',
    a_skipped: '*_skipped',
    'b-error': '*-error',
    error: 'error',
    failed: 'failed',
  };
  const queues = Object.fromEntries(Object.keys(patterns).map((name) => [name, { listed: { messages_ready: 3 } }]));
  const plan = planIn(surveyLike({ queues }));
  expect(plan.error_queues).toEqual(
    Object.entries(patterns).map(([queue, take]) => ({ queue, take, messages: 3, obstacle: null })),
  );
  expect(plan.losing).toEqual([]);
});

test("the plan advises a failure transport for Symfony's queue, and no policy", () => {
  const plan = planIn(
    surveyLike({
      queues: { messages: {} },
      exchanges: { messages: 'fanout', delays: 'direct' },
      bindings: [['messages', '', 'messages']],
    }),
  );
  expect(plan.advice).toEqual([{ queue: 'messages', text: expect.stringContaining('failure transport') as string }]);
  expect([plan.losing, plan.fix]).toEqual([[], null]);
});
