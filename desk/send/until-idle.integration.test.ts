import { expect, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { consumeUntilIdle, deadLettersOf } from '../../index.ts';
import { fill, startAcceptingService, systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';

/** Stops the consumer once a rejected message waits for its retry, and then makes that retry due. */
async function startWithDueRetry() {
  const system = await systemFor(installedBroker(), {
    kinds: [deadLettersOf('billing.dlq', { retries: { attempts: 2, delays: ['1h'] }, watch: '1h' })],
    hasOwnQueues: false,
    async prepare(channel) {
      await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
      return undefined;
    },
  });
  await fill(system.channel, 'billing', ['a']);
  await system.reject('billing');
  await system.untilLetters('', [{ send: 'due' }]);
  await system.consumer.stop();
  expect(await system.post('/v0/messages/retry', { kind: 'billing.dlq' })).toMatchObject({ total: 1 });
  return { ...system, run: () => consumeUntilIdle(system.config, { env: system.env, logger: silent }) };
}

test('a consumer that runs until it is idle sends the letters that are due, and does not wait for their watch', async () => {
  const { channel, run, letters } = await startWithDueRetry();
  await startAcceptingService(channel, 'billing');
  expect(await run()).toMatchObject({ isIdle: true });
  expect(await letters('')).toMatchObject([{ send: expect.stringMatching(/^(queued|watching)$/) as string }]);
});

test('a consumer that runs until it is idle leaves the letters whose queue has no consumer', async () => {
  const { run, letters } = await startWithDueRetry();
  expect(await run()).toMatchObject({ isIdle: true });
  expect(await letters('')).toMatchObject([{ send: 'due' }]);
});
