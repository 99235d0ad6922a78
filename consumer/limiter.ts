import type { Lane, Rate } from '../messages/lanes.ts';
import { backoffDelay, MAX_TIMER } from '../runtime/abort.ts';

/** Milliseconds between attempts to reach a service that is unavailable. */
export const PROBES = { shortest: 1_000, longest: 30_000 };
/** A hold ends after this many milliseconds without a message to probe the service with, which happens when other consumers take them all. */
const UNPROBED_TIMEOUT = 5_000;
/** After a hold, concurrency ramps up one by one. At this number, it jumps to the lane's limit. */
const RAMP_UP_LIMIT = 1_000;
/**
 * How long a lane starts handlers in one turn of the event loop, in milliseconds. Handlers that use the CPU would otherwise stall all lanes. This covers
 * only their work before the first `await`.
 */
const TIME_SLICE = 20;
/** The memory limit for all started items. A larger item runs alone. */
const MAX_BYTES = 32 * 1024 * 1024;

/** Why a lane starts no handlers. */
export interface Hold {
  /** The unavailable service. */
  service: string;
  since: Date;
}

interface Held<Item> {
  failures: number;
  /** True if the next item may probe the service. */
  isDue: boolean;
  probe: Item | undefined;
  timer: NodeJS.Timeout | undefined;
  /** True if items that need the service wait in the scheduler, and not in the limiter. */
  isForScheduler: boolean;
}

/**
 * Decides when the handlers of a lane start: within its concurrency and rate, and not while an operator has paused it. If a service is
 * unavailable, all messages are held, and one at a time probes the service at growing intervals. Once one gets through, the others follow
 * gradually. `start` is called with each item. The caller then has to call `ended`, `unavailable` or `dropped` with it.
 */
