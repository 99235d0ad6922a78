import type { ConsumeMessage } from 'amqplib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../test/harness/eventually.ts';
import { createVhost, drain, eachBroker, withChannel } from '../test/harness/vhosts.ts';
import { openConnection } from './connection.ts';
import { readQueue } from './management.ts';
import { filterQueue } from './filter-queue.ts';

const never = new AbortController().signal;
/** The last batch has to be large, because a broker may forget a burst of acknowledgments when its channel closes. */
const numbers = Array.from({ length: 400 }, (_, n) => n);
const numberOf = ({ content }: Pick<ConsumeMessage, 'content'>) => Number(content.toString());
const withoutTens = (message: ConsumeMessage) => (numberOf(message) % 10 === 0 ? undefined : message.content);
const others = numbers.filter((n) => n % 10 !== 0);

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    async function fill() {
      if (!broker) throw new Error('skipped above');
      const vhost = await createVhost(broker);
      const connect = () => openConnection(vhost.url, { heartbeat: 60, prefix: '', name: 'test' });
      const connection = await connect();
      onTestFinished(async () => {
        await connection.close();
        await vhost.delete();
      });
      await withChannel(vhost.url, async (channel) => {
        // A message that returns to this queue twice is dropped.
        await channel.assertQueue('letters', { arguments: { 'x-queue-type': 'quorum', 'x-delivery-limit': 1 } });
        for (const n of numbers)
          channel.sendToQueue('letters', Buffer.from(String(n)), {
            messageId: `id ${n}`,
            headers: { n },
            persistent: true,
          });
        await channel.waitForConfirms();
      });
      return { url: vhost.url, connection, connect };
    }

    test('the other messages keep their order and their properties, however often a queue is sieved', async () => {
      const { url, connection } = await fill();
      for (let round = 0; round < 3; round += 1) await filterQueue(connection, 'letters', withoutTens, never);
      const left = await drain(url, 'letters');
      expect(left.map(numberOf)).toEqual(others);
      expect(left[0]).toMatchObject({
        fields: { redelivered: false },
        properties: { messageId: 'id 1', headers: { n: 1 }, deliveryMode: 2 },
      });
    });

    test('a connection that ends in the middle of a batch loses no message', async () => {
      const { url, connection, connect } = await fill();
      const doomed = await connect();
      const crashing = (message: ConsumeMessage) => {
        if (numberOf(message) === 225) void doomed.close();
        return withoutTens(message);
      };
      await expect(filterQueue(doomed, 'letters', crashing, never)).rejects.toThrow();
      await eventually(async () =>
        expect((await readQueue(connection, 'letters')).ready).toBeGreaterThanOrEqual(others.length),
      );
      await filterQueue(connection, 'letters', withoutTens, never);
      expect(new Set((await drain(url, 'letters')).map(numberOf))).toEqual(new Set(others));
    });
  });
}
