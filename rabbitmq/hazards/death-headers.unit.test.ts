// Dead-letter exchanges that route by the headers which the broker adds to a dead letter.
import { expect, test } from 'vitest';
import { feedersOf } from '../dead-lettering.ts';
import { type Described, surveyLike } from '../survey.fixture.ts';
import type { Survey } from '../survey.ts';
import { type Sending, sendingHazards, standingHazards } from './sending.ts';

const SERVICE = { consumers: 1, 'dead-letter-exchange': 'dlx' };

/** `bound` maps each queue to the headers with which it is bound to the dead-letter exchange. */
const surveyWith = (bound: Record<string, object>, version = '4.3.0', queues: Described['queues'] = {}) =>
  surveyLike({
    major: Number.parseInt(version, 10),
    version,
    queues: { work: SERVICE, dlq: {}, ...queues },
    exchanges: { dlx: 'headers' },
    bindings: Object.entries(bound).map(([queue, headers]) => [
      'dlx',
      '',
      queue,
      { 'x-match': 'all-with-x', ...headers },
    ]),
  });

function hazardsIn(survey: Survey, more: Partial<Sending> = {}): string {
  const letter = { name: 'work', keys: ['work'], headers: {}, bytes: 1, propertyBytes: 1, deadLetterQueue: 'dlq' };
  const hazards = sendingHazards({ survey }, { ...letter, death: 'rejected', ...more });
  return standingHazards(hazards, { ready: 0, consumers: 1 })
    .map(({ verdict, text }) => `${verdict}: ${text}`)
    .join('\n');
}
const feedersIn = (survey: Survey) => feedersOf(survey, 'dlq').map(([{ name }]) => name);
const RETRY = { retriesOf: () => true };

test.each([
  ['3.10.8', { 'x-first-death-queue': 'work' }],
  ['3.10.8', { 'x-first-death-reason': 'rejected' }],
  ['3.10.8', { 'x-first-death-exchange': 'events' }],
  ['3.13.0', { 'x-last-death-queue': 'work' }],
  ['4.3.0', { 'x-last-death-queue': 'work', 'x-last-death-reason': 'rejected' }],
])('on RabbitMQ %s, a letter returns through a binding with %o', (version, headers) => {
  const survey = surveyWith({ dlq: headers }, version);
  expect(hazardsIn(survey, { isCanary: true })).toBe('');
  expect(hazardsIn(survey, RETRY)).not.toContain('refuse');
  expect(feedersIn(survey)).toEqual(['work']);
});

test.each([
  ['4.3.0', { 'x-first-death-queue': 'other' }],
  ['4.3.0', { 'x-last-death-queue': 'other' }],
  ['3.12.14', { 'x-last-death-queue': 'work' }],
])('on RabbitMQ %s, the plan and a redrive agree that no letter matches %o', (version, headers) => {
  const survey = surveyWith({ dlq: headers }, version);
  expect(hazardsIn(survey)).toMatch(/^refuse.*would drop it/);
  expect(feedersIn(survey)).toEqual([]);
});

test('a letter is refused if it takes another exchange than the one that the binding names', () => {
  const survey = surveyWith({ dlq: { 'x-first-death-exchange': 'events' } });
  expect(hazardsIn(survey, { exchange: 'events' })).toBe('');
  expect(hazardsIn(survey, { exchange: '' })).toMatch(/^refuse.*would drop it/);
});

test('a letter keeps the queue of its first death on its way through a delay queue', () => {
  const wait = { 'x-last-death-queue': 'work' };
  const dlq = { 'x-first-death-queue': 'work', 'x-last-death-reason': 'expired' };
  const survey = surveyWith({ wait, dlq }, '4.3.0', { wait: { 'message-ttl': 9, 'dead-letter-exchange': 'dlx' } });
  expect(hazardsIn(survey, { isCanary: true })).toBe('');
  expect(feedersIn(survey)).toContain('wait');
});

test('an exchange that routes only other deaths than rejections allows a redrive, but not a canary', () => {
  const survey = surveyWith({ dlq: { 'x-first-death-reason': 'delivery_limit' } });
  expect(hazardsIn(survey)).toMatch(/^go on.*be dropped by queue work/);
  expect(hazardsIn(survey, { isCanary: true })).toMatch(/^refuse.*canary could not fail/);
});

test('an exchange that routes only rejections drops a letter that expires', () => {
  const survey = surveyWith({ dlq: { 'x-first-death-reason': 'rejected' } });
  expect(hazardsIn(survey, { expiration: 5_000 })).toContain('would drop the letter after 5000 ms');
});

test('a retry is refused if a delay queue gets the same rejection by its headers', () => {
  const headers = { 'x-first-death-queue': 'work' };
  const wait = { 'message-ttl': 9, 'dead-letter-exchange': '', 'dead-letter-routing-key': 'work' };
  expect(hazardsIn(surveyWith({ dlq: headers, wait: headers }, '3.10.8', { wait }), RETRY)).toContain('would multiply');
});
