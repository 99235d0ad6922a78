// Creates the runs of schedules. In a rolling deploy, the expression of the most recently started consumer is stored, and only consumers
// that have it create runs. If none of them is left, the others restore their own.
import { type LockedSchedule, saveSchedule, startRun, withSchedule } from '../../db/destination/scheduler/schedules.ts';
import type { PoolClient } from '../../db/pool.ts';
import { dueTime, nextTime, recheckDelay, timesOf } from '../../messages/cron.ts';
import { type AnyKind, namesOf } from '../../messages/message-kind.ts';
import { isRecurring, type RecurringKind } from '../../messages/runs.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import { SILENT_ROUNDS } from '../scheduler/rules.ts';

/** The longest pause of a task, in milliseconds. It only runs statements when a time is due or its schedule was not confirmed. */
const INTERVAL = 1_000;

type Context = Needs<'pool' | 'lanes' | 'wakeUps' | 'logger'>;

/** Call this once per process, with the kinds whose lanes it consumes. */
export const createSchedules = (kinds: readonly AnyKind[], context: Context) =>
  kinds.filter(isRecurring).map((kind) => createSchedule(kind, context));
export type Schedules = ReturnType<typeof createSchedules>;

function createSchedule(kind: RecurringKind, { pool, lanes, wakeUps, logger }: Context) {
  const times = timesOf(kind.schedule);
  const lane = lanes.of(kind.name);
  let hasStarted = false;
  /** When to read the schedule again, according to `performance.now()`. Infinity while another expression is stored. */
  let checkAt = 0;
  let silence = { confirmedAt: 0, rounds: 0 };

  /** Stores our expression for the times after `since`. `owed` is a time of the previous one that still needs its run. */
  const replace = (client: PoolClient, stored: LockedSchedule, since: number, owed: number | undefined) =>
    saveSchedule(client, { ...stored, ...times, since, nextAt: owed ?? nextTime(times, since) }, namesOf(kind));

  /** Resolves with the milliseconds until the next check. */
  async function check(client: PoolClient, stored: LockedSchedule): Promise<number> {
    const { now, confirmedAt } = stored;
    if (stored.cron !== times.cron || stored.timeZone !== times.timeZone) {
      silence = { confirmedAt, rounds: silence.confirmedAt === confirmedAt ? silence.rounds + 1 : 0 };
      if (silence.rounds < SILENT_ROUNDS) return Infinity;
      await replace(client, stored, confirmedAt, dueTime(stored, confirmedAt));
      logger.info({ kind: kind.name, ...times }, 'restoring a schedule, because no consumer has its replacement');
      return 0;
    }
    const due = dueTime(stored, now);
    const runId = due === undefined ? undefined : await startRun(client, stored, { kind, lane, at: new Date(due) });
    const nextAt = runId === undefined ? stored.nextAt : nextTime(times, now);
    await saveSchedule(client, { ...stored, nextAt });
    return nextAt > now ? nextAt - now : recheckDelay(now - nextAt, 5_000);
  }

  return {
    wanted: { name: kind.name, names: namesOf(kind), ...times },
    /** Call this before each session announces its kinds. Only the first call stores the expression, so that a reconnect cannot undo a deploy. */
    async register(): Promise<void> {
      silence.rounds = 0;
      if (hasStarted) return;
      await withSchedule(pool, kind, (client, stored) => {
        // The destination's clock may have been set back.
        const since = Math.max(stored.now, stored.confirmedAt);
        return replace(client, stored, since, stored.wasRemoved ? undefined : dueTime(stored, since));
      });
      hasStarted = true;
    },
    /** Takes the result of `registerKinds`. */
    onConfirmed(upToDate: readonly string[]): void {
      if (checkAt === Infinity || !upToDate.includes(kind.name)) checkAt = 0;
    },
    /** Makes the task's next run read the schedule, because a time may have been waiting for the previous run to end. */
    recheck(): void {
      if (checkAt < Infinity) checkAt = 0;
    },
    task: {
      name: 'schedules',
      interval: INTERVAL,
      warning: `the schedule of kind "${kind.name}" could not create a run, and keeps trying`,
      async runOnce(stop) {
        if (checkAt <= performance.now()) {
          const delay = await unlessAborted(withSchedule(pool, kind, check), stop);
          checkAt = performance.now() + delay;
          wakeUps.wakeUp(lane);
        }
        return { nextIn: Math.max(0, Math.min(INTERVAL, checkAt - performance.now())) };
      },
    } satisfies Task,
  };
}
