import { expect, test } from 'vitest';
import { messageOf } from '../frameworks/message.ts';
import { deathOf, routeAfter } from './death.ts';

const deathBy = (headers: Record<string, unknown>) =>
  deathOf(messageOf({ queue: 'billing_skipped', headers }, Buffer.alloc(0)), { errorHeader: 'error' });
const entry = (queue: string, reason: string, count = 1) => ({
  ...{ queue, reason, count },
  ...{ 'routing-keys': [`to.${queue}`], 'original-expiration': '500' },
});

test.each([
  [
    'a retry loop',
    { 'x-death': [entry('wait', 'expired'), entry('work', 'rejected'), entry('first', 'rejected')] },
    { message: 'a consumer of queue work rejected it', queue: 'work', routingKey: 'to.work', expiration: '500' },
  ],
  [
    'an expired message',
    { 'x-death': [entry('work', 'expired'), entry('delay', 'expired')] },
    { message: 'it expired in queue work', queue: 'work', expiration: undefined },
  ],
  [
    'a consumer that gave up after its messages had waited in another queue',
    { error: 'no account', 'x-death': [entry('wait', 'expired')] },
    { message: 'no account', queue: undefined },
  ],
  [
    'Spring AMQP',
    {
      'x-exception-message': null,
      'x-exception-stacktrace': 'Wrapper: failed\n\tat a\nCaused by: java.lang.NullPointerException\n\tat b',
      'x-original-exchange': '',
      'x-original-routingKey': 'work',
    },
    { message: 'java.lang.NullPointerException', queue: 'work', stack: expect.stringContaining('at b') as string },
  ],
  [
    'MassTransit',
    {
      'MT-Reason': 'fault',
      'MT-Fault-ExceptionType': 'System.TimeoutException',
      'MT-Fault-Message': 'too slow',
      'MT-Fault-InputAddress': 'rabbitmq://broker/shop/submit-order?bind=true',
    },
    { message: 'System.TimeoutException: too slow', queue: 'submit-order' },
  ],
  ['a message that MassTransit skipped', { 'MT-Reason': 'dead-letter' }, { queue: 'billing' }],
  [
    'NServiceBus',
    {
      'NServiceBus.ExceptionInfo.Message': 'no stock',
      'NServiceBus.ExceptionInfo.StackTrace': '   at Sales.Handle()',
      'NServiceBus.FailedQ': 'Sales',
      'x-death': [entry('nsb.v2.delay-level-03', 'expired')],
    },
    { message: 'no stock', stack: '   at Sales.Handle()', queue: 'Sales', routingKey: undefined },
  ],
  [
    'Rascal',
    { rascal: { originalQueue: 'work', originalRoutingKey: 'paid', error: { message: 'refused', code: 'EPAY' } } },
    { message: 'EPAY: refused', queue: 'work', routingKey: 'paid' },
  ],
  [
    'a traceback of Python',
    { error: 'Traceback (most recent call last):\n  File "a.py", line 1\nKeyError: 5\n' },
    { message: 'KeyError: 5', stack: expect.stringContaining('a.py') as string },
  ],
  [
    'malformed headers',
    { 'x-death': [null, 5, { queue: {} }], rascal: 'text', 'MT-Fault-InputAddress': '%' },
    { message: 'it has no header error, and its other headers do not say why it died', queue: undefined },
  ],
])('finds the cause and the queue for %s', (_, headers, expected) => {
  expect(deathBy(headers)).toMatchObject(expected);
});

test('the next death keeps the route of the last send, unless the broker names another queue', () => {
  const sent = { queue: 'work', basis: 'named', routingKey: 'paid' } as const;
  const after = (headers: Record<string, unknown>) => routeAfter(sent, deathBy(headers));
  expect(after({ 'x-exception-message': 'no', 'x-original-exchange': '', 'x-original-routingKey': 'paid' })).toEqual(
    sent,
  );
  expect(after({ 'x-death': [entry('wait', 'expired')] })).toEqual(sent);
  expect(after({ 'x-death': [entry('next', 'rejected')] })).toMatchObject({ queue: 'next', routingKey: 'to.next' });
});

test('a letter has died at the time that the broker or its framework has recorded', () => {
  const [first, last] = ['2026-01-01T00:00:00.000Z', '2026-01-02T00:00:00.123Z'];
  const timeOf = (headers: Record<string, unknown>) => deathBy(headers).diedAt?.toISOString();
  const deaths = (count: number, time = first) => ({
    'x-death': [
      { queue: 'other', reason: 'expired', count: 1, time: last },
      { queue: 'billing', reason: 'rejected', count, time },
    ],
  });
  expect([timeOf(deaths(1)), timeOf(deaths(3))]).toEqual([first, last]);
  expect(timeOf({ ...deaths(1), 'MT-Fault-Message': 'no', 'MT-Fault-Timestamp': last })).toBe(last);
  expect(
    timeOf({ 'NServiceBus.ExceptionInfo.Message': 'no', 'NServiceBus.TimeOfFailure': '2026-01-02 00:00:00:123456 Z' }),
  ).toBe(last);
  for (const time of ['2999-01-01T00:00:00Z', 'never']) expect(timeOf(deaths(1, time))).toBeUndefined();
});

const LONG_AGO = '2026-01-01T00:00:00.000Z';
const longAgo = (queue: string, reason: string, count: number) => ({ ...entry(queue, reason, count), time: LONG_AGO });

test.each([
  ['a repeated rejection', [longAgo('billing', 'rejected', 2)]],
  ['a rejection after one delay', [longAgo('billing', 'rejected', 2), longAgo('wait', 'expired', 1)]],
  ['a repeated delay', [longAgo('wait', 'expired', 3), longAgo('billing', 'rejected', 3)]],
])('the time of %s is unknown, because the broker keeps that of the first death', (_, entries) => {
  expect(deathBy({ 'x-death': entries }).diedAt).toBeUndefined();
});
