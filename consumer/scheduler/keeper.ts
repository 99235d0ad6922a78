import type { Lease, ReleasedLease, PollRequest } from '../../db/destination/scheduler/poll.ts';

/** How often a consumer reads lane state, in milliseconds. The same read detects expired leases. */
export const POLL_INTERVAL = 1_000;

/** Leases that have ended locally. The next poll must report them to the destination. */
export interface Ended {
  release: ReleasedLease[];
  giveBack: Lease[];
  unused: Lease[];
  /** Asks the lane's current session for a poll. */
  onDue?: (() => void) | undefined;
}

/** Tracks lease state that outlives a session: ended leases that are not yet reported, and the time of the last outage. */
export function createLeaseKeeper(times: Record<'leaseTime' | 'handlerTimeout' | 'outageHold', number>) {
  const { leaseTime } = times;
  const ended = new Map<string, Ended>();
  /** When the last outage ended, according to `performance.now()`. Infinity while an outage lasts. */
  let outageEnd = -Infinity;
  let answeredAt = Infinity;
  const noteOutage = () => (outageEnd = Math.max(outageEnd, performance.now()));
  /** A long gap between the destination's responses counts as an outage, because the stall may have kept other consumers from renewing leases. */
  const noteSilence = (): void => {
    if (performance.now() - answeredAt > POLL_INTERVAL + leaseTime / 3) noteOutage();
  };

  return {
    leaseTime,
    /** If an attempt is still not settled this many milliseconds after its handler started, its lease is returned to the scheduler. */
    longestRun: (timeout = times.handlerTimeout): number => timeout + times.outageHold,
    endedIn(lane: string): Ended {
      const known = ended.get(lane) ?? { release: [], giveBack: [], unused: [] };
      ended.set(lane, known);
      return known;
    },
    onOutage(isUnavailable: boolean): void {
      if (isUnavailable) outageEnd = Infinity;
      else if (outageEnd === Infinity) outageEnd = performance.now();
    },
    /** Runs a statement and uses its outcome to track the destination's availability. Must be called about once a second. */
    async watch<T>(statement: () => Promise<T>): Promise<T> {
      const result = await statement().catch((error: unknown) => {
        noteOutage();
        throw error;
      });
      noteSilence();
      answeredAt = performance.now();
      return result;
    },
    /**
     * Decides how a poll treats expired leases. After an outage, consumers get a grace period to renew their leases, and leases from before
     * the recovery do not count as crashes when they expire. `now` is the database time. If the poll runs much later than that, the
     * database must have been frozen, so no expiry counts as a crash.
     */
    expiryRules(now: number): Pick<PollRequest, 'takesBack' | 'countsExpiriesUntil'> {
      noteSilence();
      const sinceOutage = performance.now() - outageEnd;
      const counts = sinceOutage > leaseTime + 2 * POLL_INTERVAL;
      return {
        takesBack: sinceOutage > leaseTime / 3,
        countsExpiriesUntil: counts ? new Date(now + leaseTime / 3) : undefined,
      };
    },
  };
}
export type LeaseKeeper = ReturnType<typeof createLeaseKeeper>;
