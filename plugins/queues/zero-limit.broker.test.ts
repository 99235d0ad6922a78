import { describe, expect, test } from 'vitest';
import { deadLettersOf, importQueue, previewImport } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { diagnose, fill, idsOf, readyIn, systemFor } from './hazards.fixture.ts';
import { readPlan } from '../../desk/plan/read.ts';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    test('a queue that drops every returned letter is reported everywhere, and read without a loss', async () => {
      const limit = { 'x-queue-type': 'quorum', 'x-delivery-limit': broker?.version.startsWith('3.') ? -1 : 0 };
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('named'), deadLettersOf('single'), deadLettersOf('many', { patterns: ['matched.*'] })],
        async prepare(channel) {
          for (const queue of ['named', 'single', 'matched.dlq', 'old']) {
            await channel.assertQueue(queue, {
              arguments: { ...limit, 'x-single-active-consumer': queue === 'single' },
            });
            await fill(channel, queue, idsOf(queue, 20));
          }
          await channel.assertQueue('work', { deadLetterExchange: '', deadLetterRoutingKey: 'matched.dlq' });
          await channel.consume('work', () => undefined);
          return undefined;
        },
      });
      const { env, config, channel, pool } = system;
      const options = { queue: 'old', kind: 'named', as: 'dead' } as const;
      expect(await previewImport(env, config, { ...options, readQuorum: true })).toMatchObject({ found: 20, read: 0 });
      expect(await readyIn(channel, 'old')).toBe(20);
      expect(await importQueue(env, config, options)).toMatchObject({ received: 20 });
      await eventually(async () => expect((await pool.query('select from ingestion.messages')).rowCount).toBe(80));

      const warningOf = (queue: string) => new RegExp(`${queue} has a delivery limit of 0[^"\n]*drops every message`);
      await eventually(async () => {
        for (const said of [await diagnose(system), JSON.stringify(await system.get('/v0/overview'))])
          for (const queue of ['named', 'matched.dlq']) expect(said).toMatch(warningOf(queue));
      });
      expect(JSON.stringify(await readPlan(env))).toMatch(warningOf('matched.dlq'));
    });
  });
}
