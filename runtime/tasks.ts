// Runs periodic tasks. Scheduling, backoff, error logging and shutdown are handled here, so a task only implements a single run.
import { channel } from 'node:diagnostics_channel';
import { setMaxListeners } from 'node:events';
import { backoffDelay, MAX_TIMER } from './abort.ts';
import type { Logger } from './logger.ts';
import { isProgrammingError, logFailure } from './programming-errors.ts';

/** All times are in milliseconds. Runs of the same task never overlap. */
export interface Task {
  name: string;
  /** The pause between runs. */
  interval: number;
  /** Delays the first run by one interval. */
  waitsFirst?: boolean;
  /** While this returns true, scheduled runs are at least `idleInterval` apart. It is checked at each `interval`, so it must be cheap. */
  isIdle?: (() => boolean) | undefined;
  idleInterval?: number;
  /** Throttles a slow task. The pause is at least the last run's duration multiplied by this factor. */
  restFactor?: number;
  /** If set, the pause doubles with each consecutive failure, up to this limit. */
  maxBackoff?: number;
  /** The warning to log when a run fails. Omit it to log at debug level, for example if the usual cause is an outage reported elsewhere. */
  warning?: string;
  /** Return `nextIn` to override the next pause, and 0 or `hasMore` if work is left. Long runs should exit early when `stop` is aborted. */
  // oxlint-disable-next-line typescript/no-invalid-void-type -- most tasks return nothing
  runOnce: (stop: AbortSignal) => Promise<{ nextIn: number; hasMore?: boolean } | void> | void;
  /** Cleans up after the last run. */
  close?(): Promise<unknown>;
}

const IDLE_INTERVAL = 5_000;
/** A task that keeps failing repeats its warning at this interval. */
const WARNING_INTERVAL = 60_000;

/** `createTasks` publishes each task set on this diagnostics channel, so that tests can access a running service's tasks. */
export const TASKS_CHANNEL = 'order-ingestion:tasks';
/** Keep this reference. If Node 20 collects a channel, it can also drop the subscribers of a newer one with the same name. */
const tasksChannel = channel(TASKS_CHANNEL);

/** Creates a set of tasks that stop together. */
export function createTasks(logger: Logger) {
  const stopping = new AbortController();
  const { signal } = stopping;
  setMaxListeners(0, signal);
  const runners: ReturnType<typeof startTask>[] = [];
  const tasks = {
    /** Aborted when the tasks are told to stop. */
    signal,
    /** Skips undefined entries, which represent tasks that the config does not need. */
    start(...added: (Task | undefined)[]): void {
      for (const task of added) if (task && !signal.aborted) runners.push(startTask(task, logger, signal));
    },
    /** Runs all tasks with this name as soon as they are idle. Resolves with the number of tasks run, or rejects if any fails. */
    runNow: async (name: string): Promise<number> =>
      (await Promise.all(runners.filter((runner) => runner.name === name).map(({ run }) => run()))).length,
    /** Runs the tasks with these names in turn, each until it has no work left. Rejects if one fails. */
    async catchUp(...names: string[]): Promise<void> {
      for (const { run } of names.flatMap((name) => runners.filter((runner) => runner.name === name)))
        while (await run());
    },
    /** Waits for active runs and cleanup to finish. Never rejects. */
    stop: async (): Promise<void> => {
      stopping.abort();
      await Promise.all(runners.splice(0).map(({ close }) => close()));
    },
  };
  tasksChannel.publish(tasks);
  return tasks;
}
export type Tasks = ReturnType<typeof createTasks>;

function startTask(task: Task, logger: Logger, stop: AbortSignal) {
  const { name, interval, idleInterval = IDLE_INTERVAL, restFactor = 0, maxBackoff, warning } = task;
  let timer: NodeJS.Timeout | undefined;
  let lastRun: Promise<unknown> = Promise.resolve();
  let ranAt = -Infinity;
  let failures = 0;
  let warnedAt = -Infinity;

  function log(err: unknown): void {
    const fields = { err, task: name, failures };
    const isDue = !stop.aborted && performance.now() - warnedAt >= WARNING_INTERVAL;
    if (isDue && (warning !== undefined || isProgrammingError(err))) {
      warnedAt = performance.now();
      logFailure(logger, fields, warning ?? '');
    } else logger.debug(fields, 'a task failed');
  }

  function schedule(delay: number): void {
    if (!stop.aborted) timer = setTimeout(onDue, Math.min(delay, MAX_TIMER));
  }

  function onDue(): void {
    if (failures === 0 && performance.now() - ranAt < idleInterval && task.isIdle?.()) schedule(interval);
    else void run();
  }

  /** Resolves with whether work is left. */
  async function runAndSchedule(): Promise<boolean> {
    clearTimeout(timer);
    if (stop.aborted) return false;
    const began = performance.now();
    ranAt = began;
    const withRest = (delay: number) => Math.max(delay, restFactor * (performance.now() - began));
    try {
      const result = await task.runOnce(stop);
      [failures, warnedAt] = [0, -Infinity];
      schedule(result?.nextIn ?? withRest(interval));
      return result?.hasMore ?? result?.nextIn === 0;
    } catch (error) {
      failures += 1;
      log(error);
      const delay = maxBackoff ? backoffDelay(failures, { shortest: interval, longest: maxBackoff }) : interval;
      // The pause can grow with the run's duration, so cap it. Otherwise, a run that timed out would delay recovery.
      schedule(Math.min(withRest(delay), maxBackoff ?? interval));
      throw error;
    }
  }

  function run(): Promise<boolean> {
    const running = lastRun.then(runAndSchedule);
    lastRun = running.catch(() => undefined);
    return running;
  }

  async function close(): Promise<void> {
    clearTimeout(timer);
    await lastRun.then(() => task.close?.()).catch(log);
  }

  if (task.waitsFirst) schedule(interval);
  else void run();
  return { name, run, close };
}
