import { describe, expect, onTestFinished, test } from 'vitest';
import { deadLettersOf, defineConfig, defineKind, importQueue, previewImport, Type } from '../../index.ts';
import { describeProperties } from '../../rabbitmq/foreign/headers.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { createSourceUser, eachBroker } from '../../test/harness/vhosts.ts';
import { diagnose, fill, idsOf, readyIn, systemFor, withoutManagement } from './hazards.fixture.ts';

const kindFrom = (from: object, more: object = {}) =>
  defineKind({ name: 'texts', data: Type.Object({}), from: from as never, handle: () => 0, ...more });
const problemsOf = async (system: { get: (path: string) => Promise<object> }) =>
  JSON.stringify(await system.get('/v0/overview'));

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, reading another program's queue`, () => {
    test.each([
      ['with', {}],
      ['without', withoutManagement(broker)],
    ])('%s the management API, a dry run, an import and a stop leave an auto-delete queue alone', async (_, env) => {
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('brief'), kindFrom({ queue: 'ordered' }, { group: () => 'all', ordered: true })],
        async prepare(channel) {
          for (const queue of ['brief', 'old', 'ordered']) {
            await channel.assertQueue(queue, { autoDelete: true });
            await fill(channel, queue, idsOf(queue, 50));
          }
          return env;
        },
      });
      const { channel, config, pool } = system;
      const options = { queue: 'old', kind: 'brief', as: 'dead' } as const;
      expect(await previewImport(system.env, config, options)).toMatchObject({ found: 50, read: 50 });
      await eventually(async () => expect(await readyIn(channel, 'old')).toBe(50));
      expect(await importQueue(system.env, config, options)).toMatchObject({ received: 50 });
      await eventually(async () => expect((await pool.query('select from ingestion.messages')).rowCount).toBe(150));
      expect(await diagnose(system)).toContain('warning: queue brief is auto-delete');
      await system.consumer.stop();
      for (const queue of ['brief', 'old', 'ordered']) expect(await readyIn(channel, queue)).toBe(0);
    });

    test('without the management API, we subscribe to a classic queue only if the broker reveals that it stays', async () => {
      const { channel } = await systemFor(broker, {
        kinds: [deadLettersOf('billing.dlq')],
        prepare: () => Promise.resolve(withoutManagement(broker)),
      });
      await eventually(async () => expect(await channel.checkQueue('billing.dlq')).toMatchObject({ consumerCount: 1 }));
    });

    test('a message that breaks the connection costs its neighbors one delivery, and stops the reader', async () => {
      // RabbitMQ 4.3 closes the connection like this if it cannot convert a message from AMQP 1.0.
      const proxy = await startTcpProxy(Number(new URL(broker?.url ?? '').port), (chunk) => {
        if (chunk.includes('UNDELIVERABLE')) throw new Error('closing');
        return chunk;
      });
      onTestFinished(() => proxy.close());
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('limited')],
        async prepare(channel, url) {
          await channel.assertQueue('limited', { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 3 } });
          await fill(channel, 'limited', [...idsOf('a', 10), 'UNDELIVERABLE', ...idsOf('b', 190)]);
          return { RABBITMQ_URL: through(proxy, url) };
        },
      });
      await eventually(() => expect(system.consumer.notReady()).toContain('has failed 3 times in a row'));
      const { channel, pool } = system;
      const odd = await system.take('limited');
      expect(odd.properties.messageId).toBe('UNDELIVERABLE');
      channel.ack(odd);
      await eventually(async () => expect((await pool.query('select from ingestion.messages')).rowCount).toBe(200));
      const { rows } = await pool.query<{ properties: Buffer }>('select properties from ingestion.letters');
      const counts = rows.map(({ properties }) => describeProperties(properties).headers['x-delivery-count'] ?? 0);
      expect(Math.max(...counts.map(Number))).toBe(1);
      await eventually(() => expect(system.consumer.notReady()).toBeUndefined());
    });

    test.each([
      ['a TTL', { messageTtl: 600_000 }, {}],
      ['the expiration of its messages', {}, { expiration: '600000' }],
    ])('a queue that delays retries by %s is refused, and keeps its messages', async (how, declared, properties) => {
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('nack')],
        async prepare(channel) {
          await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'nack' });
          await channel.assertQueue('nack', { deadLetterExchange: '', deadLetterRoutingKey: 'billing', ...declared });
          await fill(channel, 'nack', idsOf('a', 5), properties);
          return {};
        },
      });
      const why = 'nack is a delay queue: its messages expire into billing';
      await eventually(() => expect(system.consumer.notReady()).toContain(why));
      await eventually(async () => expect(await readyIn(system.channel, 'nack')).toBe(5));
      await eventually(async () => expect(await problemsOf(system)).toContain(why));
      expect((await system.pool.query('select from ingestion.messages')).rowCount).toBe(0);
      if (how !== 'a TTL') return;
      expect(await diagnose(system)).toContain(`problem: queue ${why}`);
      const options = { queue: 'nack', kind: 'nack', as: 'dead' } as const;
      await expect(importQueue(system.env, system.config, options)).rejects.toThrow(why);
    });

    test('a dead-letter queue that another program consumes is left alone until that program has gone', async () => {
      const received: unknown[] = [];
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('billing.dlq')],
        async prepare(channel) {
          await channel.consume('billing.dlq', (one) => received.push(one), { noAck: true, consumerTag: 'alerts' });
          return {};
        },
      });
      await fill(system.channel, 'billing.dlq', idsOf('a', 10));
      await eventually(async () => expect(await problemsOf(system)).toContain('queue_left_alone'));
      expect(received).toHaveLength(10);
      await system.channel.cancel('alerts');
      await fill(system.channel, 'billing.dlq', ['later']);
      await system.untilLetters('billing.dlq', [{ state: 'dead' }]);
    });

    test('doctor and status say that the priorities of a queue have no effect, unless the kind has its own', async () => {
      const system = await systemFor(broker, {
        kinds: [kindFrom({ queue: 'texts' })],
        prepare: (channel) => channel.assertQueue('texts', { maxPriority: 10 }).then(() => ({})),
      });
      expect(await diagnose(system)).toMatch(/^warning: the priorities of queue texts have no effect/);
      expect(await system.get('/v0/overview')).toMatchObject({ notes: [{ code: 'queue_hazard' }] });
      const config = defineConfig({ kinds: [kindFrom({ queue: 'texts' }, { priority: () => 0 })] });
      expect(await diagnose({ ...system, config })).toBe('');
    });

    test('an operator policy that lets our own messages expire is a problem', async () => {
      const system = await systemFor(broker, { kinds: [deadLettersOf('billing.dlq')] });
      await system.setPolicy('^primary_queue$', { 'message-ttl': 60_000 }, 'operator-policies');
      await eventually(async () =>
        expect(await system.get('/v0/overview')).toMatchObject({
          verdict: 'problem',
          problems: [{ code: 'harmful_policy' }],
        }),
      );
    });

    test('doctor names remedies that help, and its probes leave the bindings alone', async () => {
      const system = await systemFor(broker, { kinds: [kindFrom({ exchange: 'amq.topic', routingKey: 'a' })] });
      const { env, channel } = system;
      const examine = (kind: ReturnType<typeof kindFrom>) => diagnose({ env, config: defineConfig({ kinds: [kind] }) });
      const url = await createSourceUser(broker ?? { managementUrl: '' }, env.RABBITMQ_URL);
      const { pathname, username } = new URL(url);
      const allow = (type: string, body: object) =>
        callManagement(env.RABBITMQ_MANAGEMENT_URL, `/${type}${pathname}/${username}`, 'PUT', body);
      await allow('permissions', { configure: '.*', write: '.*', read: '.*' });
      await allow('topic-permissions', { exchange: 'amq.topic', write: '^$', read: '^a$' });
      await system.consumer.stop();
      expect(await examine(kindFrom({ exchange: 'amq.topic', routingKey: 'a', url }))).not.toContain('problem');
      expect(await examine(kindFrom({ exchange: 'amq.topic', routingKey: ['a', 'b'], url }))).toMatch(
        /\(topic b in exchange amq.topic\).*set_topic_permissions/,
      );
      channel.publish('amq.topic', 'a', Buffer.from('""'));
      await eventually(async () => expect(await readyIn(channel, 'from_texts')).toBe(1));

      await channel.assertQueue('log', { arguments: { 'x-queue-type': 'stream' } });
      expect(await examine(deadLettersOf('log') as never)).toMatch(/is a stream.*Bind a classic or quorum queue/);
    });
  });
}