export function createLimiter<Item>(options: {
  lane: Pick<Lane, 'concurrency' | 'rate'>;
  start: (item: Item) => void;
  /** Names the code that an item runs, such as a step of a kind. Only code that has failed to reach the service can prove that it is back. */
  handlerOf?: (item: Item) => string;
  /** The memory that an item takes once it has started. After `ended`, it counts until the caller passes it to `free`. */
  bytesOf?: (item: Item) => number;
  /** Leased items should not wait here, because the shared limits count them from the moment of their lease. */
  isLeased?: (item: Item) => boolean;
  /** Called when `room` or `excess` may have changed. */
  onChange?: () => void;
  /** Called when a hold begins, and with undefined when it ends. */
  onHold: (hold: Hold | undefined) => void;
}) {
  const { concurrency, rate } = options.lane;
  const { handlerOf = () => '', bytesOf = () => 0, isLeased = () => false } = options;
  const starts = rate && createRate(rate);
  let waiting: Item[] = [];
  let running = 0;
  let bytes = 0;
  /** How many handlers may run at the same time. After a hold, it rises with each one that ends. */
  let allowed = concurrency;
  let isPaused = false;
  let isSuspended = false;
  let isClosed = false;
  let isStarting = false;
  let rateTimer: NodeJS.Timeout | undefined;
  let slice: { endsAt: number; isOver: boolean; next: NodeJS.Immediate } | undefined;
  let fullSince: number | undefined;
  let held: Held<Item> | undefined;
  /** The handlers that have found a service unavailable during this hold. */
  const refusedHandlers = new Set<string>();
  const needsService = (item: Item) => refusedHandlers.has(handlerOf(item));
  /** The items that have found a service unavailable, and are still waiting or running. */
  const refusedItems = new Set<Item>();

  const fits = (item: Item) => bytesOf(item) === 0 || bytes + bytesOf(item) <= MAX_BYTES;
  const mayStart = (): boolean => {
    if (isPaused || isSuspended || isClosed || waiting.length === 0) return false;
    if (held ? !held.isDue : running >= allowed) return false;
    if (bytes > 0 && !fits(waiting[0] as Item)) return false;
    slice ??= { endsAt: performance.now() + TIME_SLICE, isOver: false, next: setImmediate(nextSlice) };
    slice.isOver = performance.now() > slice.endsAt;
    if (slice.isOver) return false;
    if (!isWithinRate()) return false;
    starts?.count();
    return true;
  };
  /** If the rate is used up, this also sets a timer for the next start. */
  const isWithinRate = (): boolean => {
    const milliseconds = starts?.nextIn() ?? 0;
    if (milliseconds > 0) {
      clearTimeout(rateTimer);
      rateTimer = setTimeout(startNext, Math.min(milliseconds, MAX_TIMER));
    }
    return milliseconds === 0;
  };
  const startNext = (): void => {
    // A handler that returns at once ends while this loop runs.
    if (isStarting) return;
    isStarting = true;
    while (mayStart()) {
      const item = waiting.shift() as Item;
      if (held) [held.probe, held.isDue] = [item, false];
      running += 1;
      bytes += bytesOf(item);
      options.start(item);
    }
    isStarting = false;
    fullSince = waiting.length > 0 || running >= concurrency ? (fullSince ?? performance.now()) : undefined;
    options.onChange?.();
  };
  const nextSlice = (): void => {
    const wasCutShort = slice?.isOver;
    slice = undefined;
    if (wasCutShort) startNext();
  };
  const schedule = (hold: Held<Item>, milliseconds: number, next: () => void): void => {
    clearTimeout(hold.timer);
    if (!isClosed) hold.timer = setTimeout(next, milliseconds);
  };
  const probeLater = (hold: Held<Item>): void => {
    hold.failures += 1;
    hold.probe = undefined;
    schedule(hold, backoffDelay(hold.failures, PROBES), () => {
      hold.isDue = true;
      endUnlessProbed(hold);
      startNext();
    });
  };
  const endUnlessProbed = (hold: Held<Item>): void =>
    schedule(hold, UNPROBED_TIMEOUT, () => {
      if (hold.isDue && waiting.length === 0) endHold();
      else endUnlessProbed(hold);
      startNext();
    });
  const endHold = (): void => {
    clearTimeout(held?.timer);
    held = undefined;
    refusedHandlers.clear();
    allowed = Math.min(concurrency, running + 1);
    options.onHold(undefined);
  };

  return {
    /** Leased items take turns with the others that are waiting, so that neither the scheduler nor the broker starves the other. */
    add(items: readonly Item[]): void {
      const leased = items.filter(isLeased);
      if (leased.length === 0) waiting.push(...items);
      else {
        const others = waiting.splice(waiting.findLastIndex(isLeased) + 1);
        others.push(...items.filter((item) => !isLeased(item)));
        waiting.push(...leased.flatMap((item, n) => [...others.slice(n, n + 1), item]), ...others.slice(leased.length));
      }
      startNext();
    },
    /** How many items to lease, up to `most`: those that could start at once, or the scheduler's share while other items are waiting. */
    room(most: number): number {
      if (isPaused || isSuspended || isClosed) return 0;
      const leased = waiting.filter(isLeased).length;
      const others = waiting.length - leased;
      const perSecond = rate ? Math.ceil((1_000 * rate.starts) / rate.milliseconds) : Infinity;
      if (others > 0) return Math.max(0, Math.min(most, others, held ? 1 : allowed, perSecond) - leased);
      if (leased > 0 || !isWithinRate()) return 0;
      const free = Math.max(0, Math.min(most, held ? Number(held.isDue) : allowed - running));
      return starts ? starts.left(free) : free;
    },
    /** The leased items that will not start soon. During a hold, one can stay for the next probe. */
    excess: (): Item[] =>
      isPaused || isClosed ? waiting.filter(isLeased) : held ? waiting.filter(isLeased).slice(1) : [],
    /** Call this when a handler has ended without finding a service unavailable. */
    ended(item: Item): void {
      running -= 1;
      refusedItems.delete(item);
      if (held?.probe === item && !needsService(item) && (held.isForScheduler || waiting.some(needsService))) {
        // This probe did not call the service, so the next item becomes the probe.
        [held.probe, held.isDue] = [undefined, true];
      } else if (held?.probe === item) endHold();
      else if (!held && allowed < concurrency) allowed = allowed + 1 < RAMP_UP_LIMIT ? allowed + 1 : concurrency;
      startNext();
    },
    /**
     * Requeues the item behind the others, in case the service only refuses this one. If it refuses all items in the limiter, they would block the
     * queue. So an item that is refused again is released, and the caller sends it to the end of the queue. One stays, to end the hold. A leased item
     * is always released, so that each of its starts counts toward the shared limits.
     */
    unavailable(item: Item, service: string): 'kept' | 'released' {
      running -= 1;
      bytes -= bytesOf(item);
      const isReleased =
        isLeased(item) || (refusedItems.delete(item) && waiting.some((other) => refusedItems.has(other)));
      if (!isReleased) {
        waiting.push(item);
        refusedItems.add(item);
      }
      refusedHandlers.add(handlerOf(item));
      if (!held) {
        held = { failures: 0, isDue: false, probe: item, timer: undefined, isForScheduler: false };
        options.onHold({ service, since: new Date() });
      }
      held.isForScheduler ||= isLeased(item);
      if (held.probe === item) probeLater(held);
      return isReleased ? 'released' : 'kept';
    },
    /** The item has ended without an attempt, and without showing whether the service of a hold is back. */
    dropped(item: Item): void {
      running -= 1;
      bytes -= bytesOf(item);
      if (held?.probe === item) [held.probe, held.isDue] = [undefined, true];
      startNext();
    },
    free(freed: number): void {
      bytes -= freed;
      startNext();
    },
    pause(shouldPause: boolean): void {
      isPaused = shouldPause;
      startNext();
    },
    /** Like `pause`, but on behalf of the quarantine. The two states are independent. */
    suspend: (shouldSuspend: boolean): void => {
      isSuspended = shouldSuspend;
      startNext();
    },
    /** Items that have not started. */
    waiting: (): readonly Item[] => waiting,
    /** Removes these items, if they have not started. Returns those that it removed. */
    takeBack(items: ReadonlySet<Item>): Item[] {
      const taken = waiting.filter((item) => items.has(item));
      if (taken.length > 0) waiting = waiting.filter((item) => !items.has(item));
      for (const item of taken) refusedItems.delete(item);
      return taken;
    },
    /** Starts nothing more. */
    close(): void {
      isClosed = true;
      clearImmediate(slice?.next);
      clearTimeout(rateTimer);
      clearTimeout(held?.timer);
      options.onChange?.();
    },
    running: () => running,
    /** Milliseconds since a message could last start at once. */
    fullFor: (): number => (fullSince === undefined ? 0 : performance.now() - fullSince),
  };
}
export type Limiter<Item> = ReturnType<typeof createLimiter<Item>>;

/** Remembers the latest starts, to keep them within a rate. */
function createRate({ starts, milliseconds }: Rate) {
  /** A ring buffer of start times. `next` is the index of the oldest. */
  const latest: number[] = [];
  let next = 0;
  const allowedAt = (later: number) => (latest[(next + later) % starts] ?? -Infinity) + milliseconds;
  return {
    /** Milliseconds until a start is allowed. */
    nextIn: (): number => Math.max(0, Math.ceil(allowedAt(0) - performance.now())),
    /** How many starts are allowed now, up to `most`. */
    left(most: number): number {
      const now = performance.now();
      let left = 0;
      while (left < Math.min(most, starts) && allowedAt(left) <= now) left += 1;
      return left;
    },
    count(): void {
      latest[next] = performance.now();
      next = (next + 1) % starts;
    },
  };
}
