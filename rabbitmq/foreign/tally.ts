// Counts the deliveries that a reader has stored, and those that it still holds. The queue's depth includes neither, but the watermark
// needs both.
import type { ReadQueue } from './queue.ts';

export interface Tally {
  /** A running total of the deliveries that are stored and acknowledged. */
  stored: number;
  /** The number of deliveries that have left the queue, and are not stored yet. */
  held: () => number;
  /** The value of `performance.now()` at which the reader last returned deliveries to the queue. */
  returnedAt?: number;
}

export const HOLDS_NOTHING = (): number => 0;

/** Creates the tallies of a kind, one for each of its queues. */
export function createTallies() {
  const tallies = new Map<string, Tally>();
  return {
    of(queue: string): Tally {
      const tally = tallies.get(queue) ?? { stored: 0, held: HOLDS_NOTHING };
      tallies.set(queue, tally);
      return tally;
    },
    total(): Record<'stored' | 'held' | 'returnedAt', number> {
      const total = { stored: 0, held: 0, returnedAt: -Infinity };
      for (const { stored, held, returnedAt = -Infinity } of tallies.values()) {
        total.stored += stored;
        total.held += held();
        total.returnedAt = Math.max(total.returnedAt, returnedAt);
      }
      return total;
    },
  };
}
export type Tallies = ReturnType<typeof createTallies>;

export type TalliedQueue = ReadQueue & { tallies: Tallies };
