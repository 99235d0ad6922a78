// Tests what a desk declares in a broker, and which permissions it needs there.
import type { ConfirmChannel, ConsumeMessage } from 'amqplib';
import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { deadLettersOf, defineConfig, importQueue, startConsumer } from '../../index.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import type { PlanOfHost } from '../../desk/plan/read.ts';
import { startService } from '../../desk/service.fixture.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { withoutSettings } from '../../test/harness/environment.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { definitionOf } from './config.ts';
import { broker, createUser, definitionsOf, desk, openWorld, run, runCommand, startDesk } from './desk.fixture.ts';

/** Declares queues that share one dead-letter queue and one exchange, each with a service that rejects all but the second `flaky`. */
async function declare(channel: ConfirmChannel, ...queues: string[]) {
  await channel.assertExchange('events', 'topic');
  await channel.assertQueue('shared.dlq');
  const services: Awaited<ReturnType<typeof startService>>[] = [];
  for (const queue of queues) {
    await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'shared.dlq' });
    await channel.bindQueue(queue, 'events', '#');
    services.push(
      await startService(channel, queue, (name, nth) => (name === 'flaky' && nth === 2 ? 'ack' : 'reject')),
    );
  }
  const send = (name: string) =>
    channel.publish('events', 'order.paid', Buffer.from(JSON.stringify({ name })), { messageId: name });
  return { send, counts: () => services.map((service) => service.counts()) } as const;
}

const TAKE = ['--take', 'shared.dlq', '--retry', '50ms', '--watch', '0s'];

test('a desk works with exactly the permissions of its plan, declares no queue, and leaves nothing behind', async () => {
  const { vhost, database, env, channel, untilStates } = await openWorld();
  const { send, counts } = await declare(channel, 'billing', 'mail');
  await channel.assertQueue('secret');
  const before = await definitionsOf(vhost.name);
  const { permissions } = JSON.parse(await desk(env, '--json')) as PlanOfHost;
  expect(Object.values(permissions).filter((pattern) => new RegExp(pattern).test('secret'))).toEqual([]);
  const user = await createUser(permissions.tag);
  await user.allow(vhost.name, permissions);
  const limited = { ...env, ...user.envFor(vhost.url) };
  expect(await runCommand('doctor', { ...limited, WEB_HTTP_PORT: '0' }, ...TAKE)).toContain('may read these queues');

  const running = await startDesk(limited, TAKE);
  for (const name of ['flaky', 'hopeless']) send(name);
  await untilStates('dead', 'dead', 'stored', 'stored');
  expect(counts()).toEqual(Array(2).fill({ flaky: 2, hopeless: 2 }));
  await eventually(async () => expect(JSON.stringify(await definitionsOf(vhost.name))).toContain('"progress"'));
  const during = await definitionsOf(vhost.name);
  expect(during.queues).toEqual(before.queues);
  expect(during.exchanges.map(({ name }) => name).filter((name) => name !== 'events')).toEqual([
    'billing.ingestion-redrive.events',
    expect.stringMatching(/^ingestion\.ingestion_destination\./),
    'mail.ingestion-redrive.events',
  ]);
  expect(await queryOnce(database.url, 'select from ingestion.letter_deaths where cycle = 1')).toHaveLength(2);
  await running.stop();
  // A desk has no config, and neither has this folder.
  const options = { cwd: import.meta.dirname, env: { ...withoutSettings(process.env), ...limited } };
  const { stdout } = await run(process.execPath, [...(await nodeProgram('recovery')), 'done'], options);
  expect(stdout).toContain('No loss is reported');
  expect(await desk(limited, '--give-back', '--yes')).toContain('Given back: 2');
  expect(await definitionsOf(vhost.name)).toEqual(before);
});

