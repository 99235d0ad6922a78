import { availableParallelism, cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

/** Each worker needs one of the 16 databases of Redis. */
const workersWith = (perCore: number) => Math.min(16, Math.ceil(perCore * availableParallelism()));

/** The largest number of test files that run in parallel. Some files keep a core busy, and others wait most of the time. */
export const AT_ONCE = workersWith(4);
/** The number of workers that start their files even if all cores are busy. The tests of `make test` wait little, and need no more. */
export const STEADY_WORKERS = workersWith(1.5);

/** How long a file waits for an idle core, in milliseconds. Without a limit, other programs could hold it up forever. */
const LONGEST_DELAY = 300_000;
/** The share of one core that must be idle. */
const MIN_IDLE = 0.25;

/** The index of this test worker, unique among those that run in parallel. */
export const workerIndex = (): number => Number(process.env.VITEST_POOL_ID ?? 1) - 1;

const idleMilliseconds = () => cpus().reduce((sum, { times }) => sum + times.idle, 0);

/** Delays the next file of an additional worker while all cores are busy, because it would only slow down the files that are running. */
export async function untilCoreIsIdle(): Promise<void> {
  if (workerIndex() < STEADY_WORKERS) return;
  // Each worker has its own period, so that they don't all start after the same idle second.
  const period = 1_000 * (1 + workerIndex() - STEADY_WORKERS);
  for (let waited = 0; waited < LONGEST_DELAY; waited += period) {
    const before = idleMilliseconds();
    await sleep(period);
    if (idleMilliseconds() - before > MIN_IDLE * period) return;
  }
}
