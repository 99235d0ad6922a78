import type { Lane, Rate } from '../../messages/lanes.ts';
import { backoffDelay, MAX_TIMER } from '../../runtime/abort.ts';

/** Backoff range for probing an unavailable service, in milliseconds. */
export const PROBES = { shortest: 1_000, longest: 30_000 };
/** A held lane retries one message at a time. If it has none for this many ms, e.g. because other consumers took them all, the hold ends. */
const UNPROBED_TIMEOUT = 5_000;
/** After a hold, concurrency ramps up one slot at a time until it reaches this value, then jumps to the lane's limit. */
const RAMP_UP_LIMIT = 1_000;
/**
 * A lane's time budget for starting handlers in each event loop iteration, in milliseconds. Keeps CPU-bound handlers from stalling all
 * lanes. Only work before a handler's first `await` counts.
 */
const TIME_SLICE = 20;
/** Combined memory limit for started items. An item that exceeds the limit runs alone. */
const MAX_BYTES = 32 * 1024 * 1024;

/** Describes why a lane is on hold. */
export interface Hold {
  /** The unavailable service. */
  service: string;
  since: Date;
}

interface Held<Item> {
  /** According to `performance.now()`. */
  since: number;
  failures: number;
  /** True if the next item may probe the service. */
  isDue: boolean;
  probe: Item | undefined;
  timer: NodeJS.Timeout | undefined;
  /** True if some items that need the service are waiting in the scheduler rather than in the limiter. */
  isForScheduler: boolean;
}

/**
 * Starts a lane's handlers, subject to concurrency limits, rate limits and operator pauses. If a service is unavailable, all messages are
 * held, and one message at a time probes the service with backoff. Once a probe succeeds, concurrency ramps back up. For each item passed
 * to `start`, the caller must call `ended`, `unavailable` or `dropped`.
 */
