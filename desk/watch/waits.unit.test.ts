import { expect, test } from 'vitest';
import { waitsOf } from './waits.ts';

const watch = { queue: 'billing', deadLetterQueue: 'billing.dlq', watching: { time: 0, operation: 'redrive' } };
const reasonOf = (isUnanswered: boolean) =>
  waitsOf(watch as Parameters<typeof waitsOf>[0], {
    now: 60_000,
    duration: 10_000,
    hasStatistics: true,
    isUnanswered,
  }).get('redrive');

test('a redrive whose letters are overdue names the dead-letter queue that we have not read', () => {
  expect(reasonOf(false)).toContain('we have not read all of billing.dlq');
});

test('it names the outage instead if RabbitMQ does not answer', () => {
  expect(reasonOf(true)).toContain('RabbitMQ does not answer');
});
