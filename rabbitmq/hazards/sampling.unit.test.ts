import { expect, test } from 'vitest';
import { newSampleQueue } from '../sample-queue.ts';
import { type Described, surveyLike } from '../survey.fixture.ts';
import { whyNotBound, whyNotDeclared } from './sampling.ts';

type Exchange = NonNullable<Described['exchanges']>[string];

const boundTo = (events: Exchange, headers?: object, listed: object = {}) =>
  surveyLike({
    queues: { billing: { listed } },
    exchanges: { plain: 'topic', events },
    bindings: [
      ['plain', '#', 'billing'],
      ['events', '1', 'billing', headers ?? {}],
    ],
  });
const delayed = (type: string) => ({ type: 'x-delayed-message', arguments: { 'x-delayed-type': type } });

test.each(['direct', 'topic', 'fanout', 'headers', delayed('topic')])('exchange %j allows a sample', (exchange) => {
  expect(whyNotBound(boundTo(exchange, { tenant: 'acme' }), 'billing')).toBeUndefined();
});

test.each(['x-consistent-hash', 'x-random', 'x-local-random', 'x-modulus-hash', 'x-unheard-of', delayed('x-random')])(
  'exchange %j forbids a sample',
  (exchange) => {
    expect(whyNotBound(boundTo(exchange), 'billing')).toContain('could take messages away');
  },
);

test('a binding that we cannot copy exactly forbids a sample', () => {
  expect(whyNotBound(boundTo('headers', { version: 1 }), 'billing')).toContain('cannot copy');
});

test('a queue that is deleted when its service leaves forbids a sample', () => {
  expect(whyNotBound(boundTo('topic', {}, { auto_delete: true }), 'billing')).toContain('is deleted');
});

test.each<[NonNullable<Described['policies']>[number], boolean]>([
  [{ definition: { 'dead-letter-exchange': 'dlx', overflow: 'reject-publish', 'ha-mode': 'all' } }, true],
  [{ definition: { 'max-length': 10 }, isOperator: true }, true],
  [{ definition: { 'federation-upstream-set': 'all' }, pattern: '^billing$' }, true],
  [{ definition: { 'federation-upstream-set': 'all' }, 'apply-to': 'exchanges' }, true],
  [{ definition: { 'federation-upstream-set': 'all' } }, false],
  [{ definition: { 'federation-upstream-set': 'all' }, pattern: '^[[:alpha:]]' }, false],
  [{ definition: { 'unheard-of': 1 } }, false],
  [{ definition: { overflow: 'reject-publish' }, isOperator: true }, false],
])('policy %j allows a sample: %j', (policy, isAllowed) => {
  const survey = surveyLike({ queues: {}, policies: [policy] });
  expect(whyNotDeclared(survey, newSampleQueue(), '4.1.0') === undefined).toBe(isAllowed);
});

test('a survey leaves out the queue of a sample, and its bindings', () => {
  const name = newSampleQueue();
  const survey = surveyLike({
    queues: { [name]: {} },
    exchanges: { events: 'topic' },
    bindings: [['events', '#', name]],
  });
  expect([survey.queues.size, survey.exchanges.get('events')?.bindings]).toEqual([0, []]);
});
