import { brokerOf } from '../rabbitmq/declare.ts';
import { startReporting } from '../rabbitmq/reports.ts';
import { inTime } from '../runtime/abort.ts';
import { listOrigins } from '../runtime/allowed-origins.ts';
import { parseDuration, readConfiguration, readOrExit } from '../runtime/configuration.ts';
import { type Host, keepHeapSmall, runProcess, startHealthServer } from '../runtime/lifecycle.ts';
import { kafkaRelaySettings, processSettings, rabbitmqSettings } from '../runtime/settings.ts';
import { createRelayMetrics, relayAttempts } from './relay.ts';

/** Publishes every attempt to Kafka until the process is stopped. If the settings are invalid, prints the errors and exits with code 1. */
export async function runKafkaRelay(env: NodeJS.ProcessEnv, warnings: readonly string[] = []): Promise<void> {
  keepHeapSmall();
  const settings = readOrExit(() =>
    readConfiguration({ ...processSettings, ...rabbitmqSettings, ...kafkaRelaySettings }, env, [
      ({ KAFKA_URL }) =>
        KAFKA_URL === '' ? 'KAFKA_URL is missing: set it to the address of a Kafka broker' : undefined,
    ]),
  );
  const stopTimeout = parseDuration(settings.STOP_TIMEOUT);

  const open = async (host: Host): Promise<void> => {
    const { logger, closers, fail } = host;
    const rabbitmq = brokerOf(settings);
    const metrics = createRelayMetrics();
    let notReady: string | undefined = 'starting';
    const health = await startHealthServer({
      host: settings.HTTP_HOST,
      port: settings.KAFKA_RELAY_HTTP_PORT,
      allowedOrigins: listOrigins(settings),
      registry: metrics.registry,
      notReady: () => notReady,
    });
    closers.push('health server', health.close);
    logger.info({ port: health.port }, 'health and metrics');
    startReporting({ role: 'kafka-relay', rabbitmq, notReady: () => notReady }, host);

    const stop = new AbortController();
    const relaying = relayAttempts({
      rabbitmq,
      kafkaUrl: settings.KAFKA_URL,
      metrics,
      logger,
      stop: stop.signal,
      onState: (reason) => (notReady = reason),
    });
    relaying.catch(fail);
    closers.push('relay', () => {
      stop.abort();
      // If Kafka hangs, stop waiting. Unconfirmed events are republished after the next start.
      return inTime(relaying, stopTimeout - 1_000);
    });
  };
  await runProcess({ name: 'kafka-relay', settings, stopTimeout, warnings, open });
}
