// Slows down the retries of a queue whose service rejects them, so that an outage spends few attempts.
import { countRetries } from '../../../../db/destination/dead-letters/retried.ts';
import type { Query } from '../../../../messages/steps.ts';
import { rememberingAll } from '../../../../runtime/remembering.ts';

/** In each window, this many letters of a queue get a retry, and `EARNED` more for each whose retry has survived. */
const FREE = 100;
const EARNED = 3;
/** These are in milliseconds. */
const WINDOW = 60_000;
const REFRESH = 500;
/** Without a budget, one retry in this time finds out whether the service is back. */
const PROBE_INTERVAL = 900;

/** Returns a function that takes one retry from the budget of a queue. Each consumer may overdraw it until its next refresh. */
export function createBreaker(watch: number): (query: Query, queueHash: string) => Promise<boolean> {
  // Waiting for all of a long `watch` would hold up the retries of a healthy service.
  const grace = Math.min(WINDOW / 2, Math.max(2_000, watch));
  const stateOf = rememberingAll((_hash: string): { until: number; budget?: Promise<{ left: number }> } => ({
    until: 0,
  }));
  async function read(query: Query, queueHash: string) {
    const { sent, survived, idleFor } = await countRetries(query, queueHash, WINDOW, grace);
    return { left: Math.max(FREE + (EARNED + 1) * survived - sent, Number(idleFor > PROBE_INTERVAL)) };
  }
  return async (query, queueHash) => {
    const state = stateOf(queueHash);
    if (!state.budget || state.until < performance.now()) {
      state.until = Infinity;
      state.budget = read(query, queueHash).finally(() => (state.until = performance.now() + REFRESH));
    }
    // The attempt whose `query` we have used may have ended.
    const budget = await state.budget.catch(() => read(query, queueHash));
    return (budget.left -= 1) >= 0;
  };
}
