import { expect, test } from 'vitest';
import { surveyOf } from '../../rabbitmq/survey.ts';
import { createPollerCheck } from './pollers.ts';

const surveyAt = (second: number, polls: number) => ({
  takenAt: second * 1_000,
  ...surveyOf({
    ...{ major: 4, policies: [], exchanges: [], bindings: [], consumers: [], seesAllConsumers: true },
    queues: [{ name: 'billing', type: 'classic', message_stats: { get_empty: polls } }],
  }),
});

// prettier-ignore
test.each([
  ['is seen after a poll between two surveys', true, [[0, 5], [30, 6]]],
  ['is still seen shortly afterward', true, [[0, 5], [30, 6], [40, 6]]],
  ['is no longer seen a minute later', false, [[0, 5], [30, 6], [90, 6]]],
  ['is not seen in the polls before the first survey', false, [[0, 5], [30, 5]]],
  ['is not seen in a poll that may be hours old', false, [[0, 5], [7_200, 6]]],
])('a service that polls now and then %s', (_, isSeen, surveys) => {
  const isPolled = createPollerCheck('billing');
  expect(surveys.map(([second = 0, polls = 0]) => isPolled(surveyAt(second, polls))).at(-1)).toBe(isSeen);
});
