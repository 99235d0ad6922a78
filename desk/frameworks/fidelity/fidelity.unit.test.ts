// A service gets the bytes, key and properties that it got the first time. The manual lists the exceptions under "What your service receives".
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { wireNameOf } from '../../../rabbitmq/field-tables.ts';
import type { SplitProperties } from '../../../rabbitmq/raw-properties.ts';
import { surveyLike } from '../../../rabbitmq/survey.fixture.ts';
import { LETTER_HEADER, ORIGINAL_ID } from '../../read/identity.ts';
import { FRAMEWORKS } from '../all.ts';
import {
  anyBodies,
  anyValues,
  LOOKALIKES,
  type Message,
  messagesOf,
  type Properties,
  sendBack,
  wireOf,
  withHeaders,
} from './message.fixture.ts';
import { type Parking, type Service, SERVICES } from './services.fixture.ts';
import { wrapAsEasyNetQ, wrapAsSneakers } from './wrappers.fixture.ts';

const surveyOf = (errorQueue: string, bindings: Service['bindings'] = [['shop', '', 'billing']]) =>
  surveyLike({
    queues: { billing: { consumers: 1, 'dead-letter-exchange': 'errors' }, [errorQueue]: {} },
    exchanges: { shop: 'fanout', errors: 'fanout', topics: 'topic' },
    bindings: [...bindings, ['errors', '', errorQueue]],
  });

const deadLettered = (reason: string): Parking => ({
  park(message) {
    const { expiration, ...properties } = message.properties;
    const death = { queue: 'billing', reason, exchange: message.exchange, 'routing-keys': [message.routingKey] };
    const headers = { 'x-death': [{ ...death, 'original-expiration': expiration }], 'x-first-death-reason': reason };
    return { ...withHeaders(message, headers), exchange: 'errors', properties };
  },
});

/** No service has added a header to a message that the broker has dead-lettered, whatever its name. */
const OF_SERVICES = ['x-error', 'x-failure-reason', 'x-error-type', 'x-exception-message', 'failed-at', 'MT-Reason'];
const COUNTERS = ['retry_count', 'redeliveryCount'];

function comparable({ headers = [], ...properties }: SplitProperties, ignored: string[] = []) {
  const names = ignored.map(wireNameOf);
  const entries = [
    ...Object.entries(properties),
    ...headers.map(([name, value]) => [`header ${name}`, value] as const),
  ];
  const compared = entries.filter(([name]) => !names.includes(name.replace('header ', '')));
  return Object.fromEntries(compared.map(([name, value]) => [name, value.toString('hex')]));
}

async function expectFidelity(service: Service, parking: Parking, names: string[], isExpiry = false) {
  const { publish = (message: Message) => message, bodies = anyBodies } = service;
  const { park, errorQueue = 'errors', values = anyValues, leaves = [], mayRefuse, getsNewId } = parking;
  const survey = surveyOf(errorQueue, service.bindings);
  const ignored = [LETTER_HEADER, ...leaves, ...(getsNewId ? ['messageId', ORIGINAL_ID] : [])];
  if (isExpiry) ignored.push('expiration');
  // A framework overwrites a header of the publisher that has the name of one of its own.
  const [empty] = fc.sample(messagesOf([], values, bodies), 1) as [Message];
  const free = names.filter((name) => !(name in park(publish(empty)).headers));
  let sent = 0;
  await fc.assert(
    fc.asyncProperty(messagesOf(free, values, bodies).map(publish), async (published) => {
      const result = await sendBack(park(published), errorQueue, survey);
      if ('refusal' in result) {
        expect(result.refusal).toMatch(mayRefuse ?? 'no refusal');
        return;
      }
      sent += 1;
      expect(result).toMatchObject({ queue: 'billing', routingKey: published.routingKey });
      expect(result.body.toString('hex')).toBe(published.body.toString('hex'));
      expect(comparable(result.properties, ignored)).toEqual(comparable(wireOf(published), ignored));
    }),
    { numRuns: 40 },
  );
  expect(sent).toBeGreaterThan(0);
}

describe.each(FRAMEWORKS)('$name', (framework) => {
  const service = SERVICES[framework.name] ?? { parkings: {} };

  test('has a description of its service, with the way in which it parks a message', () => {
    expect(Object.keys(SERVICES)).toContain(framework.name);
    if (framework.unwrap ?? framework.failureHeaders) expect(Object.keys(service.parkings)).not.toEqual([]);
  });

  test('gets the message that was published, after a rejection', () =>
    expectFidelity(service, deadLettered('rejected'), [...LOOKALIKES, ...OF_SERVICES, ...COUNTERS]));

  test.each(['expired', 'maxlen'])('gets the message that was published, after it died as %s', (reason) =>
    expectFidelity(service, deadLettered(reason), [...LOOKALIKES, ...OF_SERVICES, ...COUNTERS], reason === 'expired'),
  );

  for (const [how, parking] of Object.entries(service.parkings))
    test(`gets the message that was published, after it has parked that ${how}`, () => {
      const ofOthers = framework.name === 'handmade' ? [] : ['x-error', 'x-failure-reason'];
      return expectFidelity(service, parking, [...LOOKALIKES, ...COUNTERS, ...ofOthers]);
    });
});

