import { withPrefixHints } from '../../config/settings.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { createSourcePool, SOURCE_CONNECTIONS } from '../../tables/capture/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { checkForBroker, type PluginSource, settingsOfPlugins } from '../../messages/plugin.ts';
import { hasRetention, heartbeatIntervalOf, shortestRetentionOf } from '../../messages/retention.ts';
import type { ConfiguredTables } from '../../messages/source-table.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { startReporting } from '../../rabbitmq/reports.ts';
import { listOrigins } from '../../runtime/allowed-origins.ts';
import { parseDuration, readConfiguration, readOrExit } from '../../runtime/configuration.ts';
import {
  type Address,
  addressOf,
  type Host,
  optimizeRarely,
  runProcess,
  type Service,
} from '../../runtime/lifecycle.ts';
import { databaseSettings, processSettings, rabbitmqSettings, sourceSettings } from '../../runtime/settings.ts';
import { createMetricsRegistry } from '../../runtime/meters.ts';
import { openTracing } from '../../runtime/tracing.ts';
import { exposureOfSource } from '../http/exposure.ts';
import { createApp, whyNotReady } from './app.ts';
import { attachedSource } from './attached.ts';
import { backlogTask } from '../../tables/read/backlog.ts';
import { createSourceDatabase } from './database.ts';
import { createPublishing, createSourceMetrics } from './publishing.ts';
import type { SourceServices } from './source.ts';

/** A source publishes either an application's attached tables or data provided by a plugin. */
export type SourceOrigin = ConfiguredTables | PluginSource;

/** Runs a source until it is stopped. If the settings are invalid, prints the errors and exits with code 1. `kinds` must match the consumers'. */
export async function runSource(
  env: NodeJS.ProcessEnv,
  kinds: Kinds,
  origin: SourceOrigin,
  warnings: readonly string[],
): Promise<void> {
  optimizeRarely();
  await runProcess(readOrExit(() => sourceService(env, kinds, origin, warnings), withPrefixHints));
}

/** Returns the `Service` definition for a source. Throws a `ConfigurationError` if the settings are invalid. */
export function sourceService(
  env: NodeJS.ProcessEnv,
  kinds: Kinds,
  origin: SourceOrigin,
  warnings: readonly string[],
): Service<Address> {
  const configuration = readConfiguration(
    {
      ...('load' in origin && settingsOfPlugins(kinds)),
      ...processSettings,
      ...databaseSettings,
      ...rabbitmqSettings,
      ...sourceSettings,
    },
    env,
    [
      ({ HTTP_HOST, SOURCE_API_TOKEN, SOURCE_API_OPEN }) =>
        exposureOfSource(HTTP_HOST, SOURCE_API_TOKEN, SOURCE_API_OPEN === 'on'),
    ],
  );
  const rabbitmq = brokerOf(configuration);
  checkForBroker(kinds, rabbitmq);
  const { SYSTEM: system, SOURCE_DATABASE_URL, HTTP_HOST, HTTP_PORT, SOURCE_API_TOKEN: token } = configuration;
  const stopTimeout = parseDuration(configuration.STOP_TIMEOUT);

  const open = async (host: Host): Promise<Address> => {
    const { logger, closers } = host;
    const tracing = await openTracing(system, env, host);
    const pool = createSourcePool(SOURCE_DATABASE_URL, { name: system, logger, max: SOURCE_CONNECTIONS });
    closers.push('the pool of the source database', () => pool.end());

    const registry = createMetricsRegistry({ system }, host);
    const lanes = lanesOf(kinds);
    const migrates = configuration.MIGRATE === 'on';
    const context = { system, pool, lanes, migrates, pageSize: configuration.PUBLISH_PAGE_SIZE, logger };
    const source =
      'load' in origin
        ? (await origin.load())({ ...context, env, settings: configuration, registry, closers })
        : attachedSource(context, origin, kinds);
    const isContinuous = env.PUBLISH ? configuration.PUBLISH === 'continuously' : source.isContinuous;
    const database = createSourceDatabase(context, source);
    const publishing = createPublishing(source, {
      ...context,
      rabbitmq,
      outageLimit: parseDuration(configuration.PUBLISH_OUTAGE_LIMIT),
      retention: shortestRetentionOf(kinds),
      metrics: createSourceMetrics(registry),
      tracing,
    });

    const allowedOrigins = listOrigins(configuration);
    const prefix = configuration.RABBITMQ_PREFIX;
    const lags = new Map<string, number>();
    const notReady = async () => publishing.whyStuck() ?? (await whyNotReady({ ...source, database }));
    const { current: report } = startReporting({ role: `source ${system}`, rabbitmq, notReady }, host);
    const services: SourceServices = { ...context, ...source, lags, database, publishing, prefix, report };
    const app = await createApp({ ...services, registry, logger, allowedOrigins, token });
    closers.push('the HTTP server', async () => {
      // An idle client must not keep the process from stopping.
      const timer = setTimeout(() => app.server.closeAllConnections(), stopTimeout / 4);
      await app.close().finally(() => clearTimeout(timer));
    });
    closers.push('the work of requests', () => source.stop?.());
    closers.push('the connection to the broker', () => publishing.disconnect());
    let continuing: Promise<void> | undefined;
    closers.push('continuous publishing', () => continuing);
    let heartbeats: Promise<void> | undefined;
    closers.push('the heartbeats', () => heartbeats);
    closers.push('the run', () => publishing.stop(stopTimeout / 3));

    const tasks = createTasks(logger);
    closers.push('the preparation of the database and the start of automatic runs', tasks.stop);
    await app.listen({ host: HTTP_HOST, port: HTTP_PORT });
    const publish = async (): Promise<void> => {
      const stop = tasks.signal;
      host.onState('the source database is not ready');
      await database.prepare(stop);
      if (stop.aborted) return;
      tasks.start(backlogTask({ pool, registry, lags, openTables: source.openTables, isContinuous, logger }));
      const hasStoppedTables = async () => (await source.openTables()).stopped.length > 0;
      if (hasRetention(kinds) && !('load' in origin))
        heartbeats = publishing.sendHeartbeats(heartbeatIntervalOf(kinds), hasStoppedTables, stop);
      if (isContinuous) continuing = publishing.publishContinuously(source, stop);
      else
        await publishing
          .connect()
          .catch((err: unknown) => logger.debug({ err }, 'the first run will connect to the broker'));
      host.onState(undefined);
    };
    publish().catch(host.fail);
    return addressOf(app.server);
  };
  return { name: system, settings: configuration, stopTimeout, warnings, open };
}
