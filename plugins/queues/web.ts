import type { WebPart } from '../../apis/web/plugin.ts';
import { replyCodeOf } from '../../rabbitmq/connection.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { readQueue } from '../../rabbitmq/management.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { type ForeignQueue, queuesOf } from './queue.ts';
import { connectTo, refuseStream, StreamError } from './reader.ts';

export const queuesPart: WebPart = {
  sources: (kinds) =>
    queuesOf(kinds).map(({ queue }) => ({
      source: queue.source,
      by: 'queue',
      queue: { name: realName({ prefix: '' }, queue.name), readBacklog: backlogReader(queue) },
    })),
};

function backlogReader(queue: ForeignQueue) {
  // Every queue type probe makes the broker log an error, so probe again only when the consumer count changes.
  let probedWith: number | undefined;
  return async (env: NodeJS.ProcessEnv) => {
    const rabbitmq = brokerOf(readConfiguration(rabbitmqSettings, env));
    const connection = await connectTo(queue, rabbitmq, `web: backlog of ${queue.source}`);
    try {
      const { ready, consumers } = await readQueue(connection, queue.name);
      // Ignore probe errors other than `StreamError`. The probe needs more permissions than reading the count does.
      const refusal =
        consumers !== probedWith && (await refuseStream(connection, queue).catch((error: unknown) => error));
      if (refusal instanceof StreamError) return 'unsupported';
      probedWith = consumers;
      return ready;
    } catch (error) {
      probedWith = undefined;
      if (replyCodeOf(error) === 404) return 'missing';
      throw error;
    } finally {
      await connection.close();
    }
  };
}
