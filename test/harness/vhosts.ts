import { randomUUID } from 'node:crypto';
import { connect, type ConfirmChannel } from 'amqplib';
import { closeQuietly } from '../../rabbitmq/connection.ts';
import { inject, onTestFinished } from 'vitest';
import type { RetryTransportName } from '../../rabbitmq/tickets.ts';
import { splitUrls } from '../../runtime/configuration.ts';
import type { TestBroker } from './context.ts';
import { callManagement } from './management.ts';
import { allowVhost, PASSWORD } from './secret.ts';

export type RunningBroker = Extract<TestBroker, { available: true }>;

/** All brokers, the installed one first. The titles of missing ones include the reason. */
export function allBrokers(): { title: string; broker: RunningBroker | undefined }[] {
  return inject('services').brokers.map((broker) =>
    broker.available
      ? { title: `RabbitMQ ${broker.version}`, broker }
      : { title: `RabbitMQ ${broker.series} (SKIPPED: ${broker.why})`, broker: undefined },
  );
}

/** The brokers for `*.broker.test.ts` in this run: the installed one, or all others. */
export const eachBroker = () => (inject('onOtherBrokers') ? allBrokers().slice(1) : allBrokers().slice(0, 1));

/** The retry transports, with a note if this broker does not support one. */
export function eachTransport(broker: RunningBroker | undefined): { name: RetryTransportName; skipped: string }[] {
  const lacksPlugin = broker?.hasDelayedExchange === false;
  return [
    { name: 'ttl', skipped: '' },
    { name: 'plugin', skipped: lacksPlugin ? ' (SKIPPED: x-delayed-message is not offered)' : '' },
  ];
}

/** The installed broker, which is always available. */
export function installedBroker(): RunningBroker {
  const broker = inject('services').brokers.find((one) => one.available);
  if (!broker?.available) throw new Error('the global setup did not start a broker');
  return broker;
}

/** Creates a virtual host on a broker. */
export async function createVhost(broker: { url: string; managementUrl: string }, name = `test-${randomUUID()}`) {
  await callManagement(broker.managementUrl, `/vhosts/${name}`, 'PUT');
  await allowVhost(broker.managementUrl, name);
  const url = new URL(broker.url);
  url.pathname = `/${name}`;
  return { name, url: url.toString(), delete: () => callManagement(broker.managementUrl, `/vhosts/${name}`, 'DELETE') };
}

/** Creates a user who may only publish to `orders` of a virtual host, until the test ends. Resolves with the URL for that user. */
export async function createSourceUser(
  { managementUrl }: { managementUrl: string },
  vhostUrl: string,
  write = '^orders$',
): Promise<string> {
  const url = new URL(vhostUrl);
  url.username = `source-${randomUUID()}`;
  await callManagement(managementUrl, `/users/${url.username}`, 'PUT', { password: PASSWORD, tags: '' });
  onTestFinished(async () => {
    await callManagement(managementUrl, `/users/${url.username}`, 'DELETE');
  });
  const permissions = { configure: '^$', write, read: '^$' };
  await callManagement(managementUrl, `/permissions${url.pathname}/${url.username}`, 'PUT', permissions);
  return url.toString();
}

/** Runs `use` with a confirm channel on a new connection to the first available of several URLs. */
export async function withChannel<T>(urls: string, use: (channel: ConfirmChannel) => Promise<T>): Promise<T> {
  const connection = await connectToAny(splitUrls(urls));
  connection.on('error', () => undefined);
  try {
    const channel = await connection.createConfirmChannel();
    channel.on('error', () => undefined);
    const result = await use(channel);
    // The broker confirms the close after it has processed everything on the channel. Closing the connection would not wait.
    await closeQuietly(channel);
    return result;
  } finally {
    await closeQuietly(connection);
  }
}

async function connectToAny(urls: readonly string[]) {
  let failure: unknown;
  for (const url of urls) {
    try {
      return await connect(url, { noDelay: true, timeout: 30_000 });
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

/** The number of ready messages in a queue, or 0 if the queue does not exist. */
export function messagesIn(url: string, queue: string): Promise<number> {
  return withChannel(url, async (channel) => (await channel.checkQueue(queue)).messageCount).catch((error: unknown) => {
    if (error instanceof Error && 'code' in error && error.code === 404) return 0;
    throw error;
  });
}

/** Removes all messages from a queue and resolves with them. */
export function drain(url: string, queue: string) {
  return withChannel(url, async (channel) => {
    const messages = [];
    for (let message = await channel.get(queue); message !== false; message = await channel.get(queue)) {
      // The descriptions of tables are not messages.
      if (message.properties.type !== 'ticket' || !message.content.includes('"table":')) messages.push(message);
      channel.ack(message);
    }
    return messages;
  });
}

/** Publishes one message and waits for its confirm. */
export function publishByHand(
  url: string,
  queue: string,
  body: Buffer | string | object,
  options: object = {},
): Promise<void> {
  const content = Buffer.isBuffer(body) ? body : Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
  return withChannel(url, async (channel) => {
    channel.sendToQueue(queue, content, options);
    await channel.waitForConfirms();
  });
}
