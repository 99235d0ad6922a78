// Sums up what this process has seen of a queue. Everything here is pure, and times are values of `performance.now()`.

export interface Presence {
  /** Our counts have found the queue without a gap from `upSince` to `upAt`. */
  upSince: number;
  upAt: number;
  /** When a count last failed for any reason, and when one last found that the queue did not exist. */
  failedAt: number;
  missingAt: number;
  /** The broker has announced a shutdown, and we have tried in vain to reach it between these times. */
  stoppedAt: number;
  stoppedUntil: number;
}

export const UNSEEN: Presence = {
  upSince: -Infinity,
  upAt: -Infinity,
  failedAt: -Infinity,
  missingAt: -Infinity,
  stoppedAt: -Infinity,
  stoppedUntil: -Infinity,
};

/** If two counts are more than this many milliseconds apart, we need other evidence that the queue was up between them. */
export const LONGEST_GAP = 3_000;

/** A count is `unanswered` if we had no connection or no reply. `shutdown` means that the broker has closed our connection in order to stop. */
export type Sighting = 'up' | 'down' | 'missing' | 'unanswered' | 'shutdown';

export function see(before: Presence, at: number, sighting: Sighting, longestGap = LONGEST_GAP): Presence {
  const isStopped = before.stoppedUntil > before.upAt;
  if (sighting === 'up') {
    const isUnbroken = at - before.upAt <= longestGap && before.failedAt < before.upAt;
    return { ...before, upSince: isUnbroken ? before.upSince : at, upAt: at };
  }
  return {
    ...before,
    failedAt: at,
    missingAt: sighting === 'missing' ? at : before.missingAt,
    stoppedAt: sighting === 'shutdown' ? at : before.stoppedAt,
    stoppedUntil: isStopped || sighting === 'shutdown' ? at : before.stoppedUntil,
  };
}
