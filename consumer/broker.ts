import { type BrokerConnection, openConnection } from '../rabbitmq/connection.ts';
import { declareTopology, offersDelayedExchange } from '../rabbitmq/declare.ts';
import { createPublisher, PROBE, type Publish } from '../rabbitmq/publisher.ts';
import { chooseRetryTransport, type RetryTransport } from '../rabbitmq/tickets.ts';
import { consumerTopology, intakeTopology, withIntake } from '../rabbitmq/topology.ts';
import type { Closers } from '../runtime/lifecycle.ts';
import type { Logger } from '../runtime/logger.ts';
import type { ConsumerSetup } from './configuration.ts';

/** Milliseconds that the broker may take to confirm the probe messages. */
const PROBE_TIMEOUT = 5_000;

export interface Broker {
  /** All connections of a session use the same node. If it fails, the next session picks another one. */
  url: string;
  publishing: BrokerConnection;
  transport: RetryTransport;
  /** The returned function resolves when the broker has confirmed all publications, and gives up when `cutOff` is aborted. */
  publisherFor(cutOff: AbortSignal): Publish;
}

interface BrokerContext extends Pick<ConsumerSetup, 'configuration' | 'delays' | 'lanes'> {
  onBlocked: (reason: string | undefined) => void;
  stop: AbortSignal;
  logger: Logger;
}

/**
 * Opens the connection on which a consumer publishes, and declares all exchanges and queues. Consuming needs other connections, because
 * during a memory alarm the broker stops reading from connections that publish, including their acknowledgments.
 */
export async function openBroker(context: BrokerContext, closers: Closers): Promise<Broker> {
  const { configuration, delays, lanes, onBlocked, stop, logger } = context;
  const { outageHold, retryTransport, rabbitmq } = configuration;
  const publishing = await openConnection(rabbitmq.url, { ...rabbitmq, name: 'consumer: publishing', onBlocked });
  closers.push('publishing connection', () => publishing.close());
  const delayedExchange = await offersDelayedExchange({ ...rabbitmq, url: publishing.url });
  const { version } = publishing;
  const transport = chooseRetryTransport(retryTransport, delays, { offersDelayedExchange: delayedExchange, version });
  // The delayed exchange is declared even if another transport is configured, so that retries which an earlier setting left in it are still
  // delivered.
  const retries = { ttlDelays: transport.ttlDelays, delayedExchange };
  const ofLanes = consumerTopology(publishing, retries, [...lanes.all.keys()]);
  const topology = withIntake(ofLanes, intakeTopology(publishing, lanes));
  await declareTopology(publishing, topology, logger, rabbitmq.replication);

  const publisher = await createPublisher(publishing);
  // During an alarm the broker keeps delivering, but nothing could be published for these deliveries. It stops reading from a
  // connection only after the first published message, so the second one shows whether there is an alarm.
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
