import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { fill, readyIn, startAcceptingService, systemFor } from '../../plugins/queues/hazards.fixture.ts';

const QUEUES = ['billing', 'mail'];

/** Runs `action` before each statement that records confirmations. */
const beforeConfirming = (action: string) => `
  create function public.interfere() returns trigger language plpgsql as $$
    begin if current_query() like '%confirmed as (%' then ${action}; end if; return null; end $$;
  create trigger interfere before update on ingestion.letter_sends execute function public.interfere()`;

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a letter that the broker has confirmed`, () => {
    /** Each queue has one dead letter, whose ID is the name of that queue. */
    async function start(env: object = {}) {
      async function prepare(channel: ConfirmChannel) {
        for (const queue of QUEUES)
          await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
        return env;
      }
      const system = await systemFor(broker, { kinds: [deadLettersOf('billing.dlq', { watch: '0s' })], prepare });
      for (const queue of QUEUES) {
        await fill(system.channel, queue, [queue]);
        await system.reject(queue);
      }
      await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }]);
      return {
        ...system,
        /** No confirmation is recorded until the returned function is called. */
        async blockConfirmations() {
          const held = [await system.pool.connect()];
          const release = () => held.pop()?.release(true);
          onTestFinished(release);
          await held[0]?.query(
            `${beforeConfirming('perform pg_advisory_xact_lock_shared(1)')}; select pg_advisory_lock(1)`,
          );
          return release;
        },
      };
    }
    const STORED = { state: 'stored', send: 'not_seen_again' };

    test('goes out once if another letter dies again while the database is slow', async () => {
      const system = await start();
      const unblock = await system.blockConfirmations();
      const received = await startAcceptingService(system.channel, 'mail');
      await Promise.all([system.reject('billing'), system.redrive('')]);
      await system.untilLetters('billing', [{ state: 'dead', cycle: 1 }]);
      unblock();
      await system.untilLetters('mail', [STORED]);
      expect([received, await readyIn(system.channel, 'billing')]).toEqual([['mail'], 0]);
    });

    test('goes out once if the database refuses to record that', async () => {
      const system = await start();
      await system.pool.query(beforeConfirming(`raise exception 'refused by the test'`));
      const received = await startAcceptingService(system.channel, 'mail');
      await system.redrive('mail');
      await system.untilLetters('mail', [STORED]);
      expect(received).toEqual(['mail']);
    });

    test('goes out once if recording that takes longer than its handler may', async () => {
      const system = await start({ HANDLER_TIMEOUT: '8s' });
      await system.blockConfirmations();
      const received = await startAcceptingService(system.channel, 'mail');
      await system.redrive('mail');
      await eventually(() => expect(received).not.toEqual([]));
      await system.untilLetters('mail', [STORED]);
      expect(received).toEqual(['mail']);
    });
  });
}
