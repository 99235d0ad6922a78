// Consumes the intake queues. Each queue has a single active consumer, which accepts and acknowledges one batch at a time. After a failover, the new
// consumer resumes at the first unacknowledged delivery and skips duplicates, so order is preserved even if the old consumer commits late.
import type { ConsumeMessage } from 'amqplib';
import { readLanes, registerIntake } from '../../db/destination/lanes.ts';
import { type Lane, PRIMARY_LANE } from '../../messages/lanes.ts';
import { readConfirmed } from '../../rabbitmq/confirmed-counts.ts';
import { openConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { declareTopology } from '../../rabbitmq/declare.ts';
import { readQueueDepth } from '../../rabbitmq/management.ts';
import type { ConnectionFor } from '../../rabbitmq/shared-connections.ts';
import { type OrderedSubscription, subscribeInOrder } from '../../rabbitmq/subscription.ts';
import { intakeQueue, intakeTopology, orderedLanesOf, realName } from '../../rabbitmq/topology.ts';
import { follow, pause } from '../../runtime/abort.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import { createOtherKinds } from '../other-kinds.ts';
import { createWarningLimit } from '../observers/warnings.ts';
import type { CarrierContext } from '../session.ts';
import type { Broker } from './broker.ts';
import { acceptWithCommands, type CommandsContext, createReplier } from './commands.ts';
import { partsOf } from './intake-batch.ts';
import { trackIntakeLag } from './intake-lag.ts';
import { brokerOutlet, type OutletContext } from './outlet.ts';

/** How often to check whether a subscription has stalled, in milliseconds. */
const STALL_CHECK_INTERVAL = 10_000;

/** How long to wait before resubscribing after yielding a queue to other consumers, in milliseconds. */
const RESUBSCRIBE_DELAY = 1_000;

type Context = CarrierContext & OutletContext & { broker: Broker; connectionFor: ConnectionFor };

/**
 * Subscribes to these lanes' intake queues and returns one consume loop per queue. Each loop runs until `stop` or `cutOff` is aborted, even
 * if the lane is paused or no longer ordered. A loop rejects if a server fails.
 */
export async function openIntakes(
  served: readonly Lane[],
  context: Context,
  closers: Closers,
): Promise<(() => Promise<void>)[]> {
  const { configuration, broker, pool, logger } = context;
  const { reply, close } = createReplier(() =>
    openConnection(broker.url, { ...configuration.rabbitmq, name: 'consumer: replies' }),
  );
  closers.push('replies to commands', close);
  const earlier = new Set((await readLanes(pool)).flatMap(({ name, hasIntake }) => (hasIntake ? name : [])));
  const required = orderedLanesOf(context.lanes);
  const wanted = served.filter(({ name }) => required.includes(name) || name === PRIMARY_LANE || earlier.has(name));
  const opened = wanted.map(async (lane) => {
    const run = await openIntake(lane, { ...context, reply }, closers).catch((error: unknown) => {
      // Tolerate a 403 on unordered lanes: they work without an intake queue, so the RabbitMQ user's permissions may leave it out.
      if (required.includes(lane.name) || replyCodeOf(error) !== 403) throw error;
      const queue = realName(configuration.rabbitmq, intakeQueue(lane.name));
      logger.warn(
        { err: error },
        `the RabbitMQ user may not use queue ${queue}, so messages cannot be scheduled or canceled through the broker. To allow that, grant all three permissions on it and restart the consumer`,
      );
    });
    if (run && !earlier.has(lane.name)) await registerIntake(pool, lane.name);
    return run ?? [];
  });
  // Wait for all intakes even if one fails, so that every connection is registered for cleanup before the session closes.
  await Promise.allSettled(opened);
  return (await Promise.all(opened)).flat();
}

async function openIntake(
  { name, ordered }: Lane,
  context: Context & Pick<CommandsContext, 'reply'>,
  closers: Closers,
): Promise<() => Promise<void>> {
  const { configuration, broker, lanes, logger, cutOff } = context;
  const { rabbitmq } = configuration;
  // The second channel reads the queue's depth.
  const connection = await context.connectionFor(2);
  // The intake queues of ordered lanes are already declared with the rest of the topology.
  if (!ordered)
    await declareTopology(connection, intakeTopology(connection, lanes, [name]), logger, rabbitmq.replication);
  const { signal: stop, release } = follow(context.stop, cutOff);
  closers.push(`signal of the intake of ${name}`, release);
  const queue = intakeQueue(name);
  const depth = () => readQueueDepth(connection, queue);
  const outlet = brokerOutlet(broker.publisherFor(cutOff), broker.transport, { ...context, ending: cutOff });
  const publishing = { ...context, ...outlet };
  // Queue depth excludes delivered messages, so read it before subscribing.
  const hasBacklog = async () => (await readConfirmed(connection, queue).catch(() => undefined))?.ready !== 0;
  const withLag = ordered ? await trackIntakeLag(name, await hasBacklog(), publishing) : undefined;
  let subscription = await subscribeInOrder(connection, queue, stop);

  const accepting = {
    ...publishing,
    lane: name,
    otherKinds: createOtherKinds(publishing),
    mayWarn: createWarningLimit(),
  };
  const accept = (batch: readonly ConsumeMessage[]) => {
    const run = () => acceptWithCommands(batch, accepting);
    return withLag ? withLag(batch, run) : run();
  };
  return async () => {
    for (;;) {
      try {
        await consumeUntilStalled(subscription, depth, accept, accepting);
      } finally {
        // Unsubscribe now so that another consumer can take over while our lanes drain.
        await subscription.close();
      }
      await pause(RESUBSCRIBE_DELAY, stop);
      if (stop.aborted) return;
      logger.debug(`messages wait in ${realName(connection, queue)}: subscribing again`);
      subscription = await subscribeInOrder(connection, queue, stop);
    }
  };
}

/**
 * Consumes an intake queue, and resolves when the caller should resubscribe, which is always harmless. That happens when the subscription stops or
 * stalls (nothing arrives and the backlog does not shrink), since RabbitMQ 4.3 can leave a queue with no active consumer. It also happens when a
 * message has an ordered kind that only another consumer handles: that consumer must take over the queue to preserve the order.
 */
async function consumeUntilStalled(
  subscription: OrderedSubscription,
  readDepth: () => Promise<number | undefined>,
  accept: (batch: readonly ConsumeMessage[]) => Promise<void>,
  context: CommandsContext & Pick<Context, 'onSettled'> & { lane: string },
): Promise<void> {
  const done = new AbortController();
  /** The backlog at the last check, or 0 if a delivery has arrived since. */
  let backlog = 0;
  let isBusy = false;
  const watch = async () => {
    for (;;) {
      await pause(STALL_CHECK_INTERVAL, done.signal);
      if (done.signal.aborted) return;
      const ready = isBusy ? 0 : ((await readDepth()) ?? 0);
      if (backlog > 0 && ready >= backlog) subscription.leave();
      backlog = ready;
    }
  };
  void watch();
  try {
    for (let batch = await subscription.next(); batch.length > 0; batch = await subscription.next()) {
      isBusy = true;
      const parts = batch.flatMap(partsOf);
      await context.otherKinds.refreshFor(parts);
      const others = parts.flatMap(({ properties }) => context.otherKinds.get(properties.type) ?? []);
      // A kind stays served for up to a minute after its last consumer stops. Then the lane's other kinds go on, and its messages lose their order.
      if (others.some(({ lane, ordered, isServed }) => lane === context.lane && ordered && isServed)) return;
      await accept(batch);
      subscription.acknowledge(batch);
      context.onSettled();
      isBusy = false;
      backlog = 0;
    }
  } finally {
    done.abort();
  }
}
