import { inspectorOfNamedQueue } from '../../apis/web/balance/named-queue.ts';
import type { WebPart } from '../../apis/web/plugin.ts';
import { queuesOf } from '../../rabbitmq/foreign/queue.ts';
import { realName } from '../../rabbitmq/topology.ts';

export const queuesPart: WebPart = {
  sources: (kinds) =>
    queuesOf(kinds, 'handler').map(({ kind, queue }) => ({
      source: queue.source,
      by: 'queue',
      queue: {
        name: realName({ prefix: '' }, queue.name),
        url: queue.url,
        inspect: inspectorOfNamedQueue(kinds, kind),
      },
    })),
};
