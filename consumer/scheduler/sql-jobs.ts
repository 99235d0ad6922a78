import { placeJobs, readJobsOf, readUnplaced, SQL_JOBS_WAKE_UP } from '../../db/destination/scheduler/unplaced.ts';
import { contentOf } from '../../messages/content.ts';
import { placeInScheduler } from '../../messages/placement.ts';
import type { Task, Tasks } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';
import { POLL_INTERVAL } from './keeper.ts';

const NAME = 'jobs from SQL';
const AT_ONCE = 500;

/** Gives the jobs of `ingestion.send_job` their title, group, priority and debounce key. An invalid one gets none, and dies in its attempt. */
export function sqlJobsTask(
  { pool, kinds, lanes, wakeUps }: Needs<'pool' | 'kinds' | 'lanes' | 'wakeUps'>,
  served: readonly string[],
  tasks: Tasks,
): Task {
  const names = served.flatMap((lane) => lanes.namesIn(lane));
  let isWoken = false;
  wakeUps.listen(SQL_JOBS_WAKE_UP, () => {
    // The task logs its own failures.
    if (!isWoken) tasks.runNow(NAME).catch(() => undefined);
    isWoken = true;
  });
  return {
    name: NAME,
    interval: POLL_INTERVAL,
    warning: 'cannot read the jobs that were sent from SQL, so they start late',
    async runOnce() {
      isWoken = false;
      const entries = await readUnplaced(pool, names, AT_ONCE);
      if (entries.length === 0) return undefined;
      const jobs = (await readJobsOf(pool, entries)).map((job) => {
        const placement = placeInScheduler(job.kind, contentOf(job, kinds), lanes);
        return { ...job, placement };
      });
      await placeJobs(pool, entries, jobs);
      for (const lane of new Set(jobs.map(({ placement }) => placement.lane))) wakeUps.wakeUp(lane);
      return entries.length === AT_ONCE ? { nextIn: 0 } : undefined;
    },
  };
}
