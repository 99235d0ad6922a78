import type { ConfirmChannel } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { deadLettersOf, defineKind, importQueue, previewImport, Type } from '../../index.ts';
import { type Entry, long, ODD_HEADERS, sized, table, text } from '../../rabbitmq/field-tables.fixture.ts';
import { joinProperties, publishRaw, rawPropertiesOf, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';
import { giveLettersBack } from '../../desk/give-back/give-back.ts';
import { fill, systemFor } from './hazards.fixture.ts';

function send(channel: ConfirmChannel, routingKey: string, headers: Entry[], body: object = {}) {
  const properties = joinProperties({ headers, timestamp: Buffer.alloc(8, 255) });
  const message = { exchange: '', routingKey, properties, body: Buffer.from(JSON.stringify(body)) };
  return new Promise((resolve) => publishRaw(channel, message, resolve));
}

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, unusual headers`, () => {
    test('a reader, an import and a dry run accept them, and the desk shows their values', async () => {
      const handled: unknown[] = [];
      const handle = (data: unknown) => void handled.push(data);
      const system = await systemFor(broker, {
        kinds: [
          defineKind({ name: 'own', data: Type.Object({}), handle }),
          defineKind({ name: 'texts', data: Type.Object({}), from: { queue: 'texts' }, handle }),
          deadLettersOf('polled', { name: 'polled', patterns: ['polled'] }),
          deadLettersOf('subscribed'),
        ],
        async prepare(channel) {
          for (const queue of ['texts', 'polled', 'subscribed', 'old']) {
            await channel.assertQueue(queue);
            for (const [name, headers] of ODD_HEADERS) await send(channel, queue, headers, { name });
          }
          return {};
        },
      });
      const { channel, config, env, pool } = system;
      const all = ODD_HEADERS.length;
      for (const [, headers] of ODD_HEADERS)
        await send(channel, 'primary_queue', headers, { message_id: crypto.randomUUID(), data: {} });
      await eventually(() => expect(handled).toHaveLength(2 * all));

      const options = { queue: 'old', kind: 'subscribed', as: 'dead' } as const;
      expect(await previewImport(env, config, options)).toMatchObject({ read: all });
      await eventually(async () => expect((await channel.checkQueue('old')).messageCount).toBe(all));
      expect(await importQueue(env, config, options)).toMatchObject({ received: all });

      const dead = () => pool.query<{ message_id: string }>(`select * from ingestion.messages where state = 'dead'`);
      await eventually(async () => expect((await dead()).rowCount).toBe(3 * all));
      for (const { message_id: id } of (await dead()).rows) {
        const letter = await system.get(`/v0/dead-letters/${id}`);
        const [name, , shown = {}] =
          ODD_HEADERS.find(([name]) => JSON.stringify(letter.body).includes(`"${name}\\"`)) ?? [];
        expect(name).toBeDefined();
        const { headers } = letter.received as { headers: object };
        expect(Object.keys(headers), name).toEqual(expect.arrayContaining(Object.keys(shown)));
        expect(headers, name).toMatchObject(shown);
      }
    });

    test('a redrive and giving back send the bytes that we have read', async () => {
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('billing.dlq', { name: 'letters', watch: '0s' })],
      });
      const { channel, env } = system;
      await channel.assertQueue('billing');
      const large: Entry = ['large', sized('A', long('L', 2n ** 60n + 1n))];
      const death: Entry = ['x-death', sized('A', table(['queue', text('billing')], ['reason', text('rejected')]))];
      const headersIn = async (queue: string) =>
        new Map(splitProperties(rawPropertiesOf(await system.take(queue))).headers);
      // RabbitMQ 4 may rewrite the headers, so we compare with what it delivers.
      await send(channel, 'billing', [large, ['x-retries', long('L', 0n)]]);
      const expected = await headersIn('billing');

      await send(channel, 'billing.dlq', [large, death, ['x-retries', long('L', 3n)]], { n: 1 });
      await system.untilLetters('billing', [{ state: 'dead' }]);
      await system.redrive('billing');
      const redriven = await headersIn('billing');
      for (const name of ['large', 'x-retries']) expect(redriven.get(name)).toEqual(expected.get(name));
      await system.untilLetters('billing', [{ state: 'stored' }]);

      await send(channel, 'billing.dlq', [large], { n: 2 });
      await eventually(async () => expect(await system.letters('')).toHaveLength(2));
      await system.consumer.stop();
      await giveLettersBack(env, { databaseUrl: env.DESTINATION_DATABASE_URL, confirm: () => Promise.resolve(true) });
      expect((await headersIn('billing.dlq')).get('large')).toEqual(expected.get('large'));
    });

    test('a frame that cannot be parsed fails a poll and a dry run, instead of hanging them', async () => {
      const damage = (chunk: Buffer) => Buffer.from(chunk.toString('latin1').replace('brokenS', 'broken?'), 'latin1');
      const proxy = await startTcpProxy(Number(new URL(broker?.url ?? '').port), damage);
      onTestFinished(() => proxy.close());
      const system = await systemFor(broker, {
        kinds: [deadLettersOf('polled')],
        async prepare(channel, url) {
          for (const queue of ['polled', 'old']) {
            await channel.assertQueue(queue, { autoDelete: true });
            await fill(channel, queue, ['a'], { headers: { broken: 'a' } });
          }
          return { RABBITMQ_URL: through(proxy, url) };
        },
      });
      await eventually(() => expect(system.consumer.notReady()).toMatch(/3 times in a row.*could not be parsed/));
      const preview = previewImport(system.env, system.config, { queue: 'old', kind: 'polled', as: 'dead' });
      await expect(preview).rejects.toThrow('a frame could not be parsed');
    });
  });
}
