import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { fill, idsOf, startAcceptingService, systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { startTcpProxy } from '../../test/harness/tcp-proxy.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';

const DEAD_LETTERING = { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' };
const diedIn = (queue: string) => ({
  headers: { 'x-death': [{ count: 1, reason: 'rejected', queue, exchange: '', 'routing-keys': [queue] }] },
});
const LETTERS = 8;
const RATE = 4;

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a redrive that has piled up behind an outage of the broker`, () => {
    /** Resolves once the operation has taken all its letters, and shows the outage. One letter of `mail` stays dead. */
    async function startInOutage() {
      let proxy: Awaited<ReturnType<typeof startTcpProxy>> | undefined;
      async function prepare(channel: ConfirmChannel, url: string) {
        for (const queue of ['billing', 'mail']) await channel.assertQueue(queue, DEAD_LETTERING);
        proxy = await startTcpProxy(Number(new URL(url).port));
        onTestFinished(() => proxy?.close());
        return { RABBITMQ_URL: Object.assign(new URL(url), { port: proxy.port }).href, HANDLER_TIMEOUT: '6s' };
      }
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s' })];
      const system = await systemFor(broker, { kinds, prepare, hasOwnQueues: false });
      await fill(system.channel, 'billing.dlq', idsOf('b', LETTERS), diedIn('billing'));
      await fill(system.channel, 'billing.dlq', ['m'], diedIn('mail'));
      await eventually(async () => expect(await system.letters('')).toHaveLength(LETTERS + 1));
      const received = await startAcceptingService(system.channel, 'billing');

      proxy?.cut();
      const { id } = await system.requestRedrive('billing', { rate: RATE });
      const path = `/v0/operations/${String(id)}`;
      await system.untilLetters(
        'billing',
        Array.from({ length: LETTERS }, () => ({ send: 'due' })),
      );
      await eventually(async () =>
        expect(await system.get(path)).toMatchObject({
          state: 'running',
          waits_for: expect.stringContaining('the broker of queue:billing.dlq is unavailable') as string,
          messages: { waiting: LETTERS, sent: 0 },
        }),
      );
      return { ...system, path, received, endOutage: () => proxy?.restore() };
    }

    test('sends nothing while it is paused', async () => {
      const system = await startInOutage();
      expect(await system.post(`${system.path}/pause`, {})).toMatchObject({ state: 'paused' });
      system.endOutage();
      // Another redrive shows that the sender works again.
      await startAcceptingService(system.channel, 'mail');
      await system.redrive('mail');
      await system.untilLetters('mail', [{ state: 'stored' }]);
      expect(system.received).toEqual([]);

      await system.post(`${system.path}/resume`, {});
      await eventually(() => expect(system.received.toSorted()).toEqual(idsOf('b', LETTERS)));
    });

    test('keeps to its rate', async () => {
      const system = await startInOutage();
      const { rows } = await system.pool.query<{ now: string }>('select now()::text');
      system.endOutage();
      await eventually(async () => expect(await system.get(system.path)).toMatchObject({ state: 'done' }));
      // A slow machine can only make these longer.
      const text = `select date_part('epoch', started_at - $1::timestamptz) as seconds from ingestion.letter_sends order by 1`;
      const starts = (await system.pool.query<{ seconds: number }>(text, [rows[0]?.now])).rows;
      expect(starts.filter(({ seconds }, n) => seconds < n / RATE - 0.01)).toEqual([]);
      await eventually(() => expect(system.received).toHaveLength(LETTERS));
    });

    test('can be canceled, although the broker is still unavailable', async () => {
      const system = await startInOutage();
      await system.post(`${system.path}/cancel`, {});
      await system.untilLetters(
        'billing',
        Array.from({ length: LETTERS }, () => ({ state: 'dead', send: 'not_sent', why: 'its redrive was canceled' })),
      );
      system.endOutage();
      expect(system.received).toEqual([]);
    });
  });
}
