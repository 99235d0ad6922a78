import { expect, test } from 'vitest';
import { CONSUMER_TAG } from '../subscription.ts';
import { HIDDEN_CONSUMER, type SurveyedQueue } from '../survey.ts';
import { type Outage, outageOf } from './failures.ts';

const depth = (ready: number, consumers = 0) => ({ ready, consumers });

test.each<[string, Partial<SurveyedQueue>, Parameters<typeof outageOf>[1], Outage | undefined]>([
  ['has a backlog', {}, depth(1_000_000), undefined],
  ['is down according to AMQP', {}, 'down', 'down'],
  ['is down according to the survey', { isDown: true }, depth(0), 'down'],
  ['does not exist', {}, 'missing', 'missing'],
  ['has our own consumer', { consumers: [`${CONSUMER_TAG}1`] }, depth(0, 1), undefined],
  ['has a consumer that may be ours', { consumers: [HIDDEN_CONSUMER] }, depth(0, 1), undefined],
  ["has another program's consumer", { consumers: ['archive'] }, depth(0, 1), 'shared'],
  ['had one until a moment ago', { consumers: ['archive'] }, depth(0), undefined],
  ['has room', { maxLength: 100 }, depth(89), undefined],
  ['is close to its limit', { maxLength: 100 }, depth(90), 'full'],
])('the outage of a dead-letter queue that %s', (_, settings, counted, outage) => {
  const queue = { name: 'billing.dlq', type: 'classic', bindings: [], ...settings };
  expect(outageOf(queue, counted)).toBe(outage);
});
