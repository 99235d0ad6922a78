import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { newOrder } from '../demo/kinds/new-order/kind.ts';
import { order } from '../plugins/orders/kind.ts';
import * as pauses from '../runtime/abort.ts';
import { eventually, LONGEST_WAIT } from '../test/harness/eventually.ts';
import { call, createSharedSystem } from '../test/harness/system.ts';
import { startTcpProxy, through } from '../test/harness/tcp-proxy.ts';
import { createVhost, drain, installedBroker, messagesIn, withChannel } from '../test/harness/vhosts.ts';
import { createPublisher } from '../plugins/preset/publisher.ts';
import type { PublisherOptions } from './app-publisher.ts';

const data = { medicationId: 'aspirin', sender_userId: 'ann' };

function publisherFor(url: string, options?: PublisherOptions) {
  const publisher = createPublisher(url, { timeout: LONGEST_WAIT, ...options });
  onTestFinished(() => publisher.close());
  return publisher;
}

test('a message is stored once for each application and key, and takes part in the balance', async () => {
  const system = await createSharedSystem();
  onTestFinished(() => system.stop());
  await system.embedConsumer();
  const storefront = await system.embedStorefront();
  const ids = [];
  for (const name of ['clinic', 'clinic', 'pharmacy']) {
    const publisher = publisherFor(system.urls.rabbitmq, { system: name });
    ids.push(await publisher.send(newOrder, data, { key: '1' }));
    ids.push(await publisher.send('new-order', data, { key: '1' }));
    await publisher.send('new-order', {}, { key: 'invalid' });
  }
  expect(new Set(ids).size).toBe(2);
  await eventually(async () =>
    expect((await call(storefront, 'GET', '/v0/balance')).body).toMatchObject({
      quiet: true,
      sources: expect.arrayContaining(
        ['clinic', 'pharmacy'].map((source) => expect.objectContaining({ source, stored: 1, dead: 1 }) as object),
      ) as object[],
    }),
  );
  expect(await system.endput('select message_id from new_orders order by 1')).toEqual(
    [...new Set(ids)].sort().map((message_id) => ({ message_id })),
  );

  const renamed = { ...newOrder, name: 'renamed', aliases: ['new-order'] };
  expect(await publisherFor(system.urls.rabbitmq, { system: 'clinic' }).send(renamed, data, { key: '1' })).toBe(ids[0]);
});

test('a new publisher disconnects the idle ones with its settings, which reconnect if they are used again', async () => {
  const system = await createSharedSystem();
  onTestFinished(() => system.stop());
  await system.embedConsumer();
  const proxy = await startTcpProxy(Number(new URL(system.urls.rabbitmq).port));
  onTestFinished(() => proxy.close());
  const publishers = ['other', 'app', 'app', 'app'].map((name) =>
    publisherFor(through(proxy, system.urls.rabbitmq), { system: name }),
  );
  for (const connections of [2, 4]) {
    for (const publisher of publishers) await publisher.send(newOrder, data);
    await eventually(() => expect(proxy.connections()).toBe(connections));
  }
  await eventually(async () => expect(await system.endput('select from new_orders')).toHaveLength(8));
});

test('settings and messages that cannot work are refused at once', async () => {
  expect(() => createPublisher('localhost:5672')).toThrow(
    'the URL of the broker does not begin with amqp:// or amqps://',
  );
  expect(() => createPublisher('amqp://localhost', { system: 'storefront' })).toThrow('must not be "storefront"');
  // Nothing listens there.
  const publisher = publisherFor('amqp://127.0.0.1:1');
  const refused: unknown = expect.objectContaining({
    code: 'INVALID_MESSAGE',
    message: expect.stringContaining('data.medicationId') as string,
  });
  await expect(publisher.send(newOrder, { ...data, medicationId: '' }, { key: '1' })).rejects.toEqual(refused);
  await expect(publisher.send('any', { text: 'x'.repeat(300_000) }, { key: '1' })).rejects.toThrow(
    'the limit is 262144',
  );
  await expect(publisher.send('any', { text: '\0' }, { key: '1' })).rejects.toThrow('NUL');
  for (const options of [{ key: '' }, { key: 1 }, { key: null }])
    await expect(publisher.send(newOrder, data, options as object)).rejects.toThrow('send needs a key');
  await expect(publisher.sendMany('any', [data as never])).rejects.toThrow('must be like { data, key }');
  // @ts-expect-error Options belong to the entries.
  await expect(publisher.sendMany(newOrder, [], { delay: '1h' })).rejects.toThrow('no third argument');
  // @ts-expect-error Orders have no data.
  await expect(publisher.send(order, {}, { key: '1' })).rejects.toThrow('orders have a format of their own');
});

let vhost: Awaited<ReturnType<typeof createVhost>>;
beforeEach(async () => {
  vhost = await createVhost(installedBroker());
});
afterEach(() => vhost.delete());

