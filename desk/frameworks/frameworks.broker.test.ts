// These tests add to the acceptance test in `test/frameworks`: handmade services, tasks that look alike, and private data in wrappers.
import type { ConsumeMessage } from 'amqplib';
import { describe, expect, test } from 'vitest';
import { forgetPages } from '../../db/destination/retention/parts.ts';
import { inTransaction } from '../../db/pool.ts';
import { deadLettersOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { fill, systemFor } from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';

const RETRIES = { attempts: 3, delays: ['20ms'] };
const IBAN = 'DE02120300000000202051';
const PAYMENT = JSON.stringify({ customer: 'acme-corp', iban: IBAN });
const base64 = (text: string) => Buffer.from(text).toString('base64');

const WRAPPERS = {
  EasyNetQ: {
    ...{ Queue: 'billing', Exception: `Declined: ${IBAN}`, Message: PAYMENT },
    BasicProperties: { Headers: { iban: { Type: 14, Value: base64(IBAN) } } },
  },
  Sneakers: {
    ...{ error: `Declined: ${IBAN}`, num_attempts: 1, failed_at: '', payload: base64(PAYMENT) },
    properties: base64(
      JSON.stringify({ headers: { iban: IBAN, 'x-death': [{ queue: 'billing', reason: 'rejected' }] } }),
    ),
  },
};

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, what we know of frameworks`, () => {
    /** `fail` is the handler of the queue `billing`. */
    async function start(options: DeadLettersOptions, fail: 'reject' | ((delivery: ConsumeMessage) => object)) {
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('billing.dlq', { watch: '0s', ...options })],
        async prepare(channel) {
          await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
          return undefined;
        },
      });
      const { channel } = system;
      const deliveries: ConsumeMessage[] = [];
      await channel.consume('billing', (delivery) => {
        if (!delivery) return;
        deliveries.push(delivery);
        if (fail === 'reject') {
          channel.reject(delivery, false);
          return;
        }
        channel.sendToQueue('billing.dlq', delivery.content, { headers: fail(delivery) });
        channel.ack(delivery);
      });
      return { ...system, deliveries };
    }

    test.each([
      ['passes on its headers', ({ properties }: ConsumeMessage) => properties.headers],
      ['drops its headers', () => ({})],
    ])('a service that %s has both a reason and bounded retries if it asks for them', async (_, headersOf) => {
      const failure = { 'x-error': 'declined', 'x-original-queue': 'billing', 'x-ingestion-retry': true };
      const system = await start({ watch: '1h', retries: RETRIES }, (one) => ({ ...headersOf(one), ...failure }));
      system.channel.sendToQueue('billing', Buffer.from(PAYMENT));
      await system.untilLetters('', [{ state: 'dead', cycle: 2, error_message: 'declined' }]);
      expect(system.deliveries).toHaveLength(3);
      expect(Object.keys(system.deliveries[2]?.properties.headers ?? {})).toEqual(['x-ingestion-letter']);
    });

    test('a letter is recognized after a redrive, although other rules have made its hashes', async () => {
      const system = await start({ watch: '1h' }, 'reject');
      system.channel.sendToQueue('billing', Buffer.from(PAYMENT), { messageId: 'a' });
      await system.untilLetters('', [{ state: 'dead' }]);
      await system.pool.query(
        'update ingestion.letters set body_hash = gen_random_uuid(), id_hash = gen_random_uuid()',
      );
      await system.redrive('');
      await system.untilLetters('', [{ state: 'dead', cycle: 1 }]);
    });

    test('two services that park the same message with the same error each get a letter', async () => {
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('billing.dlq')],
        async prepare(channel) {
          for (const queue of ['billing', 'shipping']) {
            await channel.assertQueue(queue);
            await channel.bindQueue(queue, 'events', 'paid');
          }
          return undefined;
        },
      });
      const headers = { 'x-error': 'timeout', 'x-original-exchange': 'events', 'x-original-routing-key': 'paid' };
      for (let n = 0; n < 2; n += 1) await fill(system.channel, 'billing.dlq', ['a'], { headers });
      await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }]);
    });

    test('a message that fails again after its letter was discarded returns to the desk', async () => {
      const system = await start({}, 'reject');
      const park = () => fill(system.channel, 'billing.dlq', ['a'], { headers: { 'x-error': 'timeout' } });
      await park();
      await system.untilLetters('', [{ state: 'dead' }]);
      await system.post('/v0/dead-letters/discard', { selection: { filter: {} }, reason: 'a test' });
      await system.untilLetters('', [{ state: 'discarded' }]);
      await park();
      await eventually(async () =>
        expect((await system.letters('')).map(({ state }) => state).sort()).toEqual(['dead', 'discarded']),
      );
    });

    test('different tasks of Celery with the same body each get their retries', async () => {
      const system = await start({ retries: RETRIES }, 'reject');
      const fail = (id: string) =>
        system.channel.sendToQueue('billing', Buffer.from('[[], {}, {}]'), { headers: { task: `tasks.${id}`, id } });
      const dead = { state: 'dead', cycle: 2, not_retried: null };
      fail('a');
      await system.untilLetters('', [dead]);
      for (const id of ['b', 'c']) fail(id);
      await system.untilLetters('', [dead, dead, dead]);
      expect(
        system.deliveries
          .map(({ properties }) => String(properties.headers?.id))
          .sort()
          .join(''),
      ).toBe('aaabbbccc');
    });

    const STAMP = 'X-Message-Stamp-Symfony\\Component\\Messenger\\Stamp\\';
    const retryStamps = (...counts: number[]) => ({
      [`${STAMP}RedeliveryStamp`]: JSON.stringify(counts.map((retryCount) => ({ retryCount }))),
    });

    test('a rejection of Symfony is a dead letter until its next attempt arrives, and gets no retry', async () => {
      const system = await start({ retries: RETRIES }, 'reject');
      const fail = (...counts: number[]) =>
        system.channel.sendToQueue('billing', Buffer.from(PAYMENT), { headers: retryStamps(...counts) });
      const untilStates = (...states: string[]) =>
        eventually(async () => expect((await system.letters('')).map(({ state }) => state).sort()).toEqual(states));
      // Two identical messages fail, and only one of them is retried. Its attempts arrive out of order.
      fail();
      fail();
      fail(1, 2);
      await untilStates('dead', 'dead', 'dead');
      fail(1);
      await untilStates('dead', 'dead', 'discarded', 'discarded');
      const preview = await system.requestRedrive('billing', { dry_run: true });
      expect(preview).toMatchObject({ count: 2 });
      expect(JSON.stringify(preview)).toContain('a later attempt may have succeeded');

      const sent = { [`${STAMP}SentToFailureTransportStamp`]: '[{"originalReceiverName":"billing"}]' };
      system.channel.sendToQueue('billing.dlq', Buffer.from(PAYMENT), {
        headers: { ...retryStamps(1, 2, 0), ...sent },
      });
      await untilStates('dead', 'dead', 'discarded', 'discarded', 'discarded');
      expect(system.deliveries).toHaveLength(4);
    });

    test('retention keeps the rejections that release 1.8.0 has discarded, and status counts them', async () => {
      const system = await start({}, 'reject');
      for (const messageId of ['old', 'unwanted'])
        system.channel.sendToQueue('billing', Buffer.from(PAYMENT), { messageId, headers: retryStamps(1) });
      await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }]);
      await system.post('/v0/dead-letters/discard', { selection: { filter: { title: 'unwanted' } }, reason: 'a test' });
      await system.untilLetters('', [{ state: 'dead' }, { state: 'discarded' }]);
      await system.pool.query(`
        delete from ingestion.letter_attempts; delete from ingestion.horizons;
        update ingestion.messages set state = 'discarded', changed_at = now() - interval '1 year'`);
      const rule = {
        kind: 'billing.dlq',
        lane: 'billing.dlq',
        stored: 1,
        deleted: 1,
        discarded: 1,
        dead: null,
        history: 1,
      };
      const rules = { kinds: [rule], unknown: 1, audit: null };
      await inTransaction(system.pool, (client) => forgetPages(client, 'messages', rules, { from: 0, to: 100 }));
      expect(await system.letters('')).toMatchObject([{ title: 'billing old' }]);
      await eventually(async () =>
        expect(JSON.stringify(await system.get('/v0/overview'))).toContain('discarded 1 rejection of queue billing'),
      );
    });

    test.each(Object.entries(WRAPPERS))('hide, search and erasure reach into the wrapper of %s', async (_, wrapper) => {
      const system = await start({ hide: ['iban'] }, 'reject');
      system.channel.sendToQueue('billing.dlq', Buffer.from(JSON.stringify(wrapper)));
      await system.untilLetters('', [{ state: 'dead' }]);
      const [{ message_id: id } = { message_id: '' }] = await system.letters('');
      const found = await system.get('/v0/dead-letters?q=acme-corp');
      expect(found).toMatchObject({ dead_letters: [{ message_id: id }] });
      expect(await system.get(`/v0/dead-letters?q=${IBAN}`)).toMatchObject({ dead_letters: [] });
      const shown = JSON.stringify([found, await system.get(`/v0/dead-letters/${id}`)]);
      expect(shown).toContain('acme-corp');
      for (const secret of [IBAN, ...(JSON.stringify(wrapper).match(/[\w+/]{28,}/g) ?? [])])
        expect(shown).not.toContain(secret);

      await system.post('/v0/erasures', { selection: { message_ids: [id] }, reason: 'asked' });
      const { rows } = await system.pool.query(`
        select state, concat(m, d, f) ~ 'acme|DE02' as has_data, body
          from ingestion.messages m join ingestion.letters using (message_id)
               left join ingestion.letter_deaths d using (message_id) left join ingestion.letter_fields f using (message_id)`);
      expect(rows).toEqual([{ state: 'discarded', has_data: false, body: null }]);
    });
  });
}
