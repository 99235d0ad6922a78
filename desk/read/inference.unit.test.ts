import { expect, test } from 'vitest';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { inferQueue } from './inference.ts';
import { messageOf } from '../frameworks/message.ts';
import { deathOf } from './death.ts';

const to = (queue: string) => ({ 'dead-letter-exchange': '', 'dead-letter-routing-key': queue });
const SERVED = { consumers: 1 };
const SHOP: Described = {
  queues: { dead: {}, billing: SERVED, audit: SERVED, refunds: SERVED },
  exchanges: { shop: 'topic' },
  bindings: [
    ['shop', 'paid', 'billing'],
    ['shop', 'paid', 'audit'],
    ['shop', 'refund', 'refunds'],
  ],
};
const shopWith = (queues: Described['queues']): Described => ({ ...SHOP, queues: { ...SHOP.queues, ...queues } });
const parked = (headers = {}, queue = 'dead') =>
  messageOf({ queue, exchange: '', routingKey: queue, headers }, Buffer.alloc(0));
const FEEDER = { ...SERVED, ...to('dead') };

test.each<[string, Described, string | undefined, string | undefined, string[]]>([
  ['its route leads to one queue', SHOP, 'refund', 'refunds', ['refunds']],
  ['its route leads to two queues', SHOP, 'paid', undefined, ['audit', 'billing']],
  ['one of those feeds its dead-letter queue', shopWith({ audit: FEEDER }), 'paid', 'audit', ['audit']],
  ['its route leads away from the only feeder', shopWith({ audit: FEEDER }), 'refund', 'refunds', ['refunds']],
  ['it has no route, and one feeder', shopWith({ audit: FEEDER }), undefined, 'audit', ['audit']],
  ['it has two feeders', shopWith({ billing: FEEDER, audit: FEEDER }), undefined, undefined, ['billing', 'audit']],
  ['nothing is known', SHOP, undefined, undefined, []],
])('infers the queue of a letter or its candidates if %s', (_, described, routingKey, queue, candidates) => {
  const route = { exchange: routingKey && 'shop', routingKey };
  expect(inferQueue(parked(), route, surveyLike(described))).toEqual({ queue, candidates });
});

test("the name of a dead-letter queue only suggests a letter's queue", () => {
  const survey = surveyLike(shopWith({ 'billing.dlq': {} }));
  expect(inferQueue(parked({}, 'billing.dlq'), {}, survey)).toEqual({ candidates: ['billing'] });
});

test('a parked letter is not blamed on the delay queue that it has once passed', () => {
  const survey = surveyLike(shopWith({ wait: { ...to('billing'), 'message-ttl': 5 } }));
  const headers = { 'x-death': [{ queue: 'wait', reason: 'expired', exchange: '', 'routing-keys': ['wait'] }] };
  expect(deathOf(parked(headers), { survey })).toMatchObject({
    queue: undefined,
    inferredQueue: 'billing',
    message: expect.not.stringContaining('wait') as string,
    last: 'reported',
  });
});

test('a live message is not blamed on the service whose deaths share its exchange', () => {
  const survey = surveyLike({
    queues: { archive: {}, label: { ...SERVED, 'dead-letter-exchange': 'bus', 'dead-letter-routing-key': 'failed' } },
    exchanges: { bus: 'topic' },
    bindings: [
      ['bus', 'print', 'label'],
      ['bus', '#', 'archive'],
    ],
  });
  const inferredFor = (routingKey: string, headers = {}) =>
    deathOf(messageOf({ queue: 'archive', exchange: 'bus', routingKey, headers }, Buffer.alloc(0)), { survey })
      .inferredQueue;
  expect(inferredFor('print')).toBeUndefined();
  expect(inferredFor('failed')).toBe('label');
  expect(inferredFor('print', { 'x-error': 'out of paper' })).toBe('label');
});
