import { setMaxListeners } from 'node:events';
import { randomUUID } from 'node:crypto';
import { withPrefixHints } from '../config/settings.ts';
import { SERVER_WAKE_UP } from '../db/destination/check.ts';
import { consumerShares } from '../db/destination/budgets.ts';
import { budgetOf } from '../runtime/budgets.ts';
import { checkStores } from '../db/check-stores.ts';
import { chooseAttemptLog } from '../db/attempt-log/choose.ts';
import { createDestinationPool } from '../db/destination/pool.ts';
import { createJoin } from '../db/destination/join.ts';
import { writeReport } from '../db/destination/status/reports.ts';
import { hasBroker, type Kinds } from '../messages/message-kind.ts';
import type { Listener } from '../messages/listener.ts';
import { pluginsOf } from '../messages/plugin.ts';
import { CONSUMER } from '../messages/record.ts';
import type { Services } from '../messages/services.ts';
import type { AttachedTable } from '../messages/source-table.ts';
import { formerBroker } from '../rabbitmq/former-broker.ts';
import { startReporting } from '../rabbitmq/reports.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { DEBUGGER_WARNING, isDebugged } from '../runtime/debugger.ts';
import type { ConsumerHandle } from '../runtime/embedded.ts';
import {
  type Address,
  allocateYoung,
  createClosers,
  type Host,
  keepHeapSmall,
  runProcess,
  type Service,
  startHealthServer,
} from '../runtime/lifecycle.ts';
import { createMetricsRegistry } from '../runtime/meters.ts';
import { requireFilesInBundle } from '../runtime/package-files.ts';
import type { SendReport } from '../runtime/reports.ts';
import { createTasks } from '../runtime/tasks.ts';
import { openTracing } from '../runtime/tracing.ts';
import { createActivity } from './observers/activity.ts';
import { setUpConsumer } from './configuration.ts';
import { warnOfMisplaced } from './scheduler/rules.ts';
import { createEvents } from './observers/events.ts';
import { createAttemptsLog } from './observers/log.ts';
import { watchForLostCommits } from './observers/lost-commits.ts';
import { createConsumerMetrics, metricsListener } from './observers/metrics.ts';
import { consumeWhilePossible } from './outage/circuit-breaker.ts';
import { QUARANTINE_VARIABLE } from './quarantine/fork.ts';
import { runQuarantineProcess } from './quarantine/child.ts';
import { withFormat } from '../runtime/format.ts';
import { type Application, findOwner, openServices } from './services.ts';
import { attachBroker } from './broker/carrier.ts';
import { workAlone } from './scheduler/alone.ts';
import { createHistory } from './observers/history.ts';
import { requireAddress } from '../db/destination/address.ts';
import type { ShortRun } from './until-idle/run.ts';
import { createWakeUps } from './scheduler/wake-ups.ts';

/** Milliseconds reserved at the end of `STOP_TIMEOUT` for returning unfinished work to the broker. */
const TIME_TO_GIVE_BACK = 2_000;

/** Options that cannot come from the settings. */
interface ConfigOptions extends Application {
  warnings: readonly string[];
  attached: readonly AttachedTable[];
  sources: readonly string[];
  shortRun?: ShortRun | undefined;
}

/**
 * Runs a consumer for the given kinds until it is stopped. If the settings are invalid, prints the errors and sets exit code 1. Messages
 * that crash the consumer are isolated in a child process, which reruns the calling program.
 */
export async function runConsumer(
  env: NodeJS.ProcessEnv,
  kinds: Kinds,
  listeners: readonly Listener[] = [],
  options: ConfigOptions = { warnings: [], attached: [], sources: [] },
): Promise<void> {
  // Let the heap grow more than in our other processes, because full garbage collections limit the consumer's throughput.
  keepHeapSmall(180);
  allocateYoung();
  try {
    const lane = process.env[QUARANTINE_VARIABLE];
    if (lane) await runQuarantineProcess(lane, setUpConsumer(env, kinds, listeners), env, options);
    else await runProcess(consumerService(env, kinds, listeners, options));
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    process.stderr.write(`The consumer's settings are invalid:\n${withPrefixHints(error.message, process.env)}\n`);
    process.exitCode = 1;
  }
}

