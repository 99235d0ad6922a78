import { registerPrefix, WrongPrefixError } from '../../db/destination/prefix.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { probeDestination } from '../../db/destination/probes.ts';
import { RetryTransportUnavailableError } from '../../rabbitmq/tickets.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import { explainFailure, isProgrammingError, logFailure } from '../../runtime/programming-errors.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { createClaims } from '../claims.ts';
import { createStrays } from '../late-attempts.ts';
import { createWakeUps } from '../scheduler/wake-ups.ts';
import { createLeaseKeeper } from '../scheduler/keeper.ts';
import { createRuleKeeper } from '../scheduler/rules.ts';
import { runSession, type SessionContext } from '../session.ts';
import { createTables } from '../tables.ts';

/** Size of the first batch of a process. After an outage, batches start smaller. */
const FIRST_BATCH = 300;

/** The parts of a session's context that the circuit breaker adds. */
type Provided = 'firstBatch' | 'onSettled' | 'onOutage' | 'tables' | 'strays' | 'wakeUps' | 'keeper' | 'claims';

/**
 * The circuit breaker opens a session only while the destination database accepts writes and the broker responds. Nothing is fetched between sessions.
 * `stop` ends it once everything in flight is settled, `cutOff` ends it immediately. Rejects only with a `RetryTransportUnavailableError`, if the
 * broker does not support the configured transport, with a `WrongPrefixError`, or with a programming error before it has first consumed. A later one
 * only ends its session, because a single message may have caused it.
 */
export function consumeWhilePossible(
  context: Omit<SessionContext, Provided> & {
    /** Called when either reason changes. `outage` says why nothing is being stored, and `blocked` why some tables accept no rows. */
    onState: (outage: string | undefined, blocked: string | undefined) => void;
  },
): Promise<void> {
  const { configuration, pool, kinds, lanes, logger, stop, metrics, onState } = context;
  const { migrates } = configuration;
  let outage: string | undefined = 'starting';
  const onChange = () => onState(outage, tables.notReady());
  const tables = createTables({ pool, kinds, lanes, logger, migrates, served: configuration.lanes, onChange });
  const served = [...kinds.values()].filter(
    ({ name }) => configuration.lanes.length === 0 || configuration.lanes.includes(lanes.of(name)),
  );
  const keeper = createLeaseKeeper(configuration);
  const rules = createRuleKeeper(context);
  const claims = createClaims(context);
  const acrossSessions = { tables, keeper, claims, strays: createStrays(), wakeUps: createWakeUps() };
  // These tasks also run between sessions. Otherwise, an outage of the broker would let another config loosen the rules.
  const tasks = createTasks(logger);
  tasks.start(rules.task, claims.task);
  let hasStarted = false;
  const report = (reason: string | undefined, isOutage = reason !== undefined) => {
    hasStarted ||= reason === undefined;
    metrics.outage.set(Number(isOutage));
    keeper.onOutage(reason !== undefined);
    outage = reason;
    onChange();
  };
  // Database errors such as a refused connection do not name the database.
  let prefix = '';
  let firstBatch: number | undefined = FIRST_BATCH;
  return keepRunning(
    async (works) => {
      prefix = 'destination: ';
      // After an outage, this may be a different database.
      // A table that was dropped must neither stop the other kinds here, nor come back empty without an operator.
      const working = new Map([...kinds].filter(([name]) => !tables.isBlocked(name)));
      await prepareDestination(configuration.destinationUrl, working, logger, migrates);
      await probeDestination(pool);
      await registerPrefix(pool, configuration.prefixes);
      await tables.check(served, context.attached);
      await rules.register();
      prefix = '';
      // A session that opens but always fails at its first messages still needs a backoff.
      await runSession({ ...context, ...acrossSessions, firstBatch, onSettled: works, onOutage: report });
    },
    {
      stop,
      onFailure: (error) => {
        firstBatch = undefined;
        if (error instanceof RetryTransportUnavailableError || error instanceof WrongPrefixError) throw error;
        if (isProgrammingError(error) && !hasStarted) throw error;
        report(explainFailure(error, prefix), !isProgrammingError(error));
        logFailure(logger, { err: error }, 'consuming is paused until the destination database and the broker respond');
      },
    },
  ).finally(tasks.stop);
}
