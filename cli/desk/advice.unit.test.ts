import { expect, test } from 'vitest';
import { planIn } from '../../desk/plan/plan.fixture.ts';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { describeAdvice } from './advice.ts';

const adviceFor = (queues: Described['queues']) =>
  describeAdvice({ ...planIn(surveyLike({ queues })), virtual_host: '/' }, Infinity).join('\n');

test('the advice asks to declare the dead-letter queue only while it is missing', () => {
  expect(adviceFor({ orders: {} })).toContain('declare a durable queue dead-letters,');
  const later = adviceFor({ orders: {}, 'dead-letters': {} });
  expect(later).toContain('use the existing queue dead-letters.');
  expect(later).not.toMatch(/declare|dead-letters-2/);
});

test('an error queue is not listed as losing, and the advice says how to take it', () => {
  const advice = adviceFor({ orders_error: {} });
  expect(advice).toMatch(/orders_error: 0 ready\n.*\n {2}--take '\*_error'\n/s);
  expect(advice).not.toMatch(/LOSE|set_policy/);
});
