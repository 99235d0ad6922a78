import { once, setMaxListeners } from 'node:events';
import type { ConsumeMessage } from 'amqplib';
import { registerPrefix } from '../../db/destination/prefix.ts';
import { pair } from '../../db/destination/recovery/pairing.ts';
import { MAX_IN_LIST } from '../../messages/body.ts';
import { type Lane, laneOf, PRIMARY_LANE } from '../../messages/lanes.ts';
import { usesScheduler } from '../../messages/placement.ts';
import { type BrokerConnection, BrokerUnavailableError, openConnection } from '../../rabbitmq/connection.ts';
import { adviseOnTimeout } from '../../rabbitmq/consumer-timeout.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import { bindListKeys } from '../../rabbitmq/list-keys.ts';
import { markersOf } from '../../rabbitmq/markers.ts';
import { shareConnections } from '../../rabbitmq/shared-connections.ts';
import { createSubscription, type Subscription } from '../../rabbitmq/subscription.ts';
import { MAX_NAMED } from '../../rabbitmq/tickets.ts';
import { laneQueue, PRIMARY_QUEUE, realName } from '../../rabbitmq/topology.ts';
import { follow, unlessAborted } from '../../runtime/abort.ts';
import { type Closers, createClosers } from '../../runtime/lifecycle.ts';
import { CodedError } from '../../runtime/errors.ts';
import { createTasks, type Tasks } from '../../runtime/tasks.ts';
import { type Broker, openBroker } from './broker.ts';
import { longestInFlight, prefetchOf } from '../configuration.ts';
import { openIntakes } from './intake.ts';
import type { Connections } from './link.ts';
import { DestinationOutageError } from '../outage/hold.ts';
import { sweeperTask } from './sweeper.ts';
import { waitingCopiesTask } from '../tasks/waiting-copies.ts';
import { releaseTask } from './untrusted.ts';
import { brokerOutlet, type OutletContext } from './outlet.ts';
import type { CarrierContext } from '../session.ts';

/** Time allowed for settling an attempt after its handler times out, in milliseconds. */
const TIME_TO_SETTLE = 5_000;
/** How often to check that the broker still belongs to this destination, in milliseconds. */
const PAIRING_INTERVAL = 10_000;

interface ConnectionsContext extends CarrierContext, OutletContext {
  onDeclared: () => void;
}

interface OpenConnections extends Connections {
  /** Consumes the intake queues until a disconnect or the end of the session. Rejects with a `DestinationOutageError` if the destination is down. */
  run(): Promise<void>;
  close(): Promise<void>;
}

/** Connects to the broker and starts the connection-scoped work. This work runs no handlers, so it can safely be dropped on disconnect. */
export async function openConnections(context: ConnectionsContext): Promise<OpenConnections> {
  const { configuration, lanes, all, served, logger } = context;
  const closers = createClosers(logger);
  const lost = new AbortController();
  const { signal: cutOff, release } = follow(context.cutOff, lost.signal);
  setMaxListeners(0, cutOff);
  closers.push('signal of the connections', release);
  const watch = ({ model, lastError }: BrokerConnection) => {
    const onClose = (cause = lastError()) =>
      lost.abort(new BrokerUnavailableError(`the connection to the broker closed${cause ? `: ${cause.message}` : ''}`));
    model.once('close', onClose);
    closers.push('listener of a connection', () => void model.off('close', onClose));
  };
  const approve = async (connection: BrokerConnection) => {
    await pair(context.pool, markersOf(connection), { logger, takesOver: configuration.isBrokerPrivate });
  };
  try {
    const broker = await openBroker({ ...context, approve, lanes: { ...lanes, all } }, closers);
    watch(broker.publishing);
    await registerPrefix(context.pool, configuration.prefixes);
    const advice = await adviseOnTimeout(
      configuration.rabbitmq.replication.management,
      realName(broker.publishing, PRIMARY_QUEUE),
      longestInFlight(configuration),
    );
    if (advice !== undefined) logger.warn(advice);
    startPublishingTasks({ ...context, broker }, closers).start({
      // Another database can appear behind the destination's address while this connection stays open.
      name: 'pairing',
      interval: PAIRING_INTERVAL,
      waitsFirst: true,
      runOnce: (stop) =>
        unlessAborted(approve(broker.publishing), stop).catch((error: unknown) => {
          if (error instanceof CodedError) lost.abort(error);
          throw error;
        }),
    });
    const connectionFor = shareConnections(async () => {
      const connection = await openConnection(broker.url, { ...configuration.rabbitmq, name: 'consumer: lanes' });
      closers.push('connection of the lanes', () => connection.close());
      watch(connection);
      return connection;
    });
    const subscribing = served.map(
      async (lane) => [lane.name, await subscribe(lane, await connectionFor(1), context)] as const,
    );
    // Wait for all subscriptions even if one fails, so that every connection is registered before the cleanup runs.
    await Promise.allSettled(subscribing);
    closers.push('subscriptions', () => Promise.allSettled(subscribing.map(async (one) => (await one)[1].close())));
    const subscriptions = new Map(await Promise.all(subscribing));
    const intakes = await openIntakes(served, { ...context, broker, cutOff, connectionFor }, closers);
    if (served.some(({ name }) => name === PRIMARY_LANE)) await announceLists(broker, context);
    lost.signal.throwIfAborted();
    const onError = (error: unknown) => {
      if (error instanceof DestinationOutageError) throw error;
      if (!cutOff.aborted) lost.abort(error);
    };
    const run = async () => {
      const ended = cutOff.aborted || once(cutOff, 'abort', { signal: context.stop }).catch(() => undefined);
      await Promise.all(intakes.map((intake) => intake().catch(onError)));
      await ended;
    };
    return { broker, subscriptions, lost, run, close: () => closers.closeAll() };
  } catch (error) {
    await closers.closeAll();
    throw error;
  }
}

