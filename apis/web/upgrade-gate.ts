// A web process serves requests and runs tasks before it is ready. They must leave a destination alone that still has an older format.
import { isUpgradePending } from '../../db/destination/upgrade.ts';
import type { Pool } from '../../db/pool.ts';
import { inTime, shareReading } from '../../runtime/abort.ts';
import type { Task } from '../../runtime/tasks.ts';
import { ApiError } from '../http/errors.ts';

/** How long a request waits for the check, in milliseconds. */
const TIMEOUT = 1_000;
/** How often a task repeats the check, in milliseconds. */
const INTERVAL = 1_000;

export function createUpgradeGate(pool: Pool) {
  let isUpgraded = false;
  const check = shareReading(
    () => isUpgradePending(pool),
    () => 0,
  );

  /** Resolves with false if the destination is new or unavailable. The work itself then fails, and reports that. */
  async function isPending(): Promise<boolean> {
    if (isUpgraded) return false;
    const isOlder = await check().catch(() => undefined);
    isUpgraded = isOlder === false;
    return isOlder === true;
  }

  return {
    /** Returns a task that skips its runs until the upgrade. */
    after: (task: Task): Task => ({
      ...task,
      runOnce: async (stop) => ((await isPending()) ? { nextIn: INTERVAL } : task.runOnce(stop)),
    }),
    /** Rejects with an `ApiError` (503) until the upgrade. */
    requireDone: async (): Promise<void> => {
      if (isUpgraded || !(await inTime(isPending(), TIMEOUT))) return;
      const message =
        'The destination database has not been upgraded to this release yet. The log of this process says why.';
      throw new ApiError(503, 'ENDPUT_UNAVAILABLE', message);
    },
  };
}
