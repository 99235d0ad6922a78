import pLimit from 'p-limit';
import { type GrantedLease, type Lease, readClock, pollLane } from '../../db/destination/scheduler/poll.ts';
import type { Pool } from '../../db/pool.ts';
import type { GroupHold } from '../../messages/group-hold.ts';
import type { Extension } from '../extension.ts';
import type { LeaseKeeper } from './keeper.ts';

/**
 * Time is counted in ticks, so a process that has stalled tries to renew its leases before it gives them up. They are renewed after a third
 * of their time, and their handlers are interrupted shortly before it is over.
 */
const TICKS = { perLease: 6, perRenewal: 2, untilLost: 5 };

/** A lease that this process holds. */
export interface Held extends GrantedLease {
  /** Aborted when the lease is lost. The leases of one poll share it, because they expire together and a signal is expensive. */
  lost: AbortController;
  /** The beginning of the poll that last granted or renewed it. */
  confirmed: { tick: number; time: number };
  /** From this time on, it is no longer renewed. */
  endsAt: number;
  /** True if the quarantine is in charge of ending it. */
  isHandedOver: boolean;
  /** The hold that its release puts on the group of its message. */
  hold: GroupHold | undefined;
}

interface LeasesOptions {
  lane: string;
  pool: Pool;
  keeper: LeaseKeeper;
  /** Called when a poll has become necessary because time has passed. */
  onDue: () => void;
}

/** Holds the leases of a lane. It collects renewals, releases and returns, and sends them with the next poll. */
export function createLeases({ lane, pool, keeper, onDue }: LeasesOptions) {
  const { leaseTime } = keeper;
  const held = new Map<string, Held>();
  const ended = keeper.endedIn(lane);
  const oneAtATime = pLimit(1);
  let tick = 0;
  let ticks: NodeJS.Timeout | undefined;
  let isRenewalDue = false;
  /** When all leases were last known to be fresh. After a stall, a poll may come before the next tick. */
  let freshAt = 0;
  let isClosed = false;
  /** The clock of the database minus `performance.now()`. */
  let clockOffset: number | undefined;

  function onTick(): void {
    tick += 1;
    for (const lease of held.values()) {
      if (tick - lease.confirmed.tick >= TICKS.untilLost) lease.lost.abort();
      if (performance.now() > lease.endsAt) giveBack(lease);
    }
    if (tick % TICKS.perRenewal === 0 && held.size > 0) isRenewalDue = true;
    if (needsPoll()) onDue();
  }

  const needsPoll = (): boolean => isRenewalDue || ended.release.length + ended.giveBack.length > 0;

  function add(leases: readonly GrantedLease[], confirmed: Held['confirmed']): Held[] {
    if (leases.length === 0 || isClosed) return [];
    ticks ??= setInterval(onTick, leaseTime / TICKS.perLease);
    const lost = new AbortController();
    return leases.map(({ messageId, number, redelivered, expiries }) => {
      const lease: Held = {
        messageId,
        number,
        redelivered,
        expiries,
        lost,
        confirmed,
        endsAt: Infinity,
        isHandedOver: false,
        hold: undefined,
      };
      // An earlier lease on the same message must have expired.
      held.get(messageId)?.lost.abort();
      held.set(messageId, lease);
      return lease;
    });
  }

  /** Stops renewing a lease. Returns false if that has happened before. */
  const forget = (lease: Held): boolean => held.get(lease.messageId) === lease && held.delete(lease.messageId);

  function giveBack(lease: Held): void {
    if (forget(lease) && !lease.isHandedOver) ended.giveBack.push({ messageId: lease.messageId, number: lease.number });
  }

  async function poll(room: number): Promise<{ granted: Held[]; wakeIn: number | undefined }> {
    clockOffset ??= (await readClock(pool)).getTime() - performance.now();
    const began = { tick, time: performance.now() };
    const renew = isRenewalDue || began.time - freshAt > leaseTime / 2 ? [...held.values()] : [];
    const leavesAllFresh = renew.length === held.size;
    const [release, giveBack] = [ended.release.splice(0), ended.giveBack.splice(0)];
    const request = { lane, room, leaseTime, renew, release, giveBack };
    const rules = keeper.expiryRules(began.time + clockOffset);
    const { granted, renewed, moment, wakeIn } = await keeper
      .watch(() => pollLane(pool, { ...request, ...rules }))
      .catch((error: unknown) => {
        ended.release.push(...release);
        ended.giveBack.push(...giveBack);
        throw error;
      });
    clockOffset = moment.getTime() - performance.now();
    if (leavesAllFresh) freshAt = began.time;
    if (renew.length > 0) isRenewalDue = tick - began.tick >= TICKS.perRenewal;
    for (const lease of renew) {
      if (renewed.has(lease.messageId)) lease.confirmed = began;
      else if (forget(lease)) lease.lost.abort();
    }
    if (held.size === 0) isRenewalDue = false;
    return { granted: add(granted, began), wakeIn };
  }

  return {
    /** Polls for up to `room` leases. If it rejects, the next poll reports the same ended leases again. */
    poll: (room: number) => oneAtATime(poll, room),
    needsPoll,
    get: (messageId: string): Held | undefined => held.get(messageId),
    all: (): Held[] => [...held.values()],
    /** Call it when the handler of a message starts. Returns the signal that is aborted if its lease is lost. */
    start: (messageId: string): AbortSignal => {
      const lease = held.get(messageId);
      if (!lease) return AbortSignal.abort();
      const now = performance.now();
      lease.endsAt = now + keeper.longestRun;
      // After a stall, another consumer may already have finished this message and those behind it.
      if (now - lease.confirmed.time > leaseTime) {
        lease.lost = new AbortController();
        lease.lost.abort();
      }
      return lease.lost.signal;
    },
    isLost: (messageId: string): boolean => held.get(messageId)?.lost.signal.aborted !== false,
    /** Makes the group of a message wait, as soon as its lease is released. */
    holdGroup(messageId: string, hold: GroupHold): void {
      const lease = held.get(messageId);
      if (lease) lease.hold = hold;
    },
    /** Holds leases that another process was granted. The next poll renews them, and forgets those that are lost. */
    takeOver(leases: readonly Lease[]): void {
      for (const lease of leases)
        add([{ ...lease, redelivered: true, expiries: 0 }], { tick, time: performance.now() });
      isRenewalDue = true;
    },
    /** Call it once the attempt is settled and recorded, and its dead letter is published. */
    release(lease: Held): void {
      if (forget(lease)) ended.release.push({ messageId: lease.messageId, number: lease.number, hold: lease.hold });
    },
    giveBack,
    forget,
    /** Ends the renewals. */
    close(): void {
      isClosed = true;
      clearInterval(ticks);
    },
  };
}
export type Leases = ReturnType<typeof createLeases>;

/** Holds the group of a message whose handler or `store` has asked for that. */
export const holdGroups = (leases: Pick<Leases, 'holdGroup'>): Extension => ({
  afterInterruption(message, end) {
    if (end?.holdsGroup) leases.holdGroup(message.messageId, { service: end.unavailable });
  },
  afterSettling(settled) {
    for (const { message, hold } of settled) if (hold) leases.holdGroup(message.messageId, hold);
    return undefined;
  },
});
