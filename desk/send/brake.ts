// Slows down the retries of a queue whose service rejects them, so that an outage spends few attempts.
import type { Pool } from '../../db/pool.ts';
import { countRetries, type RetryCounts } from '../store/retried.ts';

/** In each window, this many letters of a queue get a retry, and `EARNED` more for each whose retry has survived. */
const FREE = 100;
const EARNED = 3;
/** These are in milliseconds. */
const WINDOW = 60_000;
const REFRESH = 400;
/** Without a budget, one retry in this time finds out whether the service is back. */
const PROBE_INTERVAL = 900;
/** Waiting for all of a long `watch` would hold up the retries of a healthy service. */
const GRACE = WINDOW / 2;

/** How many retries a queue may get now. A retry whose outcome we have not read yet earns nothing. */
export const retriesLeft = ({ sent, survived, idleFor }: Omit<RetryCounts, 'failed'>): number =>
  Math.max(FREE + (EARNED + 1) * survived - sent, Number(idleFor > PROBE_INTERVAL));

/** Keeps a budget for the retries to each queue, by the queue's ID. Only the holder of that backlog's lock spends from it. */
export function createBrake(pool: Pool) {
  const budgets = new Map<number, { left: number; until: number }>();
  return {
    /** Resolves with the number of retries that the queue may get now. */
    async left(queueId: number): Promise<number> {
      const known = budgets.get(queueId);
      if (known && known.until > performance.now()) return known.left;
      const left = retriesLeft(await countRetries(pool, queueId, { window: WINDOW, grace: GRACE }));
      budgets.set(queueId, { left, until: performance.now() + REFRESH });
      return left;
    },
    spend(queueId: number, retries: number): void {
      const budget = budgets.get(queueId);
      if (budget) budget.left = Math.max(0, budget.left - retries);
    },
  };
}
