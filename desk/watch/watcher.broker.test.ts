import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { readOperation } from '../../db/destination/dead-letters/operations.ts';
import { startConsumer } from '../../index.ts';
import { managementOf } from '../../rabbitmq/management.ts';
import { STATISTICS_LAG } from '../../rabbitmq/survey.ts';
import { readUptimes } from '../../rabbitmq/uptimes.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import {
  fill,
  idsOf,
  startAcceptingService,
  startSlowService,
  withoutManagement,
} from '../../plugins/queues/hazards.fixture.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';
import { containing, DEAD_LETTERING, REJECTED, rejection, startWatchedSystem, WATERMARK } from './watcher.fixture.ts';

const RETRIES = { attempts: 3, delays: ['10ms', '1h'] };

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, the watch of a send`, () => {
    const uptime = async () =>
      Math.min(...(await readUptimes(managementOf(broker?.url ?? '', broker?.managementUrl ?? ''))).values());

    const start = (options: DeadLettersOptions, env?: object) => startWatchedSystem(broker, options, env);

    test('ends without another attempt, and leaves nothing in the scheduler', async () => {
      const system = await start({ watch: '1s' });
      await system.addDead('a');
      await startAcceptingService(system.channel, 'billing');
      await system.redrive('');
      await system.untilLetters('', [{ state: 'stored', send: 'not_seen_again' }]);
      expect(await system.valueOf('select attempt from ingestion.messages')).toBe(1);
      expect(await system.valueOf(`select count(*)::int from ingestion.arrivals where at > now()`)).toBe(0);
      expect(await system.valueOf(`select ended_at - sent_at >= '1 s' from ingestion.letter_sends`)).toBe(true);
    });

    test('counts as a success for metrics and listeners', async () => {
      const system = await start({ watch: '0s' });
      await system.addDead('a', 'b');
      await startAcceptingService(system.channel, 'billing');
      await system.redrive('');
      await eventually(async () =>
        expect(await system.consumer.metrics()).toContain('consumer_attempts_total{outcome="succeeded"} 2'),
      );
    });

    test('does not end while its death waits behind a backlog', async () => {
      const system = await start({ watch: '0s' });
      await system.addDead('a');
      const unblock = await system.blockReader();
      const id = await system.redrive('');
      await system.reject('billing');
      await system.untilWaiting(id, 'we have not read all of billing.dlq');
      await system.untilLetters('billing a', [{ state: 'waiting', send: 'watching' }]);
      unblock();
      await system.untilLetters('billing a', [{ state: 'dead', send: 'died_again' }]);
    });

    test('earns no further retries while the dead-letter queue has a backlog', async () => {
      const system = await start({ watch: '0s', retries: { attempts: 2, delays: ['1h'] } });
      const { channel } = system;
      await fill(channel, 'billing.dlq', idsOf('a', 600), rejection());
      await eventually(async () => expect(await system.letters('')).toHaveLength(600));
      await system.blockReader();
      let deliveries = 0;
      await channel.consume('billing', (message) => {
        deliveries += 1;
        if (message) channel.reject(message, false);
      });
      const began = performance.now();
      await system.post('/v0/messages/retry', { kind: 'billing.dlq' });
      // The probes of the brake come after its budget.
      await eventually(() => expect(deliveries).toBeGreaterThan(103));
      expect(deliveries).toBeLessThanOrEqual(101 + (performance.now() - began) / 500);
      expect(await system.countSends('not_seen_again')).toBe(0);
    });

    test('does not end while another consumer may hold its death', async () => {
      const system = await start({ watch: '0s' });
      const other = randomUUID();
      await system.addDead('a');
      await system.pool.query(
        `insert into ingestion.letter_readers values ('billing.dlq', $1, now(), now() + '14 s')`,
        [other],
      );
      await startAcceptingService(system.channel, 'billing');
      await system.redrive('');
      await system.untilWatchedFor(1_000);
      await system.untilLetters('', [{ state: 'waiting', send: 'watching' }]);
      await system.pool.query('update ingestion.letter_readers set stored_until = now() where reader = $1', [other]);
      await system.untilLetters('', [{ state: 'stored' }]);
    });

    test('starts only once a slow service has received the letter', async () => {
      const system = await start({ watch: '0s' });
      await system.addDead('a');
      const service = await startSlowService(system.channel, 'billing');
      await fill(system.channel, 'billing', ['new']);
      await system.redrive('');
      await system.untilWatchedFor(1_000);
      await system.untilLetters('', [{ state: 'waiting', send: 'queued' }]);
      service.hurry();
      await system.untilLetters('', [{ state: 'stored' }]);
    });

    test('does not start while its service keeps requeuing an earlier message', async () => {
      const system = await start({ watch: '0s' });
      const { channel } = system;
      await system.addDead('a');
      await channel.prefetch(1);
      await fill(channel, 'billing', idsOf('new', 100));
      await channel.consume('billing', (message) => {
        // The channel closes at the end of the test.
        if (message)
          sleep(5)
            .then(() => channel.reject(message, true))
            .catch(() => undefined);
      });
      await system.redrive('');
      await system.untilSends('queued', 1);
      await eventually(async () => {
        const text = `select state <> 'queued' or up_at > sent_at + interval '30 s' from ingestion.letter_sends, ${WATERMARK}`;
        expect(await system.valueOf(text)).toBe(true);
      });
      expect(await system.countSends('queued')).toBe(1);
    });

    test('keeps the letter if the dead-letter queue is deleted, and does not hold that against its next redrive', async () => {
      const system = await start({ watch: '1h' });
      await system.addDead('a');
      await system.redrive('');
      const delivery = await system.take('billing');
      await system.untilSends('watching', 1);
      await system.untilTotalDelivered(1);
      await system.channel.deleteQueue('billing.dlq');
      system.channel.reject(delivery, false);
      const why = containing('billing.dlq was deleted');
      await system.untilLetters('', [{ state: 'dead', error_message: REJECTED, send: 'unknown', why }]);
      await system.channel.assertQueue('billing.dlq');
      // The first count comes late, as it does after a slow survey. By then, the new queue has totals.
      const unblock = await system.blockWatcher();
      await system.redrive('');
      expect((await system.take('billing')).properties.messageId).toBe('a');
      await sleep(STATISTICS_LAG);
      unblock();
      await system.untilLetters('', [{ state: 'waiting', send: 'watching' }]);
    });

    test('ends although the dead-letter queue is deleted, if the service had finished with the letter', async () => {
      const system = await start({ watch: '1h' });
      await system.addDead('a', 'b');
      const service = await startSlowService(system.channel, 'billing');
      await system.redrive('billing a');
      await eventually(() => expect(service.received).toHaveLength(1));
      system.channel.ackAll();
      await system.untilFinished();
      await system.redrive('billing b');
      await system.untilSends('watching', 2);
      await system.channel.deleteQueue('billing.dlq');
      await system.untilLetters('', [{ send: 'watching' }, { send: 'unknown' }]);
      await system.pool.query(`update ingestion.letter_sends set watch_until = now() where state = 'watching'`);
      await system.untilLetters('', [{ state: 'stored' }, { state: 'dead' }]);
    });

    test('keeps the letter if its queue stops dead-lettering', async () => {
      const system = await start({ watch: '1h' });
      const { channel } = system;
      await system.declare('mail', 'billing.dlq');
      channel.publish('events', 'to.mail', Buffer.from('{}'));
      await system.reject('mail');
      await system.untilLetters('', [{ state: 'dead' }]);
      await system.redrive('');
      await system.take('mail');
      await system.untilSends('watching', 1);
      await channel.unbindQueue('billing.dlq', 'dlx', 'to.mail');
      await system.untilLetters('', [{ state: 'dead', why: containing('stopped dead-lettering to billing.dlq') }]);
    });

    test('lets the retries go on if a letter of unknown fate dies after all', async () => {
      const system = await start({ watch: '1h', retries: RETRIES });
      const { channel } = system;
      const service = await startSlowService(channel, 'billing');
      await fill(channel, 'billing.dlq', ['a'], rejection());
      await system.untilSends('watching', 1);
      await channel.deleteQueue('billing.dlq');
      await system.untilLetters('', [{ state: 'dead', error_message: REJECTED, send: 'unknown' }]);
      await channel.assertQueue('billing.dlq');
      const selection = { filter: { fate: 'unknown' } };
      const preview = await system.post('/v0/dead-letters/redrive', { selection, dry_run: true });
      expect(preview.hazards).toContainEqual({ verdict: 'go on', text: containing('may have processed it'), count: 1 });
      expect(await system.get('/v0/dead-letters/explanation?queue=billing')).toMatchObject({
        unknown_fates: 1,
        frequent: [],
      });
      for (const message of service.received) channel.reject(message, false);
      await system.untilLetters('', [{ state: 'waiting', cycle: 2 }]);
      await system.untilSends('died_again', 1);
    });

    test.each([
      ['ends if the uptime of the broker covers', {}, { state: 'stored' }],
      [
        'keeps the letter if nothing covers',
        withoutManagement(broker),
        { state: 'dead', why: containing('could not watch') },
      ],
    ])('%s a time in which no consumer ran', async (_, env, letter) => {
      const system = await start({ watch: '1h' }, env);
      await system.addDead('a');
      await startAcceptingService(system.channel, 'billing');
      await system.redrive('');
      await system.untilWatchedFor(-3_600_000);
      await system.consumer.stop();
      // As if the consumer had been stopped for 40 seconds, in which the watch has passed. The broker must be older than that.
      await eventually(async () => expect(await uptime()).toBeGreaterThan(50_000));
      await system.pool.query(`
        update ingestion.queues set up_at = now() - interval '40 s' where up_at is not null;
        update ingestion.letter_sends set started_at = now() - interval '41 s', state = 'watching', watch_until = now()`);
      const consumer = await startConsumer(system.config, { env: system.env, logger: silent });
      onTestFinished(() => consumer.stop());
      await system.untilLetters('', [letter]);
    });

    test('outlasts an outage of the database, even without the management API', async () => {
      const system = await start({ watch: '1h' }, withoutManagement(broker));
      await system.addDead('a');
      await startSlowService(system.channel, 'billing');
      await system.redrive('');
      await system.untilWatchedFor(-3_600_000);
      const unblock = await system.blockWatcher();
      // A node could restart in this time.
      const isLongGap = `select up_at < now() - interval '${responseTimeout(5_000) + 2_000} ms' from ${WATERMARK}`;
      await eventually(async () => expect(await system.valueOf(isLongGap)).toBe(true));
      unblock();
      await eventually(async () => expect(await system.valueOf(isLongGap)).toBe(false));
      await system.untilLetters('', [{ state: 'waiting', send: 'watching' }]);
    });

    test('keeps the letter if the dead-letter queue was replaced while no consumer ran', async () => {
      const system = await start({ watch: '1h' });
      await system.addDead('a');
      await startSlowService(system.channel, 'billing');
      await system.redrive('');
      await system.untilTotalDelivered(1);
      await system.consumer.stop();
      await system.channel.deleteQueue('billing.dlq');
      await system.channel.assertQueue('billing.dlq');
      await system.pool.query(`
        update ingestion.queues set up_at = up_at - interval '4 s';
        update ingestion.letter_sends set started_at = started_at - interval '4 s'`);
      const consumer = await startConsumer(system.config, { env: system.env, logger: silent });
      onTestFinished(() => consumer.stop());
      await system.untilLetters('', [{ state: 'dead', why: containing('billing.dlq was deleted') }]);
    });

    test('does not start if the service stops before it has received the letter', async () => {
      const system = await start({ watch: '0s' });
      await system.addDead('a');
      await system.strandLetter(null);
      await system.untilLetters('', [{ state: 'waiting', send: 'queued' }]);
      await system.channel.deleteQueue('billing');
      await system.channel.assertQueue('billing', DEAD_LETTERING);
      await startAcceptingService(system.channel, 'billing');
      await system.untilLetters('', [{ state: 'dead', send: 'unknown' }]);
    });

    test('of a canary fails if its queue is purged', async () => {
      const system = await start({ watch: '0s' });
      await system.addDead('a', 'b');
      const id = await system.strandLetter(0);
      await system.channel.purgeQueue('billing');
      await eventually(async () =>
        expect(await readOperation(system.pool, id)).toMatchObject({ state: 'stopped', taken: 1 }),
      );
      expect(await system.letters('')).toContainEqual(
        expect.objectContaining({ why: containing('without a delivery') }),
      );
    });

    test('of a canary lasts while a busy service holds it', async () => {
      const system = await start({ watch: '10s' });
      const { channel } = system;
      await system.addDead('a', 'b');
      const held: Parameters<typeof channel.reject>[0][] = [];
      await channel.consume('billing', (message) => {
        if (message?.properties.messageId === 'other') channel.ack(message);
        else if (message) held.push(message);
      });
      const id = await system.redrive('', 0);
      await eventually(async () => {
        await fill(channel, 'billing', ['other']);
        expect((await readOperation(system.pool, id))?.waitsFor).toMatch(/may still be working.*after 2 min/);
      });
      for (const message of held) channel.reject(message, false);
      await eventually(async () => expect(await readOperation(system.pool, id)).toMatchObject({ state: 'stopped' }));
      expect(held).toHaveLength(1);
    });

    test('of a canary lasts twelve times as long without statistics, and says so', async () => {
      const system = await start({ watch: '500ms' }, withoutManagement(broker));
      await system.addDead('a');
      (await startSlowService(system.channel, 'billing')).hurry();
      await system.untilWaiting(await system.redrive('', 0), 'Each step waits 6 s');
      await system.untilLetters('', [{ state: 'stored' }]);
      expect(await system.valueOf(`select ended_at - delivered_at >= '6 s' from ingestion.letter_sends`)).toBe(true);
    });

    test('gives up after a day without evidence', async () => {
      const system = await start({ watch: '0s' });
      await system.addDead('a');
      await system.strandLetter(0);
      await system.pool.query(
        `update ingestion.letter_sends set started_at = now() - interval '25 h', sent_at = now() - interval '25 h'`,
      );
      await system.untilLetters('', [{ state: 'dead', error_message: REJECTED, why: containing('within a day') }]);
    });
  });
}
