// Tests which desk owns a queue, and which virtual host a letter belongs to.
import type { ConfirmChannel } from 'amqplib';
import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { deadLettersOf, defineConfig, startConsumer } from '../../index.ts';
import { startService } from '../../desk/service.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { allowVhost } from '../../test/harness/secret.ts';
import { SETTINGS } from './settings.ts';
import { broker, desk, openChannel, openWorld, runCommand, startDesk } from './desk.fixture.ts';

const TAKE = ['--take', 'billing.dlq'];

async function declare(channel: ConfirmChannel, queue = 'billing') {
  await channel.assertQueue(`${queue}.dlq`);
  await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
}

const send = (channel: ConfirmChannel, queue: string, name: string) =>
  channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name })), { messageId: name });

/** Starts a service that rejects the message `name` once, and stops it again. */
async function rejectOnce(channel: ConfirmChannel, name: string, queue = 'billing') {
  const service = await startService(channel, queue, () => 'reject');
  send(channel, queue, name);
  await eventually(() => expect(service.counts()).toEqual({ [name]: 1 }));
  await service.stop();
}

/** Leaves a stopped desk with one letter, whose retry waits for its service. */
async function openWorldWithRetry() {
  const world = await openWorld();
  await declare(world.channel);
  await rejectOnce(world.channel, 'production');
  const running = await startDesk(world.env, [...TAKE, '--retry', '50ms']);
  await eventually(async () => expect(await world.states()).toHaveLength(1));
  await running.stop();
  return world;
}

const atOtherAddress = (env: { RABBITMQ_URL: string }) => ({
  ...env,
  RABBITMQ_URL: env.RABBITMQ_URL.replace('127.0.0.1', 'localhost'),
});

const failsWith = (stream: 'stdout' | 'stderr', text: RegExp) => ({ [stream]: expect.stringMatching(text) as string });

test('letters are not sent to another virtual host until an operator runs replace-broker', async () => {
  const [production, staging] = await Promise.all([openWorldWithRetry(), openWorld()]);
  // Staging is a copy of production's definitions, which include our markers.
  const definitions = await callManagement(broker.managementUrl, `/definitions/${production.vhost.name}`);
  await callManagement(broker.managementUrl, `/definitions/${staging.vhost.name}`, 'POST', definitions as object);
  const service = await startService(staging.channel, 'billing', () => 'ack');
  const env = { ...production.env, RABBITMQ_URL: staging.vhost.url };

  await expect(desk(env, ...TAKE)).rejects.toThrow(`keeps the dead letters of virtual host ${production.vhost.name}`);
  await expect(desk(env, '--give-back', '--yes')).rejects.toMatchObject(failsWith('stdout', /stay here.*came from/));

  const config = defineConfig({ kinds: [deadLettersOf('billing.dlq', { name: 'dead-letters' })], settings: SETTINGS });
  const settings = { ...env, ATTEMPT_LOG_URL: env.DESTINATION_DATABASE_URL };
  const consumer = await startConsumer(config, { env: settings, logger: silent });
  onTestFinished(() => consumer.stop());
  await eventually(() => expect(consumer.notReady()).toContain('recovery replace-broker dead-letters'));
  send(staging.channel, 'billing.dlq', 'staging');
  await staging.channel.waitForConfirms();
  expect([service.counts(), (await staging.channel.checkQueue('billing.dlq')).messageCount]).toEqual([{}, 1]);

  expect(await runCommand('recovery', env, 'replace-broker', 'dead-letters')).toContain(staging.vhost.name);
  await eventually(() => expect(service.counts()).toEqual({ production: 1 }));
});

test('letters still go to their broker at a new address, after its definitions were imported', async () => {
  const { vhost, env } = await openWorldWithRetry();
  const manage = callManagement.bind(undefined, broker.managementUrl);
  const definitions = (await manage(`/definitions/${vhost.name}`)) as object;
  await manage(`/vhosts/${vhost.name}`, 'DELETE');
  await manage(`/vhosts/${vhost.name}`, 'PUT');
  await allowVhost(broker.managementUrl, vhost.name);
  await expect(desk(env, '--take', '*')).rejects.toThrow('has since lost its data');

  await manage(`/definitions/${vhost.name}`, 'POST', definitions);
  const service = await startService(await openChannel(vhost.url), 'billing', () => 'ack');
  await startDesk(atOtherAddress(env), TAKE);
  await eventually(() => expect(service.counts()).toEqual({ production: 1 }));
});

test('a second desk is refused on a copy of the broker, but not at another address of the same broker', async () => {
  const { env, channel } = await openWorld();
  await declare(channel);
  const first = await startDesk(env, TAKE);
  await eventually(async () =>
    expect(await queryOnce(env.DESTINATION_DATABASE_URL, 'select from ingestion.letter_origins')).toHaveLength(1),
  );
  const second = await startDesk(atOtherAddress(env), TAKE);
  await Promise.all([first.stop(), second.stop()]);

  // This is how the database looks while a desk runs at the broker from which this one was copied.
  await queryOnce(
    env.DESTINATION_DATABASE_URL,
    `update ingestion.letter_origins set used_at = now() + '1h'; update ingestion.virtual_hosts set address = 'production:5672'`,
  );
  await expect(desk(env, ...TAKE)).rejects.toThrow('at production:5672, and is not connected to this broker');
});

