// Finds out when a short run is idle, and does the periodic work whose intervals it would never reach.
import { readDueLanes } from '../../db/destination/scheduler/due.ts';
import { recheckKeyed, type Runner } from '../../db/destination/scheduler/keyed-schedules.ts';
import { readProcesses } from '../../db/destination/status/presence.ts';
import { isTemporary } from '../../db/errors.ts';
import { pause, unlessAborted } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { Tasks } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import type { Pump } from '../scheduler/pump.ts';
import type { RuleKeeper } from '../scheduler/rules.ts';
import type { Tables } from '../tables/tables.ts';
import type { Schedules } from '../tasks/schedules.ts';
import type { ShortRun } from './run.ts';

/** A run waits this many milliseconds for a rate limit or an unavailable service. After that, it leaves the lane to the next run. */
const LONGEST_WAIT = 5_000;
const INTERVAL = 50;

/** These tasks first run after an interval. Begin with them, because a run may always reach its time limit. */
const AT_START = ['other configs', 'fold totals', 'leftovers'];
/** These tasks make messages due. */
const FOR_WORK = ['kinds', 'jobs from SQL', 'waits', 'schedules'];
const AT_END = ['other configs', 'unrecorded attempts', 'kept data and results', 'retention', 'fold totals'];

interface WatchContext extends Needs<'pool' | 'wakeUps' | 'logger'> {
  tasks: Tasks;
  pumps: ReadonlyMap<string, Pump>;
  schedules: Schedules;
  runners: readonly Runner[];
  rules: RuleKeeper;
  tables: Pick<Tables, 'notReady'>;
  carrier: { catchUp?(): Promise<void> };
  ending: AbortSignal;
}

/** Ends or fails the run, unless the session ends first. Never rejects. */
export async function watchUntilIdle(run: ShortRun, context: WatchContext): Promise<void> {
  const { pool, tasks, pumps, wakeUps, ending } = context;
  const isBusy = () => [...pumps.values()].some((pump) => pump.isBusy());

  async function waitWhile(condition: () => boolean): Promise<void> {
    while (condition() && !ending.aborted) await pause(INTERVAL, ending);
    ending.throwIfAborted();
  }

  async function lanesAreIdle(): Promise<boolean> {
    await waitWhile(isBusy);
    const open = [...pumps].flatMap(([lane, pump]) => (pump.isStalled(LONGEST_WAIT) ? [] : lane));
    const due = await readDueLanes(pool, open, LONGEST_WAIT);
    for (const { name, hasWork } of due) if (hasWork) wakeUps.wakeUp(name);
    return due.length === 0 && !isBusy();
  }

  async function isIdle(): Promise<boolean> {
    if (!(await lanesAreIdle())) return false;
    for (const hasWork of run.otherWork) if (await hasWork()) return false;
    const before = run.attempts();
    for (const schedule of context.schedules) schedule.recheck();
    for (const runner of context.runners) await recheckKeyed(pool, runner);
    await tasks.catchUp(...FOR_WORK);
    return (await lanesAreIdle()) && run.attempts() === before;
  }

  async function drain(): Promise<void> {
    while (!(await isIdle())) await pause(2 * INTERVAL, ending);
  }

  async function finish(): Promise<void> {
    await drain();
    run.hasDrained = true;
    await waitWhile(() => performance.now() < run.waitsDueAt);
    const consumers = (await readProcesses(pool)).filter(({ lanes }) => lanes.length > 0);
    if (consumers.length === 1) await context.rules.round({ isAlone: true });
    await context.carrier.catchUp?.();
    await tasks.catchUp(...AT_END);
    // Look again, because time has passed, and those tasks can move messages into our lanes.
    await drain();
    await tasks.catchUp('fold totals');
  }

  function onFailure(err: unknown): void {
    if (!isTemporary(err)) throw err;
    run.failure = reasonOf(err);
    context.logger.warn({ err }, 'finishing the run failed and will be repeated');
  }

  // These tasks log their failures, which must not keep messages from running.
  for (const name of AT_START) await unlessAborted(tasks.catchUp(name), ending).catch(() => undefined);
  try {
    const finishing = () => {
      run.failure = undefined;
      return unlessAborted(finish(), ending);
    };
    await retry(finishing, { stop: ending, onFailure });
    const blocked = context.tables.notReady();
    if (blocked === undefined) run.end(true);
    else run.fail(blocked);
  } catch (error) {
    if (!ending.aborted) run.fail(reasonOf(error));
  }
}
