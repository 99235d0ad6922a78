// Lets dead letters into another program's queue only as fast as its hazards allow.
import { obstacleIn } from '../../rabbitmq/hazards/hazard.ts';
import { type SendingHazard, standingHazards } from '../../rabbitmq/hazards/sending.ts';
import type { TimedDepth } from './depth.ts';

/** How long we remember a send, in milliseconds. */
const MEMORY = 600_000;

/** A gate belongs to one queue, and counts the letters that its depth does not show yet. */
export function createGate() {
  let sending = 0;
  /** When each recent batch ended, and how many letters it had. The oldest comes first. */
  const batches: { endedAt: number; letters: number }[] = [];
  const sentSince = (time: number) =>
    batches
      .slice(batches.findLastIndex(({ endedAt }) => endedAt < time) + 1)
      .reduce((sum, one) => sum + one.letters, 0);
  return {
    /**
     * Takes the hazards of each letter in turn. Returns how many letters may go now, or the hazard that stops the first. Call `leave` when
     * they are done.
     */
    enter(letters: readonly (readonly SendingHazard[])[], read: TimedDepth | undefined): number | SendingHazard {
      const unseen = read ? sentSince(read.at) : 0;
      for (const [admitted, hazards] of letters.entries()) {
        const depth = read && { consumers: read.consumers, ready: read.ready + unseen + sending };
        const obstacle = obstacleIn(standingHazards(hazards, depth));
        if (obstacle) return admitted > 0 ? admitted : obstacle;
        sending += 1;
      }
      return letters.length;
    },
    /** The letters that have entered may now be in the queue. */
    leave(letters: number): void {
      const now = performance.now();
      sending -= letters;
      batches.push({ endedAt: now, letters });
      while (Number(batches[0]?.endedAt) < now - MEMORY) batches.shift();
    },
  };
}
