import { isTableError } from '../../db/errors.ts';
import { BrokerUnavailableError } from '../../rabbitmq/connection.ts';
import { readConfirmed } from '../../rabbitmq/confirmed-counts.ts';
import { readQueueDepth } from '../../rabbitmq/management.ts';
import { quarantineQueue } from '../../rabbitmq/topology.ts';
import { backoffDelay, pause, unlessAborted } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import { isProgrammingError } from '../../runtime/programming-errors.ts';
import { createTasks, type Task } from '../../runtime/tasks.ts';
import { DestinationOutageError } from '../outage/hold.ts';
import type { InFlight } from '../pipeline/in-flight.ts';
import { watchQuarantine } from '../quarantine/watch.ts';
import { workerOf } from '../quarantine/worker.ts';
import { type Carrier, type CarrierContext, isFatal } from '../session.ts';
import { createAnnouncer } from './announcer.ts';
import type { Broker } from './broker.ts';
import { messagesOf, openConnections } from './connections.ts';
import { queueFeed } from './feed.ts';
import { createKafkaQueue, type KafkaQueue } from './kafka-queue.ts';
import { createLink, type LaneSubscription } from './link.ts';
import { brokerOutlet } from './outlet.ts';
import { createRecorder } from './recorder.ts';
import { queuedSuspects, spareFromSuspicion, withoutSuspects } from './suspects.ts';

/** Reconnect backoff, in milliseconds. */
const RECONNECT = { shortest: 250, longest: 5_000 };

/** Starts the broker's work that outlives a session. */
export function attachBroker(options: Parameters<typeof createRecorder>[0], stop: AbortSignal) {
  let onDeclared = (): void => undefined;
  const recorder = createRecorder({ ...options, declared: new Promise((resolve) => (onDeclared = resolve)) });
  const openCarrier: CarrierContext['openCarrier'] = (session, closers) => {
    const kafka = createKafkaQueue(session);
    const recordListeners = [createAnnouncer(options, kafka), recorder.listener];
    return joinBroker({ ...session, recordListeners, onDeclared }, kafka, closers);
  };
  return { openCarrier, outage: recorder.outage, recording: recorder.run(stop) };
}

/** Connects a session to the broker, and reconnects as needed. Closing the connections requeues all unacknowledged deliveries. */
async function joinBroker(
  context: Parameters<typeof openConnections>[0],
  kafka: KafkaQueue,
  closers: Closers,
): Promise<Carrier> {
  const { configuration, claims, trust, hold, logger, ending, onBlocked } = context;
  const names = context.served.map(({ name }) => name);
  const connect = () => openConnections(context);
  let connections = await connect();
  closers.push('connections to the broker', () => connections.close());
  const link = createLink(connections, claims, context.stop);
  const { broker } = link;
  const outlet = brokerOutlet(broker.publisherFor(context.cutOff), broker.transport, context);
  const tasks = createTasks(logger);
  closers.push('quarantines', tasks.stop);
  const feeds: OpenQueue[] = [];
  /** The number of disconnects since the last acknowledgment. */
  let losses = 0;

  const openFeed: Carrier['openFeed'] = (pipeline, ofLane, scheduler) => {
    const { lane } = ofLane;
    const worker = workerOf(lane.name, { ...context, ...outlet }, queuedSuspects(broker, configuration.rabbitmq));
    const { start, onMoved, close } = watchQuarantine(ofLane, worker);
    const all = link.subscriptionOf(lane.name, () => (losses = 0));
    feeds.push({ lane, subscription: all, inFlight: pipeline.inFlight, start, close });
    const isExplained = () => hold(() => claims.explainsRedeliveries(lane.name));
    const subscription = withoutSuspects(all, outlet.publish, onMoved, { lane, trust, isExplained });
    return queueFeed({ subscription, link, batchWait: configuration.batchWait })(pipeline, ofLane, scheduler);
  };

  const onFailure = (error: unknown) => {
    // The circuit breaker prepares a replaced destination before it connects again.
    if (isFatal(error) || isProgrammingError(error) || isTableError(error)) throw error;
    onBlocked(reasonOf(error));
    logger.warn({ err: error }, 'consuming is paused until the broker responds, and running handlers continue');
  };
  const isEnding = () => ending.aborted;
  async function stayConnected(): Promise<void> {
    tasks.start(quarantinesTask(feeds, broker, configuration.sweepInterval));
    for (;;) {
      for (const [lane, subscription] of connections.subscriptions) context.onSubscription(lane, subscription);
      const { transport, publishing, url } = broker;
      const node = new URL(url).host;
      logger.info({ lanes: names, transport: transport.name, broker: publishing.version, node }, 'consuming');
      onBlocked(undefined);
      await connections.run();
      if (isEnding()) return;
      onFailure(connections.lost.signal.reason);
      await connections.close();
      await pause(backoffDelay((losses += 1), RECONNECT), ending);
      if (isEnding()) return;
      try {
        connections = await retry(connect, { stop: ending, backoff: RECONNECT, onFailure });
      } catch (error) {
        if (!isEnding()) throw error;
      }
      if (isEnding()) return;
      // Pending tickets are already routed for the old transport, so the session cannot continue on a different one.
      if (connections.broker.transport.name !== transport.name)
        throw new BrokerUnavailableError('the broker has come back with another retry transport');
      link.use(connections);
    }
  }

  return {
    outlet,
    openFeed,
    run: stayConnected,
    blockage: () =>
      link.isLost() ? 'disconnected' : broker.publishing.isBlocked() || kafka.isFull() ? 'alarm' : undefined,
    readQueue: (queue) => readConfirmed(broker.publishing, queue),
    readHeld: () =>
      feeds.flatMap(({ subscription, inFlight }) => {
        const counts = inFlight.countWithoutRows();
        return subscription
          .held()
          .map((delivery) => ({ delivery, messages: counts.get(delivery) ?? messagesOf(delivery) }));
      }),
    fail: (error) => feeds.forEach(({ subscription }) => subscription.fail(error)),
    async leave(errors, cutOff) {
      const publish = connections.broker.publisherFor(cutOff);
      // Best effort: if sparing fails, the deliveries are requeued as usual.
      if (errors.length === 0 || errors.some((error) => error instanceof DestinationOutageError))
        await Promise.allSettled(
          feeds.map(({ lane, subscription }) => spareFromSuspicion(subscription, publish, { lane, trust })),
        );
      else if (errors[0] instanceof BrokerUnavailableError) claims.onDisconnect(names);
    },
  };
}

interface OpenQueue extends Pick<ReturnType<typeof watchQuarantine>, 'start' | 'close'> {
  lane: { name: string };
  subscription: LaneSubscription;
  inFlight: InFlight;
}
const QUARANTINES_PER_RUN = 5;

/** Finds suspects that another consumer has left behind. Once checked, the lanes take turns, so that the cost does not grow with their number. */
function quarantinesTask(all: readonly OpenQueue[], broker: Broker, interval: number): Task {
  let [known, next] = [0, 0];
  return {
    name: 'quarantine',
    interval,
    async runOnce(stop) {
      if (next >= all.length) next = 0;
      const due = known < all.length ? all.slice(known) : all.slice(next, (next += QUARANTINES_PER_RUN));
      known = all.length;
      for (const { lane, start } of due)
        if (await unlessAborted(readQueueDepth(broker.publishing, quarantineQueue(lane.name)), stop)) start();
    },
    close: () => Promise.all(all.map(({ close }) => close())),
  };
}
