import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { webShares } from '../../db/destination/budgets.ts';
import { learnVirtualHosts } from '../../desk/store/origins.ts';
import { createOwnershipReader } from '../../desk/teams/ownership.ts';
import { poolFor } from '../../db/shared-pool.ts';
import { checkBrokerSettings, withAttemptLog } from '../../config/broker.ts';
import { withPrefixHints } from '../../config/settings.ts';
import { budgetOf } from '../../runtime/budgets.ts';
import { checkStores } from '../../db/check-stores.ts';
import { chooseAttemptLog } from '../../db/attempt-log/choose.ts';
import type { Name } from '../../rabbitmq/topology.ts';
import { createTasks, type Task } from '../../runtime/tasks.ts';
import { learnTables } from '../../tables/schema/descriptions.ts';
import { createCountingPool, createWebPool, createVerifyPool } from '../../db/destination/pool.ts';
import { WrongPrefixError } from '../../db/destination/prefix.ts';
import { ConfigConflictError, learnHiddenFields, locateLanes } from '../../db/destination/configs.ts';
import { createJoin } from '../../db/destination/join.ts';
import { BrokerInUseError } from '../../db/destination/recovery/leave-broker.ts';
import { createUserSessions } from '../../db/destination/access/user-sessions.ts';
import type { ConfiguredChannel } from '../../messages/channels.ts';
import { hasBroker, type Kinds } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { checkForBroker, checkForWeb } from '../../messages/plugin.ts';
import { checkRetention } from '../../messages/retention.ts';
import type { ConfiguredSource } from '../../messages/source-table.ts';
import { NO_TEAMS, type Teams } from '../../messages/teams.ts';
import { formerBroker } from '../../rabbitmq/former-broker.ts';
import { inTime } from '../../runtime/abort.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { PRIVATE_BROKER_VARIABLE } from '../../runtime/data-folder.ts';
import {
  type Address,
  addressOf,
  type Host,
  keepHeapSmall,
  runProcess,
  type Service,
  startHealthServer,
} from '../../runtime/lifecycle.ts';
import type { ConsumerHandle } from '../../runtime/embedded.ts';
import { withFormat } from '../../runtime/format.ts';
import { createMetricsRegistry } from '../../runtime/meters.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import { openTracing } from '../../runtime/tracing.ts';
import type { HttpServer } from '../http/http-server.ts';
import { exposureOfWeb } from '../http/exposure.ts';
import { createIntakeServer } from '../http/intake.ts';
import { verifyTask } from '../verify/background.ts';
import { spotCheckTask } from '../verify/spot-check.ts';
import { createTickets } from './accept.ts';
import { watchActivity } from './activity.ts';
import { createApp } from './app.ts';
import { extraRowsTask } from './balance/extra-rows.ts';
import { readWebConfiguration } from './configuration.ts';
import { erasuresTask } from './erasure/cleaner.ts';
import { cleanFeed } from './erasure/feed.ts';
import { createFeed } from './feed/feed.ts';
import { createFeedClients, feedTasks } from './feed/socket.ts';
import { createTeamFeeds, teamFeedsTask } from './feed/teams.ts';
import type { Authenticator } from './access/actor.ts';
import { ensureFirstOperator, readSigningSecret } from './access/first-operator.ts';
import { createLoginLink } from './access/link.ts';
import { createPasswords } from './access/passwords.ts';
import { createMasking } from './masking.ts';
import { createWebMetrics } from './metrics.ts';
import { checkChannels, NO_DESK_URL, startNotifier } from './notifications/notifier.ts';
import { createHealth } from './status/facts.ts';
import { createMonitor } from './status/monitor.ts';
import { startWorker } from './dead-letters/worker.ts';
import { webPartsOf } from './plugin.ts';
import { feedTotalsTask } from './totals/totals.ts';
import { createSchedulerCounter } from './scheduler/counts.ts';
import { brokerTransport } from './transport/broker.ts';
import { postgresTransport } from './transport/postgres.ts';
import { createUpgradeGate } from './upgrade-gate.ts';
import { requireAddress } from '../../db/destination/address.ts';

/** Statement timeout for HTTP requests, in milliseconds. */
const STATEMENT_TIMEOUT = 5_000;