/** Starts the background tasks that publish. They are safe to abort on disconnect, because the next run picks up the same messages. */
function startPublishingTasks(context: ConnectionsContext & { broker: Broker }, closers: Closers): Tasks {
  const { configuration, broker, logger } = context;
  const tasks = createTasks(logger);
  closers.push('tasks', tasks.stop);
  const outlet = brokerOutlet(broker.publisherFor(tasks.signal), broker.transport, {
    ...context,
    ending: tasks.signal,
  });
  const shared = { ...context, ...outlet };
  tasks.start(
    sweeperTask({
      ...shared,
      publishing: broker.publishing,
      interval: configuration.sweepInterval,
      // Wait out the handler timeout, because a consumer that cannot reach the destination cannot claim its running attempts.
      overdue: Math.max(configuration.sweepOverdue, configuration.handlerTimeout + TIME_TO_SETTLE),
      overdueInBacklog: Math.max(configuration.sweepOverdue, longestInFlight(configuration)),
    }),
    waitingCopiesTask({ ...shared, stop: tasks.signal }, context.copies),
    context.strays.task(shared),
    releaseTask(shared),
  );
  return tasks;
}

function subscribe(lane: Lane, connection: BrokerConnection, context: ConnectionsContext): Promise<Subscription> {
  const { configuration, stop } = context;
  const prefetch = prefetchOf(limitsOfQueue(lane, context), configuration.batchSize);
  return createSubscription(connection, laneQueue(lane.name), prefetch, {
    weigh: messagesOf,
    isLast: endsChanges,
    stop,
  });
}

/** Drops the concurrency and rate of a lane that only forwards its deliveries to the scheduler, because forwarding runs no handlers. */
function limitsOfQueue(lane: Lane, { kinds, lanes }: ConnectionsContext): Lane {
  const onlyAccepts = [...kinds.values()].every(
    (kind) => lanes.of(kind.name) !== lane.name || usesScheduler(kind, lanes),
  );
  return onlyAccepts ? laneOf(lane.name) : lane;
}

/** A limited lane takes no lists, because one consumer would hold many messages while the others are idle. */
async function announceLists({ publishing }: Broker, context: ConnectionsContext): Promise<void> {
  const takesLists = [...context.lanes.all.values()].map((lane) => {
    const { concurrency, rate } = limitsOfQueue(lane, context);
    return [lane.name, concurrency === Infinity && !rate] as const;
  });
  // During an alarm, the broker does not answer on this connection, which must not delay the shutdown.
  await unlessAborted(bindListKeys(publishing, new Map(takesLists)), context.cutOff);
}

/** Returns the number of messages in a delivery. The count is capped, because any publisher can set the header. */
export function messagesOf({ content, properties }: ConsumeMessage): number {
  const isList = content[0] === '['.charCodeAt(0);
  return Math.min(MAX_NAMED, readCount(properties.headers, HEADERS.members) || (isList ? MAX_IN_LIST : 1));
}

/** Whether this delivery ends the source's backlog. A source sends full lists until it catches up, so a partial list is the last one. */
function endsChanges({ properties: { headers } }: ConsumeMessage): boolean {
  const members = readCount(headers, HEADERS.members);
  return members > 1 && members < MAX_IN_LIST && readCount(headers, HEADERS.version) > 0;
}
