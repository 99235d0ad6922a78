import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { readOperation } from '../../db/destination/dead-letters/operations.ts';
import { deadLettersOf, startConsumer } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import {
  fill,
  idsOf,
  readyIn,
  startAcceptingService,
  startSlowService,
  systemFor,
  withoutManagement,
} from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';

const PARKING = { errorHeader: 'error', returnTo: 'billing' };
const DEAD_LETTERING = { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' };
const times = <T>(count: number, value: T): T[] => Array.from({ length: count }, () => value);
const containing = (text: string) => expect.stringContaining(text) as string;
const diedIn = (queue: string, reason = 'rejected', daysAgo = 0) => {
  const time = { '!': 'timestamp', value: Math.floor(Date.now() / 1_000) - daysAgo * 86_400 };
  return { headers: { 'x-death': [{ count: 1, reason, queue, exchange: '', 'routing-keys': [queue], time }] } };
};

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a redrive`, () => {
    async function start(options: DeadLettersOptions, env: object = {}) {
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s', ...options })];
      const system = await systemFor(broker, { kinds, prepare: () => Promise.resolve(env) });
      const waitsFor = async (id: string) => (await readOperation(system.pool, id))?.waitsFor;
      return {
        ...system,
        until: (count: number, state: string) => system.untilLetters('', times(count, { state })),
        untilWaiting: (id: string, why: string) => eventually(async () => expect(await waitsFor(id)).toContain(why)),
        dryRun: () => system.post('/v0/dead-letters/redrive', { selection: { filter: {} }, dry_run: true }),
      };
    }

    test.each([
      ['a length limit', { 'max-length': 20 }, {}],
      ['a limit on bytes', { 'max-length-bytes': 400 }, {}],
      ['a limit that rejects publishers', { 'max-length': 20, overflow: 'reject-publish' }, {}],
      ['a limit that we cannot see', { 'max-length': 20 }, withoutManagement(broker)],
    ])('into a queue with %s waits for its service, which loses nothing', async (_, policy, env) => {
      const system = await start(PARKING, env);
      const { channel } = system;
      await channel.assertQueue('billing');
      await system.setPolicy('^billing$', policy);
      await fill(channel, 'billing.dlq', idsOf('old', 60), { headers: { error: 'the bank is down' } });
      await system.until(60, 'dead');
      const service = await startSlowService(channel, 'billing');
      const id = await system.redrive('');
      await system.untilWaiting(id, 'letters are only sent while');
      await fill(channel, 'billing', idsOf('new', 15));
      service.hurry();
      await system.until(60, 'stored');
      await eventually(() => expect(service.ids()).toEqual([...idsOf('new', 15), ...idsOf('old', 60)].sort()));
    });

    test.each([
      ['with', {}],
      ['without', withoutManagement(broker)],
    ])(
      'to a stopped service waits, and outlasts a new declaration of its queue, %s the management API',
      async (_, env) => {
        const system = await start({}, env);
        const { channel } = system;
        await channel.assertQueue('billing', DEAD_LETTERING);
        await fill(channel, 'billing.dlq', ['a', 'b'], diedIn('billing'));
        await system.until(2, 'dead');
        const text = containing('billing has no consumer');
        expect((await system.dryRun()).hazards).toContainEqual({ verdict: 'wait', count: 2, text });
        await system.untilWaiting(await system.redrive(''), 'billing has no consumer');
        await eventually(async () =>
          expect((await system.get('/v0/overview')).problems).toContainEqual(
            expect.objectContaining({ code: 'redrive_waiting', detail: text }),
          ),
        );
        expect(await readyIn(channel, 'billing')).toBe(0);
        await system.consumer.stop();
        await channel.deleteQueue('billing');
        await channel.assertQueue('billing', DEAD_LETTERING);
        const received = await startAcceptingService(channel, 'billing');
        const consumer = await startConsumer(system.config, { env: system.env, logger: silent });
        onTestFinished(() => consumer.stop());
        await system.until(2, 'stored');
        expect(received.toSorted()).toEqual(['a', 'b']);
      },
    );

    test('returns its letters once it has waited for a day, and a pause does not count', async () => {
      const system = await start({});
      const { channel, pool } = system;
      await channel.assertQueue('billing', DEAD_LETTERING);
      await fill(channel, 'billing.dlq', ['a'], diedIn('billing'));
      await system.until(1, 'dead');
      const id = await system.redrive('');
      const pretendTwoDays = () =>
        pool.query(`update ingestion.letter_sends set due_at = now() - interval '2 days';
                    update ingestion.operations set waits_since = now() - interval '2 days'`);
      await system.untilWaiting(id, 'has no consumer');
      await system.post(`/v0/operations/${id}/pause`, {});
      // A batch that was under way may still note its wait.
      await eventually(async () =>
        expect((await pool.query(`select from ingestion.locks where starts_with(name, 'sending')`)).rowCount).toBe(0),
      );
      await pretendTwoDays();
      await system.post(`/v0/operations/${id}/resume`, {});
      await system.untilWaiting(id, 'has no consumer');
      expect(await system.letters('')).toMatchObject([{ state: 'waiting', send: 'due' }]);

      await pretendTwoDays();
      await system.untilLetters('', [{ state: 'dead', send: 'not_sent', why: containing('it has waited for a day') }]);
    });

    test('goes out if `returnTo` chooses another queue each time that it is asked', async () => {
      let calls = 0;
      const system = await start({ errorHeader: 'error', returnTo: () => `shard${(calls += 1) % 2}` });
      const received: string[][] = [];
      for (const queue of ['shard0', 'shard1']) {
        await system.channel.assertQueue(queue);
        received.push(await startAcceptingService(system.channel, queue));
      }
      await fill(system.channel, 'billing.dlq', ['a'], { headers: { error: 'down' } });
      await system.until(1, 'dead');
      await system.redrive('');
      await system.until(1, 'stored');
      expect(received.flat()).toEqual(['a']);
    });

    test('reaches a service that only polls', async () => {
      const system = await start({});
      const { channel } = system;
      await channel.assertQueue('billing', DEAD_LETTERING);
      await fill(channel, 'billing.dlq', ['a'], diedIn('billing'));
      await system.until(1, 'dead');
      await system.redrive('');
      await eventually(async () => expect(await channel.get('billing', { noAck: true })).not.toBe(false));
      await system.until(1, 'stored');
    });

    test('that waits for one queue serves the others, is a problem, and can be canceled', async () => {
      const system = await start({});
      const { channel } = system;
      await channel.assertQueue('full', { maxLength: 5, ...DEAD_LETTERING });
      await channel.assertQueue('roomy', DEAD_LETTERING);
      await fill(channel, 'full', idsOf('new', 5));
      for (const queue of ['full', 'roomy']) await fill(channel, 'billing.dlq', idsOf(queue, 80), diedIn(queue));
      await system.until(160, 'dead');
      await startAcceptingService(channel, 'roomy');
      const busy = await startSlowService(channel, 'full');
      expect(await system.dryRun()).toMatchObject({
        targets: expect.arrayContaining(
          ['full', 'roomy'].map((queue) => ({ queue, count: 80, consumers: 1 })),
        ) as unknown,
        hazards: expect.arrayContaining([
          { verdict: 'wait', count: 80, text: containing('full holds at most 5') },
        ]) as unknown,
      });
      const id = await system.redrive('');
      await system.untilLetters('roomy', times(80, { state: 'stored' }));
      await eventually(async () =>
        expect(JSON.stringify(await system.get('/v0/overview'))).toContain('redrive_waiting'),
      );
      expect(await system.post(`/v0/operations/${id}/cancel`, {})).toMatchObject({ state: 'cancelled' });
      await system.untilLetters('full', times(80, { state: 'dead', why: containing('was canceled') }));
      expect([busy.ids(), await readyIn(channel, 'full')]).toEqual([['new0'], 4]);
    });

    test('into a queue whose TTL drops messages waits for a consumer, and counts only what that has taken', async () => {
      const system = await start(PARKING);
      const { channel } = system;
      await channel.assertQueue('billing', { messageTtl: 3_000 });
      await fill(channel, 'billing.dlq', ['a', 'b']);
      await system.until(2, 'dead');
      await system.untilWaiting(await system.redrive(''), 'has no consumer');
      const service = await startSlowService(channel, 'billing');
      const ended = `select state, why from ingestion.letter_sends where ended_at is not null order by 1 desc`;
      await eventually(async () =>
        expect((await system.pool.query(ended)).rows).toMatchObject([
          { state: 'unknown', why: containing('did not deliver it in time') },
          { state: 'not_seen_again' },
        ]),
      );
      expect(service.received).toHaveLength(1);
    });

    test('sends a letter that has waited in a delay queue to the service, and not into that queue', async () => {
      const system = await start({});
      const { channel } = system;
      await channel.assertQueue('billing');
      await channel.assertQueue('billing.retry', { deadLetterExchange: '', deadLetterRoutingKey: 'billing' });
      const service = await startSlowService(channel, 'billing');
      await fill(channel, 'billing.dlq', ['p1'], diedIn('billing.retry', 'expired'));
      await system.until(1, 'dead');
      await system.redrive('');
      await eventually(() => expect(service.ids()).toEqual(['p1']));
      expect(await readyIn(channel, 'billing.retry')).toBe(0);
    });

    /** Parks every message in the exchange `<exchange of the delivery>.dlx`. The test's channel closes if that is missing. */
    async function startDerivingService(channel: ConfirmChannel, records: boolean) {
      await channel.assertExchange('shop', 'topic');
      await channel.assertExchange('shop.dlx', 'fanout');
      await channel.bindQueue('billing.dlq', 'shop.dlx', '');
      await channel.assertQueue('billing');
      await channel.bindQueue('billing', 'shop', 'invoice.*');
      const exchanges: string[] = [];
      await channel.consume('billing', (message) => {
        if (!message) return;
        const { exchange, routingKey } = message.fields;
        const route = records && { 'x-original-exchange': exchange, 'x-original-routing-key': routingKey };
        const headers = { ...message.properties.headers, error: 'no such customer', ...route };
        channel.publish(`${exchange}.dlx`, 'failed', message.content, { headers });
        channel.ack(message);
        exchanges.push(exchange);
      });
      return exchanges;
    }

    test.each([
      ['its original exchange', 'shop', { records: true, isShared: false }],
      [
        'ours, if the original leads to another queue',
        'billing.ingestion-redrive.shop',
        { records: true, isShared: true },
      ],
      ['ours, if the route is not recorded', 'billing.ingestion-redrive.shop', { records: false, isShared: false }],
    ])('reaches a service that derives its error exchange through %s, and the canary fails', async (_, used, how) => {
      const system = await start({ ...PARKING, watch: '1h' });
      const { channel } = system;
      const exchanges = await startDerivingService(channel, how.records);
      await channel.assertQueue('audit');
      if (how.isShared) await channel.bindQueue('audit', 'shop', '#');
      for (const id of ['a', 'b', 'c']) channel.publish('shop', 'invoice.due', Buffer.from(id));
      await system.until(3, 'dead');
      const id = await system.redrive('', 0);
      await eventually(async () => expect(await readOperation(system.pool, id)).toMatchObject({ state: 'stopped' }));
      expect(exchanges).toEqual(['shop', 'shop', 'shop', used]);
      expect(await readyIn(channel, 'audit')).toBe(how.isShared ? 3 : 0);
    });

    test('with a canary goes on only after the service has taken it, and not at all if a failure would be dropped', async () => {
      const system = await start({});
      const { channel } = system;
      await channel.assertQueue('billing', DEAD_LETTERING);
      await channel.assertQueue('deaf');
      for (const queue of ['billing', 'deaf']) await fill(channel, 'billing.dlq', idsOf(queue, 3), diedIn(queue));
      await system.until(6, 'dead');
      const service = await startSlowService(channel, 'billing');
      await fill(channel, 'billing', ['new']);
      const [id, blind] = [await system.redrive('billing', 0), await system.redrive('deaf', 0)];
      await system.untilWaiting(id, 'still holds a letter');
      expect(await readOperation(system.pool, blind)).toMatchObject({ state: 'stopped' });
      expect([await readyIn(channel, 'billing'), await readyIn(channel, 'deaf')]).toEqual([1, 0]);
      service.hurry();
      await eventually(() => expect(service.received).toHaveLength(4));
    });

    test("leaves another worker's letters dead in spite of returnTo, and the dry run and the desk name the queue", async () => {
      const system = await start(PARKING);
      const { channel } = system;
      for (const queue of ['billing', 'refunds']) {
        await channel.assertQueue(queue);
        await channel.bindQueue(queue, 'events', `to.${queue}`);
        const headers = { error: 'down', 'x-original-exchange': 'events', 'x-original-routing-key': `to.${queue}` };
        await fill(channel, 'billing.dlq', idsOf(queue, 3), { headers });
      }
      await system.until(6, 'dead');
      const refusal = containing('its route leads to refunds');
      expect(await system.dryRun()).toMatchObject({
        targets: [{ queue: 'billing', count: 3 }],
        refusals: [{ reason: refusal, count: 3 }],
      });
      const [first] = await system.letters('billing.dlq billing');
      expect(await system.get(`/v0/dead-letters/${first?.message_id}`)).toMatchObject({
        redrive: { queue: 'billing', consumers: 0 },
      });
      const received = await startAcceptingService(channel, 'billing');
      await system.redrive('');
      await system.untilLetters('', [
        ...times(3, { state: 'stored' }),
        ...times(3, { error_message: 'down', why: refusal }),
      ]);
      expect([received.length, await readyIn(channel, 'refunds')]).toEqual([3, 0]);
    });

    test('selects letters by the time that the broker has recorded, and takes none that arrive after its start', async () => {
      const system = await start({});
      const { channel } = system;
      await channel.assertQueue('billing', DEAD_LETTERING);
      await fill(channel, 'billing.dlq', idsOf('old', 5), diedIn('billing', 'rejected', 30));
      await fill(channel, 'billing.dlq', idsOf('new', 2), diedIn('billing'));
      await system.until(7, 'dead');
      const since = new Date(Date.now() - 2 * 3_600_000).toISOString();
      expect(await system.get(`/v0/dead-letters?died_from=${since}`)).toMatchObject({ dead_letters: [{}, {}] });

      await startAcceptingService(channel, 'billing');
      const { id } = await system.post('/v0/dead-letters/redrive', { selection: { filter: {} }, rate: 2 });
      await fill(channel, 'billing.dlq', ['late'], diedIn('billing', 'rejected', 10));
      await eventually(async () =>
        expect(await readOperation(system.pool, String(id))).toMatchObject({ state: 'done', taken: 7 }),
      );
    });
  });
}
