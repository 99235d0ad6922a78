import { expect, test } from 'vitest';
import type { Metadata } from '../../messages/received.ts';
import { messageOf } from '../frameworks/message.ts';
import { whyNoCanary } from './canary.ts';

const REJECTED = { 'x-death': [{ queue: 'billing', reason: 'rejected' }] };
const NAMED = { 'x-original-queue': 'billing' };
const OF_MASSTRANSIT = { 'MT-Fault-Message': 'no', 'MT-Fault-InputAddress': 'rabbitmq://broker/billing' };
const WITH_ERROR = { n: 1, error: 'declined' };

const isRefused = (metadata: Metadata, data: object, queue = 'billing') =>
  whyNoCanary(messageOf({ queue: 'billing_error', ...metadata }, Buffer.from(JSON.stringify(data))), queue, {}) !==
  undefined;

test.each<[string, Metadata, object, boolean]>([
  ['was rejected', { headers: REJECTED }, WITH_ERROR, false],
  ['was parked unchanged', { headers: NAMED }, { n: 1 }, false],
  ['has its error in its body, and no ID', { headers: NAMED }, WITH_ERROR, true],
  ['has its error in its body, and no queue', { properties: { messageId: 'a' } }, WITH_ERROR, true],
  [
    'has its error in its body, an ID and a queue',
    { headers: NAMED, properties: { messageId: 'a' } },
    WITH_ERROR,
    false,
  ],
  ['is a rejection of Symfony', { headers: { ...REJECTED, 'X-Message-Stamp-Bus': '[]' } }, {}, true],
])('decides whether to refuse a canary for a letter that %s', (_, metadata, data, expected) => {
  expect(isRefused(metadata, data)).toBe(expected);
});

test('a canary is refused for another queue, whose failures go to its own error queue', () => {
  expect(['billing', 'invoices'].map((queue) => isRefused({ headers: OF_MASSTRANSIT }, {}, queue))).toEqual([
    false,
    true,
  ]);
});
