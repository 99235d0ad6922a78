import { expect, test } from 'vitest';
import { deathOf } from './death.ts';
import type { KeptLetter } from './kept.ts';
import type { QueueRouting } from './lookups.ts';
import { planReturn } from './route.ts';

const hashes = { body: '', id: undefined, death: '' };
const ROUTING: Record<string, QueueRouting | undefined> = {
  billing: { bindings: [{ exchange: 'shop', pattern: 'invoice.#.eu' }] },
  mail: { bindings: [], deadLettering: { exchange: '', routingKey: 'dead' } },
  wait: { bindings: [], deadLettering: { exchange: '', routingKey: 'billing' } },
  strict: {
    bindings: [{ exchange: 'shop', pattern: 'paid' }],
    deadLettering: { exchange: 'dlx', bindings: [{ exchange: 'dlx', pattern: 'paid' }] },
  },
  'amq.gen-1': undefined,
};

function plan(headers: Record<string, unknown>, more: Partial<KeptLetter> = {}, mayDeclare = true) {
  const death = { ...deathOf(headers, { deadLetterQueue: 'dead' }), hashes };
  return planReturn(
    { queue: 'dead', exchange: '', routingKey: 'dead', headers, bytes: '', rawProperties: '', death, ...more },
    { returnTo: 'billing', watch: 0 },
    {
      consumersOf: (queue) => Promise.resolve(queue in ROUTING ? 0 : 'missing'),
      routingOf: (queue) => Promise.resolve(ROUTING[queue]),
      missingPermissions: (through) => Promise.resolve(through && !mayDeclare ? ['configure'] : []),
    },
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
  expect(await plan(headers)).toMatchObject({ route: { queue }, through: undefined });
});

test('a letter for which release 1.3.0 took the routing key for the queue returns to returnTo', async () => {
  const death = { queue: 'invoice.paid', routingKey: 'invoice.paid', hashes };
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

test('a letter without a key gets the only one of its queue, if its dead-letter exchange needs that', async () => {
  const headers = { 'NServiceBus.ExceptionInfo.Message': 'no', 'NServiceBus.FailedQ': 'strict' };
  expect(await plan(headers)).toMatchObject({ route: { routingKey: 'paid' }, through: { original: 'shop' } });
});

test('a letter that came by BCC stays dead, because the broker does not reveal that key', async () => {
  expect(await plan(died('strict', 'rejected', 'other', 'shop'))).toEqual(refused('would drop it'));
});

test('without permission for our exchange, only a letter whose key is its queue goes back', async () => {
  expect(await plan(died('mail', 'rejected', 'mail', 'shop'), {}, false)).toMatchObject({ through: undefined });
  expect(await plan(died('mail', 'rejected', 'paid', 'shop'), {}, false)).toEqual(refused('lacks permissions'));
});

test('our exchange has a legal name, whatever the names of the queue and its exchange', async () => {
  const through = { name: expect.stringMatching(/^ingestion-redrive\.\w{64}$/) as string };
  expect(await plan(died('amq.gen-1', 'rejected', 'paid', 'shop'))).toMatchObject({ through });
  expect(await plan(died('mail', 'rejected', 'paid', 'x'.repeat(255)))).toMatchObject({ through });
});

test('only a task of Celery that has expired stays dead', async () => {
  expect(await plan({ task: 'add', expires: '2020-01-01T00:00:00.123456+00:00' })).toEqual(refused('has expired'));
  for (const expires of [null, '2999-01-01T00:00:00'])
    expect(await plan({ task: 'add', expires })).toHaveProperty('route');
});

test('a signed message of Symfony is refused if its body would have to change', async () => {
  const name = String.raw`Symfony\\Component\\Messenger`;
  const bytesWith = (stamp: string) =>
    btoa(String.raw`O:36:\"${name}\\Envelope\" ${name}\\Stamp\\${stamp}\";a: Envelope\0message`);
  expect(await plan({ 'Body-Sign': '' }, { bytes: bytesWith('RedeliveryStamp') })).toEqual(refused('signature'));
  expect(await plan({ 'Body-Sign': '' }, { bytes: bytesWith('BusNameStamp') })).toHaveProperty('route');
});
