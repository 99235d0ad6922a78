import pLimit from 'p-limit';
import type { LeasedAhead } from '../../db/destination/scheduler/ahead.ts';
import { leaveToExpire } from '../../db/destination/scheduler/jobs.ts';
import {
  type GrantedLease,
  type Lease,
  readClock,
  pollLane,
  returnUnused,
} from '../../db/destination/scheduler/poll.ts';
import type { GroupHold } from '../../messages/group-hold.ts';
import type { Message } from '../../messages/message.ts';
import { isDebugged } from '../../runtime/debugger.ts';
import type { Needs } from '../context.ts';
import type { Interrupted } from '../interrupted.ts';
import type { Extension } from '../pipeline/extension.ts';

/**
 * Lease timing, in timer ticks. Ticks stop while the process is stalled, so afterward it tries to renew its leases before giving them up. A
 * lease is renewed a third of the way through its lifetime. If it is about to expire, its handler is interrupted.
 */
const TICKS = { perLease: 6, perRenewal: 2, untilLost: 5 };

/** How long a release that nothing depends on waits for another reason to poll, in milliseconds. The next tick also ends that wait. */
const LINGER = 500;

/** A lease that this process holds. */
export interface Held extends Omit<GrantedLease, 'ahead'> {
  /** True if it was granted before a slot was free. Its job is `unchecked` until we have seen that it may still start. */
  isAhead: boolean;
  unchecked: LeasedAhead | undefined;
  /** Aborted when the lease is lost. Shared by all leases from the same poll, because they expire together and signals are expensive. */
  lost: AbortController;
  /** The start time of the poll that last granted or renewed this lease. */
  confirmed: { tick: number; time: number };
  /** The lease is not renewed past this time. */
  endsAt: number;
  /** Set while the handler continues after its timeout. The release waits for it. */
  overrun: Promise<void> | undefined;
  /** The hold to apply to the message's group when the lease is released. */
  hold: GroupHold | undefined;
  /** Set if no message waits for the release of this lease. */
  mayLinger: boolean;
}

interface LeasesOptions extends Needs<'pool' | 'keeper' | 'cutOff'> {
  lane: string;
  interrupted?: Interrupted | undefined;
  /** Called from the timer when a poll is due. */
  onDue: () => void;
}

