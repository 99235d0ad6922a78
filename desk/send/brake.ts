// Slows down the retries of a queue whose service rejects them, so that an outage spends few attempts.
import { countRetries, type RetryCounts } from '../store/retried.ts';
import type { Query } from '../../messages/steps.ts';
import { rememberingAll } from '../../runtime/remembering.ts';

/** In each window, this many letters of a queue get a retry, and `EARNED` more for each whose retry has survived. */
const FREE = 100;
const EARNED = 3;
/** These are in milliseconds. */
const WINDOW = 60_000;
const REFRESH = 500;
/** Without a budget, one retry in this time finds out whether the service is back. */
const PROBE_INTERVAL = 900;
/** Waiting for all of a long `watch` would hold up the retries of a healthy service. */
const GRACE = WINDOW / 2;

/** How many retries a queue may get now. A retry whose outcome we have not read yet earns nothing. */
export const retriesLeft = ({ sent, survived, idleFor }: Omit<RetryCounts, 'failed'>): number =>
  Math.max(FREE + (EARNED + 1) * survived - sent, Number(idleFor > PROBE_INTERVAL));

/** Returns a function that takes up to `wanted` retries from the budget of a queue. Each consumer may use all of it until its next refresh. */
export function createBrake(kind: string): (query: Query, queue: string, wanted: number) => Promise<number> {
  const stateOf = rememberingAll((_queue: string): { until: number; budget?: Promise<{ left: number }> } => ({
    until: 0,
  }));
  const read = async (query: Query, queue: string) => ({
    left: retriesLeft(await countRetries(query, { kind, queue }, { window: WINDOW, grace: GRACE })),
  });
  return async (query, queue, wanted) => {
    const state = stateOf(queue);
    if (!state.budget || state.until < performance.now()) {
      state.until = Infinity;
      state.budget = read(query, queue).finally(() => (state.until = performance.now() + REFRESH));
    }
    const budget = await state.budget;
    const granted = Math.min(wanted, budget.left);
    budget.left -= granted;
    return granted;
  };
}
