import type { WebPart } from '../../apis/web/plugin.ts';
import { replyCodeOf } from '../../rabbitmq/connection.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { type ForeignQueue, queuesOf } from './queue.ts';
import { connectTo } from './reader.ts';

export const queuesPart: WebPart = {
  sources: (kinds) =>
    queuesOf(kinds).map(({ queue }) => ({
      source: queue.source,
      by: 'queue',
      queue: { name: realName({ prefix: '' }, queue.name), readBacklog: (env) => readBacklog(queue, env) },
    })),
};

async function readBacklog(queue: ForeignQueue, env: NodeJS.ProcessEnv): Promise<number | 'missing'> {
  const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
  const connection = await connectTo(queue, rabbitmq, `web: backlog of ${queue.source}`);
  try {
    return (await readQueue(connection, queue.name)).ready;
  } catch (error) {
    if (replyCodeOf(error) === 404) return 'missing';
    throw error;
  } finally {
    await connection.close();
  }
}
