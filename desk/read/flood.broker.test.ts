import type { ConfirmChannel } from 'amqplib';
import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { MAX_HELD_LETTERS } from '../../messages/foreign-death.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { fill, idsOf, readyIn, systemFor } from '../../plugins/queues/hazards.fixture.ts';

const QUEUES = ['billing.dlq', 'mail.dlq'];
const NAMED = [deadLettersOf('billing.dlq', { name: 'letters' }), deadLettersOf('mail.dlq')];
const PATTERN = [deadLettersOf('letters', { patterns: QUEUES })];

async function prepare(channel: ConfirmChannel) {
  for (const queue of QUEUES) await channel.assertQueue(queue);
  return undefined;
}

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a flood of dead letters`, () => {
    /** Stores three letters of `billing.dlq`, and adds enough to the totals to reach the limit exactly. */
    async function startAtLimit(kinds: typeof NAMED) {
      const system = await systemFor(broker, { kinds, prepare });
      const untilHeld = (queue: string, count: number) =>
        eventually(async () => {
          const { rows } = await system.pool.query('select from ingestion.messages where source = $1', [
            `queue:${queue}`,
          ]);
          expect(rows).toHaveLength(count);
        });
      await fill(system.channel, 'billing.dlq', idsOf('early', 3));
      await untilHeld('billing.dlq', 3);
      await system.pool.query(
        `insert into ingestion.totals_changes (kind, source, state, messages) values ('letters', 'queue:billing.dlq', 'waiting', $1)`,
        [MAX_HELD_LETTERS - 3],
      );
      return { ...system, untilHeld };
    }

    test.each([
      ['a named queue', NAMED],
      ['a queue of a pattern', PATTERN],
    ])('stays in %s until letters are discarded, while other queues go on', async (_, kinds) => {
      const system = await startAtLimit(kinds);
      const { channel, untilHeld } = system;
      const problems = async () => (await system.get('/v0/overview')).problems as { code: string }[];
      const flooded = { code: 'queue_flooded', name: 'billing.dlq', count: MAX_HELD_LETTERS };
      await eventually(async () => expect(await problems()).toContainEqual(expect.objectContaining(flooded)));
      // The reader notices the limit within seconds, and stores what arrives until then.
      let late = 0;
      await eventually(async () => {
        await fill(channel, 'billing.dlq', [`late${(late += 1)}`]);
        expect(await readyIn(channel, 'billing.dlq')).toBeGreaterThan(20);
      });
      const left = await readyIn(channel, 'billing.dlq');
      await fill(channel, 'mail.dlq', ['last']);
      await untilHeld('mail.dlq', 1);
      await untilHeld('billing.dlq', 3 + late - left);
      expect(await channel.checkQueue('billing.dlq')).toMatchObject({ messageCount: left, consumerCount: 0 });
      expect(system.consumer.notReady()).toBeUndefined();
      expect((await problems()).map(({ code }) => code)).not.toContain('not_ready');

      await system.post('/v0/dead-letters/discard', { selection: { filter: {} }, reason: 'a flood' });
      await eventually(async () => expect(await readyIn(channel, 'billing.dlq')).toBeLessThan(left));
    });
  });
}
