import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { createWebPool } from '../../db/destination/pool.ts';
import { receive } from '../../db/destination/messages/receive.ts';
import { receivedMessageOf, decodeJson, type Incoming } from '../../messages/incoming.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { createMetricsRegistry } from '../../runtime/meters.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { ApiError, ErrorAnswer } from '../http/errors.ts';
import { retire } from '../source/retire.ts';
import { createReceivedReader, exportReceived, receivedBalanceOf } from './balance/received.ts';
import { LetterPage, registerDeadLetters } from './dead-letters/dead-letters.ts';
import { LetterDetails } from './dead-letters/letter.ts';
import { openGuard, serve, silent } from './dead-letters/letters.fixture.ts';
import type { Guard } from './access/guard.ts';
import { registerMessageDetails } from './messages/details.ts';
import { createWebMetrics } from './metrics.ts';

const kind = defineKind({ name: 'billing', data: Type.Object({}), on: { paid: () => undefined } });
const kinds = kindsOf(kind);
const source = 'queue:billing';
const dead = { reason: 'attempts_exhausted', error: { kind: 'transient', message: 'no such invoice' } } as const;

async function setUp() {
  const database = await createEndput();
  const pool = createWebPool(database.url, { name: 'test: received', logger: silent });
  onTestFinished(() => pool.end().then(() => database.drop()));
  const deliver = async (bytes: Buffer, more: Partial<Incoming> = {}) => {
    const arrival = receivedMessageOf({
      kind,
      source,
      bytes,
      payload: decodeJson(bytes),
      metadata: { type: 'paid' },
      ...more,
    });
    await receive(pool, [arrival]);
    return arrival.messageId;
  };
  return { url: database.url, pool, deliver };
}

test('the books of a queue count each delivery, show a deleted message, and end when the source is retired', async () => {
  const { url, pool, deliver } = await setUp();
  const queue = { name: 'billing', inspect: () => Promise.resolve([{ state: 'readable', backlog: 7 } as const]) };
  const services = { pool, env: {}, logger: silent };
  const read = createReceivedReader(services, [{ source, by: 'queue', queue }]);
  const books = async () => (await read()).map(receivedBalanceOf);
  expect(await books()).toMatchObject([{ messages: 0, queues: [{ name: 'billing', state: 'readable', backlog: 7 }] }]);

  const json = Buffer.from('{}');
  const lost = await deliver(json, { key: 'a' });
  await deliver(json, { key: 'a' });
  await deliver(json, { metadata: { type: 'voided' } });
  await deliver(json, { dead });
  expect(await books()).toMatchObject([{ messages: 2, waiting: 1, unaccounted: 0, duplicates: 1, ignored: 1 }]);

  await pool.query('delete from ingestion.messages where message_id = $1', [lost]);
  expect(await books()).toMatchObject([{ messages: 2, waiting: 0, unaccounted: 1 }]);
  const registry = createMetricsRegistry({}, { isEmbedded: true });
  exportReceived(createWebMetrics(registry, kinds), read, 600_000);
  expect((await registry.metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      'storefront_source_unaccounted_messages{source="queue:billing"} 1',
      'storefront_source_backlog{source="queue:billing",queue="billing"} 7',
    ]),
  );

  // An imported queue is in the books although the config does not name it.
  const readImported = createReceivedReader(services, []);
  expect(await readImported()).toMatchObject([{ source, received: 2, dead: 1, queues: [] }]);
  const retirement = { source, tables: [], sources: {}, destinationUrl: url, isDryRun: false, logger: silent };
  await expect(retire(retirement)).rejects.toThrow('dead letters: 1');
  await pool.query(`update ingestion.messages set state = 'discarded'`);
  expect(await retire(retirement)).toBe(1);
  expect(await readImported()).toEqual([]);
});

test('a received letter shows what its sender has sent, however large it is, but only after a login', async () => {
  const { pool, deliver } = await setUp();
  let isLoggedIn = true;
  const guard: Guard = {
    ...openGuard,
    requireRole: () => () => (isLoggedIn ? Promise.resolve() : Promise.reject(new ApiError(401, 'NOT_LOGGED_IN', ''))),
  };
  const services = {
    ...{
      kinds,
      lanes: lanesOf(kinds),
      pool,
      deskPool: pool,
      guard,
      logger: silent,
      maxAttempts: 5,
      attemptLogTtl: 600_000,
    },
    attemptLog: { attemptsOf: () => Promise.resolve([]) },
    queues: { readyIn: () => Promise.resolve(0) },
  };
  const { app, ask } = await serve((server) => {
    registerDeadLetters(server, services);
    registerMessageDetails(server, services, []);
  });
  const sent = { type: 'paid', exchange: '', queue: 'billing', headers: { a: 1, received: { note: 'secret' } } };
  const metadata = { ...sent, routingKey: 'eu', properties: { appId: 'crm' } };
  const shown = { ...sent, routing_key: 'eu', properties: { appId: 'crm' } };
  const binary = Buffer.from([0xff, 0x00, 0x80]);
  const large = Buffer.from('x'.repeat(1_100_000));
  const exact = await deliver(Buffer.from('{"id": 12345678901234567890}'), { metadata, dead });
  const undecoded = await deliver(binary, { metadata, dead });
  const huge = await deliver(large, { metadata, dead });
  const longJson = await deliver(Buffer.from(JSON.stringify({ text: large.toString() })), { metadata, dead });
  const details = (id: string) => ask(LetterDetails, 200, 'GET', `/v0/dead-letters/${id}`);

  expect(await details(exact)).toMatchObject({
    received: shown,
    body: { text: `{"message_id":"${exact}","origin":{"system":"${source}"},"data":{"id": 12345678901234567890}}` },
  });
  expect((await details(undecoded)).received?.original).toEqual({
    encoding: 'base64',
    text: '/wCA',
    bytes: 3,
    cut: false,
  });
  const [{ body }, { received }] = [await details(longJson), await details(huge)];
  expect([body?.cut, body?.text.length, received?.original?.text.length]).toEqual([true, 1_048_576, 65_536]);
  expect(received).toMatchObject({ ...shown, original: { bytes: large.length, cut: true } });
  for (const [id, bytes] of [
    [undecoded, binary],
    [huge, large],
  ] as const) {
    expect((await app.inject(`/v0/dead-letters/${id}/original`)).rawPayload.equals(bytes)).toBe(true);
    expect((await app.inject(`/v0/messages/${id}?received=true`)).json()).toMatchObject({ received: shown });
  }
  expect((await app.inject(`/v0/dead-letters/${exact}/body`)).json()).toMatchObject({ received: metadata });
  expect((await ask(ErrorAnswer, 404, 'GET', `/v0/dead-letters/${exact}/original`)).code).toBe('BODY_NOT_KEPT');

  isLoggedIn = false;
  for (const id of [exact, undecoded, huge]) {
    for (const path of [
      `dead-letters/${id}`,
      `dead-letters/${id}/body`,
      `dead-letters/${id}/original`,
      `messages/${id}?received=true`,
    ])
      await ask(ErrorAnswer, 401, 'GET', `/v0/${path}`);
    expect(JSON.stringify(await ask(Type.Unknown(), 200, 'GET', `/v0/messages/${id}`))).not.toContain('secret');
  }
  expect(JSON.stringify(await ask(LetterPage, 200, 'GET', '/v0/dead-letters'))).not.toContain('secret');
});
