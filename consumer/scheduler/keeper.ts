import type { Lease, ReleasedLease, PollRequest } from '../../db/destination/scheduler/poll.ts';

/** How often a consumer reads the state of the lanes, in milliseconds. This is also how it notices expired leases. */
export const POLL_INTERVAL = 1_000;

/** Leases that have ended in this process, and that the next poll has to report to the destination. */
export interface Ended {
  release: ReleasedLease[];
  giveBack: Lease[];
}

/** Keeps what a process knows about its leases across sessions: those that it still has to end, and when the last outage was. */
export function createLeaseKeeper(times: Record<'leaseTime' | 'handlerTimeout' | 'outageHold', number>) {
  const { leaseTime } = times;
  const ended = new Map<string, Ended>();
  /** Infinity while an outage lasts. */
  let outageEnd = -Infinity;
  let answeredAt = Infinity;
  const noteOutage = () => (outageEnd = Math.max(outageEnd, performance.now()));
  /** A long silence means that the destination or this whole machine has been frozen, so other consumers may have missed their renewals. */
  const noteSilence = (): void => {
    if (performance.now() - answeredAt > POLL_INTERVAL + leaseTime / 3) noteOutage();
  };

  return {
    leaseTime,
    /** Milliseconds from the start of a handler after which its lease is given back. Its attempt should be settled by then. */
    longestRun: times.handlerTimeout + times.outageHold,
    endedIn(lane: string): Ended {
      const known = ended.get(lane) ?? { release: [], giveBack: [] };
      ended.set(lane, known);
      return known;
    },
    onOutage(isUnavailable: boolean): void {
      if (isUnavailable) outageEnd = Infinity;
      else if (outageEnd === Infinity) outageEnd = performance.now();
    },
    /** Runs a statement that shows whether the destination is available. The process has to run one about every second. */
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
     * How a poll treats leases that have run out. After an outage, their consumers first get some time to renew them, and no lease that
     * began before its end counts as a crash. `now` is the time of the database. A poll that runs much later counts nothing either, because
     * the server has been frozen.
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
