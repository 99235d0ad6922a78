// Follows the advice of the plan as an operator would, and plans again.
import { connect } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { createVhost, eachBroker } from '../../test/harness/vhosts.ts';
import { readyIn } from '../../plugins/queues/hazards.fixture.ts';
import type { Fix } from './policies.ts';
import { findUnmatched, readPlan } from './read.ts';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    async function openVhost() {
      if (!broker) throw new Error('skipped above');
      const vhost = await createVhost(broker);
      const connection = await connect(vhost.url);
      onTestFinished(async () => {
        await connection.close();
        await vhost.delete();
      });
      const channel = await connection.createConfirmChannel();
      const env = { RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl };
      const setPolicy = (name: string, policy: object) =>
        callManagement(broker.managementUrl, `/policies/${vhost.name}/${name}`, 'PUT', policy);
      return {
        channel,
        env,
        setPolicy,
        follow: async (fix: Fix | null) => {
          if (fix && !fix.queue_exists) await channel.assertQueue(fix.queue);
          for (const { name, pattern, priority, definition, 'apply-to': scope } of fix?.policies ?? [])
            await setPolicy(name, { pattern, priority, definition, 'apply-to': scope });
        },
        rejectOneIn: async (queues: readonly string[]) => {
          for (const queue of queues) channel.sendToQueue(queue, Buffer.from(queue));
          await channel.waitForConfirms();
          for (const queue of queues)
            channel.reject((await channel.get(queue)) || expect.unreachable(`${queue} is empty`), false);
        },
      };
    }

    test('the policies keep all rejected messages, and later plans use the same dead-letter queue', async () => {
      const { channel, env, follow, rejectOneIn } = await openVhost();
      const names = [
        ...Array.from({ length: 30 }, (_, n) => `payments.invoice-service.events.${n}`),
        ...['.'.repeat(255), '請'.repeat(85)],
      ];
      for (const name of [...names, 'orders_error']) await channel.assertQueue(name);
      const first = await readPlan(env);
      expect(first).toMatchObject({
        error_queues: [{ queue: 'orders_error', take: '*_error', obstacle: null }],
        fix: { queue: 'dead-letters', queue_exists: false },
      });

      await channel.assertQueue('dead-letters');
      expect(await readPlan(env)).toMatchObject({ losing: first.losing, fix: { ...first.fix, queue_exists: true } });

      await follow(first.fix);
      expect(await readPlan(env)).toMatchObject({
        losing: [],
        error_queues: [{ queue: 'orders_error', take: '*_error', obstacle: null }],
        fix: null,
      });
      const patterns = { deadLetterQueues: ['orders_error'], services: [], left: [] };
      expect(await findUnmatched(env, patterns, undefined)).toEqual({ deadLetterQueues: [], services: [], left: [] });

      await channel.assertQueue('later');
      const { fix } = await readPlan(env);
      expect(fix).toMatchObject({ queue: 'dead-letters', queue_exists: true, policies: [{ pattern: '^(later)$' }] });
      await follow(fix);
      expect(await readPlan(env)).toMatchObject({ losing: [], fix: null });

      await rejectOneIn([...names, 'later']);
      await eventually(async () => expect(await readyIn(channel, 'dead-letters')).toBe(names.length + 1));
    });

    test('a classic queue gets a policy exactly if the broker ignores its policy with max-in-memory-length', async () => {
      const { channel, env, follow, setPolicy, rejectOneIn } = await openVhost();
      const definition = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'kept', 'max-in-memory-length': 9 };
      await setPolicy('memory', { pattern: '^work$', 'apply-to': 'queues', definition });
      for (const name of ['work', 'kept']) await channel.assertQueue(name);
      const { losing, fix } = await readPlan(env);
      await follow(fix);
      await rejectOneIn(['work']);
      const expected = losing.some(({ queue }) => queue === 'work') ? 'dead-letters' : 'kept';
      await eventually(async () => expect(await readyIn(channel, expected)).toBe(1));
    });
  });
}
