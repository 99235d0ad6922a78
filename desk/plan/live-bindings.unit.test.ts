import { expect, test } from 'vitest';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import { liveBindingOf } from './live-bindings.ts';

type Bindings = NonNullable<Described['bindings']>;

/** The service `a` dead-letters to `dlx`, and keeps its routing keys. `links` are bindings between exchanges. */
function liveKeyOf(exchanges: Record<string, string>, bindings: Bindings, links: Bindings = [], x = {}) {
  const survey = surveyLike({ queues: { a: { 'dead-letter-exchange': 'dlx', consumers: 1 }, x }, exchanges, bindings });
  for (const [source, key, destination] of links)
    survey.exchanges.get(source)?.bindings.push({ source, key, destination, isToQueue: false, arguments: {} });
  const queue = survey.queues.get('x') ?? expect.unreachable();
  return liveBindingOf(survey, queue)?.key;
}

const binding = (exchange: string, key: string, queue: string): Bindings => [[exchange, key, queue]];
const TOPICS = { bus: 'topic', dlx: 'topic' };
const SERVICE = binding('bus', 'paid.*', 'a');

test.each(['paid.eu', '*.eu', '#', 'a'])(
  'the binding %s is not live if dead letters keep a routing key that it matches',
  (key) => {
    expect(liveKeyOf(TOPICS, [...SERVICE, ...binding('dlx', key, 'x')])).toBeUndefined();
  },
);

test("a binding is live if the service's queue never gets its routing key", () => {
  expect(liveKeyOf(TOPICS, [...SERVICE, ...binding('dlx', 'paid.*', 'x'), ...binding('dlx', 'sent', 'x')])).toBe(
    'sent',
  );
});

test("no routing key is live if the service's queue is bound to a fanout exchange", () => {
  const bindings = [...binding('bus', '', 'a'), ...binding('dlx', 'one', 'x'), ...binding('dlx', 'two', 'x')];
  expect(liveKeyOf({ bus: 'fanout', dlx: 'direct' }, bindings)).toBeUndefined();
});

test("a binding is live even if the queue's own dead letters would use it", () => {
  const bindings = [...SERVICE, ...binding('dlx', 'paid.*', 'x'), ...binding('dlx', 'sent', 'x')];
  expect(liveKeyOf(TOPICS, bindings, [], { 'dead-letter-exchange': 'dlx' })).toBe('sent');
});

test('a binding is not live if dead letters reach it through several exchanges', () => {
  const bindings = [...SERVICE, ...binding('all', '', 'x')];
  expect(liveKeyOf({ ...TOPICS, all: 'fanout' }, bindings, binding('dlx', '#', 'all'))).toBeUndefined();
});

test('live messages can arrive through another exchange', () => {
  const bindings = [...SERVICE, ...binding('dlx', '', 'x')];
  expect(liveKeyOf({ bus: 'topic', dlx: 'fanout' }, bindings, binding('bus', 'sent', 'dlx'))).toBe('sent');
});

test('a binding between exchanges does not count if its messages go elsewhere', () => {
  const bindings = [...SERVICE, ...binding('dlx', 'paid.*', 'x')];
  expect(liveKeyOf(TOPICS, bindings, binding('bus', 'sent', 'dlx'))).toBeUndefined();
});
