import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { json } from 'node:stream/consumers';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { serveRequests } from '../../cli/api-client/client.fixture.ts';
import { showStatus } from '../../cli/api-client/status.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import {
  createPublisher,
  defineConfig,
  defineKind,
  InvalidMessageError,
  startConsumer,
  startWeb,
  Type,
  webhook,
} from '../../index.ts';
import { createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { runTasks } from '../harness/tasks.ts';
import { startTcpProxy, through } from '../harness/tcp-proxy.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const secret = `whsec_${Buffer.from('a secret for this test').toString('base64')}`;
const mail = defineKind({
  name: 'mail',
  data: Type.Object({}),
  handle: () => Promise.reject(new InvalidMessageError('no recipient')),
});

/** Puts a proxy in front of a server. While the server is down, every connection is dropped. */
async function switchable(url: string) {
  const port = Number(new URL(url).port);
  const [proxy, dropping] = [await startTcpProxy(port), createServer((socket) => socket.destroy())];
  await once(dropping.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => proxy.close().finally(() => dropping.close()));
  function down() {
    proxy.redirect((dropping.address() as AddressInfo).port);
    proxy.reset();
  }
  return { url: through(proxy, url), down, up: () => proxy.redirect(port) };
}

/** Starts a web process that notifies a webhook without delay. */
async function setUp() {
  const [vhost, database] = await Promise.all([createVhost(installedBroker()), createDestination()]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), database.drop()]);
  });
  const [broker, destination] = [await switchable(vhost.url), await switchable(database.url)];
  const events: string[] = [];
  const receiver = await serveRequests((request, response) => {
    void json(request).then((body) => {
      events.push((body as { type: string }).type);
      response.end();
    });
  });
  const config = defineConfig({ kinds: [mail], notify: [webhook(receiver, { secret })] });
  for (const channel of config.notify) Object.assign(channel, { every: 0 });
  const env = {
    ...{ RABBITMQ_URL: broker.url, RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl },
    ...{ DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: database.url, SOURCE_API_URLS: '' },
    ...OPEN_DESK,
    ...{ RETRY_TRANSPORT: 'ttl', HTTP_PORT: '0', WEB_HTTP_PORT: '0' },
  };
  const web = await startWeb(config, { env, logger });
  onTestFinished(() => web.stop());
  const status = () => runAction(web.url, (terminal) => showStatus(terminal, {}));
  const eventsOf = (type: string) => events.filter((event) => event.startsWith(type));
  /** Waits until the terminal shows the text, and the event is the latest of its type. */
  async function reports(text: string, event: string) {
    await eventually(async () => expect((await status()).text).toContain(text));
    await runTasks('plan notifications for webhook', 'deliver notifications for webhook');
    await eventually(() => expect(eventsOf(event.replace(/\..*/, '')).at(-1)).toBe(event));
  }
  return { config, env, broker, destination, status, eventsOf, reports };
}

test('a missing consumer, an outage of the broker and a dead letter reach the terminal and a webhook', async () => {
  const { config, env, broker, eventsOf, reports } = await setUp();
  await reports('No consumer reads lane primary.', 'no_consumer.open');
  broker.down();
  await reports('The broker does not respond.', 'broker_unavailable.open');
  broker.up();
  const consumer = await startConsumer(config, { env, logger });
  onTestFinished(() => consumer.stop());
  await reports('Nothing is wrong.', 'broker_unavailable.over');
  await reports('Nothing is wrong.', 'no_consumer.over');
  expect(eventsOf('no_consumer')).toEqual(['no_consumer.open', 'no_consumer.over']);

  const publisher = createPublisher(broker.url, { system: 'app', prefix: '', timeout: 120_000 });
  onTestFinished(() => publisher.close());
  await publisher.send(mail, {}, { key: 'welcome' });
  await reports('mail: 1 dead letter needs a decision.', 'dead_letters.open');
});

test('an outage of the destination reaches a webhook without the outbox', async () => {
  const { destination, status, eventsOf } = await setUp();
  destination.down();
  await runTasks('watch the destination for webhook', 'watch the destination for webhook');
  expect(eventsOf('destination')).toEqual(['destination_unavailable.open']);
  await expect(status()).rejects.toThrow('The destination database is unavailable');
  destination.up();
  await runTasks('watch the destination for webhook');
  expect(eventsOf('destination')).toEqual(['destination_unavailable.open', 'destination_unavailable.over']);
});
