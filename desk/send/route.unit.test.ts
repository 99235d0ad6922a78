import { describe, expect, test } from 'vitest';
import { type Described, surveyLike } from '../../rabbitmq/survey.fixture.ts';
import type { View } from '../../rabbitmq/survey.ts';
import { deathOf } from '../read/death.ts';
import type { StoredLetter } from '../letter.ts';
import { messageOf } from '../frameworks/message.ts';
import { letterWith } from '../store/letters.fixture.ts';
import { createPlanner } from './route.ts';

const BROKER: Described = {
  queues: {
    dead: {},
    billing: { consumers: 1 },
    refunds: { consumers: 1 },
    audit: { consumers: 1 },
    mail: { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'dead' },
    wait: { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'billing' },
    'refunds.wait': { 'dead-letter-exchange': 'shop', 'dead-letter-routing-key': 'refund', 'message-ttl': 5 },
    strict: { 'dead-letter-exchange': 'dlx' },
    'amq.gen-1': {},
  },
  exchanges: { shop: 'topic', dlx: 'direct', 'shop.dlx': 'topic', 'retry.shop': 'topic', 'shop.v2': 'topic' },
  bindings: [
    ['shop', 'invoice.#.eu', 'billing'],
    ['shop', 'invoice.late.eu', 'audit'],
    ['shop', 'refund', 'refunds'],
    ['shop', 'paid', 'strict'],
    ['dlx', 'paid', 'dead'],
  ],
};
const survey = surveyLike(BROKER);

function plan(
  headers: Record<string, unknown>,
  more: Partial<StoredLetter> = {},
  {
    mayDeclare = true,
    options = { returnTo: 'billing' },
    view = { survey },
    down = '',
  }: { mayDeclare?: boolean; options?: object; view?: View; down?: string } = {},
) {
  const death = deathOf(messageOf({ queue: 'dead', headers }, Buffer.alloc(0)));
  const planReturn = createPlanner({
    view,
    depthOf(name) {
      if (name === down) return Promise.resolve('down');
      const queue = survey.queues.get(name);
      return Promise.resolve(queue ? { ready: 0, consumers: queue.consumers?.length ?? 0 } : 'missing');
    },
    missingPermissions: (through) => Promise.resolve(typeof through === 'object' && !mayDeclare ? ['configure'] : []),
  });
  return planReturn(
    { ...letterWith({ queue: 'dead', routingKey: 'dead', body: '' }), headers, death, ...more },
    { watch: 0, deadLetterQueue: 'dead', isCanary: false, ...options },
  );
}

const died = (queue: string, reason: string, key = queue, exchange = '') => ({
  'x-death': [{ queue, reason, exchange, 'routing-keys': [key] }],
});
const spring = (key: string) => ({
  'x-exception-message': 'no',
  'x-original-exchange': '',
  'x-original-routingKey': key,
});
const refused = (why: string) => ({ refusal: expect.stringContaining(why) as string });

test.each([
  ['was rejected in another queue', 'mail', died('mail', 'rejected')],
  ['has expired in another queue', 'mail', died('mail', 'expired')],
  ['came to another queue by its name', 'mail', spring('mail')],
  ['has only waited in another queue', 'billing', died('wait', 'expired')],
])('with returnTo billing, a letter that %s returns to %s', async (_, queue, headers) => {
  expect(await plan(headers)).toMatchObject({ route: { queue }, through: '' });
});

test.each(['ingestion.primary_queue', 'audit'])(
  "a header cannot send a letter to %s, which is a desk's",
  async (queue) => {
    const queues = { ...BROKER.queues, 'ingestion.primary_queue': {} };
    const exchanges = { 'ingestion.ingestion_destination': 'fanout' };
    const view = { survey: surveyLike({ queues, exchanges, claims: [['ingestion.', 'audit']] }) };
    expect(await plan({ 'x-original-queue': queue }, {}, { view, options: {} })).toEqual(refused('belongs to a desk'));
  },
);

test('a letter goes to returnTo if release 1.3.0 mistook its routing key for its queue', async () => {
  const death = { queue: 'invoice.paid', routingKey: 'invoice.paid' };
  expect(await plan(spring('invoice.paid'), { death })).toMatchObject({
    route: { queue: 'billing', routingKey: 'invoice.paid' },
  });
});

test.each([
  ['invoice.eu', 'invoice.eu'],
  ['invoice.paid.late.eu', 'invoice.paid.late.eu'],
  ['invoice.eu.failed', undefined],
])('a letter that its consumer has published with the key %s gets the key %s', async (routingKey, expected) => {
  expect(await plan({}, { exchange: 'errors', routingKey })).toMatchObject({ route: { routingKey: expected } });
});

