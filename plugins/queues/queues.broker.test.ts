import type { Channel } from 'amqplib';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createReport, type Finding } from '../../doctor/finding.ts';
import { deadLettersOf, defineConfig, defineKind, startConsumer, Type } from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { createDestination, queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import {
  createSourceUser,
  createVhost,
  drain,
  eachBroker,
  messagesIn,
  publishByHand,
  withChannel,
} from '../../test/harness/vhosts.ts';
import { checksOfAllQueues } from './hazards.fixture.ts';
import { receivingSourcesOf } from '../../apis/web/plugin.ts';

const data = Type.Object({ n: Type.Integer() });
const declare = (url: string, queue: string, type = 'quorum') =>
  withChannel(url, (channel) => channel.assertQueue(queue, { arguments: { 'x-queue-type': type } }));
const consumersOf = async (url: string, queue: string) =>
  (await withChannel(url, (channel) => channel.checkQueue(queue))).consumerCount;

const kindFrom = (from: object, name = 'a') => defineKind({ name, data, from: from as never, handle: () => 0 });
const orderedFrom = (from: object) =>
  defineKind({ name: 'ordered', data, from: from as never, group: () => 'all', ordered: true, handle: () => 0 });

async function complaintsAbout(url: string, ...kinds: AnyKind[]): Promise<string> {
  const findings: Finding[] = [];
  for (const { run } of checksOfAllQueues({ RABBITMQ_URL: url }, defineConfig({ kinds }).kinds))
    await run(createReport('', findings));
  return findings
    .flatMap(({ status, message }) => (status === 'ok' || status === 'skipped' ? [] : `${status}: ${message}`))
    .join('\n');
}

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    async function newVhost(): Promise<string> {
      if (!broker) throw new Error('skipped above');
      const vhost = await createVhost(broker);
      onTestFinished(async () => {
        await vhost.delete();
      });
      return vhost.url;
    }

    async function start(url: string, kinds: AnyKind[]) {
      const database = await createDestination();
      onTestFinished(database.drop);
      const env = {
        ...{ RABBITMQ_URL: url, RABBITMQ_MANAGEMENT_URL: broker?.managementUrl, BATCH_SIZE: '2' },
        ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url, HANDLER_TIMEOUT: '5m' },
      };
      const consumer = await startConsumer(defineConfig({ kinds }), { env, logger: pino({ level: 'silent' }) });
      onTestFinished(() => consumer.stop());
      const query = (text: string) => queryOnce(database.url, text);
      const states = () => query('select state, count(*)::int from ingestion.messages group by 1 order by 1');
      return { consumer, query, states };
    }

    test('consumers read a queue in another virtual host and a bound one, and a missing queue stops only itself', async () => {
      const [ours, theirs] = [await newVhost(), await newVhost()];
      const seen: object[] = [];
      const handle = ({ n }: { n: number }, { headers, routingKey }: { headers?: unknown; routingKey?: unknown }) =>
        void seen.push({ n, headers, routingKey });
      const { consumer, query, states } = await start(ours, [
        defineKind({ name: 'billing', data, from: { queue: 'billing', url: theirs }, handle }),
        defineKind({ name: 'copy', data, from: { exchange: 'amq.topic', routingKey: ['a.*', 'b'] }, handle }),
      ]);
      expect(consumer.notReady()).toMatch(/queue:billing: .*NOT_FOUND/);
      expect(await consumer.metrics()).toContain('consumer_queue_failing{source="queue:billing"} 1');
      await withChannel(ours, (channel) => {
        for (const key of ['c', 'a.1', 'b']) channel.publish('amq.topic', key, Buffer.from('{"n":0}'));
        return channel.waitForConfirms();
      });
      await eventually(async () => expect(await states()).toEqual([{ state: 'stored', count: 2 }]));
      expect(seen.splice(0)).toEqual(
        expect.arrayContaining(['a.1', 'b'].map((routingKey) => expect.objectContaining({ routingKey }) as object)),
      );

      await declare(theirs, 'billing', 'classic');
      const headers = { id: { '!': 'long', value: '9007199254740993' } };
      for (const copy of [1, 2]) await publishByHand(theirs, 'billing', { n: 1, copy }, { messageId: 'same', headers });
      await publishByHand(theirs, 'billing', Buffer.of(255, 0));
      await publishByHand(theirs, 'billing', { n: 'three' });
      await eventually(async () =>
        expect(await states()).toEqual([
          { state: 'dead', count: 2 },
          { state: 'stored', count: 3 },
        ]),
      );
      expect(seen).toEqual([{ n: 1, headers: { id: '9007199254740993' }, routingKey: 'billing' }]);
      expect(
        await query(`select sum(received)::int as received, sum(duplicates)::int as duplicates
                       from ingestion.received_totals where source = 'queue:billing'`),
      ).toEqual([{ received: 3, duplicates: 1 }]);
      await eventually(() => expect(consumer.notReady()).toBeUndefined());
      await consumer.stop();
      expect(await drain(theirs, 'billing')).toEqual([]);
    });

    test('a pause, a failing destination and a busy lane leave the messages in their queue, and none is delivered twice', async () => {
      const url = await newVhost();
      await declare(url, 'billing');
      let release: () => void = () => undefined;
      const released = new Promise<void>((resolve) => (release = resolve));
      const counts = new Set<unknown>();
      const kind = defineKind({
        ...{ name: 'billing', data, from: { queue: 'billing' } },
        handle: async (_, { headers }) => {
          counts.add(headers?.['x-delivery-count'] ?? 0);
          await released;
        },
      });
      const { consumer, query, states } = await start(url, [kind]);
      onTestFinished(() => release());

      await eventually(async () => expect(await consumersOf(url, 'billing')).toBe(1));
      await query('update ingestion.lanes set paused_at = now()');
      await eventually(async () => expect(await consumersOf(url, 'billing')).toBe(0));
      await withChannel(url, (channel) => {
        for (let n = 0; n < 400; n += 1) channel.sendToQueue('billing', Buffer.from('{"n":1}'));
        return channel.waitForConfirms();
      });

      await query('alter table ingestion.received_totals rename to away; update ingestion.lanes set paused_at = null');
      await eventually(() => expect(consumer.notReady()).toContain('storing failed'));
      // If the queue has a delivery limit, the reader takes one message before its full prefetch.
      await eventually(async () =>
        expect(await messagesIn(url, 'billing')).toBe(broker?.version.startsWith('3') ? 396 : 395),
      );
      expect(await states()).toEqual([]);

      await query('alter table ingestion.away rename to received_totals');
      await eventually(async () => expect(await messagesIn(url, 'primary_queue')).toBeGreaterThanOrEqual(30));
      expect(await messagesIn(url, 'billing')).toBeGreaterThan(0);

      release();
      await eventually(async () => expect(await states()).toEqual([{ state: 'stored', count: 400 }]));
      expect([...counts]).toEqual([0]);
    });

    test('a delivery without a key is stored once if the broker takes it back while the destination fails', async () => {
      const url = await newVhost();
      await declare(url, 'billing');
      const proxy = await startTcpProxy(Number(new URL(url).port));
      onTestFinished(() => proxy.close());
      const { consumer, query, states } = await start(url, [kindFrom({ queue: 'billing', url: through(proxy, url) })]);
      await query('alter table ingestion.received_totals rename to away');
      await publishByHand(url, 'billing', { n: 1 });
      await eventually(() => expect(consumer.notReady()).toContain('storing failed'));
      proxy.reset();
      await eventually(async () => expect(await messagesIn(url, 'billing')).toBe(1));
      await query('alter table ingestion.away rename to received_totals');
      // This dead letter is stored after the redelivery.
      await publishByHand(url, 'billing', {});
      await eventually(async () =>
        expect(await states()).toEqual([
          { state: 'dead', count: 1 },
          { state: 'stored', count: 1 },
        ]),
      );
    });

    test('the permissions in the manual are enough to read queues, and to refuse a stream', async () => {
      if (!broker) throw new Error('skipped above');
      const [ours, theirs] = [await newVhost(), await newVhost()];
      const url = await createSourceUser(broker, theirs);
      const { pathname, username } = new URL(url);
      const allowWriting = (write: string) =>
        callManagement(broker.managementUrl, `/permissions${pathname}/${username}`, 'PUT', {
          configure: '^from_a$',
          write,
          read: '^(classic|quorum|stream|from_a|amq.topic)$',
        });
      await allowWriting('^amq.default$');
      for (const type of ['classic', 'quorum', 'stream']) {
        await declare(theirs, type, type);
        await publishByHand(theirs, type, { n: 1 });
      }
      for (const kind of [kindFrom({ queue: 'stream', url }), deadLettersOf('stream', { url })]) {
        expect(await complaintsAbout(ours, kind)).toContain('problem: queue stream is a stream');
        await expect(start(ours, [kind])).rejects.toThrow('queue stream is a stream');
        const [stream] = await receivingSourcesOf(defineConfig({ kinds: [kind] }).kinds);
        expect(await stream?.queue?.inspect({ RABBITMQ_URL: ours }, {} as never)).toMatchObject([
          { state: 'unsupported' },
        ]);
      }

      await allowWriting('^from_a$');
      const kinds: AnyKind[] = [kindFrom({ queue: 'classic', url }, 'classic'), orderedFrom({ queue: 'quorum', url })];
      const [source] = await receivingSourcesOf(defineConfig({ kinds }).kinds);
      expect(await source?.queue?.inspect({ RABBITMQ_URL: ours }, {} as never)).toMatchObject([
        { state: 'readable', backlog: 1 },
      ]);
      kinds.push(kindFrom({ exchange: 'amq.topic', routingKey: '#', url }));
      expect(await complaintsAbout(ours, ...kinds)).toBe('');
      const { states } = await start(ours, kinds);
      await publishByHand(theirs, 'from_a', { n: 1 });
      await eventually(async () => expect(await states()).toEqual([{ state: 'stored', count: 3 }]));
    });

    test('a queue is read although the broker refuses passive declarations, as 4.2.6 and 4.3.0 do', async () => {
      const url = await newVhost();
      await declare(url, 'billing');
      await publishByHand(url, 'billing', { n: 1 });
      // A confirm channel inherits from the ordinary one.
      const channels = await withChannel(url, (one) =>
        Promise.resolve(Object.getPrototypeOf(Object.getPrototypeOf(one)) as Channel),
      );
      for (const method of ['checkQueue', 'checkExchange'] as const) {
        const check = Reflect.get(channels, method);
        const spy = vi.spyOn(channels, method).mockImplementation(function (this: Channel, name) {
          if (!['billing', 'missing', 'amq.topic'].includes(name)) return check.call(this, name);
          return Promise.reject(Object.assign(new Error('ACCESS_REFUSED'), { code: 403 }));
        });
        onTestFinished(() => spy.mockRestore());
      }
      const from = { queue: 'billing' };
      expect(await complaintsAbout(url, kindFrom(from))).toMatch(/^warning: .* permission configure/);
      expect(await complaintsAbout(url, orderedFrom(from))).toMatch(/^problem: .* permission configure/);
      expect(await complaintsAbout(url, kindFrom({ queue: 'missing' }))).toContain('does not exist');
      expect(await complaintsAbout(url, kindFrom({ exchange: 'amq.topic', routingKey: '#' }))).toBe('');
      const { states } = await start(url, [kindFrom(from)]);
      await eventually(async () => expect(await states()).toEqual([{ state: 'stored', count: 1 }]));
    });

    test('doctor finds missing queues, permissions and other consumers, and changes nothing', async () => {
      if (!broker) throw new Error('skipped above');
      const url = await newVhost();
      const examine = (from: object) => complaintsAbout(url, kindFrom(from));
      expect(await examine({ queue: 'billing' })).toContain('problem: queue billing does not exist');
      expect(await examine({ exchange: 'events', routingKey: '#' })).toContain(
        'problem: exchange events does not exist',
      );
      const bound = { exchange: 'amq.topic', routingKey: '#' };
      expect(await examine(bound)).toBe('');
      await expect(consumersOf(url, 'from_a')).rejects.toThrow('NOT_FOUND');

      for (const type of ['classic', 'quorum']) {
        await declare(url, type, type);
        await publishByHand(url, type, {});
        expect(await examine({ queue: type })).toBe('');
        expect(await drain(url, type)).toMatchObject([{ fields: { redelivered: false } }]);
      }
      await withChannel(url, async (channel) => {
        await channel.consume('classic', () => undefined);
        expect(await examine({ queue: 'classic' })).toContain(
          'warning: queue classic has consumers that are not ours (1)',
        );
      });

      const limited = await createSourceUser(broker, url, '^from_a$');
      expect(await examine({ queue: 'classic', url: limited })).toContain('lacks permissions (read queue classic)');
      expect(await examine({ ...bound, url: limited })).toContain(
        '(configure queue from_a, read queue from_a, write queue from_a and read exchange amq.topic)',
      );
    });
  });
}
