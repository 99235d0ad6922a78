// Tests when a desk stops reading a queue, when it resumes, and how it handles a deleted queue.
import type { ConfirmChannel } from 'amqplib';
import { expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { deadLettersOf, defineConfig, startConsumer } from '../../index.ts';
import { startService } from '../../desk/service.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { desk, openChannel, openWorld, startDesk } from './desk.fixture.ts';

/** Declares a service that rejects everything, and its dead-letter queue. */
async function startFailing(channel: ConfirmChannel, queue: string, type = 'classic') {
  await channel.assertQueue(`${queue}.dlq`, { arguments: { 'x-queue-type': type } });
  await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: `${queue}.dlq` });
  return startService(channel, queue, () => 'reject');
}

const send = (channel: ConfirmChannel, queue: string, name: string) =>
  channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name })), { messageId: name });

test('status warns while a hanging desk holds a polled letter, and reading continues once it is released', async () => {
  const { env, vhost, database, channel, untilStates } = await openWorld();
  await startFailing(channel, 'billing', 'quorum');
  send(channel, 'billing', 'first');
  const first = await startDesk(env, ['--take', 'billing.dlq']);
  await untilStates('dead');
  await first.stop();

  // This channel stands for a desk that has hung for an hour.
  const hanging = await openChannel(vhost.url);
  send(channel, 'billing', 'held');
  await eventually(async () => expect(await hanging.get('billing.dlq')).toBeTruthy());
  await queryOnce(database.url, `update ingestion.seen_queues set ours_until = ours_until - interval '1 hour'`);
  const running = await startDesk(env, ['--take', '*']);
  await eventually(async () => expect(await running.overview()).toMatch(/"queue_left_alone".*connection hangs/));

  await hanging.close();
  await untilStates('dead', 'dead');
});

test('status warns about a taken queue that another program reads, until it is given back', async () => {
  const { env, channel, untilStates } = await openWorld();
  await startFailing(channel, 'billing');
  send(channel, 'billing', 'first');
  const first = await startDesk(env, ['--take', '*', '--take', 'billing.dlq']);
  await untilStates('dead');
  await first.stop();
  await desk(env, '--give-back', '--yes');
  await startService(channel, 'billing.dlq', () => 'ack');

  const second = await startDesk(env, ['--take', '*']);
  await eventually(async () => expect(await second.overview()).toMatch(/"queue_left_alone".*Another program reads/));
  await second.stop();
  expect(await desk(env, '--give-back', '--queue', 'billing.dlq', '--yes')).toContain('Given back: 0');

  // The note about this message shows that the plan has been reviewed.
  await startFailing(channel, 'mail');
  send(channel, 'mail.dlq', 'live');
  const third = await startDesk(env, ['--take', '*', '--take', 'mail.dlq']);
  await eventually(async () => expect(await third.overview()).toContain('--give-back --queue mail.dlq'));
  expect(await third.overview()).not.toContain('queue_left_alone');
});

test('a pattern leaves a queue to which messages that never died were given back, until it is named', async () => {
  const { env, channel, untilStates } = await openWorld();
  await startFailing(channel, 'billing');
  send(channel, 'billing.dlq', 'live');
  const first = await startDesk(env, ['--take', 'billing.dlq']);
  await untilStates('dead');
  await first.stop();
  await desk(env, '--give-back', '--queue', 'billing.dlq', '--yes');

  const second = await startDesk(env, ['--take', '*']);
  await eventually(async () => expect(await second.overview()).toMatch(/not take the 1 message .*never died/));
  await second.stop();
  await untilStates('discarded');

  await startDesk(env, ['--take', 'billing.dlq']);
  await untilStates('dead');
  expect(await desk(env, '--json')).not.toContain('never died');
});

test('the desk starts although the queues in its flags were deleted, but still refuses a typo', async () => {
  const { env, database, channel } = await openWorld();
  const service = await startFailing(channel, 'mail');
  const flags = ['--take', '*', '--take', 'mail.*', '--retry', '1s', '--no-retry', 'mai*'];
  const first = await startDesk(env, flags);
  await eventually(async () =>
    expect(await queryOnce(database.url, 'table ingestion.matched_patterns')).toHaveLength(2),
  );
  await first.stop();
  await service.stop();
  for (const queue of ['mail', 'mail.dlq']) await channel.deleteQueue(queue);

  const second = await startDesk(env, flags);
  expect(second.lastLines()).toMatch(/--no-retry: the pattern .*no longer matches/);
  await expect(desk(env, ...flags, '--no-retry', 'mial')).rejects.toThrow('"mial" matches no queue');
});

test('a pattern is not refused as a typo if we have letters from a queue that it matches', async () => {
  const { env, database, channel, untilStates } = await openWorld();
  const service = await startFailing(channel, 'mail');
  send(channel, 'mail', 'first');
  const flags = ['--take', 'mail.dlq', '--retry', '1s', '--no-retry', 'mail'];
  const first = await startDesk(env, flags);
  await untilStates('dead');
  await first.stop();
  await service.stop();
  for (const queue of ['mail', 'mail.dlq']) await channel.deleteQueue(queue);
  await queryOnce(database.url, 'delete from ingestion.matched_patterns');

  await startDesk(env, flags);
  await expect(desk(env, ...flags, '--no-retry', 'mail.dlq')).rejects.toThrow('"mail.dlq" matches no queue');
});

test("a config's consumer stays ready if a dead-letter queue that it has read is deleted, but not if it never existed", async () => {
  const { env, channel, untilStates } = await openWorld();
  await startFailing(channel, 'mail');
  send(channel, 'mail', 'first');
  async function start(...queues: string[]) {
    const config = defineConfig({ broker: false, kinds: queues.map((queue) => deadLettersOf(queue)) });
    const consumer = await startConsumer(config, { env, logger: silent });
    onTestFinished(() => consumer.stop());
    return consumer;
  }
  const first = await start('mail.dlq');
  await untilStates('dead');
  await first.stop();
  await channel.deleteQueue('mail.dlq');

  const second = await start('mail.dlq');
  await eventually(async () => {
    expect(await second.metrics()).toContain('consumer_queue_failing{source="queue:mail.dlq"} 1');
    expect(second.notReady()).toBeUndefined();
  });
  await second.stop();
  const third = await start('mail.dlq', 'mial.dlq');
  await eventually(() => expect(third.notReady()).toMatch(/mial.dlq.*NOT_FOUND/));
});
