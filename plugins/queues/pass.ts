// Passes a batch of deliveries on to the destination and the lane, and acknowledges it.
import type { Message } from 'amqplib';
import type { PartContext } from '../../consumer/plugin.ts';
import { createIgnoredLog } from '../../messages/ignored.ts';
import type { Batch } from '../../messages/inlet.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';
import type { Logger } from '../../runtime/logger.ts';
import { surveyorOf } from './inspect.ts';
import type { ReadQueue } from './queue.ts';
import type { Steps } from './steps.ts';
import { storeDeliveries, type StoreOptions } from './store.ts';

export async function createPass(
  { kind, queue, store: loadStore }: ReadQueue,
  context: PartContext,
  { steps: { keepTrying }, lane, logger }: { steps: Steps; lane: { publish: Publish }; logger: Logger },
) {
  const { kinds, pool } = context;
  const { attemptLogTtl, policy, rabbitmq } = context.configuration;
  const surveyor = surveyorOf(rabbitmq, queue, rabbitmq);
  const store = (await loadStore?.()) ?? storeDeliveries;
  const logIgnored = createIgnoredLog(kind, logger);
  const laneName = context.lanes.of(kind.name);
  return async (
    batch: Batch<Message>,
    from: Pick<StoreOptions, 'source' | 'queueName' | 'virtualHost'>,
  ): Promise<void> => {
    const { due, isRepeatable } = await store(batch.messages(), {
      ...from,
      survey: surveyor.last().survey,
      kind,
      kinds,
      lanes: context.lanes,
      pool,
      publish: lane.publish,
      attemptLogTtl,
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
    const tickets = ticketsNow(due.map((id) => ({ id, cycle: 0, attempt: 0, lane: laneName })));
    const announce = () => keepTrying('publishing tickets', () => lane.publish(tickets));
    // Publish the tickets before acknowledging, so that a crash leads to a redelivery instead of a wait for the sweeper. Messages without a
    // key need the opposite order, because a redelivery would store them twice.
    const [first, second] = isRepeatable ? [announce, batch.confirm] : [batch.confirm, announce];
    try {
      await first();
    } finally {
      await second();
    }
  };
}
