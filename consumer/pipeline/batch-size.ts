/** Size of the first batch after an outage. The size doubles with every batch, so the load ramps up gradually. */
const FIRST_BATCH = 10;

/** Raises the batch size limit step by step until it reaches the maximum. Calls `onLimit` on each update. */
export function createBatchSize(largest: number, onLimit: (limit: number) => void, first = FIRST_BATCH) {
  let limit = 0;
  let outages = 0;
  const set = (next: number) => {
    limit = Math.min(next, largest);
    onLimit(limit);
  };
  set(first);
  return {
    limit: () => limit,
    /** True during ramp-up, when batches are processed one at a time. */
    isRising: () => limit < largest,
    /** Restarts the ramp-up. */
    outage: () => {
      outages += 1;
      set(FIRST_BATCH);
    },
    /** Returns a callback to invoke once the batch is settled. The callback doubles the limit, unless an outage occurred in the meantime. */
    begin: () => {
      const before = outages;
      return () => {
        if (outages === before) set(limit * 2);
      };
    },
  };
}
export type BatchSize = ReturnType<typeof createBatchSize>;

/** A batch of `store` calls should commit within this many milliseconds, but has at least the size that keeps a lane's connections busy. */
const PACE = { duration: 1_000, smallest: 50 };

/**
 * Returns the size of the next batches, after one with `store` calls of leased messages took `duration` ms. A lane leases several batches
 * ahead, and neither an urgent message nor another group can overtake those.
 */
export const pacedSize = (size: number, duration: number): number =>
  Math.max(PACE.smallest, Math.floor((size * PACE.duration) / duration));