const survey = surveyOf('errors');
const messageWith = (body: Buffer | string, properties: Properties = {}): Message => ({
  ...{ exchange: '', routingKey: 'billing', headers: {}, properties },
  body: Buffer.from(body),
});

describe('the wrapper of EasyNetQ', () => {
  test.each([
    ['utf8', '{"n":1}', {}],
    ['utf8', 'ORD12345', { contentType: 'text/plain' }],
    ['utf8', '1234', { contentType: 'application/json' }],
    ['base64', '{"n":1}', { contentType: 'application/json' }],
    ['base64', '{"n":"\uFFFD"}', { type: 'Billing.Charge, Billing' }],
    ['base64', '\b\x01', { contentType: 'application/x-protobuf' }],
  ] as const)('in %s with the body %j and the properties %j leaves no doubt', async (encoding, body, properties) => {
    const letter = wrapAsEasyNetQ(messageWith(body, properties), encoding);
    expect(await sendBack(letter, 'errors', survey)).toMatchObject({ body: Buffer.from(body) });
  });

  test('stays dead if it has damaged JSON that was not UTF-8', async () => {
    const letter = wrapAsEasyNetQ(messageWith(Buffer.from('{"city":"Köln"}', 'latin1')), 'utf8');
    expect(await sendBack(letter, 'errors', survey)).toEqual({ refusal: expect.stringContaining('damaged') as string });
  });

  test('is not sent in place of its message if we cannot open it', async () => {
    const letter = wrapAsEasyNetQ(messageWith('{}', { appId: 'x'.repeat(300) }), 'utf8');
    expect(await sendBack(letter, 'errors', survey)).toEqual({ refusal: expect.stringContaining('wrapper') as string });
  });
});

test('a wrapper of Sneakers stays dead if we cannot read its properties', async () => {
  const letter = wrapAsSneakers(messageWith('{}'), () => '{:headers=>{"price"=>#<BigDecimal>}}');
  expect(await sendBack(letter, 'errors', survey)).toEqual({
    refusal: expect.stringContaining('properties') as string,
  });
});

describe('a message of Wolverine', () => {
  const messageId = '5cd2d4d5-fc11-489b-a9cf-b8a13a7780d2';
  const published = withHeaders(messageWith('{}', { messageId }), { 'wolverine-protocol-version': '1.0' });
  const failure = { 'exception-type': 'Declined', 'exception-message': 'declined' };
  const parked = (headers: object) => ({ ...withHeaders(published, headers), exchange: 'errors' });
  async function idsAfter(letter: Message, options = {}) {
    const result = await sendBack(letter, 'errors', survey, options);
    if ('refusal' in result) throw new Error(result.refusal);
    const original = new Map(result.properties.headers).get(ORIGINAL_ID);
    return { id: String(result.properties.messageId), original: original?.subarray(5).toString() };
  }

  test.each([
    ['a redrive', failure, false],
    ['a redrive without a recorded error', {}, false],
    ['a retry', { ...failure, 'x-ingestion-retry': true }, true],
  ])('passes its inbox with a new ID in %s, and keeps the old one in a header', async (_, headers, keepsCounters) => {
    const { id, original } = await idsAfter(parked(headers), { keepsCounters });
    expect(id).toMatch(/^[\da-f-]{36}$/);
    expect(id).not.toBe(messageId);
    expect(original).toBe(messageId);
  });

  test('has the same ID if a crash repeats its send, and another one in its next redrive', async () => {
    const { id } = await idsAfter(parked(failure));
    expect(await idsAfter(parked(failure))).toMatchObject({ id });
    const again = { ...parked({ ...failure, [ORIGINAL_ID]: messageId }), properties: { messageId: id } };
    const next = await idsAfter(again, { mark: 'letter:2' });
    expect(next.id).not.toBe(id);
    expect(next.original).toBe(messageId);
  });

  test('keeps its ID if another program has parked it', async () => {
    expect(await idsAfter(parked({ 'x-error': 'declined' }))).toEqual({ id: messageId, original: undefined });
  });

  test('stays dead if Wolverine would discard it as expired', async () => {
    const letter = parked({ ...failure, 'deliver-by': '2020-01-01 09:30:00:123456 Z' });
    expect(await sendBack(letter, 'errors', survey)).toEqual({
      refusal: expect.stringContaining('deliver-by') as string,
    });
  });
});
