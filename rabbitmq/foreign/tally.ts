// Counts what a reader has stored and what it still holds. A count of the queue shows neither.
import type { ReadQueue } from './queue.ts';

export interface Tally {
  /** A running total of the deliveries that are stored and acknowledged. */
  stored: number;
  /** The number of deliveries that have left the queue, and are not stored yet. */
  held: () => number;
}

export const HOLDS_NOTHING = (): number => 0;

/** Has a tally for each queue of a kind. */
export function createTallies() {
  const tallies = new Map<string, Tally>();
  return {
    of(queue: string): Tally {
      const tally = tallies.get(queue) ?? { stored: 0, held: HOLDS_NOTHING };
      tallies.set(queue, tally);
      return tally;
    },
    total(): { stored: number; held: number } {
      const total = { stored: 0, held: 0 };
      for (const { stored, held } of tallies.values()) {
        total.stored += stored;
        total.held += held();
      }
      return total;
    },
  };
}
export type Tallies = ReturnType<typeof createTallies>;

export type TalliedQueue = ReadQueue & { tallies: Tallies };
