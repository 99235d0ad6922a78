import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { Registry } from 'prom-client';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import type { AttemptRecord } from '../../../messages/attempt-record.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { order } from '../../../plugins/orders/kind.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { createBareServer, portOf } from '../../../test/harness/http-server.ts';
import { callManagement } from '../../../test/harness/management.ts';
import { allowVhost } from '../../../test/harness/secret.ts';
import { withChannel } from '../../../test/harness/vhosts.ts';
import { createWebMetrics } from '../metrics.ts';
import { startAlone, storeOrders, sumOf } from '../storefront.fixture.ts';
import { openFeed } from './client.fixture.ts';
import { createFeed } from './feed.ts';
import { createFeedClients, registerFeedSocket } from './socket.ts';

const CLIENTS = 300;

test('one slow client among several hundred is disconnected, and the others receive every frame', async () => {
  const logger = pino({ level: 'silent' });
  const registry = new Registry();
  const metrics = createWebMetrics(registry, kindsOf(order));
  const feed = createFeed({ copyId: 'copy', maxAttempts: 5, now: 0 });
  const clients = createFeedClients({ metrics, logger });
  const app = await createBareServer({ registry });
  onTestFinished(() => app.close());
  await registerFeedSocket(app, { feed, clients, metrics, maxClients: CLIENTS + 1 });
  await app.listen({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${portOf(app)}`;

  const slow = new WebSocket(`${url.replace('http', 'ws')}/ws`, { headers: { origin: url } });
  slow.on('error', () => undefined);
  await new Promise((resolve) => slow.once('open', resolve));
  slow.send('{"type":"hello"}');
  slow.pause();
  const readers: Awaited<ReturnType<typeof openFeed>>[] = [];
  for (let opened = 0; opened < CLIENTS; opened += 50)
    readers.push(...(await Promise.all(Array.from({ length: 50 }, () => openFeed({ url })))));
  onTestFinished(() => {
    slow.terminate();
    for (const reader of readers) reader.close();
  });
  await eventually(() => expect(readers.every(({ frames }) => frames.length === 1)).toBe(true));

  const dropped = async () =>
    (await metrics.dropped.get()).values.find(({ labels }) => labels.why === 'too_slow')?.value;
  let made = 0;
  // The slow client's data first fills the socket buffers, then the buffer of this process.
  while ((await dropped()) !== 1) {
    expect((made += 1)).toBeLessThan(2_000);
    const frame = feed.flush(made * 10_000);
    if (frame === undefined) throw new Error('no frame');
    clients.broadcast(Buffer.concat([frame.bytes, Buffer.alloc(60_000, ' ')]));
    await eventually(() => expect(readers.every(({ frames }) => frames.length === made + 1)).toBe(true), undefined, 5);
  }
  expect(clients.count()).toBe(CLIENTS);
  expect(readers.every(({ closed }) => closed() === undefined)).toBe(true);
});

test('connections from other origins and invalid frames are refused', async () => {
  const { storefront } = await startAlone({ WEB_MAX_CLIENTS: '2', ALLOWED_ORIGINS: 'https://shop.example' });
  for (const origin of ['http://evil.example', `${storefront.url}.evil.example`, 'null'])
    expect((await openFeed(storefront, undefined, { origin })).refused()).toBe(403);
  const bad = ['', 'x', '[]', '{"type":"bye"}', '{"type":"hello","more":1}', '{"type":"hello","resume":{"seq":1}}'];
  for (const text of bad) {
    const client = await openFeed(storefront, text);
    expect(await client.untilClosed(), text).toMatchObject({ code: 4400 });
    expect(client.frames).toEqual([]);
  }
  const large = await openFeed(storefront, 'x'.repeat(2_000));
  expect((await large.untilClosed()).code).toBe(1009);
  const twice = await openFeed(storefront);
  await twice.until((frames) => frames.length > 0);
  twice.send('{"type":"hello"}');
  expect((await twice.untilClosed()).code).toBe(4400);

  const allowed = await openFeed(storefront, { type: 'hello' }, { origin: 'https://shop.example' });
  await allowed.until((frames) => frames[0]?.type === 'snapshot');
  const second = await openFeed(storefront);
  await second.until((frames) => frames.length > 0);
  expect((await openFeed(storefront)).refused()).toBe(503);
  allowed.close();
  const metrics = async () => (await fetch(`${storefront.url}/metrics`)).text();
  await eventually(async () => expect(await metrics()).toMatch(/^storefront_clients 1$/m));
  const third = await openFeed(storefront);
  expect(third.refused()).toBeUndefined();
  third.close();
  second.close();
  await storefront.stop();
  expect(second.closed()).toBeDefined();
});

const attemptRecord = (outcome: AttemptRecord['outcome']): AttemptRecord => ({
  message_id: randomUUID(),
  cycle: 0,
  processing: { processing_attempts: 2, processing_info: 'info' },
  origin: { system: 'system_9' },
  order: { id: 1, product: '<b>', price: '1.00' },
  processed_at: new Date().toISOString(),
  outcome,
  ...(outcome !== 'succeeded' && { error: { kind: 'transient', message: 'why' } }),
  consumer: 'host:1',
});
/** Publishes message bodies to the exchange for attempt records. */
const tellOfAttempts = (url: string, bodies: string[]) =>
  withChannel(url, async (channel) => {
    for (const body of bodies) channel.publish('attempts', 'retrying', Buffer.from(body));
    await channel.waitForConfirms();
  });

test('totals are updated during an outage of the broker, and attempts are shown again after it', async () => {
  const { storefront, vhost, broker, endput } = await startAlone();
  const page = await openFeed(storefront);
  await page.until(() => page.connections()?.broker.state === 'up');
  await vhost.delete();
  await page.until(() => page.connections()?.broker.state === 'away');
  await storeOrders(endput, 'Tea', 3);
  await eventually(() => expect(sumOf(page.totals()).stored).toBe(3));
  await callManagement(broker.managementUrl, `/vhosts/${vhost.name}`, 'PUT');
  await allowVhost(broker.managementUrl, vhost.name);
  await page.until(() => page.connections()?.broker.state === 'up');
  const record = attemptRecord('retrying');
  await tellOfAttempts(vhost.url, ['no json', '[{}]', JSON.stringify([record])]);
  const seen = await eventually(() => {
    const events = page.frames.flatMap((frame) => (frame.type === 'delta' ? (frame.attempts?.list ?? []) : []));
    expect(events).toHaveLength(1);
    return events[0];
  });
  expect(seen).toMatchObject({
    ...{ message_id: record.message_id, source: 'system_9', source_id: 1, title: '<b>', price: '1.00' },
    ...{ outcome: 'retrying', attempt: 2, error: { kind: 'transient', message: 'why' }, duration_ms: null },
  });
  page.close();
});

test('with DESK_READING=login, the feed counts failed attempts without showing them', async () => {
  const { storefront, vhost } = await startAlone({ DESK_READING: 'login' });
  const page = await openFeed(storefront);
  await page.until(() => page.connections()?.broker.state === 'up');
  const records = (['retrying', 'dead', 'succeeded'] as const).map(attemptRecord);
  await tellOfAttempts(vhost.url, [JSON.stringify(records)]);
  await page.until((frames) => frames.some((frame) => frame.type === 'delta' && frame.attempts !== undefined));
  const [attempts] = page.frames.flatMap((frame) => (frame.type === 'delta' ? (frame.attempts ?? []) : []));
  expect(attempts).toMatchObject({ list: [{ outcome: 'succeeded' }], sampled: { shown: 1, of: 3 } });
  page.close();
});
