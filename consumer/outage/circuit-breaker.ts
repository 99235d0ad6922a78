import { prepareDestination } from '../../db/destination/prepare.ts';
import { probeDestination } from '../../db/destination/probes.ts';
import { OlderProcessError } from '../../db/destination/upgrade.ts';
import { isTableError } from '../../db/errors.ts';
import { CodedError, isError } from '../../runtime/errors.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import { explainFailure, isProgrammingError, logFailure } from '../../runtime/programming-errors.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { createState, type State } from '../lane.ts';
import { createRuleKeeper } from '../scheduler/rules.ts';
import { isFatal, runSession, type SessionContext } from '../session.ts';
import { createSchedules, type Schedules } from '../tasks/schedules.ts';
import { DAMAGED } from './hold.ts';

/** The initial batch size at startup. After an outage, batches start smaller. */
const FIRST_BATCH = 300;

const isDamage = (error: unknown): boolean =>
  isTableError(error) ||
  (error instanceof CodedError && ['ACCESS_DENIED', 'SCHEMA_INCOMPLETE', 'MIGRATIONS_PENDING'].includes(error.code)) ||
  (isError(error) && isTableError(error.cause));

function warningFor(error: unknown): string {
  if (error instanceof OlderProcessError) return 'waiting to upgrade the destination database';
  if (error instanceof CodedError && error.code === 'MIGRATIONS_RUNNING')
    return 'waiting for the migration of another process';
  return isDamage(error) ? DAMAGED : 'consuming is paused until the servers respond';
}

/** The `SessionContext` fields that the circuit breaker provides. */
type Provided = 'firstBatch' | 'onSettled' | 'onOutage' | 'schedules' | 'rules' | Exclude<keyof State, 'wakeUps'>;

/**
 * The circuit breaker. Runs a session only while the destination accepts writes and the broker responds, and fetches nothing between
 * sessions. `stop` drains in-flight work first, whereas `cutOff` stops immediately. Only rejects if an error `isFatal`,
 * or on a programming error during startup. Once consuming has begun, a programming error only
 * ends the current session, because a single message may have caused it.
 */
export function consumeWhilePossible(
  context: Omit<SessionContext, Provided> & {
    /** Called when either value changes. `outage` explains why nothing is being stored. `blocked` explains why some tables aren't accepting rows. */
    onState: (outage: string | undefined, blocked: string | undefined) => void;
  },
): Promise<void> {
  const { configuration, pool, kinds, lanes, logger, stop, metrics, onState } = context;
  const { migrates } = configuration;
  let outage: string | undefined = 'starting';
  const onChange = () => onState(outage, tables.notReady());
  const state = createState({ ...context, served: configuration.lanes, onChange });
  const { tables, keeper, sampler, wakeUps } = state;
  const configured = [...kinds.values()];
  const rules = createRuleKeeper(context);
  let schedules: Schedules | undefined;
  // These tasks also run during a broker outage. Otherwise, our scheduling rules would expire, and a consumer with another config could loosen them.
  const tasks = createTasks(logger);
  tasks.start(rules.task, sampler.task);
  let hasStarted = false;
  const report = (reason: string | undefined, isOutage = reason !== undefined) => {
    hasStarted ||= reason === undefined;
    metrics.outage.set(Number(isOutage));
    // If every short run had to wake its database, no expired lease would ever count as a crash.
    if (hasStarted || !context.shortRun) keeper.onOutage(reason !== undefined);
    outage = reason;
    onChange();
  };
  // Prefix for error messages, because errors such as a refused connection don't say which server failed.
  let prefix = '';
  let firstBatch: number | undefined = FIRST_BATCH;
  return keepRunning(
    async (works) => {
      prefix = 'destination: ';
      // Repeat the setup after an outage, because the database may have been replaced. Skip kinds whose table is unusable, so that a
      // dropped table neither stops the other kinds nor is silently recreated empty.
      const working = new Map([...kinds].filter(([name]) => !tables.isBlocked(name)));
      await prepareDestination(configuration.destinationUrl, working, logger, migrates, {
        share: context.shares.own,
        stop,
        onProgress: (progress) => report(prefix + progress, false),
      });
      await probeDestination(pool);
      await context.join(configuration.lanes);
      const selected = lanes.select(configuration.lanes);
      const served = configured.filter(({ name }) => selected.includes(lanes.of(name)));
      schedules ??= createSchedules(served, { ...context, wakeUps });
      await tables.check(served, context.attached);
      await rules.register();
      prefix = '';
      // Only reset the backoff once messages settle, because a session may open successfully and then always fail on its first messages.
      await runSession({ ...context, ...state, schedules, rules, firstBatch, onSettled: works, onOutage: report });
    },
    {
      stop,
      onFailure: (error) => {
        firstBatch = undefined;
        if (isFatal(error)) throw error;
        if (isProgrammingError(error) && !hasStarted) throw error;
        report(explainFailure(error, prefix), !isProgrammingError(error));
        logFailure(logger, { err: error }, warningFor(error));
      },
    },
  ).finally(tasks.stop);
}
