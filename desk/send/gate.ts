// Lets dead letters into another program's queue only as fast as its hazards allow.
import { obstacleIn } from '../../rabbitmq/hazards/hazard.ts';
import { type SendingHazard, standingHazards } from '../../rabbitmq/hazards/sending.ts';
import type { TimedDepth } from './depth.ts';

/** How long we remember a send, in milliseconds. */
const MEMORY = 600_000;

/** A gate belongs to one queue, and counts the letters that its depth does not show yet. */
export function createGate() {
  let sending = 0;
  /** When each recent send ended, oldest first. */
  const ends: number[] = [];

  return {
    /** Returns how many of `wanted` letters may go now, or the hazard that stops the first. Call `leave` when they are done. */
    enter(hazards: readonly SendingHazard[], read: TimedDepth | undefined, wanted: number): number | SendingHazard {
      const unseen = read ? ends.length - 1 - ends.findLastIndex((end) => end < read.at) : 0;
      for (let admitted = 0; admitted < wanted; admitted += 1) {
        const depth = read && { ...read, ready: read.ready + unseen + sending };
        const obstacle = obstacleIn(standingHazards(hazards, depth));
        if (obstacle) return admitted > 0 ? admitted : obstacle;
        sending += 1;
      }
      return wanted;
    },
    /** `sent` of the letters that have entered may now be in the queue. */
    leave(entered: number, sent: number): void {
      const now = performance.now();
      sending -= entered;
      for (let n = 0; n < sent; n += 1) ends.push(now);
      if (Number(ends[0]) < now - MEMORY) ends.splice(0, ends.findLastIndex((end) => end < now - MEMORY) + 1);
    },
  };
}
