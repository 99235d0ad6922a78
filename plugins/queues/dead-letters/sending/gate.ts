// Lets dead letters into another program's queue only as fast as its hazards allow.
import { setTimeout as sleep } from 'node:timers/promises';
import { obstacleIn } from '../../../../rabbitmq/hazards/hazard.ts';
import { type Depth, type SendingHazard, standingHazards } from '../../../../rabbitmq/hazards/sending.ts';

/** `at` is the value of `performance.now()` up to which the depth includes our own letters. */
export type TimedDepth = Depth & { at: number };

/** How long a letter waits for room before it gives up its slot, and how often it looks, in milliseconds. */
const LONGEST_WAIT = 1_000;
const INTERVAL = 10;
/** No depth is older than this many milliseconds. */
const MEMORY = 600_000;

/** A gate belongs to one queue, and counts the letters that its depth does not show yet. */
export function createGate() {
  let sending = 0;
  /** When each recent send ended, oldest first. */
  const ends: number[] = [];

  return {
    /** Runs `send` as soon as no hazard applies. If the wait is too long, resolves with that hazard instead. */
    async pass<T>(
      hazards: readonly SendingHazard[],
      readDepth: () => Promise<TimedDepth | undefined>,
      send: () => Promise<T>,
    ): Promise<T | { waitsFor: SendingHazard }> {
      const isPaced = hazards.some(({ room, needsConsumer }) => room ?? needsConsumer);
      const deadline = performance.now() + LONGEST_WAIT;
      for (;;) {
        const read = isPaced ? await readDepth() : undefined;
        const unseen = read ? ends.length - 1 - ends.findLastIndex((end) => end < read.at) : 0;
        const depth = read && { ...read, ready: read.ready + unseen + sending, own: ends.length + sending };
        const obstacle = obstacleIn(standingHazards(hazards, depth));
        if (obstacle && (obstacle.room === undefined || performance.now() > deadline)) return { waitsFor: obstacle };
        if (obstacle) await sleep(INTERVAL);
        else {
          sending += 1;
          return send().finally(() => {
            sending -= 1;
            if (isPaced) ends.push(performance.now());
            while (Number(ends[0]) < performance.now() - MEMORY) ends.shift();
          });
        }
      }
    },
  };
}
