import { type BrokerConnection, openConnection } from '../../rabbitmq/connection.ts';
import { declareTopology, offersDelayedExchange } from '../../rabbitmq/declare.ts';
import { createPublisher, PROBE, type Publish } from '../../rabbitmq/publisher.ts';
import { chooseRetryTransport, type RetryTransport } from '../../rabbitmq/tickets.ts';
import { consumerTopology, intakeTopology, withIntake } from '../../rabbitmq/topology.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import type { Needs } from '../context.ts';

/** Timeout for the broker to confirm each probe message, in milliseconds. */
const PROBE_TIMEOUT = 5_000;

export interface Broker {
  /** All connections in a session use this node. If the node fails, the next session picks a different one. */
  url: string;
  publishing: BrokerConnection;
  transport: RetryTransport;
  /** The returned function resolves when the broker has confirmed all publications, and gives up when `cutOff` is aborted. */
  publisherFor(cutOff: AbortSignal): Publish;
}

interface BrokerContext extends Needs<'configuration' | 'delays' | 'lanes' | 'stop' | 'logger'> {
  onBlocked: (reason: string | undefined) => void;
  /** Runs before anything is declared, and may refuse the broker. */
  approve?: (connection: BrokerConnection) => Promise<unknown>;
  onDeclared?: () => void;
}

/**
 * Opens the consumer's publishing connection, and declares all exchanges and queues. Consuming uses separate connections, because a memory
 * alarm blocks any connection that publishes, which would also block acknowledgments.
 */
export async function openBroker(context: BrokerContext, closers: Closers): Promise<Broker> {
  const { configuration, delays, lanes, onBlocked, stop, logger } = context;
  const { outageHold, retryTransport, rabbitmq } = configuration;
  const publishing = await openConnection(rabbitmq.url, { ...rabbitmq, name: 'consumer: publishing', onBlocked });
  closers.push('publishing connection', () => publishing.close());
  await context.approve?.(publishing);
  const delayedExchange = await offersDelayedExchange({ ...rabbitmq, url: publishing.url });
  const { version } = publishing;
  const transport = chooseRetryTransport(retryTransport, delays, { offersDelayedExchange: delayedExchange, version });
  // Declare the delayed exchange even if another transport is configured, so that retries queued there under a previous setting are still delivered.
  const retries = { ttlDelays: transport.ttlDelays, delayedExchange };
  const ofLanes = consumerTopology(publishing, retries, [...lanes.all.keys()]);
  const topology = withIntake(ofLanes, intakeTopology(publishing, lanes));
  await declareTopology(publishing, topology, logger, rabbitmq.replication);
  context.onDeclared?.();

  const publisher = await createPublisher(publishing);
  // Detect a memory or disk alarm on the broker, during which we would receive deliveries but couldn't publish. The broker only blocks a
  // connection after its first publish, so it takes two probes.
  for (const probe of [PROBE, PROBE]) {
    await publisher.publishAll([probe], Math.min(PROBE_TIMEOUT, outageHold), stop);
  }
  return {
    url: publishing.url,
    publishing,
    transport,
    publisherFor: (cutOff) => (publications) => publisher.publishAll(publications, outageHold, cutOff),
  };
}