test('a letter without a routing key gets the only binding key of its queue if the dead-letter exchange needs one', async () => {
  const headers = { 'NServiceBus.ExceptionInfo.Message': 'no', 'NServiceBus.FailedQ': 'strict' };
  expect(await plan(headers)).toMatchObject({ route: { routingKey: 'paid' }, through: 'shop' });
});

test('a letter that came by BCC stays dead, because the broker does not reveal that key', async () => {
  expect(await plan(died('strict', 'rejected', 'other', 'shop'))).toEqual(refused('would drop it'));
});

test('without permission for our exchange, only a letter whose key is its queue goes back', async () => {
  expect(await plan(died('mail', 'rejected', 'mail', 'shop'), {}, { mayDeclare: false })).toMatchObject({
    through: '',
  });
  expect(await plan(died('mail', 'rejected', 'paid', 'shop'), {}, { mayDeclare: false })).toEqual(
    refused('lacks permissions'),
  );
});

test('our exchange has a legal name, even if its queue and the original exchange have unusual names', async () => {
  const through = { name: expect.stringMatching(/^ingestion-redrive\.\w{64}$/) as string };
  expect(await plan(died('amq.gen-1', 'rejected', 'paid', 'shop'))).toMatchObject({ through });
  expect(await plan(died('mail', 'rejected', 'paid', 'x'.repeat(255)))).toMatchObject({ through });
});

const parked = (key: string) => ({ 'x-original-exchange': 'shop', 'x-original-routing-key': key });

test('a letter takes its original exchange only if that reaches no other queue', async () => {
  expect(await plan(died('billing', 'rejected', 'invoice.eu', 'shop'))).toMatchObject({ through: 'shop' });
  const ours = { through: { name: 'billing.ingestion-redrive.shop' } };
  expect(await plan(died('billing', 'rejected', 'invoice.late.eu', 'shop'))).toMatchObject(ours);
  expect(await plan(died('billing', 'rejected', 'invoice.eu', 'shop'), {}, { view: {} })).toMatchObject(ours);
});

test('our exchange comes with the names that a service may derive from it', async () => {
  const sibling = { name: 'billing.ingestion-redrive.shop.dlx', original: 'shop.dlx' };
  const retry = { name: 'retry.billing.ingestion-redrive.shop', original: 'retry.shop' };
  const arrival = { exchange: 'shop.dlx', routingKey: 'failed' };
  for (const headers of [parked('invoice.late.eu'), {}])
    expect(await plan(headers, arrival)).toMatchObject({ through: { siblings: [sibling, retry] } });
  expect(await plan(parked('invoice.eu'), arrival, { view: {} })).toMatchObject({ through: { siblings: [sibling] } });
  expect(await plan({}, arrival, { mayDeclare: false })).toEqual(refused('lacks permissions'));
});

test.each([
  ['its headers', parked('refund'), {}],
  ['the key with which it was parked', {}, { exchange: 'errors', routingKey: 'refund' }],
  ['its delay queue', died('refunds.wait', 'expired'), {}],
])("a fixed returnTo does not get another queue's letter, as told by %s", async (_, headers, more) => {
  expect(await plan(headers, more)).toEqual(refused('its route leads to refunds'));
  const options = { returnTo: () => 'billing' };
  expect(await plan(headers, more, { options })).toMatchObject({ route: { queue: 'billing' } });
});

test('a parked letter does not return to a service in which it had failed before it was passed on', async () => {
  const deaths = [
    ...died('refunds.wait', 'expired')['x-death'],
    ...died('refunds', 'rejected', 'refund', 'shop')['x-death'],
  ];
  expect(await plan({ 'x-death': deaths })).toEqual(refused('it has once failed in refunds'));
  expect(await plan({ 'x-death': deaths, ...parked('invoice.eu') })).toMatchObject({ route: { queue: 'billing' } });
  expect(await plan({ 'x-death': deaths, ...parked('refund') })).toMatchObject({ route: { queue: 'refunds' } });
  const options = { returnTo: 'billing', errorHeader: 'error' };
  expect(await plan({ 'x-death': deaths, error: 'no' }, {}, { options, view: {} })).toEqual(refused('has once failed'));
});

