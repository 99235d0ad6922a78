// Passes a batch of deliveries on to the destination and the lane, and acknowledges it.
import type { Message } from 'amqplib';
import type { PartContext } from '../../consumer/plugin.ts';
import { createIgnoredLog } from '../../messages/ignored.ts';
import type { Batch } from '../../messages/inlet.ts';
import type { Logger } from '../../runtime/logger.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import type { LaneAccess } from './lane-access.ts';
import { type ReadQueue, virtualHostNameOf } from '../../rabbitmq/foreign/queue.ts';
import type { Steps } from '../../rabbitmq/foreign/steps.ts';
import { storeDeliveries, type StoreOptions } from './store.ts';

export async function createBatchStore(
  { kind, queue, store: loadStore }: ReadQueue,
  context: PartContext,
  { steps: { keepTrying }, lane, logger }: { steps: Steps; lane: LaneAccess; logger: Logger },
) {
  const { kinds, pool } = context;
  const { policy, rabbitmq } = context.configuration;
  const surveyor = surveyorOf(rabbitmq, queue, rabbitmq);
  const store = (await loadStore?.()) ?? storeDeliveries;
  const logIgnored = createIgnoredLog(kind, logger);
  const virtualHostName = virtualHostNameOf(queue, rabbitmq);
  return async (
    batch: Batch<Message>,
    from: Pick<StoreOptions, 'source' | 'queueName' | 'virtualHost' | 'books'>,
  ): Promise<void> => {
    const { due, isRepeatable } = await store(batch.messages(), {
      ...from,
      survey: surveyor.last().survey,
      kind,
      kinds,
      lanes: context.lanes,
      pool,
      record: lane.record,
      virtualHostName,
      logIgnored,
      policy,
      retry: (work) => keepTrying('storing', work, batch.failure),
      // Don't commit deliveries that the broker has requeued. We check only once the database has responded, because aborting earlier would
      // make us fetch the same deliveries over and over during a database outage.
      beforeCommit: () => {
        const failure = batch.failure?.();
        if (failure) throw failure;
      },
    });
    const announce = () => keepTrying('publishing tickets', () => lane.announce(due));
    async function confirm(): Promise<void> {
      await batch.confirm();
      from.books?.receipts.noteAcknowledgment();
    }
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