test('--give-back leaves our exchange while a service may publish a retry to it, and warns of unknown fates', async () => {
  const { vhost, database, env, channel, untilStates } = await openWorld();
  await declare(channel, 'mail');
  await channel.assertQueue('tasks', { deadLetterExchange: '', deadLetterRoutingKey: 'shared.dlq' });
  await channel.bindQueue('tasks', 'events', '#');
  const before = await definitionsOf(vhost.name);
  const held: ConsumeMessage[] = [];
  const worker = await channel.consume('tasks', (task) => {
    if (task?.fields.exchange === 'events') channel.reject(task, false);
    else if (task) held.push(task);
  });
  const running = await startDesk(env, TAKE);
  channel.publish('events', 'order.paid', Buffer.from('{"name":"hopeless"}'));
  await untilStates('dead', 'stored');
  await running.stop();
  await channel.cancel(worker.consumerTag);
  await queryOnce(
    database.url,
    `update ingestion.letter_sends s set state = 'unknown', cycle = m.cycle from ingestion.messages m
      where m.message_id = s.message_id and m.state = 'dead'`,
  );

  const output = await desk(env, '--give-back', '--yes');
  expect(output).toContain('The fate of 1 of them is unknown');
  expect(output).toContain('queue tasks has messages, and its service may publish');
  for (const task of held) channel.reject(task, true);
  await eventually(async () => expect(await channel.checkQueue('tasks')).toMatchObject({ messageCount: 1 }));
  expect(await desk(env, '--give-back', '--yes')).toContain('queue tasks has messages');
  await channel.checkExchange('tasks.ingestion-redrive.events');
  await channel.purgeQueue('tasks');
  await eventually(async () =>
    expect(await callManagement(broker.managementUrl, `/queues/${vhost.name}/tasks`)).toMatchObject({ messages: 0 }),
  );
  await desk(env, '--give-back', '--yes');
  expect(await definitionsOf(vhost.name)).toEqual(before);
});

test('a desk that has queues of its own keeps them until --remove-queues', async () => {
  const { vhost, database, env, channel, untilStates } = await openWorld();
  const { send, counts } = await declare(channel, 'billing');
  const before = await definitionsOf(vhost.name);
  const config = defineConfig(definitionOf({ take: ['shared.dlq'], retry: ['1h'] }, {}, true));
  const older = await startConsumer(config, { env: { ...env, ATTEMPT_LOG_URL: database.url }, logger: silent });
  onTestFinished(() => older.stop());
  send('waiting');
  await untilStates('retrying');

  const beside = await startDesk(env, ['--take', 'shared.dlq', '--retry', '1h']);
  await older.stop();
  expect(await channel.checkQueue('ingestion.primary_queue')).toMatchObject({ consumerCount: 1 });
  await expect(desk(env, '--remove-queues')).rejects.toThrow('still use the queues');
  await beside.stop();
  expect(await desk(env, '--remove-queues')).toContain('ingestion.primary_queue');

  const running = await startDesk(env, TAKE);
  send('flaky');
  await untilStates('retrying', 'stored');
  expect(counts()).toEqual([{ waiting: 1, flaky: 2 }]);
  await running.stop();
  expect(await desk(env, '--give-back', '--yes')).toContain('Given back: 1');
  expect(await definitionsOf(vhost.name)).toEqual(before);
});

test('--remove-queues does not delete a queue with messages that may belong to another program', async () => {
  const { env, channel } = await openWorld();
  await channel.assertQueue('ingestion.primary_queue');
  channel.sendToQueue('ingestion.primary_queue', Buffer.from('{}'));
  await channel.waitForConfirms();
  await expect(desk(env, '--remove-queues')).rejects.toThrow('No queue was deleted');
  expect(await channel.checkQueue('ingestion.primary_queue')).toMatchObject({ messageCount: 1 });
});

