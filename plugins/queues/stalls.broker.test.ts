import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { deadLettersOf, defineKind, Type } from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { fill, idsOf, readyIn, startSlowService, systemFor } from './hazards.fixture.ts';
import * as stalls from '../../rabbitmq/foreign/stalls.ts';

/** In milliseconds. The test of false alarms needs a limit that a busy machine does not reach. */
const SHORT_LIMIT = 3_000;
const SAFE_LIMIT = 10_000;

/** Shortens the limit, and returns the problems that the monitors report. */
function shortenLimit(limit: number): string[] {
  const reported: string[] = [];
  const create = stalls.createStallMonitor;
  const spy = vi.spyOn(stalls, 'createStallMonitor').mockImplementation((context, options) => {
    const onProblem = (owner: object, problem: string | undefined) => {
      if (problem !== undefined) reported.push(problem);
      context.onProblem(owner, problem);
    };
    return create({ ...context, onProblem }, { ...options, limit });
  });
  onTestFinished(() => spy.mockRestore());
  return reported;
}

const pattern = () => deadLettersOf('all', { patterns: ['stuck', 'healthy'] });
const from = (queue: string) => defineKind({ name: queue, data: Type.Object({}), from: { queue }, handle: () => 0 });

/** Each of these changes what the broker sends, as Latin-1. */
const swallow = (sent: string) => (sent.includes('POISON') ? '' : sent);
const neverCount = (sent: string) => (sent.includes('\x002\x00\x0b\x05stuck') ? '' : sent);
const damage = (sent: string) => sent.replace('brokenS', 'broken?');
const inventMessages = (sent: string) => sent.replace('\x0b\x05stuck\0\0\0\0', '\x0b\x05stuck\0\0\0\x05');

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, a reader without progress`, () => {
    async function start(kinds: AnyKind[], declaration: object = {}) {
      const reported = shortenLimit(SHORT_LIMIT);
      const network = { change: (sent: string) => sent };
      const proxy = await startTcpProxy(Number(new URL(broker?.url ?? '').port), (chunk) =>
        Buffer.from(network.change(chunk.toString('latin1')), 'latin1'),
      );
      onTestFinished(() => proxy.close());
      const system = await systemFor(broker, {
        kinds,
        async prepare(channel, url) {
          await channel.assertQueue('stuck', declaration);
          await channel.assertQueue('healthy');
          return { RABBITMQ_URL: through(proxy, url) };
        },
      });
      const problems = async () => JSON.stringify((await system.get('/v0/overview')).problems);
      const untilStored = (source: string, count: number) =>
        eventually(async () => {
          const { rowCount } = await system.pool.query('select from ingestion.messages where source ~ $1', [source]);
          expect(rowCount).toBe(count);
        });
      return { ...system, reported, network, problems, untilStored };
    }

    test.each([
      ['a delivery never arrives', swallow, 'we have waited for RabbitMQ'],
      ['its depth never arrives', neverCount, 'we have waited for RabbitMQ'],
      ['a frame cannot be parsed', damage, 'reading has failed 3 times'],
    ])('if %s, status names the queue, and its pattern reads the others', async (_, fault, why) => {
      const system = await start([pattern()]);
      system.network.change = fault;
      await fill(system.channel, 'stuck', ['POISON'], { headers: { broken: 'a' } });
      await eventually(async () =>
        expect(await system.problems()).toContain(`reading queue stuck makes no progress: ${why}`),
      );
      await fill(system.channel, 'healthy', ['a']);
      await system.untilStored('healthy', 1);

      system.network.change = (sent) => sent;
      await system.channel.deleteQueue('stuck');
      await eventually(async () => expect(await system.problems()).not.toContain('no progress'));
    });

    test('a poll that hangs with the only message is reported, and reconnecting ends the problem', async () => {
      const system = await start([from('stuck')], { autoDelete: true });
      system.network.change = swallow;
      await fill(system.channel, 'stuck', ['POISON']);
      await eventually(() => expect(system.reported.join()).toContain('reading queue stuck makes no progress'));
      system.network.change = (sent) => sent;
      await system.untilStored('stuck', 1);
      await eventually(async () => expect(await system.problems()).not.toContain('no progress'));
    });

    test('a subscription that gets none of the messages that its queue counts is reported', async () => {
      const system = await start([from('stuck')]);
      system.network.change = inventMessages;
      await eventually(() => expect(system.reported.join()).toContain('stuck makes no progress: it has messages'));
    });

    test('a queue of a pattern that we may not read is reported, and the consumer stays ready', async () => {
      const system = await start([pattern()]);
      const { pathname, username } = new URL(system.env.RABBITMQ_URL);
      const permissions = { configure: '.*', write: '.*', read: '^(?!stuck$)' };
      await callManagement(
        system.env.RABBITMQ_MANAGEMENT_URL,
        `/permissions${pathname}/${username}`,
        'PUT',
        permissions,
      );
      await fill(system.channel, 'stuck', ['a']);
      await eventually(() => expect(system.reported.join()).toMatch(/stuck makes no progress: .*ACCESS.REFUSED/));
      expect(system.consumer.notReady()).toBeUndefined();
    });

    test('storing that hangs is reported, and its deliveries do not return to the queue', async () => {
      const system = await start([deadLettersOf('stuck')]);
      const client = await system.pool.connect();
      try {
        await client.query('begin; lock ingestion.letters in share mode');
        await fill(system.channel, 'stuck', ['a']);
        await eventually(() => expect(system.reported.join()).toContain('stuck makes no progress: storing'));
        expect(await readyIn(system.channel, 'stuck')).toBe(0);
      } finally {
        client.release(true);
      }
      await system.untilStored('stuck', 1);
    });

    test('an empty queue, a paused lane and waiting behind a single active consumer are not stalls', async () => {
      const reported = shortenLimit(SAFE_LIMIT);
      const system = await systemFor(broker, {
        kinds: [
          from('empty'),
          from('classic'),
          from('quorum'),
          defineKind({
            name: 'paused',
            lane: 'paused',
            data: Type.Object({}),
            from: { queue: 'paused' },
            handle: () => 0,
          }),
        ],
        async prepare(channel) {
          for (const queue of ['empty', 'paused']) await channel.assertQueue(queue);
          for (const type of ['classic', 'quorum']) {
            await channel.assertQueue(type, { arguments: { 'x-queue-type': type, 'x-single-active-consumer': true } });
            await startSlowService(channel, type);
            await fill(channel, type, idsOf(type, 5));
          }
          return {};
        },
      });
      await system.post('/v0/lanes/paused/pause', {});
      await eventually(async () => expect((await system.channel.checkQueue('paused')).consumerCount).toBe(0));
      await fill(system.channel, 'paused', ['a']);
      await new Promise((resolve) => setTimeout(resolve, 2.5 * SAFE_LIMIT));
      expect(reported).toEqual([]);
      for (const queue of ['classic', 'quorum', 'paused'])
        expect(await readyIn(system.channel, queue)).toBeGreaterThan(0);
    });
  });
}
