// Creates the runs of the schedules from `scheduleIn`. The task runs no statement until the check for work finds one that is due.
import {
  type Advance,
  advance,
  type KeyedSchedule,
  lockDue,
  readDueNames,
  type Runner,
  SCHEDULES_WAKE_UP,
} from '../../db/destination/scheduler/keyed-schedules.ts';
import { inTransaction } from '../../db/pool.ts';
import { dueTime, nextTime, recheckDelay } from '../../messages/cron.ts';
import { namesOf } from '../../messages/message-kind.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import type { Task, Tasks } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';

const NAME = 'schedules';
const AT_ONCE = 200;
/** In milliseconds. Thousands of schedules may be waiting for their previous runs, so they are checked less often than those of the config. */
const LONGEST_DELAY = 60_000;

export const runnersIn = (served: readonly string[], { kinds, lanes }: Needs<'kinds' | 'lanes'>): Runner[] =>
  [...kinds.values()].flatMap((kind) => {
    const lane = lanes.of(kind.name);
    return served.includes(lane) && !kind.startsNoRuns ? { kind, lane } : [];
  });

export function keyedSchedulesTask(
  { pool, wakeUps, logger }: Needs<'pool' | 'wakeUps' | 'logger'>,
  runners: readonly Runner[],
  tasks: Pick<Tasks, 'runNow'>,
): Task {
  let isWoken = false;
  wakeUps.listen(SCHEDULES_WAKE_UP, () => {
    // The task logs its own failures.
    if (!isWoken) tasks.runNow(NAME).catch(() => undefined);
    isWoken = true;
  });

  function decide(schedule: KeyedSchedule): Omit<Advance, 'schedule'> {
    const { id, now, nextAt, lastAt, isFree } = schedule;
    if (!isFree) return { checkAt: now + recheckDelay(now - nextAt, LONGEST_DELAY) };
    try {
      const due = dueTime(schedule, now);
      const next = nextTime(schedule, now);
      if (next === Infinity) throw new Error('it is never due again');
      // A call outside a transaction may have stored a time whose run was being created.
      return { runAt: due === lastAt ? undefined : due, nextAt: next, checkAt: next };
    } catch (err) {
      // The application may know a time zone that this version of Node lacks.
      logger.error({ err, schedule_id: id }, 'cannot compute the times of a schedule. Replace it, or upgrade Node');
      return { checkAt: now + LONGEST_DELAY };
    }
  }

  const runDue = (runner: Runner, name: string) =>
    inTransaction(pool, async (client) => {
      const due = await lockDue(client, runner, name, AT_ONCE);
      // Schedules that are due together mostly have the same times, which are slow to compute.
      const decided = new Map<string, ReturnType<typeof decide>>();
      const advances = due.map((schedule) => {
        const { cron, timeZone, since, nextAt, lastAt, isFree } = schedule;
        const same = JSON.stringify([cron, timeZone, Math.max(since, nextAt), nextAt, lastAt, isFree]);
        if (!decided.has(same)) decided.set(same, decide(schedule));
        return { schedule, ...decided.get(same) };
      });
      if (due.length > 0) await advance(client, runner, advances);
      return due.length;
    });

  return {
    name: NAME,
    interval: Infinity,
    waitsFirst: true,
    warning: 'the schedules from scheduleIn could not create their runs, and keep trying',
    async runOnce(stop) {
      isWoken = false;
      let hasMore = false;
      const names = runners.length > 0 ? await readDueNames(pool) : [];
      for (const runner of runners)
        for (const name of namesOf(runner.kind).filter((one) => names.includes(one))) {
          hasMore = (await unlessAborted(runDue(runner, name), stop)) === AT_ONCE || hasMore;
          wakeUps.wakeUp(runner.lane);
        }
      return hasMore ? { nextIn: 0 } : undefined;
    },
  };
}
