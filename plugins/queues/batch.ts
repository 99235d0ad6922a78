// Stores a batch of deliveries, publishes its tickets, and acknowledges it.
import type { Message } from 'amqplib';
import type { PartContext } from '../../consumer/plugin.ts';
import { createIgnoredLog } from '../../messages/ignored.ts';
import type { Batch } from '../../messages/inlet.ts';
import type { ReaderTools } from '../../rabbitmq/foreign/named-reader.ts';
import type { ReadQueue } from '../../rabbitmq/foreign/queue.ts';
import { storingOf } from '../../rabbitmq/foreign/steps.ts';
import type { LaneAccess } from './lane-access.ts';
import { storeDeliveries } from './store.ts';

export function createBatchStore(
  { kind, queue: { source } }: ReadQueue,
  { lanes, pool }: PartContext,
  { queueName, steps, logger }: ReaderTools,
  lane: LaneAccess,
) {
  const logIgnored = createIgnoredLog(kind, logger);
  return async (batch: Batch<Message>): Promise<void> => {
    const options = { kind, source, queueName, lanes, pool, logIgnored, ...storingOf(batch, steps) };
    const { due, isRepeatable } = await storeDeliveries(batch.messages(), options);
    const announce = () => steps.keepTrying('publishing tickets', () => lane.announce(due));
    const confirm = () => batch.confirm();
    // Publish the tickets before acknowledging, so that a crash leads to a redelivery instead of a wait for the sweeper. Messages without a
    // key need the opposite order, because a redelivery would store them twice.
    const [first, second] = isRepeatable ? [announce, confirm] : [confirm, announce];
    try {
      await first();
    } finally {
      await second();
    }
  };
}