export function createLimiter<Item>(options: {
  lane: Pick<Lane, 'concurrency' | 'rate'>;
  start: (item: Item) => void;
  /** Identifies the handler or step that an item runs. When a service is down, only a success of a handler that hit the outage proves it is back. */
  handlerOf?: (item: Item) => string;
  /** The memory that a started item uses. It counts toward the limit until the caller releases it with `free()`, even after the handler ends. */
  bytesOf?: (item: Item) => number;
  /** See `Feed`. */
  isRationed?: (item: Item) => boolean;
  isReady?: (item: Item) => boolean;
  /** Called with the hold when it begins, and with undefined when it ends. */
  onHold: (hold: Hold | undefined) => void;
}) {
  const { concurrency, rate } = options.lane;
  const { handlerOf = () => '', bytesOf = () => 0, isRationed = () => false, isReady = () => true } = options;
  const starts = rate && createRate(rate);
  let waiting: Item[] = [];
  let onChange: (() => void) | undefined;
  let running = 0;
  let ended = 0;
  let bytes = 0;
  /** The memory of the follow-ups that are not committed yet. */
  let sentBytes = 0;
  /** The current concurrency limit. After a hold, it increases each time a handler finishes. */
  let allowed = concurrency;
  let isPaused = false;
  let isSuspended = false;
  let isClosed = false;
  let isStarting = false;
  let rateTimer: NodeJS.Timeout | undefined;
  let slice: { endsAt: number; isOver: boolean; next: NodeJS.Immediate } | undefined;
  let fullSince: number | undefined;
  let held: Held<Item> | undefined;
  /** Handlers that hit an unavailable service during this hold. */
  const refusedHandlers = new Set<string>();
  const needsService = (item: Item) => refusedHandlers.has(handlerOf(item));
  /** Items that hit an unavailable service and are still waiting or running. */
  const refusedItems = new Set<Item>();

  const fits = (item: Item) => bytesOf(item) === 0 || bytes + bytesOf(item) <= MAX_BYTES;
  const freeSlots = (): number =>
    isPaused || isSuspended || isClosed ? 0 : held ? Number(held.isDue) : Math.max(0, allowed - running);
  const mayStart = (): boolean => {
    if (waiting.length === 0 || freeSlots() === 0 || !isReady(waiting[0] as Item)) return false;
    if (sentBytes > MAX_BYTES || (bytes > 0 && !fits(waiting[0] as Item))) return false;
    slice ??= { endsAt: performance.now() + TIME_SLICE, isOver: false, next: setImmediate(nextSlice) };
    slice.isOver = performance.now() > slice.endsAt;
    if (slice.isOver) return false;
    if (!isWithinRate()) return false;
    starts?.count();
    return true;
  };
  /** Whether the rate limit allows a start now. If not, sets a timer for the next allowed start. */
  const isWithinRate = (): boolean => {
    const milliseconds = starts?.nextIn() ?? 0;
    if (milliseconds > 0) {
      clearTimeout(rateTimer);
      rateTimer = setTimeout(startNext, Math.min(milliseconds, MAX_TIMER));
    }
    return milliseconds === 0;
  };
  const startNext = (): void => {
    // Guard against reentry, because synchronous handlers finish inside the loop below.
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
    onChange?.();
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
  const noteSuccess = (item: Item): void => {
    if (held?.probe === item && !needsService(item) && (held.isForScheduler || waiting.some(needsService))) {
      // This probe did not call the service, so the next item becomes the probe.
      [held.probe, held.isDue] = [undefined, true];
    } else if (held?.probe === item) endHold();
    else if (!held && allowed < concurrency) allowed = allowed + 1 < RAMP_UP_LIMIT ? allowed + 1 : concurrency;
    startNext();
  };
  const holdFor = (item: Item, service: string): void => {
    refusedHandlers.add(handlerOf(item));
    if (!held) {
      held = {
        since: performance.now(),
        failures: 0,
        isDue: false,
        probe: item,
        timer: undefined,
        isForScheduler: false,
      };
      options.onHold({ service, since: new Date() });
    }
    held.isForScheduler ||= isRationed(item);
    if (held.probe === item) probeLater(held);
  };

  return {
    /** Queues items. Those leased from the scheduler are interleaved with those from the broker, so that neither can starve the other. */
    add(items: readonly Item[]): void {
      const leased = items.filter(isRationed);
      if (leased.length === 0) waiting.push(...items);
      else {
        const others = waiting.splice(waiting.findLastIndex(isRationed) + 1);
        others.push(...items.filter((item) => !isRationed(item)));
        waiting.push(...leased.flatMap((item, n) => [...others.slice(n, n + 1), item]), ...others.slice(leased.length));
      }
      startNext();
    },
    /** How many messages to lease from the scheduler: as many as could start now. If broker messages are waiting, leases must not outnumber them. */
    room(most: number): number {
      if (isPaused || isSuspended || isClosed) return 0;
      const leased = waiting.filter(isRationed).length;
      const others = waiting.length - leased;
      const perSecond = rate ? Math.ceil((1_000 * rate.starts) / rate.milliseconds) : Infinity;
      if (others > 0) return Math.max(0, Math.min(most, others, held ? 1 : allowed, perSecond) - leased);
      if (leased > 0 || !isWithinRate()) return 0;
      const free = Math.max(0, Math.min(most, freeSlots()));
      return starts ? starts.left(free) : free;
    },
    /** Whether only leased items wait, and each of them starts as soon as a slot is free. */
    isFlowing: (): boolean =>
      !(isPaused || isSuspended || isClosed || held !== undefined || rate !== undefined || allowed < concurrency) &&
      waiting.every(isRationed),
    /** Returns the leased items that won't start soon. During a hold, one item is kept back as the next probe. */
    excess: (): Item[] =>
      isPaused || isClosed ? waiting.filter(isRationed) : held ? waiting.filter(isRationed).slice(1) : [],
    /** Call this when a handler has run for so long that its service must be available. Otherwise, a long probe would hold the lane for hours. */
    steady: noteSuccess,
    /** Call this when a handler finishes without hitting an unavailable service. If its `store` has yet to run, a probe lasts until `steady` or `holdFor`. */
    ended(item: Item, awaitsStore = false): void {
      running -= 1;
      ended += 1;
      refusedItems.delete(item);
      if (!awaitsStore || held?.probe !== item) noteSuccess(item);
    },
    probe: (): Item | undefined => held?.probe,
    /** Call this when the `store` of an item that has ended finds a service unavailable. The caller has to requeue the item. */
    holdFor,
    /**
     * Call this when an item's service is unavailable. The item moves to the back of the queue, in case only this item is affected. After a second
     * failure, it is released for the caller to requeue, so that failing items can't fill the limiter. However, we keep one failing item to probe the
     * service. Items leased from the scheduler are always released, because each start needs a new lease to count toward shared limits.
     */
    unavailable(item: Item, service: string): 'kept' | 'released' {
      running -= 1;
      bytes -= bytesOf(item);
      const isReleased =
        isRationed(item) || (refusedItems.delete(item) && waiting.some((other) => refusedItems.has(other)));
      if (!isReleased) {
        waiting.push(item);
        refusedItems.add(item);
      }
      holdFor(item, service);
      return isReleased ? 'released' : 'kept';
    },
    /** Call this when an item ends without producing an attempt or showing whether the service has recovered. */
    dropped(item: Item): void {
      running -= 1;
      bytes -= bytesOf(item);
      if (held?.probe === item) [held.probe, held.isDue] = [undefined, true];
      startNext();
    },
    /** Counts the memory of an attempt's follow-ups, until `free` gets it as `sent`. No item starts while they exceed the limit. */
    noteSent: (sent: number): void => void (sentBytes += sent),
    free(freed: number, sent = 0): void {
      bytes -= freed;
      sentBytes -= sent;
      startNext();
    },
    pause(shouldPause: boolean): void {
      isPaused = shouldPause;
      startNext();
    },
    /** Like `pause`, but used by the quarantine. The two states are independent. */
    suspend: (shouldSuspend: boolean): void => {
      isSuspended = shouldSuspend;
      startNext();
    },
    waiting: (): readonly Item[] => waiting,
    /** Returns the waiting items for which a slot is free. */
    upNext: (): Item[] => waiting.slice(0, freeSlots()),
    startNext,
    /** Removes and returns any of these items that haven't started yet. */
    takeBack(items: ReadonlySet<Item>): Item[] {
      const taken = waiting.filter((item) => items.has(item));
      if (taken.length > 0) waiting = waiting.filter((item) => !items.has(item));
      for (const item of taken) refusedItems.delete(item);
      return taken;
    },
    /** Stops starting new items. */
    close(): void {
      isClosed = true;
      clearImmediate(slice?.next);
      clearTimeout(rateTimer);
      clearTimeout(held?.timer);
      onChange?.();
    },
    /** The listener is called when the result of `room()` or `excess()` may have changed. */
    onChange: (listener: () => void): void => void (onChange = listener),
    /** Whether a service has been unavailable for this many milliseconds, or the rate allows no start for that long. */
    isStalled: (time: number): boolean =>
      (held !== undefined && performance.now() - held.since > time) || (starts?.nextIn() ?? 0) > time,
    running: () => running,
    load: () => ({ running, ended }),
    /** How long the lane has been saturated, in milliseconds. */
    fullFor: (): number => (fullSince === undefined ? 0 : performance.now() - fullSince),
  };
}
export type Limiter<Item> = ReturnType<typeof createLimiter<Item>>;

/** A sliding-window rate limiter for handler starts. */
function createRate({ starts, milliseconds }: Rate) {
  /** A ring buffer of start times. `next` is the index of the oldest. */
  const latest: number[] = [];
  let next = 0;
  const allowedAt = (later: number) => (latest[(next + later) % starts] ?? -Infinity) + milliseconds;
  return {
    /** Milliseconds until a start is allowed. */
    nextIn: (): number => Math.max(0, Math.ceil(allowedAt(0) - performance.now())),
    /** How many starts are allowed now, up to the given maximum. */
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
