import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { deadLettersOf, startConsumer } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { fill, readyIn, startAcceptingService, systemFor } from '../../plugins/queues/hazards.fixture.ts';

const QUEUES = ['billing', 'mail'];

/** Runs `action` before each statement that records confirmations. */
const beforeConfirming = (action: string) => `
  create function public.interfere() returns trigger language plpgsql as $$
    begin if current_query() like '%confirmed as (%' then perform nextval('public.tries'); ${action}; end if; return null; end $$;
  create sequence public.tries;
  create trigger interfere before update on ingestion.letter_sends execute function public.interfere()`;

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a letter that the broker has confirmed`, () => {
    /** Each queue has one dead letter, whose ID is the name of that queue. */
    async function start() {
      async function prepare(channel: ConfirmChannel) {
        for (const queue of QUEUES)
          await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
        return {};
      }
      const system = await systemFor(broker, { kinds: [deadLettersOf('billing.dlq', { watch: '0s' })], prepare });
      for (const queue of QUEUES) {
        await fill(system.channel, queue, [queue]);
        await system.reject(queue);
      }
      await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }]);
      return {
        ...system,
        untilTries: (tries: number) =>
          eventually(async () => {
            const text = 'select from public.tries where is_called and last_value >= $1';
            expect((await system.pool.query(text, [tries])).rowCount).toBe(1);
          }),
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
      await system.untilTries(3);
      await system.pool.query('drop function public.interfere cascade');
      await system.untilLetters('mail', [STORED]);
      expect(received).toEqual(['mail']);
    });

    test('goes out once if its sender loses the lock to another consumer while it waits for the database', async () => {
      const system = await start();
      const unblock = await system.blockConfirmations();
      const received = await startAcceptingService(system.channel, 'mail');
      const other = await startConsumer(system.config, { env: system.env, logger: silent });
      onTestFinished(() => other.stop());
      await system.redrive('mail');
      await system.untilTries(1);
      await system.pool.query(`
        create table public.takeovers ();
        create function public.note_takeover() returns trigger language plpgsql as $$
          begin insert into public.takeovers default values; return null; end $$;
        create trigger note_takeover after insert on ingestion.locks for each row when (starts_with(new.name, 'sending '))
          execute function public.note_takeover();
        delete from ingestion.locks where starts_with(name, 'sending ')`);
      await eventually(async () =>
        expect((await system.pool.query('table public.takeovers')).rowCount).toBeGreaterThan(0),
      );
      unblock();
      await system.untilLetters('mail', [STORED]);
      expect(received).toEqual(['mail']);
    });
  });
}
