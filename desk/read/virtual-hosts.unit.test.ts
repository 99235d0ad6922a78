import { expect, test } from 'vitest';
import { setUpConsumer } from '../../consumer/configuration.ts';
import { deadLettersOf, defineConfig } from '../../index.ts';
import { summarize } from '../../messages/config-summary.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { kindsOf, listKind, namesOfForeign } from '../../messages/message-kind.ts';
import { retriesIn, retryRulesOf } from '../../messages/retry-rules.ts';
import { hideOf } from '../../messages/table-patterns.ts';
import { brokerUrlOf, hashOfQueue, kindIn, readQueueOf } from '../../rabbitmq/foreign/queue.ts';

const rabbitmq = { url: 'amqp://one/home,amqps://two:5671/home?certfile=%2Fa.pem' };
const everywhere = { patterns: ['*'], virtualHosts: ['*'] };

test("the kind of another virtual host has its base's lane, hidden fields and aliases", () => {
  const kinds = kindsOf(deadLettersOf('new', { ...everywhere, aliases: ['old'], hide: ['card'] }));
  expect(kinds.get('old@a%2Fb')).toMatchObject({ name: 'new@a%2Fb', virtualHost: 'a/b', aliases: ['old@a%2Fb'] });
  expect([lanesOf(kinds).of('new@x'), hideOf(kinds, 'new@x')]).toEqual(['new', ['card']]);
});

test.each(['named@x', 'all@', 'all@%', 'all@a/b', 'all@x@y', 'other@x'])('there is no kind %s', (name) => {
  expect(kindsOf(deadLettersOf('named'), deadLettersOf('all', everywhere)).get(name)).toBeUndefined();
});

test('asking for a kind does not list it, and listing it does not change the summary of the config', () => {
  const kinds = kindsOf(deadLettersOf('all', everywhere));
  const before = summarize(kinds, lanesOf(kinds));
  kinds.get('all@asked');
  listKind(kinds, 'all@entered');
  expect(namesOfForeign(kinds)).toEqual(['all', 'all@entered']);
  expect(summarize(kinds, lanesOf(kinds))).toEqual(before);
});

test('a config that lacks the kind hides its fields in all virtual hosts', () => {
  const kinds = kindsOf(deadLettersOf('unrelated'));
  kinds.hiddenByOthers?.set('all', ['card']);
  expect(hideOf(kinds, 'all@x')).toEqual(['card']);
});

test('a virtual host keeps its kind when it becomes that of the URL', () => {
  const base = deadLettersOf('all', everywhere);
  const kinds = kindsOf(base);
  expect(kindIn(kinds, base, 'home', rabbitmq)).toBe(base);
  listKind(kinds, 'all@home');
  expect(kindIn(kinds, base, 'home', rabbitmq).name).toBe('all@home');
});

test('a kind only competes for queues in the virtual hosts that it selects', () => {
  const [first, second] = [
    deadLettersOf('first', { patterns: ['*'], virtualHosts: ['x'] }),
    deadLettersOf('second', everywhere),
  ];
  const kinds = kindsOf(first, second);
  const readerIn = (name: string) =>
    readQueueOf(kinds, kindIn(kinds, second, name, rabbitmq), rabbitmq).readerOf('a.dlq')?.name;
  expect(['home', 'x', 'y'].map(readerIn)).toEqual(['second', 'first@x', 'second@y']);
});

test('another virtual host keeps the nodes and the parameters of the URL', () => {
  expect(brokerUrlOf({ url: undefined, virtualHost: '/' }, rabbitmq)).toBe(
    'amqp://one/%2F,amqps://two:5671/%2F?certfile=%2Fa.pem',
  );
});

test('queues of the same name have different hashes', () => {
  const hashes = [undefined, 'x', 'y'].map((virtualHost) => hashOfQueue({ url: undefined, virtualHost }, 'billing'));
  expect(new Set(hashes).size).toBe(3);
});

test.each([
  ['billing', 'staging', undefined],
  ['billing', 'production', 2],
  ['mail', 'production', 9],
  ['other', 'staging', 4],
])('the first matching rule gives %s in %s %s attempts', (name, virtualHost, attempts) => {
  const rules = retryRulesOf(
    { attempts: 4 },
    { 'billing@stag*': false, 'bill*': { attempts: 2 }, mail: { attempts: 9 } },
  );
  expect(retriesIn(rules, { name, virtualHost })?.attempts).toBe(attempts);
});

test.each([
  [{ virtualHosts: ['*'] }, 'virtualHosts needs patterns'],
  [{ patterns: ['*'], virtualHosts: '*' }, 'virtualHosts must be a list'],
  [{ retriesByQueue: ['billing'] }, 'retriesByQueue must map'],
  [{ retriesByQueue: { billing: true } }, 'it needs retries, or false'],
  [{ retriesByQueue: { billing: { attempts: 0 } } }, 'retriesByQueue["billing"]: retries.attempts'],
])('%j is refused', (options, error) => {
  expect(() => deadLettersOf('all', options as never)).toThrow(error);
});

test('without a broker of our own, RABBITMQ_URL has no default', () => {
  const { kinds } = defineConfig({ broker: false, kinds: [deadLettersOf('billing.dlq')] });
  expect(() => setUpConsumer({ DESTINATION_DATABASE_URL: 'postgres://127.0.0.1:1/app' }, kinds)).toThrow(
    'Set RABBITMQ_URL',
  );
});