/** The config options that the web process needs in addition to the kinds. */
interface WebConfig {
  warnings?: readonly string[];
  notify?: readonly ConfiguredChannel[];
  sources?: Readonly<Record<string, ConfiguredSource>>;
  teams?: Teams;
  /** Replaces the first operator with a link that is valid until the service stops. */
  hasLoginLink?: boolean;
  /** A consumer in the same process, whose readiness and metrics we serve, too. */
  consumer?: () => ConsumerHandle | undefined;
}

/** Runs a web process for the given kinds until it is stopped. If the settings are invalid, prints the errors and sets exit code 1. */
export async function runWeb(env: NodeJS.ProcessEnv, kinds: Kinds, config: WebConfig = {}): Promise<void> {
  keepHeapSmall();
  try {
    await runProcess(webService(env, kinds, config));
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    process.stderr.write(
      `The settings of the web process are invalid:\n${withPrefixHints(error.message, process.env)}\n`,
    );
    process.exitCode = 1;
  }
}

type Addresses = Address & { intake?: Address; loginUrl?: string };

/** Options for mounting the web process in a host application instead of listening on a port. */
interface Mount {
  /** Authenticates the host application's users, replacing the built-in login. */
  authenticator: Authenticator;
  /** Called once the server is ready to handle requests. */
  serve: (app: HttpServer) => void;
}

