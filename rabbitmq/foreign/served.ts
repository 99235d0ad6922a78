import type { Lanes } from '../../messages/lanes.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { OwnBroker } from '../../messages/plugin.ts';
import { brokerUrlOf, type Purpose, queuesOf, readQueueOf } from './queue.ts';
import { createTallies, type TalliedQueue } from './tally.ts';

interface Consumer {
  kinds: Kinds;
  lanes: Lanes;
  configuration: { rabbitmq: OwnBroker; lanes: string[] };
}

/** Lists the queues with this purpose whose lanes the consumer serves. Throws a `ConfigurationError` if one of them lacks its URL. */
export function queuesToRead({ kinds, lanes, configuration }: Consumer, purpose: Purpose): TalliedQueue[] {
  const { rabbitmq } = configuration;
  const selected = lanes.select(configuration.lanes);
  const served = queuesOf(kinds, purpose).filter(({ kind }) => selected.includes(lanes.of(kind.name)));
  for (const { queue } of served) brokerUrlOf(queue, rabbitmq);
  return served.map(({ kind }) => ({ ...readQueueOf(kinds, kind, rabbitmq), tallies: createTallies() }));
}
