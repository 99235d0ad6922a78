// The commands with which a platform engineer gives a desk its teams, and those of their members.
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ConfirmChannel } from 'amqplib';
import { expect, onTestFinished, test } from 'vitest';
import { startService } from '../../desk/service.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { desk, openWorld, runCommand, startDesk } from './desk.fixture.ts';

const QUEUES = ['billing.invoices', 'billing.refunds', 'mail', 'legacy.fax'];
const FLAGS = ['--take', '*', '--leave', 'legacy.*', '--retry', '100ms', '--team', 'billing=billing.*'];

/** Each service rejects the first delivery of a message. */
async function startServices(channel: ConfirmChannel) {
  const services = new Map<string, Awaited<ReturnType<typeof startService>>>();
  for (const queue of QUEUES) {
    await channel.assertQueue(`${queue}.dlq`);
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
    services.set(queue, await startService(channel, queue, (_, nth) => (nth === 1 ? 'reject' : 'ack')));
  }
  return {
    send: (queue: string, name: string) => channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name }))),
    countsOf: (queue: string) => services.get(queue)?.counts(),
  };
}

test('--dry-run prints what the flags would take, with retries and teams, and needs no database', async () => {
  const { vhost, channel } = await openWorld();
  await startServices(channel);
  const flags = [...FLAGS, '--no-retry', '*.refunds', '--team', 'billing=biling.*', '--dry-run'];
  const printed = await desk({ RABBITMQ_URL: vhost.url }, ...flags);
  expect(printed).toMatch(/billing\.invoices +billing +2 deliveries, delays 100ms\n/);
  expect(printed).toMatch(/billing\.refunds +billing +none\n/);
  expect(printed).toMatch(/mail +\(none\) +2 deliveries/);
  expect(printed).not.toMatch(/legacy\.fax +\(none\)/);
  expect(printed).toContain('the pattern "biling.*" of team billing matches no queue');
  expect((await channel.checkQueue('mail.dlq')).consumerCount).toBe(0);
});

test.each([
  [['--take', '*', '--team', 'billing'], 'a name and patterns'],
  [['--take', '*', '--team', 'a b=c'], 'not a valid name for a team'],
  [['--take', '*', '--leave', '@staging'], "write '*@staging'"],
  [['--team', 'a=b'], 'need --take'],
  [['--dry-run'], 'needs --take or --config'],
  [['--config', 'a.ts', '--retry', '1s'], 'cannot be used with'],
  [['--config', 'missing.ts'], 'missing.ts'],
])('%j is refused', async (flags, advice) => {
  await expect(desk({}, ...flags)).rejects.toThrow(advice);
});

test("a member's pause survives a restart, in which a config replaces the flags", async () => {
  const { env, channel, states } = await openWorld();
  const { send, countsOf } = await startServices(channel);
  const first = await startDesk(env, FLAGS);
  const created = await runCommand('token', env, 'create', 'ci', '--role', 'operator', '--team', 'billing');
  const asMember = ({ url }: { url: string }, name: string, ...args: string[]) =>
    runCommand(name, { INGESTION_URL: url, INGESTION_TOKEN: created.trim() }, ...args);

  await eventually(async () => expect(await asMember(first, 'retries', 'list')).toContain('billing.refunds'));
  await expect(asMember(first, 'retries', 'pause', '--queue', 'mail')).rejects.toThrow('mail');
  expect(await asMember(first, 'retries', 'pause', '--queue', 'billing.i*', '--comment', 'A deploy')).toContain(
    'Paused the retries of billing.invoices.',
  );
  send('billing.invoices', 'held');
  send('legacy.fax', 'left');
  await eventually(async () => expect(await states()).toEqual(['retrying']));
  await first.stop();

  // The config must be able to import the package.
  const folder = await mkdtemp(join(import.meta.dirname, '../../node_modules/.desk-config-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, 'desk.config.mjs');
  const source = await desk(env, ...FLAGS, '--print-config');
  // A handwritten config lacks these two lines, and must get the same defaults as the flags.
  const short = source.replaceAll(/^ {2}(broker|settings):.*\n/gm, '');
  await writeFile(file, short.replace("'order-ingestion'", "'../../dist/index.js'"));
  const second = await startDesk(env, ['--config', file]);
  expect(await runCommand('doctor', { ...env, WEB_HTTP_PORT: String(second.port) }, '--config', file)).toContain(
    '0 problems, 0 warnings',
  );
  for (const queue of ['billing.refunds', 'mail']) send(queue, 'later');
  await eventually(() => expect([countsOf('billing.refunds'), countsOf('mail')]).toEqual([{ later: 2 }, { later: 2 }]));
  expect(countsOf('billing.invoices')).toEqual({ held: 1 });

  const listed = await asMember(second, 'retries', 'list');
  expect(listed).toMatch(/billing\.invoices +paused +1 .* token:ci +A deploy\n/);
  expect(listed).not.toContain('mail');
  const statusOf = (pattern: string) =>
    asMember(second, 'status', '--queue', pattern).catch((error: unknown) => (error as { stdout: string }).stdout);
  expect(await statusOf('billing.*')).toContain('The retries of queue billing.invoices were paused by token:ci');
  expect(await statusOf('*.refunds')).not.toContain('paused');

  await asMember(second, 'retries', 'resume', '--queue', 'billing.invoices');
  await eventually(() => expect(countsOf('billing.invoices')).toEqual({ held: 2 }));
  expect(await channel.checkQueue('legacy.fax.dlq')).toMatchObject({ messageCount: 1, consumerCount: 0 });
});
