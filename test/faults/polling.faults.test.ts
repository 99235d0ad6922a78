// A pattern visits each queue on a new channel. On a cluster, closing that channel races with the last acknowledgment.
import { expect, onTestFinished, test } from 'vitest';
import { queueInlet } from '../../rabbitmq/foreign/reader.ts';
import { type BrokerConnection, openConnection } from '../../rabbitmq/connection.ts';
import { privateCluster } from '../harness/private-cluster.ts';
import { createVhost, withChannel } from '../harness/vhosts.ts';
import { wantedGround } from './form.ts';
import { groundsHere } from './transports.ts';

/** Without a flush, RabbitMQ 4.3 delivers about one message in fifty again. */
const VISITS = 200;
const QUEUES = Array.from({ length: 8 }, (_, n) => `queue-${n}`);

/** Takes one message in each visit, and counts the redeliveries. */
async function visitOften(connection: BrokerConnection, queue: string): Promise<number> {
  const way = { batchSize: 1, batchWait: 0, polls: true, counts: {} };
  let redeliveries = 0;
  for (let visits = 0; visits < VISITS; visits += 1)
    for await (const batch of queueInlet(connection, queue, way).read({ signal: new AbortController().signal })) {
      redeliveries += batch.messages().filter(({ fields }) => fields.redelivered).length;
      await batch.confirm();
      break;
    }
  return redeliveries;
}

for (const { title, broker } of groundsHere().filter(({ transport }) => transport === 'ttl'))
  test.skipIf(!broker || !wantedGround.test(title))(
    `${title}, a queue on another node does not deliver an acknowledged message again`,
    async () => {
      const cluster = await privateCluster(broker?.serverDir ?? '');
      onTestFinished(() => cluster.remove());
      const [home, other] = cluster.nodes;
      if (!home || !other) throw new Error('the cluster has fewer than two nodes');
      const { name } = await createVhost(home);
      await withChannel(`${home.url}/${name}`, async (channel) => {
        for (const queue of QUEUES) {
          await channel.assertQueue(queue);
          for (let n = 0; n < VISITS; n += 1) channel.sendToQueue(queue, Buffer.from('{}'), { persistent: true });
        }
        await channel.waitForConfirms();
      });
      const connection = await openConnection(`${other.url}/${name}`, {
        name: 'test',
        heartbeat: 30,
        prefix: '',
        isForeign: true,
      });
      const redeliveries = await Promise.all(QUEUES.map((queue) => visitOften(connection, queue)));
      await connection.close();
      expect(redeliveries).toEqual(QUEUES.map(() => 0));
    },
  );