/** Builds the consumer's `Service`. Throws a `ConfigurationError` if the settings are invalid. */
export function consumerService(
  env: NodeJS.ProcessEnv,
  kinds: Kinds,
  listeners: readonly Listener[],
  { warnings, attached, sources, services: given, around, shortRun }: ConfigOptions,
): Service<ConsumerHandle> {
  requireFilesInBundle(kinds.values());
  const setup = setUpConsumer(env, kinds, listeners);
  const { configuration } = setup;
  const { stopTimeout, destinationUrl, attemptLogTtl: ttl, rabbitmq } = configuration;

  const open = async (host: Host): Promise<ConsumerHandle> => {
    const { logger, closers, isEmbedded } = host;
    if (isDebugged()) logger.warn(DEBUGGER_WARNING);
    const owner = findOwner(kinds);
    if (owner) {
      logger.warn(
        "not starting a second consumer, because a consumer has started this application through the config's services",
      );
      host.onState(undefined);
      shortRun?.end(false);
      return owner;
    }
    requireAddress(env);
    const ofTracing = createClosers(logger);
    closers.push('tracing', () => ofTracing.closeAll());
    const registry = createMetricsRegistry({}, host);
    const metrics = createConsumerMetrics(registry, kinds);
    const stop = new AbortController();
    // Every lane and every queue adds listeners, which would trigger Node's leak warning.
    setMaxListeners(0, stop.signal);
    let state: string | undefined = 'starting';
    const notReady = () => (isEmbedded && stop.signal.aborted ? 'stopped' : state);
    let laneState: Record<'outage' | 'blocked', string | undefined> = { outage: state, blocked: undefined };
    shortRun?.start(host, stop, stopTimeout, () => laneState.outage);
    let address: Address | undefined;
    // Short runs may overlap, so they cannot share the default port.
    if (!(isEmbedded || shortRun) || env.CONSUMER_HTTP_PORT) {
      const { close, url, port } = await startHealthServer({ ...configuration.http, registry, notReady });
      closers.push('health server', close);
      logger.info({ port }, 'health and metrics');
      address = { url, port };
    }

    const shares = consumerShares(budgetOf('consumer', configuration.destinationConnections));
    const pool = createDestinationPool(destinationUrl, { name: withFormat('consumer'), logger, share: shares.own });
    closers.push('destination pool', () => pool.end());
    const attemptLog = await chooseAttemptLog(configuration, logger, shares.attemptLog);
    closers.push('attempt log', () => attemptLog.close());
    await checkStores(destinationUrl, attemptLog, logger, shares.own);

    const leaves = hasBroker(kinds) ? undefined : formerBroker(rabbitmq, configuration.isBrokerPrivate);
    const join = createJoin(
      { ...configuration, role: 'consumer', kinds: setup.kinds, lanes: setup.lanes, warnings, pool, leaves },
      host,
    );

    const parts = await Promise.all(pluginsOf(kinds).flatMap(({ consumer }) => consumer?.() ?? []));
    const partStates = new Map<number, string | undefined>();
    const report = () => {
      const waiting = laneState.outage ?? (partStates.size < parts.length ? 'starting' : undefined);
      state = waiting ?? laneState.blocked ?? [...partStates.values()].find(Boolean);
      // Don't block application startup on table or plugin problems, because they only stop the affected kind.
      host.onState(waiting);
    };

    const cutOff = new AbortController();
    setMaxListeners(0, cutOff.signal);
    const log = createAttemptsLog(logger);
    closers.push('log of attempts', log.close);
    const lostCommits = watchForLostCommits({ pool, kinds, logger });
    const history = createHistory({ pool, kinds });
    const tasks = createTasks(logger);
    closers.push('tasks of observers', tasks.stop);
    const wakeUps = createWakeUps();
    tasks.start(wakeUps.resting(SERVER_WAKE_UP, lostCommits.task), history.task);
    const broker = hasBroker(kinds)
      ? attachBroker({ attemptLog, ttl, rabbitmq, logger, metrics }, stop.signal)
      : undefined;
    // With a broker, processing continues without the attempt log, so its outage is reported, but does not fail the readiness check.
    const partProblems = new Map<object, string | undefined>();
    const problem = () => [state ?? broker?.outage(), ...partProblems.values()].filter(Boolean).join('; ') || undefined;
    const write: SendReport = (one) => writeReport(pool, one);
    startReporting({ role: 'consumer', rabbitmq: broker && rabbitmq, notReady: problem, write }, host);
    const activity = createActivity(kinds);
    const events = createEvents(
      [
        metricsListener(metrics),
        activity.listener,
        history.listener,
        lostCommits.listener,
        log,
        ...(shortRun ? [shortRun.listener] : []),
        ...warnOfMisplaced({ ...setup, logger }),
        ...setup.listeners,
      ],
      logger,
    );
    const consume = async (services: Services) =>
      consumeWhilePossible({
        ...{ ...setup, services, around, attached, sources, pool, shares, metrics, activity, logger, isEmbedded },
        join,
        wakeUps,
        shortRun,
        openCarrier: broker?.openCarrier ?? ((session, ofSession) => workAlone({ ...session, attemptLog }, ofSession)),
        // Tracing starts after the services, because they may register the application's SDK.
        tracing: await openTracing('consumer', env, { ...host, closers: ofTracing }),
        // An application may run several consumers in one process.
        consumerId: isEmbedded ? `${CONSUMER}:${randomUUID()}` : CONSUMER,
        events,
        stop: stop.signal,
        cutOff: cutOff.signal,
        onState: (outage, blocked) => {
          laneState = { outage, blocked };
          report();
        },
      });
    const handle = { ...address, notReady, metrics: () => registry.metrics() };
    // The services start in the background, so that a signal or an abort does not have to wait for them.
    const consuming = openServices(given, { kinds, handle, closers, logger, stop: stop.signal }).then(
      (services) => services && consume(services),
    );
    const runningParts = parts.map((run, index) =>
      run({
        ...{ ...setup, pool, logger, registry, stop: stop.signal, cutOff: cutOff.signal },
        onSettled: events.settled,
        keepRunningWhile: (hasWork) => void shortRun?.otherWork.push(hasWork),
        isConsuming: () => laneState.outage === undefined,
        onProblem: (owner, problem) => void partProblems.set(owner, problem),
        onState: (problem) => {
          partStates.set(index, problem);
          report();
        },
      }),
    );
    for (const work of [consuming, ...runningParts]) work.catch(host.fail);
    closers.push('consumer and recorder', async () => {
      stop.abort();
      const interrupt = () => {
        if (shortRun) logger.warn('interrupting the work in flight, which starts again in the next run');
        cutOff.abort();
      };
      const left = Math.min(stopTimeout - TIME_TO_GIVE_BACK, shortRun?.timeForHandlers(TIME_TO_GIVE_BACK) ?? Infinity);
      const timer = setTimeout(interrupt, Math.max(0, left));
      await Promise.allSettled([consuming, broker?.recording, ...runningParts]);
      clearTimeout(timer);
    });
    return handle;
  };
  return { name: 'consumer', settings: configuration, stopTimeout, warnings, open, ended: shortRun?.ended };
}
