import { describe, expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { clearLosses, readLosses } from '../../db/destination/recovery/losses.ts';
import { deadLettersOf, startConsumer } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { systemFor } from '../../plugins/queues/hazards.fixture.ts';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a database that goes back in time`, () => {
    async function start() {
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s' })];
      const system = await systemFor(broker, { kinds, hasOwnQueues: false });
      const { channel, pool, env } = system;
      let { consumer } = system;
      const readMarks = async () => {
        const path = `/bindings${new URL(env.RABBITMQ_URL).pathname}`;
        const bindings = (await callManagement(broker?.managementUrl ?? '', path)) as { arguments: object }[];
        return bindings.filter((binding) => 'progress' in binding.arguments);
      };
      return {
        ...system,
        readMarks,
        kill: async (queue: string) => {
          await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
          channel.sendToQueue(queue, Buffer.from('{}'));
          await system.reject(queue);
          await system.untilLetters(queue, [{ state: 'dead' }]);
        },
        /** Only the checkpoints expose a restore, so the function that this resolves with restores only those. */
        backUp: async () => {
          await pool.query('create table backup as table ingestion.letter_progress');
          return () =>
            pool.query('delete from ingestion.letter_progress; insert into ingestion.letter_progress table backup');
        },
        restart: async (meanwhile?: () => Promise<unknown>) => {
          await consumer.stop();
          await meanwhile?.();
          const started = await startConsumer(system.config, { env, logger: silent });
          onTestFinished(() => started.stop());
          consumer = started;
        },
        untilLost: (queues: string[]) =>
          eventually(async () => expect(await readLosses(pool)).toMatchObject([{ letters: { queues } }])),
      };
    }

    test('is reported with its queues until an operator is done, although one mark has replaced those of several runs', async () => {
      const { kill, backUp, restart, untilLost, readMarks, pool, get, ...system } = await start();
      await kill('early');
      const restore = await backUp();
      await kill('late');
      await restart();
      await kill('later');
      await restart(async () => {
        expect(await readMarks()).toHaveLength(1);
        expect(await readLosses(pool)).toEqual([]);
        await restore();
      });
      await untilLost(['billing.dlq', 'late', 'later']);
      const text = /queues billing.dlq, late and later between \S+Z and \S+Z .*may have been sent since/;
      await eventually(async () => expect(JSON.stringify((await get('/v0/overview')).problems)).toMatch(text));
      expect(JSON.stringify(await system.requestRedrive('early', { dry_run: true }))).toContain(
        'may have sent it since',
      );
      await eventually(async () =>
        expect(await get('/v0/balance')).toMatchObject({
          balanced: false,
          verdict: { state: 'wrong', text: expect.stringMatching(text) as string },
        }),
      );

      await clearLosses(pool);
      await restart();
      await kill('next');
      await restart();
      expect(await readLosses(pool)).toEqual([]);
      await eventually(async () => expect(await get('/v0/balance')).toMatchObject({ balanced: true }));
    });

    test('is reported by a running consumer, although new letters arrive at once', async () => {
      const { kill, backUp, untilLost } = await start();
      await kill('early');
      const restore = await backUp();
      await kill('late');
      await restore();
      await kill('next');
      await untilLost(['billing.dlq', 'late']);
    });

    test('is reported if we have only sent letters since the backup', async () => {
      const { kill, backUp, restart, untilLost, untilLetters, channel, ...system } = await start();
      await kill('early');
      const restore = await backUp();
      await channel.consume('early', () => undefined, { noAck: true });
      await system.redrive('early');
      await untilLetters('early', [{ state: 'stored' }]);
      await restart(restore);
      await untilLost([]);
    });

    test('is not reported if the backup has everything', async () => {
      const { kill, backUp, restart, pool } = await start();
      await kill('early');
      const restore = await backUp();
      await restart();
      await restart(restore);
      await kill('next');
      await restart();
      expect(await readLosses(pool)).toEqual([]);
    });
  });
}