/** What a consumer declares, as far as publishers need it. */
const declare = () =>
  withChannel(vhost.url, async (channel) => {
    await channel.assertExchange('orders', 'direct');
    await channel.assertQueue('primary_queue', { arguments: { 'x-queue-type': 'quorum' } });
    await channel.bindQueue('primary_queue', 'orders', 'order');
  });

test('a message continues the trace of the application', async () => {
  await declare();
  const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  const publisher = publisherFor(vhost.url);
  await publisher.send('any', {}, { key: '1', traceparent });
  await publisher.send('any', {}, { key: '2' });
  const headers = (await drain(vhost.url, 'primary_queue')).map(({ properties }) => properties.headers as object);
  expect(headers).toEqual([expect.objectContaining({ traceparent }), expect.not.objectContaining({ traceparent })]);
});

test('more messages at once than a connection has channels all go to their lane, once', async () => {
  await declare();
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('lane_reading', { arguments: { 'x-queue-type': 'quorum' } });
    await channel.bindQueue('lane_reading', 'orders', 'lane_reading');
  });
  const publisher = publisherFor(vhost.url);
  await Promise.all(Array.from({ length: 3_000 }, (_, key) => publisher.send('reading', {}, { key: `${key}` })));
  expect([await messagesIn(vhost.url, 'lane_reading'), await messagesIn(vhost.url, 'primary_queue')]).toEqual([
    3_000, 0,
  ]);
});

test('sending survives outages, and close waits for it', async () => {
  const proxy = await startTcpProxy(Number(new URL(vhost.url).port));
  onTestFinished(() => proxy.close());
  const publisher = publisherFor(through(proxy, vhost.url));
  const send = (key: number) => publisher.send('reading', { key }, { key: `${key}` });
  // The exchange does not exist yet.
  const early = send(0);
  await eventually(async () => expect(await messagesIn(vhost.url, 'primary_queue')).toBe(0));
  await declare();
  await early;
  // The connection breaks again and again.
  const timer = setInterval(() => proxy.reset(), 50);
  const sent = Array.from({ length: 500 }, (_, key) => send(key + 1));
  await new Promise((resolve) => setTimeout(resolve, 500));
  clearInterval(timer);
  let isClosed = false;
  const closing = publisher.close().then(() => (isClosed = true));
  const ids = await Promise.all(sent);
  expect(isClosed).toBe(false);
  await closing;
  await expect(send(0)).rejects.toThrow('the publisher is closed');
  const arrived = await drain(vhost.url, 'primary_queue');
  expect(new Set(arrived.map(({ properties }) => properties.messageId as string))).toEqual(
    new Set([await early, ...ids]),
  );
});

test('sending gives up after the timeout, and says why and what to do', async () => {
  const fails = async (url: string, reason: RegExp) => {
    // The time runs out after the first failure, however long the broker takes to report it.
    const deadline = new AbortController();
    const timer = vi.spyOn(AbortSignal, 'timeout').mockReturnValueOnce(deadline.signal);
    vi.spyOn(pauses, 'backoffDelay').mockImplementation(() => {
      deadline.abort();
      return 0;
    });
    const publisher = publisherFor(url, { timeout: 90_000 });
    const error: unknown = await publisher.send('reading', {}, { key: '1' }).catch((thrown: unknown) => thrown);
    vi.restoreAllMocks();
    expect(timer).toHaveBeenCalledWith(90_000);
    expect(String(error)).toMatch(reason);
    expect(error).toMatchObject({ code: 'TRANSIENT' });
    const { message } = error as Error;
    expect(message).toMatch(
      /^the broker has not confirmed the message within 90 s\. Send it again with the same key\./,
    );

    expect(message).not.toContain(new URL(vhost.url).password);
  };
  const unreachable = new URL(vhost.url);
  unreachable.port = '1';
  await fails(unreachable.toString(), /ECONNREFUSED/);
  await fails(vhost.url, /no exchange 'orders'.*Start a consumer/);
  await declare();
  await withChannel(vhost.url, (channel) => channel.deleteQueue('primary_queue'));
  await fails(vhost.url, /no queue is bound/);
});

test('a new publisher disconnects an idle one with the same settings, as after a hot reload, and both keep working', async () => {
  await declare();
  const proxy = await startTcpProxy(Number(new URL(vhost.url).port));
  onTestFinished(() => proxy.close());
  const [before, after] = [publisherFor(through(proxy, vhost.url)), publisherFor(through(proxy, vhost.url))];
  for (const publisher of [before, after]) await publisher.send('reading', {});
  await eventually(() => expect(proxy.connections()).toBe(1));
  await before.send('reading', {});
  expect(await drain(vhost.url, 'primary_queue')).toHaveLength(3);
});
