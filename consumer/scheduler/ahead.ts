// Decides how many jobs a lane leases before it has slots for them, so that no slot stays empty during a poll.
import { LONGEST_AHEAD } from '../../db/destination/scheduler/ahead.ts';
import type { Lane } from '../../messages/lanes.ts';

/** A lane leases the jobs that it expects to start within this many milliseconds. */
const HORIZON = LONGEST_AHEAD / 4;
const MAX_PER_SLOT = 5;

interface Load {
  /** The handlers that run now, and the number that have ended so far. */
  running: number;
  ended: number;
}

/** `now` returns milliseconds. */
export function createLookahead({ concurrency, hasPriorities, ordered }: Lane, now = () => performance.now()) {
  // A later job with a higher priority could not pass those that are leased.
  const isUseful = Number.isFinite(concurrency) && !hasPriorities && !ordered;
  let last = { running: 0, ended: 0, at: now() };
  /** Their ratio is the recent duration of a job. The time of unfinished ones counts too, so that long jobs show at once. */
  let [slotTime, ends] = [0, 0];
  let endedAt = -Infinity;

  return {
    /** Call this whenever the load changes. */
    note({ running, ended }: Load): void {
      if (!isUseful) return;
      const at = now();
      slotTime += last.running * (at - last.at);
      if (ended > last.ended) [ends, endedAt] = [ends + ended - last.ended, at];
      if (ends > 2 * concurrency + 2) [slotTime, ends] = [slotTime / 2, ends / 2];
      last = { running, ended, at };
    },
    /** How many jobs should wait for a slot. */
    wanted(): number {
      if (now() - endedAt > HORIZON) return 0;
      return Math.floor(concurrency * Math.min(MAX_PER_SLOT, (HORIZON * ends) / slotTime));
    },
  };
}