test('a letter that expired in a delay queue goes to the queue behind it', async () => {
  expect(await plan(died('refunds.wait', 'expired'), {}, { options: {} })).toMatchObject({
    route: { queue: 'refunds', routingKey: 'refund' },
    through: 'shop',
  });
  for (const options of [{}, { returnTo: ({ diedIn }: { diedIn: string }) => diedIn }])
    expect(await plan(died('wait', 'expired'), {}, { options, view: {} })).toEqual(refused('may be a delay queue'));
  expect(await plan({}, {}, { options: { returnTo: 'refunds.wait' } })).toEqual(
    refused('is a delay queue for refunds'),
  );
});

test('the plan says what a message from another protocol loses', async () => {
  const { hazards } = (await plan({ ...died('mail', 'rejected'), 'x-opt-tenant': 1 })) as {
    hazards: { text: string }[];
  };
  expect(hazards.map(({ text }) => text)).toContainEqual(expect.stringContaining('subject and group_sequence'));
});

test('a Celery task is only refused if it has expired', async () => {
  expect(await plan({ task: 'add', expires: '2020-01-01T00:00:00.123456+00:00' })).toEqual(refused('has expired'));
  for (const expires of [null, '2999-01-01T00:00:00'])
    expect(await plan({ task: 'add', expires })).toHaveProperty('route');
});

test('a signed Symfony message is refused if its body would have to change', async () => {
  const name = String.raw`Symfony\\Component\\Messenger`;
  const bytesWith = (stamp: string) =>
    Buffer.from(String.raw`O:36:\"${name}\\Envelope\" ${name}\\Stamp\\${stamp}\";a: Envelope\0message`);
  expect(await plan({ 'Body-Sign': '' }, { body: bytesWith('RedeliveryStamp') })).toEqual(refused('signature'));
  expect(await plan({ 'Body-Sign': '' }, { body: bytesWith('BusNameStamp') })).toHaveProperty('route');
});

test.each([
  ['AMQP', { down: 'dead' }],
  ['AMQP without a survey', { down: 'dead', view: {} }],
  [
    'AMQP, while its bindings are gone',
    { down: 'dead', view: { survey: surveyLike({ ...BROKER, bindings: [['dlx', 'other', 'audit']] }) } },
  ],
  [
    'the survey',
    { view: { survey: surveyLike({ ...BROKER, queues: { ...BROKER.queues, dead: { listed: { state: 'down' } } } }) } },
  ],
])('a letter waits while its dead-letter queue is down, according to %s', async (_, broker) => {
  const found = await plan(died('strict', 'rejected', 'paid', 'shop'), {}, broker);
  expect('hazards' in found && found.hazards[0]).toMatchObject({
    verdict: 'wait',
    text: expect.stringContaining('the dead-letter queue dead is down') as string,
  });
});

describe('a message with no record of a death', () => {
  const live = { exchange: 'shop', routingKey: 'refund' };
  const view = { survey: surveyLike({ ...BROKER, queues: { ...BROKER.queues, strict: {} } }) };
  const inferring = { options: {}, view };

  test('is refused if it has not come by a route of deaths', async () => {
    expect(await plan({}, { exchange: 'errors', routingKey: 'any' }, inferring)).toEqual({
      ...refused('no record of a death'),
      candidates: ['mail'],
    });
  });

  test('is refused without a survey, although an earlier release has inferred its queue', async () => {
    const letter = { ...live, death: { inferredQueue: 'mail' } };
    expect(await plan({}, letter, { options: {}, view: {} })).toEqual(refused('no record of a death'));
  });

  test('goes to the queue that an operator has chosen', async () => {
    expect(await plan({}, { ...live, sendTo: 'refunds' }, inferring)).toMatchObject({ route: { queue: 'refunds' } });
  });

  test('returns to the only feeder if it has come the way that its deaths do', async () => {
    expect(await plan({}, {}, inferring)).toMatchObject({ route: { queue: 'mail' } });
  });
});

test.each<[service: string, Described['queues'][string], headers: object, isWarned: boolean]>([
  ['consumes over AMQP 0-9-1', { consumers: 1 }, { 'x-opt-tenant': 'a' }, false],
  ['consumes over AMQP 1.0', { links: 1 }, {}, true],
  ['is stopped', {}, { 'x-correlation-id': 'a' }, false],
  ['is stopped, and the letter has an annotation', {}, { 'x-opt-tenant': 'a' }, true],
])('the warning about lost properties if the service %s', async (_, billing, headers, isWarned) => {
  const view = { survey: surveyLike({ ...BROKER, queues: { ...BROKER.queues, billing } }) };
  const planned = await plan({ ...died('billing', 'rejected'), ...headers }, {}, { view });
  expect(planned).toHaveProperty('route');
  expect(JSON.stringify(planned).includes('AMQP 1.0')).toBe(isWarned);
});
