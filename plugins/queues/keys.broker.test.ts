import type { Duplex } from 'node:stream';
import type { ConsumeMessage, Options } from 'amqplib';
import { expect, onTestFinished, test } from 'vitest';
import { defineKind, type From } from '../../index.ts';
import { receivedMessageOf } from '../../messages/incoming.ts';
import { idOfReceived } from '../../messages/outgoing.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createVhost, eachBroker } from '../../test/harness/vhosts.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';
import { incomingOf } from './store.ts';

/** amqplib can only write UTF-8, so this placeholder is replaced on its way to the socket. */
const KEY = '<key>';
/** The first one is the valid encoding of what the next two decode to. The last one is a repetition. */
const KEYS = ['ab\xef\xbf\xbd', 'ab\xf0\x9f\x98', 'ab\xf0\x9f\x99', 'abcd\xfe', 'abcd\xff', 'abcd\xff'];

const event = { 'ce-specversion': '1.0', 'ce-source': '/', 'ce-type': 'paid', 'ce-id': KEY };
type Way = [name: string, from: Pick<From, 'key' | 'decode'>, properties: Options.Publish, body?: string];
const WAYS: Way[] = [
  ['message ID', {}, { messageId: KEY }],
  ['correlation ID', { key: ({ properties }) => properties.correlationId }, { correlationId: KEY }],
  ['routing key', { key: ({ routingKey }) => routingKey }, {}],
  [
    'header',
    { key: ({ headers }) => (headers.ids as { id: string }[])[1]?.id },
    { headers: { ids: [1, { id: KEY }] } },
  ],
  ['CloudEvent', {}, { headers: event }],
  ['body', { decode: (body) => String(body), key: ({ data }) => String(data) }, {}, KEY],
];

for (const { title, broker } of eachBroker()) {
  test.skipIf(!broker)(
    `${title}: keys stay different whatever their bytes, and valid ones keep their IDs`,
    async () => {
      if (!broker) throw new Error('skipped above');
      const vhost = await createVhost(broker);
      const connection = await connectTo(
        { source: 'q', name: 'q', url: vhost.url },
        { url: vhost.url, heartbeat: 60, prefix: '' },
        'test',
      );
      onTestFinished(async () => {
        await connection.close();
        await vhost.delete();
      });
      const channel = await connection.model.createConfirmChannel();
      const deliveries: ConsumeMessage[] = [];
      await channel.assertQueue('q');
      await channel.bindQueue('q', 'amq.fanout', '');
      await channel.consume('q', (delivery) => delivery && deliveries.push(delivery), { noAck: true });
      const { stream } = connection.model.connection as unknown as { stream: Duplex };
      const write = stream.write.bind(stream);

      async function receive([name, from, properties, body = '{}']: Way, key: string) {
        stream.write = (bytes: Buffer) => write(bytes.toString('latin1').replaceAll(KEY, key), 'latin1');
        channel.publish('amq.fanout', name === 'routing key' ? KEY : '', Buffer.from(body), properties);
        await channel.waitForConfirms();
        await eventually(() => expect(deliveries).toHaveLength(1));
        const kind = defineKind({ name: 'a', from: { queue: 'q', ...from }, handle: () => undefined });
        return incomingOf(deliveries.pop() as ConsumeMessage, kind, { source: 'q', queueName: 'q' });
      }

      for (const way of WAYS) {
        const [name] = way;
        const ids: string[] = [];
        for (const key of KEYS) {
          const incoming = await receive(way, key);
          expect(JSON.stringify(incoming.metadata), name).not.toContain('\\udc00');
          ids.push(receivedMessageOf(incoming).messageId);
        }
        expect(
          ids.map((id) => ids.indexOf(id)),
          name,
        ).toEqual([0, 1, 2, 3, 4, 4]);
        expect(ids[0], name).toBe(idOfReceived('a', name === 'CloudEvent' ? '["/","ab\uFFFD"]' : 'ab\uFFFD'));
      }
      const headers = { ids: [{ '!': 'long', value: '9007199254740993' }] };
      const nested = await receive(['number', { key: (message) => String(message.headers.ids) }, { headers }], KEY);
      expect(nested.key).toBe('9007199254740993');
    },
  );
}
