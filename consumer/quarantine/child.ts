import { chooseAttemptLog } from '../../db/attempt-log/choose.ts';
import { consumerShares } from '../../db/destination/budgets.ts';
import { locateLanes } from '../../db/destination/configs.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import type { Listener } from '../../messages/listener.ts';
import { hasBroker } from '../../messages/message-kind.ts';
import { outcomeOf } from '../../messages/record.ts';
import { logPublications } from '../../rabbitmq/attempt-records.ts';
import { follow } from '../../runtime/abort.ts';
import { type Closers, createClosers } from '../../runtime/lifecycle.ts';
import { createLogger } from '../../runtime/logger.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { openTracing } from '../../runtime/tracing.ts';
import { createAnnouncer } from '../broker/announcer.ts';
import { createKafkaQueue } from '../broker/kafka-queue.ts';
import { openBroker } from '../broker/broker.ts';
import { brokerOutlet, type RecordListener } from '../broker/outlet.ts';
import { queuedSuspects } from '../broker/suspects.ts';
import type { ConsumerSetup } from '../configuration.ts';
import { createState, openHold, type SharedContext } from '../lane.ts';
import { createEvents } from '../observers/events.ts';
import { createAttemptsLog } from '../observers/log.ts';
import { createConsumerMetrics } from '../observers/metrics.ts';
import { destinationOutlet } from '../scheduler/alone.ts';
import { type HandedOver, leasedSuspects } from '../scheduler/suspects.ts';
import { type Application, openServices } from '../services.ts';
import { EXIT_FAILED, HEARTBEAT_INTERVAL, LEASES_VARIABLE, type Report } from './fork.ts';
import { runWorker } from './worker.ts';
import { QUARANTINE } from '../../runtime/budgets.ts';
import { createHistory } from '../observers/history.ts';

/** After this many milliseconds, the process takes no more suspects, so that other lanes get their turn. */
const LONGEST_TURN = 5 * 60_000;

/** Entry point for the consumer's quarantine child process. Runs the suspects of one feed, then exits. */
export async function runQuarantineProcess(
  lane: string,
  setup: ConsumerSetup,
  env: NodeJS.ProcessEnv,
  config: Application,
): Promise<void> {
  const { configuration, kinds } = setup;
  const logger = createLogger('quarantine', configuration).child({ lane });
  const closers = createClosers(logger);
  const stop = new AbortController();
  const end = () => stop.abort();
  // The parent normally sends SIGTERM. If the parent is killed, the IPC channel disconnects instead.
  for (const signal of ['SIGTERM', 'SIGINT', 'disconnect']) process.on(signal, end);
  // The consumer may have died while this process was loading.
  if (!process.connected) end();
  const report = (what: Report) => process.connected && process.send?.(what);
  const heartbeats = setInterval(() => report({}), HEARTBEAT_INTERVAL);
  closers.push('heartbeats', () => clearInterval(heartbeats));
  let exitCode = 0;
  try {
    const handle = { notReady: () => undefined, metrics: () => Promise.resolve('') };
    const services = await openServices(config.services, { kinds, handle, closers, logger, stop: stop.signal });
    if (!services) throw new Error('stopped while the services were starting');
    const tracing = await openTracing('consumer', env, { closers, logger });
    const shares = consumerShares(QUARANTINE.connections);
    const pool = createDestinationPool(configuration.destinationUrl, { name: 'quarantine', share: shares.own, logger });
    closers.push('destination pool', () => pool.end());
    await locateLanes(pool, setup.lanes);

    const log = createAttemptsLog(logger);
    closers.push('log of attempts', log.close);
    const reporter: Listener = {
      settled: (attempts) => {
        for (const { outcome } of attempts)
          report({ outcome: outcomeOf(outcome), reason: outcome.state === 'dead' ? outcome.reason : undefined });
      },
    };
    const base = { ...setup, pool, shares, logger, metrics: createConsumerMetrics(), cutOff: stop.signal };
    const { outlet, queued } = await (hasBroker(kinds) ? withBroker : withoutBroker)(base, closers);
    const history = createHistory(base);
    const shared = {
      ...base,
      ...outlet,
      services,
      around: config.around,
      events: createEvents([log, reporter, history.listener, ...setup.listeners], logger),
      tracing,
      ...createState({ ...base, served: [lane], stop: stop.signal, isEmbedded: false }),
      stop: follow(stop.signal, AbortSignal.timeout(LONGEST_TURN)).signal,
      onHandler: () => report({ isHandling: true }),
    };
    const tasks = createTasks(logger);
    closers.push('tasks', () => {
      end();
      return tasks.stop();
    });
    tasks.start(shared.sampler.task, history.task, shared.strays.task(shared));
    const leased = process.env[LEASES_VARIABLE];
    const given = leased ? (JSON.parse(leased) as HandedOver) : undefined;
    await runWorker(lane, shared, given ? (worker) => leasedSuspects(given, worker) : queued);
    report({ isFinished: true });
  } catch (error) {
    logger.warn({ err: error }, 'the quarantine could not be emptied, the consumer tries again');
    exitCode = EXIT_FAILED;
  } finally {
    await closers.closeAll();
  }
  // The consumer restarts this process if any messages remain.
  process.exit(exitCode);
}

type Base = ConsumerSetup & Pick<SharedContext, 'pool' | 'shares' | 'logger' | 'metrics' | 'cutOff'>;

async function withBroker(base: Base, closers: Closers) {
  const broker = await openBroker({ ...base, onBlocked: () => undefined, stop: base.cutOff }, closers);
  // Just queue the records. The consumer will write them to the attempt log.
  const queue: RecordListener = (records, publish) => publish(logPublications(records, base.ttl));
  const kafka = createKafkaQueue({ ...base, onKafkaFull: () => undefined });
  const context = { ...base, recordListeners: [createAnnouncer(base, kafka), queue], ending: base.cutOff };
  const outlet = brokerOutlet(broker.publisherFor(base.cutOff), broker.transport, context);
  return { outlet, queued: queuedSuspects(broker, base.configuration.rabbitmq) };
}

async function withoutBroker(base: Base, closers: Closers) {
  const { configuration, logger, shares } = base;
  const attemptLog = await chooseAttemptLog({ ...configuration, migrates: false }, logger, shares.attemptLog);
  closers.push('attempt log', () => attemptLog.close());
  return { outlet: destinationOutlet({ ...base, attemptLog, hold: openHold(base, closers) }), queued: () => [] };
}