/** Manages a lane's leases. Renewals, releases and returned leases are batched into the next poll. */
export function createLeases({ lane, pool, keeper, cutOff, interrupted, onDue }: LeasesOptions) {
  const { leaseTime } = keeper;
  const held = new Map<string, Held>();
  /** Leases of canceled jobs that are still running, and whose IDs now have a lease for a new message. */
  const superseded = new Set<Held>();
  /** Leases that are renewed until their interrupted calls end, and then given back. */
  const kept = new Set<Held>();
  const all = (): Held[] => [...held.values(), ...superseded];
  const count = (): number => held.size + superseded.size + kept.size;
  const ended = keeper.endedIn(lane);
  ended.onDue = onDue;
  const oneAtATime = pLimit(1);
  let tick = 0;
  let ticks: NodeJS.Timeout | undefined;
  let isRenewalDue = false;
  /** When all leases were last granted or renewed. Lets us notice that a renewal is overdue if the process stalled and missed its ticks. */
  let freshAt = 0;
  const isRenewalOverdue = (): boolean => performance.now() - freshAt > leaseTime / 2;
  let isClosed = false;
  /** The database clock minus `performance.now()`. */
  let clockOffset: number | undefined;

  function onTick(): void {
    tick += 1;
    // Under a debugger, a lease is only lost when its renewal is refused.
    for (const lease of isDebugged() ? [] : all()) {
      if (tick - lease.confirmed.tick >= TICKS.untilLost) lease.lost.abort();
      if (performance.now() > lease.endsAt) giveBack(lease);
    }
    if ((tick % TICKS.perRenewal === 0 || isRenewalOverdue()) && count() > 0) isRenewalDue = true;
    stopLingering();
    if (needsPoll()) onDue();
  }

  /** Set while all queued releases can wait. */
  let lingering: NodeJS.Timeout | undefined;
  function stopLingering(isDue = false): void {
    clearTimeout(lingering);
    lingering = undefined;
    if (isDue) onDue();
  }
  const needsPoll = (): boolean =>
    isRenewalDue || ended.giveBack.length + ended.unused.length > 0 || (ended.release.length > 0 && !lingering);

  function add(leases: readonly GrantedLease[], confirmed: Held['confirmed']): Held[] {
    if (leases.length === 0 || isClosed) return [];
    ticks ??= setInterval(onTick, leaseTime / TICKS.perLease);
    const lost = new AbortController();
    return leases.map(({ messageId, number, redelivered, expiries, ahead }) => {
      const lease: Held = {
        messageId,
        number,
        redelivered,
        expiries,
        isAhead: ahead !== undefined,
        unchecked: ahead,
        lost,
        confirmed,
        endsAt: Infinity,
        overrun: undefined,
        hold: undefined,
        mayLinger: false,
      };
      // An older lease on this ID has either expired, which interrupts its handler, or the ID was reused after a cancel.
      const older = held.get(messageId);
      if (older && !redelivered && performance.now() - older.confirmed.time < leaseTime) superseded.add(older);
      else older?.lost.abort();
      held.set(messageId, lease);
      return lease;
    });
  }

  /** Stops renewing a lease. Returns false if the lease was already forgotten. */
  const forget = (lease: Held): boolean =>
    held.get(lease.messageId) === lease ? held.delete(lease.messageId) : superseded.delete(lease);

  function giveBack(lease: Held): void {
    if (!forget(lease)) return;
    const end = () => ended.giveBack.push({ messageId: lease.messageId, number: lease.number });
    const running = interrupted?.of(lease.messageId);
    if (!running) return void end();
    kept.add(lease);
    void running.then(() => {
      kept.delete(lease);
      end();
      ended.onDue?.();
    });
  }

  async function poll(room: number, ahead = 0) {
    const unused = [...ended.unused];
    if (unused.length > 0) await keeper.watch(() => returnUnused(pool, lane, unused));
    ended.unused.splice(0, unused.length);
    clockOffset ??= (await readClock(pool)).getTime() - performance.now();
    const began = { tick, time: performance.now() };
    const renew = isRenewalDue || isRenewalOverdue() ? [...all(), ...kept] : [];
    const leavesAllFresh = renew.length === count();
    stopLingering();
    const [release, giveBack] = [ended.release.splice(0), ended.giveBack.splice(0)];
    const request = { lane, room, ahead, leaseTime, renew, release, giveBack };
    const rules = keeper.expiryRules(began.time + clockOffset);
    const { granted, rows, renewed, moment, wakeIn } = await keeper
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
    if (count() === 0) isRenewalDue = false;
    return { granted: add(granted, began), rows, wakeIn };
  }

  return {
    /** Polls for up to `room` leases, and `ahead` early ones. On failure, the ended leases are requeued for the next poll. */
    poll: (room: number, ahead = 0) => oneAtATime(poll, room, ahead),
    needsPoll,
    get: (messageId: string): Held | undefined => held.get(messageId),
    all,
    /** Call when a message's handler starts. For a message in the scheduler, returns a signal that aborts if its lease is lost. */
    start: ({ messageId, placement }: Message, timeout?: number): AbortSignal | undefined => {
      if (!placement) return undefined;
      const lease = held.get(messageId);
      if (!lease) return AbortSignal.abort();
      const now = performance.now();
      lease.endsAt = now + keeper.longestRun(timeout);
      // After a stall, treat the lease as lost: another consumer may already have finished this message and later ones.
      if (now - lease.confirmed.time > leaseTime) {
        lease.lost = new AbortController();
        lease.lost.abort();
      }
      return lease.lost.signal;
    },
    isLost: (messageId: string): boolean => held.get(messageId)?.lost.signal.aborted !== false,
    /** Adopts leases granted to another process. The next poll renews them and drops any that were lost. */
    takeOver(leases: readonly Lease[]): void {
      for (const lease of leases)
        add([{ ...lease, redelivered: true, expiries: 0 }], { tick, time: performance.now() });
      isRenewalDue = true;
    },
    /** Call after the attempt is settled and recorded, and any dead letter is published. */
    release(lease: Held): void {
      // The handler may have outlasted its timeout or a cancel.
      if (cutOff.aborted && interrupted?.of(lease.messageId)) giveBack(lease);
      if (!forget(lease)) return;
      const queued = ended.release.push({ messageId: lease.messageId, number: lease.number, hold: lease.hold });
      if (!lease.mayLinger || isClosed) stopLingering();
      else if (queued === 1) lingering = setTimeout(stopLingering, LINGER, true);
    },
    giveBack,
    /** Like `giveBack`, for a lease under which nothing has happened. */
    giveBackUnused: (lease: Held): void => {
      if (!lease.isAhead) giveBack(lease);
      else if (forget(lease)) ended.unused.push({ messageId: lease.messageId, number: lease.number });
    },
    forget,
    /** Stops renewing leases. */
    close(): void {
      isClosed = true;
      ended.onDue = undefined;
      clearInterval(ticks);
      stopLingering();
    },
    /** Call after `close`. Gives back all leases, except that those of interrupted calls are renewed once more, and left to expire. */
    async leave(): Promise<void> {
      all().forEach(giveBack);
      isRenewalDue = kept.size > 0;
      if (needsPoll()) await oneAtATime(poll, 0);
      if (kept.size > 0) await leaveToExpire(pool, lane, [...kept]);
    },
  };
}
export type Leases = ReturnType<typeof createLeases>;

/** Puts a message's group on hold when the handler or `store` requests it. */
export function holdGroups(leases: Pick<Leases, 'get'>): Extension {
  function holdGroup({ messageId }: Message, hold: GroupHold | undefined): void {
    const lease = hold && leases.get(messageId);
    if (lease) lease.hold = hold;
  }
  return {
    afterInterruption: (message, end) =>
      holdGroup(message, end?.holds === 'group' ? { service: end.unavailable } : undefined),
    afterSettling(settled) {
      for (const { message, hold } of settled) holdGroup(message, hold);
      return undefined;
    },
  };
}
