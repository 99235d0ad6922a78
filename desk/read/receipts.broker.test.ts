import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { deadLettersOf, startConsumer } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { fill, readyIn, systemFor } from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';

const death = { queue: 'credits', reason: 'rejected', count: 1, exchange: '', 'routing-keys': ['credits'] };
const park = (channel: ConfirmChannel, count: number) =>
  fill(channel, 'billing.dlq', Array<string>(count).fill('account-7'), { headers: { 'x-death': [death] } });

/** Marks the queue's messages as redelivered, as a look in the management UI does. */
async function peek(channel: ConfirmChannel, count: number): Promise<void> {
  for (let n = 0; n < count; n += 1) expect(await channel.get('billing.dlq')).not.toBe(false);
  channel.nackAll();
  await eventually(async () => expect(await readyIn(channel, 'billing.dlq')).toBe(count));
}

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, identical dead letters`, () => {
    async function start(options: DeadLettersOptions = {}) {
      const system = await systemFor(broker, { kinds: [deadLettersOf('billing.dlq', options)], hasOwnQueues: false });
      const totals =
        'select sum(received)::int as letters, sum(duplicates)::int as duplicates from ingestion.received_totals';
      return {
        ...system,
        until: (letters: number, duplicates: number) =>
          eventually(async () => expect((await system.pool.query(totals)).rows).toEqual([{ letters, duplicates }])),
        restart: async () => {
          const consumer = await startConsumer(system.config, { env: system.env, logger: silent });
          onTestFinished(() => consumer.stop());
        },
      };
    }

    test.each([
      ['without', {}],
      ['with', { retries: { attempts: 2, delays: ['1h'] } }],
    ])('stay separate %s retries, also if they are redelivered before we have stored them', async (_, options) => {
      const { channel, consumer, until, restart } = await start(options);
      await park(channel, 2);
      await until(2, 0);
      await park(channel, 1);
      await until(3, 0);
      await consumer.stop();
      await park(channel, 4);
      await peek(channel, 4);
      await restart();
      await until(7, 0);
    });

    test('count as duplicates only as often as we have stored them without an acknowledgment', async () => {
      const { channel, consumer, pool, until, restart } = await start();
      // A crash would leave the receipts, too.
      await pool.query('create rule crash as on delete to ingestion.letter_receipts do instead nothing');
      await park(channel, 3);
      await until(3, 0);
      await consumer.stop();
      await pool.query('drop rule crash on ingestion.letter_receipts');
      await park(channel, 5);
      await peek(channel, 5);
      await restart();
      await until(5, 3);
      const open = `select from ingestion.letter_receipts where letters <> '{}'`;
      await eventually(async () => expect((await pool.query(open)).rowCount).toBe(0));
    });
  });
}