test('a desk without letters moves to another virtual host, but not while it runs elsewhere, and its sent letters stay behind', async () => {
  const [old, next] = await Promise.all([openWorldWithRetry(), openWorld()]);
  await startService(old.channel, 'billing', () => 'ack');
  await declare(next.channel);
  const service = await startService(next.channel, 'billing', () => 'ack');
  const env = { ...old.env, RABBITMQ_URL: next.vhost.url };
  const running = await startDesk(old.env, TAKE);
  await old.untilStates('stored');
  await expect(desk(env, ...TAKE)).rejects.toThrow('Give each environment its own database');
  await running.stop();

  const { url, headers } = await startDesk(env, TAKE);
  const again = await fetch(`${url}/v0/dead-letters/redrive`, {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json' },
    body: JSON.stringify({ selection: { filter: { kind: 'dead-letters' } }, again: true }),
  });
  expect(again.ok, await again.text()).toBe(true);
  await old.untilStates('dead');
  expect(await queryOnce(old.database.url, `select why from ingestion.letter_sends where state = 'not_sent'`)).toEqual([
    { why: expect.stringContaining('came from another broker or virtual host') as string },
  ]);
  expect(service.counts()).toEqual({});
});

test('a second desk leaves a queue alone, also while its owner is down, until the owner gives it back', async () => {
  const [first, second] = await Promise.all([openWorldWithRetry(), openWorld()]);
  const env = { ...second.env, RABBITMQ_URL: first.vhost.url, RABBITMQ_PREFIX: 'other.' };
  await declare(first.channel, 'mail');
  await rejectOnce(first.channel, 'unread');
  await rejectOnce(first.channel, 'mail', 'mail');
  const owned = 'another desk, with the prefix \\"ingestion.\\", owns queue billing.dlq';
  expect(await desk(env, '--json')).toContain(owned);

  const running = await startDesk(env, ['--take', '*']);
  await second.untilStates('dead');
  await eventually(async () => expect(await running.overview()).toContain(owned));
  expect((await first.channel.checkQueue('billing.dlq')).messageCount).toBe(1);

  await desk(first.env, '--give-back', '--yes');
  await second.untilStates('dead', 'dead', 'dead');
});

test('--give-back covers the letters of a config, and names the virtual host before it asks', async () => {
  const { vhost, env, channel, untilStates } = await openWorld();
  await declare(channel);
  await rejectOnce(channel, 'a');
  const config = defineConfig({ kinds: [deadLettersOf('billing.dlq', { source: 'payments' })] });
  const options = { env: { ...env, ATTEMPT_LOG_URL: env.DESTINATION_DATABASE_URL }, logger: silent };
  const consumer = await startConsumer(config, options);
  onTestFinished(() => consumer.stop());
  await untilStates('dead');
  await expect(desk(env, '--give-back', '--yes')).rejects.toThrow('still running');
  await consumer.stop();

  const named = new RegExp(`billing.dlq\\nThey go to virtual host ${vhost.name} at ${new URL(vhost.url).host}`);
  await expect(desk(env, '--give-back')).rejects.toMatchObject(failsWith('stdout', named));
  expect(await desk(env, '--give-back', '--yes')).toContain('Given back: 1');
  expect((await channel.checkQueue('billing.dlq')).messageCount).toBe(1);
});

test('the desk reports messages that never died, and gives back only their queue', async () => {
  const { env, channel, untilStates } = await openWorld();
  await declare(channel);
  await channel.assertQueue('work');
  await channel.assertQueue('work.delay', { deadLetterExchange: '', deadLetterRoutingKey: 'work' });
  await rejectOnce(channel, 'bad');
  send(channel, 'work', 'healthy');
  const mistaken = await startDesk(env, [...TAKE, '--take', 'work']);
  await untilStates('dead', 'dead');
  await mistaken.stop();

  const service = await startService(channel, 'work', () => 'ack');
  const running = await startDesk(env, ['--take', '*']);
  await eventually(async () =>
    expect(await running.overview()).toMatch(/"never_died".*1 message of queue work .*desk --give-back --queue work/),
  );
  await running.stop();
  await expect(desk(env, '--give-back', '--queue', 'wrok')).rejects.toThrow('no letters that we took from queue wrok');
  expect(await desk(env, '--give-back', '--queue', 'work', '--yes')).toContain('Given back: 1');
  await eventually(() => expect(service.counts()).toEqual({ healthy: 1 }));
  await untilStates('dead', 'discarded');
});

test('status reports our letters from a queue that another program has begun to read', async () => {
  const { env, channel, untilStates } = await openWorld();
  await declare(channel);
  await rejectOnce(channel, 'missed');
  const running = await startDesk(env, TAKE);
  await untilStates('dead');
  expect(await running.overview()).not.toContain('--give-back');
  await startService(channel, 'billing.dlq', () => 'ack');
  await eventually(async () =>
    expect(await running.overview()).toMatch(/1 dead letter from queue billing.dlq, .*--give-back --queue billing.dlq/),
  );
});

test('the plan and the status ask about a queue whose feeder has never had a reader', async () => {
  const { env, channel, states } = await openWorld();
  await declare(channel);
  send(channel, 'billing.dlq', 'unknown');
  expect(await desk(env)).toMatch(
    /EXACT NAME\n {2}billing.dlq.*\n.*never seen a program read billing.*--take billing.dlq/,
  );
  const running = await startDesk(env, ['--take', '*']);
  await eventually(async () =>
    expect(await running.overview()).toContain('not take the 1 message in queue billing.dlq'),
  );
  expect(await states()).toEqual([]);
});