test('a second database with the same prefix is refused, as a command and as a config', async () => {
  const { env, channel, untilStates } = await openWorld();
  const { send } = await declare(channel, 'billing');
  await startDesk(env, ['--take', 'shared.dlq']);
  send('first');
  await untilStates('dead');
  const database = await createEndput();
  onTestFinished(database.drop);
  const twinEnv = { ...env, DESTINATION_DATABASE_URL: database.url };
  await expect(desk(twinEnv, ...TAKE)).rejects.toThrow('a desk with another database owns queue shared.dlq');
  const twin = await startConsumer(defineConfig(definitionOf({ take: ['*'] }, {}, false)), {
    env: twinEnv,
    logger: silent,
  });
  onTestFinished(() => twin.stop());
  await eventually(() => expect(twin.notReady()).toContain('a desk with another database'));
});

test('retries can differ by queue behind one dead-letter queue', async () => {
  const { database, env, channel, untilStates } = await openWorld();
  const { send, counts } = await declare(channel, 'billing', 'mail', 'payments.cards');
  const kind = deadLettersOf('shared.dlq', {
    retries: { attempts: 2, delays: ['50ms'] },
    retriesByQueue: { 'payments.*': false, mail: { attempts: 4, delays: ['10ms'] } },
  });
  const consumer = await startConsumer(defineConfig({ kinds: [kind], broker: false }), { env, logger: silent });
  onTestFinished(() => consumer.stop());
  send('hopeless');
  await untilStates('dead', 'dead', 'dead');
  expect(counts()).toEqual([{ hopeless: 2 }, { hopeless: 4 }, { hopeless: 1 }]);
  expect(await queryOnce(database.url, `select died_in from ingestion.messages where not_retried = 'exempt'`)).toEqual([
    { died_in: 'payments.cards' },
  ]);
});

test('--no-retry also stops a retry that is already waiting', async () => {
  const { database, env, channel, untilStates } = await openWorld();
  const { send, counts } = await declare(channel, 'payments');
  const first = await startDesk(env, ['--take', 'shared.dlq', '--retry', '1h']);
  send('hopeless');
  await untilStates('retrying');
  await first.stop();
  await expect(desk(env, ...TAKE, '--no-retry', 'shared.dlq')).rejects.toThrow('matches no queue of a service');

  const second = await startDesk(env, [...TAKE, '--no-retry', 'pay*']);
  const [letter] = await queryOnce<{ id: string }>(database.url, 'select id from ingestion.jobs');
  const answer = await fetch(`${second.url}/v0/messages/${String(letter?.id)}/run`, {
    method: 'POST',
    headers: second.headers,
  });
  expect(answer.ok).toBe(true);
  await untilStates('dead');
  expect(counts()).toEqual([{ hopeless: 1 }]);
});

test("a config that lacks the name of the desk's kind reports its letters", async () => {
  const { database, env, channel, untilStates } = await openWorld();
  await declare(channel, 'billing');
  channel.sendToQueue('shared.dlq', Buffer.from('{}'));
  await channel.waitForConfirms();
  const settings = { RABBITMQ_PREFIX: 'ingestion.' };
  const configOf = (name: string) =>
    defineConfig({ kinds: [deadLettersOf('shared.dlq', { name })], broker: false, settings });
  await importQueue(env, configOf('dead-letters'), { queue: 'shared.dlq', kind: 'dead-letters', as: 'dead' });
  await untilStates('dead');
  const consumer = await startConsumer(configOf('billing'), { env, logger: silent });
  onTestFinished(() => consumer.stop());
  await eventually(async () =>
    expect(JSON.stringify(await queryOnce(database.url, 'select * from ingestion.process_reports'))).toContain(
      "Add name: 'dead-letters'",
    ),
  );
});

test('the broker imports the advice as a definitions file', async () => {
  const { vhost, env, channel } = await openWorld();
  await channel.assertQueue('billing');
  await callManagement(
    broker.managementUrl,
    '/definitions',
    'POST',
    JSON.parse(await desk(env, '--definitions')) as object,
  );
  await eventually(async () =>
    expect(JSON.parse(await desk(env, '--json'))).toMatchObject({
      virtual_host: vhost.name,
      dead_letter_queues: [{ queue: 'dead-letters', from: ['billing'] }],
      losing: [],
    }),
  );
});
