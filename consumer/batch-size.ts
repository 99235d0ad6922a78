/** Size of the first batch after an outage. The size doubles with every batch, so the load ramps up gradually. */
const FIRST_BATCH = 10;

/** Limits how many messages a batch may have, from `first` up to `largest`. Calls `onLimit` with every new limit. */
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
    /** True while batches are still small. They are processed one at a time then. */
    isRising: () => limit < largest,
    /** Starts over with a small limit. */
    outage: () => {
      outages += 1;
      set(FIRST_BATCH);
    },
    /** Returns a function to call when the batch is settled. It doubles the limit, unless the batch was held during an outage. */
    begin: () => {
      const before = outages;
      return () => {
        if (outages === before) set(limit * 2);
      };
    },
  };
}
export type BatchSize = ReturnType<typeof createBatchSize>;