/** Builds the web process's `Service`. Throws a `ConfigurationError` if the settings are invalid. */
export function webService(env: NodeJS.ProcessEnv, kinds: Kinds, config: WebConfig, mount?: Mount): Service<Addresses> {
  const { warnings = [], notify: channels = [], sources = {}, teams = NO_TEAMS } = config;
  checkBrokerSettings(kinds, env);
  const configuration = readWebConfiguration(withAttemptLog(kinds, env), teams);
  checkForWeb(kinds);
  checkRetention(kinds, env, 'web');
  checkChannels(channels);
  checkForBroker(kinds, configuration.rabbitmq);
  const lanes = lanesOf(kinds);
  const link = config.hasLoginLink ? createLoginLink() : undefined;
  const hasFirstOperator = !mount && !link;
  const login = {
    ...configuration.login,
    ...(mount && { outside: mount.authenticator }),
    ...(!hasFirstOperator && ({ reading: 'private' } as const)),
    link: link?.authenticator,
    teams,
  };
  const { stopTimeout, destinationUrl, maxAttempts, rabbitmq, secretsFolder } = configuration;

  const open = async (host: Host): Promise<Addresses> => {
    const { logger, closers } = host;
    requireAddress(env);
    // Like metrics, traces keep the legacy service name, because dashboards filter on it.
    const tracing = await openTracing('storefront', env, host);
    const registry = createMetricsRegistry({}, host);
    const metrics = createWebMetrics(registry, kinds);
    const passwords = createPasswords();
    // A process with a login link must run without a writable folder, so by default its sessions end when it stops.
    const signingSecret =
      configuration.signingSecret ?? (hasFirstOperator ? await readSigningSecret(secretsFolder) : randomUUID());

    const statementTimeout = responseTimeout(STATEMENT_TIMEOUT);
    const timeouts = { statementTimeout, queryTimeout: statementTimeout + 3_000 };
    const shares = webShares(budgetOf('web', configuration.destinationConnections));
    const pool = createWebPool(destinationUrl, { name: 'web', logger, share: shares.requests, ...timeouts });
    closers.push('the database pool of requests', () => pool.end());
    const operatorPool = createWebPool(destinationUrl, { name: withFormat('web: tasks'), logger, share: shares.tasks });
    closers.push('the database pool of tasks', () => operatorPool.end());
    const countingPool = poolFor(operatorPool, shares.totals);
    const deskPool = createCountingPool(destinationUrl, { name: 'web: desk', logger, share: shares.commands });
    closers.push('the database pool of desk commands', () => deskPool.end());
    const verifyPool = createVerifyPool(destinationUrl, { name: 'web: verify', logger, share: shares.verify });
    closers.push('the database pool of comparisons', () => verifyPool.end());
    const userSessions = createUserSessions(destinationUrl, {
      name: 'web: kinds',
      logger,
      share: shares.kinds,
      ...timeouts,
    });
    closers.push('the database pool of kinds', userSessions.close);
    const attemptLog = await chooseAttemptLog(configuration, logger, shares.attemptLog);
    closers.push('the attempt log', () => attemptLog.close());
    await checkStores(destinationUrl, attemptLog, logger, shares.tasks);

    const upgrade = createUpgradeGate(pool);
    const feed = createFeed({ copyId: randomUUID(), maxAttempts, now: Date.now() });
    const clients = createFeedClients({ metrics, logger });
    const teamFeeds = createTeamFeeds(maxAttempts);
    const readOwnership = createOwnershipReader(pool, kinds, teams);
    const readSchedulerCounts = createSchedulerCounter(pool, deskPool);
    const isPrivate = Boolean(env[PRIVATE_BROKER_VARIABLE]);
    const parts = { ...configuration, pool, kinds, lanes, attemptLog, readSchedulerCounts, isPrivate, logger };
    const { transport, ...route } = hasBroker(kinds)
      ? { transport: brokerTransport(parts, host), rabbitmq, leaves: undefined }
      : { transport: postgresTransport(parts), rabbitmq: undefined, leaves: formerBroker(rabbitmq, isPrivate) };
    const { queues } = transport;
    const join = createJoin(
      { ...configuration, ...route, role: 'web', kinds, lanes, channels, warnings, pool: operatorPool },
      host,
    );
    let hasJoined = false;
    // Requests and operations do not wait for the join, but must not put a message into the wrong lane. If this fails, the destination
    // is either new or unavailable.
    const locate = () => (hasJoined ? undefined : locateLanes(pool, lanes).catch(() => undefined));
    // If the destination does not answer, the route reports that.
    const learnHidden = () =>
      inTime(Promise.all([learnHiddenFields(pool, kinds), learnVirtualHosts(pool, kinds)]), 1_000).catch(
        () => undefined,
      );
    // The process stays ready once the totals have loaded. If the destination goes down later, the page still works and reports the outage.
    let notReady: string | undefined = 'the totals have not been read yet';
    const monitor = createMonitor({ pool: operatorPool, queues, lanes, ...route, notReady: () => notReady }, host);
    const tasks = createTasks(logger);
    const masking = createMasking({ pool: deskPool, kinds, attemptLog, stop: tasks.signal });
    const readers = { pool, deskPool, queues, readSchedulerCounts, monitor, masking };
    const services = { ...configuration, ...readers, env, kinds, sources, lanes, metrics, logger };
    const health = await createHealth(services);
    const tickets = createTickets(transport.announce, lanes, logger);
    closers.push('the transport', async () => {
      await inTime(tickets.close(), stopTimeout / 4);
      await transport.close?.();
    });
    const moreMetrics = () => config.consumer?.()?.metrics();
    const whyNotReady = () => notReady ?? config.consumer?.()?.notReady();
    const app = await createApp({
      ...services,
      health,
      readOwnership,
      feedOfTeams: teamFeeds.of,
      learnHidden,
      requireUpgraded: upgrade.requireDone,
      locate,
      userSessions,
      attemptLog,
      feed,
      clients,
      record: transport.record,
      tickets,
      registry,
      moreMetrics,
      tracing,
      passwords,
      login: { ...login, signingSecret },
      ...(mount && { isMounted: true }),
      notReady: whyNotReady,
    });
    const intake = createIntakeServer(app, () => notReady === undefined);
    closers.push('the HTTP server', async () => {
      // A client that does not read its response must not delay the shutdown.
      const timer = setTimeout(() => {
        for (const server of [app.server, intake]) server.closeAllConnections();
      }, stopTimeout / 4);
      await Promise.all([app.close(), once(intake.close(), 'close')]).finally(() => clearTimeout(timer));
    });

    const { isIdle, noteActivity } = watchActivity(app, clients.count);
    const shared = { kinds, feed, metrics, stop: tasks.signal, logger };
    const totals = await feedTotalsTask({
      ...shared,
      url: destinationUrl,
      migrates: configuration.migrates,
      pool: countingPool,
      share: shares.totals,
      prepare: async () => {
        await join().catch((error: unknown) => {
          if ([WrongPrefixError, BrokerInUseError, ConfigConflictError].some((type) => error instanceof type))
            host.fail(error);
          throw error;
        });
        await learnHiddenFields(pool, kinds);
        await learnVirtualHosts(pool, kinds);
        hasJoined = true;
        await transport.approve?.();
        if (hasFirstOperator)
          await ensureFirstOperator({ pool, passwords, logger }, configuration.operator, secretsFolder);
      },
      onState: (reason) => {
        if (notReady !== undefined) notReady = reason;
        host.onState(notReady);
      },
    });
    const showsFailures = login.reading !== 'login';
    const webParts = await webPartsOf(kinds);
    const audience = {
      ...shared,
      attemptFields: webParts.flatMap(({ attemptFields }) => attemptFields ?? []),
      showsFailures,
      hasLaxConsumer: masking.hasLaxConsumer,
      isIdle,
      onAttempts: noteActivity,
      onConnection: monitor.onConnection,
    };
    const listening = transport.follow(audience, tasks);
    const worker = { ...configuration, ...shared, env, lanes, locate, pool: operatorPool, transport, isIdle };
    const desk = startWorker(worker, upgrade.after);
    closers.push('the desk', () => desk.stop(stopTimeout / 4));
    const { sourceApis, verifyInterval } = configuration;
    const comparing = { ...shared, pool: verifyPool, readQueue: (queue: Name) => queues.readConfirmed(queue) };
    closers.push('the tasks and the feed', () => Promise.all([tasks.stop(), listening]));
    tasks.start(
      { ...totals, isIdle },
      { ...masking.task, isIdle, runOnce: async (stop) => (hasJoined ? masking.task.runOnce(stop) : undefined) },
      ...feedTasks(feed, clients),
    );
    const laterTasks: (Task | undefined)[] = [
      monitor.task,
      monitor.snapshotsTask,
      ...webParts.map((part) => part.feedTask?.({ ...audience, pool: countingPool, maxAttempts })),
      teams.size > 0
        ? teamFeedsTask(teamFeeds, { ...audience, pool: countingPool, maxAttempts, clients, teams, readOwnership })
        : undefined,
      ...sourceApis.map((api) => extraRowsTask(api, { ...comparing, prefix: rabbitmq.prefix })),
      ...sourceApis.map((api) => spotCheckTask(api, comparing)),
      verifyTask({ ...comparing, sourceApis, interval: verifyInterval }),
      { ...erasuresTask({ ...shared, pool: operatorPool, attemptLog, rabbitmq, transport }), isIdle },
      { name: 'erasures in the feed', interval: 2_000, maxBackoff: 5_000, runOnce: () => cleanFeed(pool, feed) },
      // A table created at runtime may match a table name pattern in the config, so keep looking for such tables and add their kinds.
      {
        name: 'matched tables',
        interval: 1_000,
        maxBackoff: 5_000,
        isIdle,
        runOnce: () => learnTables(countingPool, kinds).then(() => undefined),
      },
    ];
    tasks.start(...laterTasks.map((task) => task && upgrade.after(task)));
    // The notifier starts last and stops first. Otherwise, it would mistake our own broker disconnect for an outage.
    if (channels.length > 0) {
      if (configuration.deskUrl === undefined) logger.warn(NO_DESK_URL);
      const notifier = startNotifier({
        ...services,
        pool: poolFor(deskPool, shares.notifier),
        channels,
        readFacts: health.readFacts,
        deskUrl: () => configuration.deskUrl ?? (app.server.listening ? addressOf(app.server).url : undefined),
        isReady: () => notReady === undefined,
      });
      closers.push('notifications', () => notifier.stop(stopTimeout / 8));
    }
    const { http, metricsPort, allowedOrigins } = configuration;
    if (metricsPort !== undefined) {
      const served = { registry, moreMetrics, notReady: whyNotReady };
      const { close } = await startHealthServer({ host: http.host, port: metricsPort, allowedOrigins, ...served });
      closers.push('the port for metrics', close);
    }
    await (mount ? app.ready() : app.listen(http));
    const exposure = mount ? undefined : exposureOfWeb(http.host, login.reading);
    if (exposure) logger.warn(exposure);
    mount?.serve(app);
    const own = mount ? { url: '', port: 0 } : addressOf(app.server);
    const address = { ...own, ...(link && { loginUrl: link.urlAt(own.url) }) };
    if (!configuration.intake) return address;
    await once(intake.listen(configuration.intake), 'listening');
    logger.info(`the intake port serves webhooks at ${addressOf(intake).url}`);
    return { ...address, intake: addressOf(intake) };
  };
  return { name: 'web', settings: configuration, stopTimeout, warnings, open };
}
