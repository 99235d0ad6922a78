import type { Pool } from '../../db/pool.ts';
import type { Lane } from '../../messages/lanes.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Message } from '../../messages/message.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Activities } from '../pipeline/activities.ts';
import type { BatchSize } from '../pipeline/batch-size.ts';
import type { Delivery, Member } from '../broker/deliveries.ts';
import type { Limiter } from '../pipeline/limiter.ts';
import type { OutageHold } from '../outage/hold.ts';
import { withoutLongJobs } from '../quarantine/long-jobs.ts';
import type { WakeUps } from './wake-ups.ts';
import { type LeaseKeeper, POLL_INTERVAL } from './keeper.ts';
import { createLeases, type Held } from './leases.ts';
import { handOver, isSuspect, type SuspectsContext } from './suspects.ts';

export interface PumpContext extends SuspectsContext {
  lane: Lane;
  kinds: Kinds;
  pool: Pool;
  hold: OutageHold;
  wakeUps: WakeUps;
  keeper: LeaseKeeper;
  batchSize: BatchSize;
  /** True while a broker alarm blocks publishing. */
  isBlocked: () => boolean;
}

/** The parts of the pipeline that the pump uses. */
interface Pipeline {
  limiter: Limiter<Message>;
  activities: Activities;
  /** Resolves once the messages are judged and the runnable ones are queued in the limiter. */
  receive: (deliveries: readonly Delivery<Held>[]) => Promise<void>;
  /** Marks messages as no longer in flight. */
  done: (messageIds: readonly string[]) => void;
}

/** Maximum number of leased batches waiting to be handled or released. */
const BATCHES_AHEAD = 5;
/** The longest delay for the poll timer, in milliseconds. Later work needs no timer, because consumers also check for due work every second. */
const LONGEST_SLEEP = 60_000;
/** Timeout for a lane's final poll at shutdown, in milliseconds. If that poll fails, the next session ends the leases. */
const LAST_POLL_TIMEOUT = 1_500;

/**
 * Feeds a lane's pipeline from the scheduler. A lease acts as a delivery, and releasing it acts as the acknowledgment. Polls run one at a
 * time: after a wake-up, when leases end or need renewal, when the previous poll's `wakeIn` elapses, and when capacity frees up. Lanes that
 * do not use the scheduler never poll.
 */
export function createPump(context: PumpContext, { limiter, activities, receive, done }: Pipeline) {
  const { lane, pool, hold, wakeUps, keeper, batchSize, isBlocked } = context;
  const leases = createLeases({ lane: lane.name, pool, keeper, onDue: wake });
  /** `open` counts the leases in the pipeline. `unjudged` counts the subset that has not reached the limiter yet. */
  let [open, unjudged] = [0, 0];
  const overruns = new Map<Held, Promise<void>>();
  let isWakeUpPending = false;
  /** True if the last poll used all available capacity, so more work may be waiting. */
  let wantsRoom = false;
  let isAwake = false;
  /** A stopping lane takes no new leases, but still renews and ends its existing ones. */
  let isStopping = false;
  let alarm: NodeJS.Timeout | undefined;
  let noAlarmUntil = 0;

  function room(): number {
    if (isBlocked()) return 0;
    const most = batchSize.limit();
    const ahead = (batchSize.isRising() ? 1 : BATCHES_AHEAD) * most - Math.max(0, open - limiter.running());
    return Math.max(0, Math.min(most, ahead, limiter.room(most + unjudged) - unjudged));
  }

  function wakeUp(): void {
    isWakeUpPending = true;
    wake();
  }

  function wake(): void {
    if (isAwake) return;
    isAwake = true;
    activities.run(keepPolling());
  }

  async function keepPolling(): Promise<void> {
    for (;;) {
      // Yield so that leases ending in the same event loop iteration are batched into one poll.
      await new Promise(setImmediate);
      const excess = limiter.excess();
      if (excess.length > 0) giveBack(limiter.takeBack(new Set(excess)));
      const hasWork = !isStopping && (isWakeUpPending || (wantsRoom && room() > 0));
      if (!hasWork && !leases.needsPoll()) break;
      isWakeUpPending = false;
      await hold(pollLane);
    }
    isAwake = false;
  }

  async function pollLane(): Promise<void> {
    const wanted = room();
    const { granted, wakeIn } = await leases.poll(wanted);
    wantsRoom = granted.length >= wanted;
    clearTimeout(alarm);
    if (isStopping) {
      for (const lease of granted) leases.giveBack(lease);
      return;
    }
    if (wakeIn === 0) isWakeUpPending = true;
    else if (wakeIn !== undefined && wakeIn < LONGEST_SLEEP)
      alarm = setTimeout(wakeUp, Math.ceil(Math.max(wakeIn, noAlarmUntil - performance.now())));
    const suspects = await withoutLongJobs(granted.filter(isSuspect), context);
    if (suspects.length > 0) activities.run(handOver(suspects, context));
    if (suspects.length < granted.length) activities.run(deliver(granted.filter((lease) => !suspects.includes(lease))));
  }

  async function deliver(granted: readonly Held[]): Promise<void> {
    open += granted.length;
    unjudged += granted.length;
    await receive(granted.map(deliveryOf));
    unjudged -= granted.length;
    wake();
  }

  /** Gives back the leases for messages whose handlers never ran or were interrupted. */
  function giveBack(messages: readonly Message[]): void {
    for (const { messageId } of messages) {
      const lease = leases.get(messageId);
      if (lease) leases.giveBack(lease);
    }
    done(messages.map(({ messageId }) => messageId));
  }

  function release(ended: readonly Held[]): void {
    if (ended.length === 0) return;
    for (const lease of ended) {
      const overrun = overruns.get(lease);
      if (overrun) {
        overruns.delete(lease);
        activities.run(overrun.then(() => release([lease])));
      } else {
        open -= 1;
        leases.release(lease);
      }
    }
    wake();
  }

  const stopListening = wakeUps.listen(lane.name, wakeUp);
  // A previous session may have ended leases without reporting them.
  if (leases.needsPoll()) wake();

  return {
    leases,
    giveBack,
    /** Call after postponing messages that other consumers should run. Delays our next timed poll, so that those consumers get the leases first. */
    yieldToOthers: (): void => void (noAlarmUntil = performance.now() + 3 * POLL_INTERVAL),
    /** The number of leases in the pipeline. */
    size: (): number => open,
    /** Call when the limiter may have free capacity, or may hold leased messages that it will not start. */
    onLimiterChange(): void {
      if (wantsRoom || open > 0) wake();
    },
    release,
    /** Delays the release of a message's lease until `overrun` resolves. */
    keepUntil({ messageId }: Message, overrun: Promise<void>): void {
      const lease = leases.get(messageId);
      if (lease) overruns.set(lease, overrun);
    },
    /**
     * Removes messages from a delivery if this lane already holds their leases. Otherwise, the delivery would tie up a prefetch slot until
     * their handlers finish. Messages with a version are kept, because they may carry newer content of a source row. Removed
     * messages that have a body are added to `removed`.
     */
    withoutLeased(delivery: Delivery, removed: Member[]): Delivery {
      if (open === 0) return delivery;
      const members: Member[] = [];
      for (const member of delivery.members) {
        if (member.message?.version ?? !leases.get(member.messageId)) members.push(member);
        else if (member.message) removed.push(member);
      }
      // Poll anyway, because a wake-up may cover more messages than it lists.
      if (members.length < delivery.members.length) wakeUp();
      return { ...delivery, members };
    },
    stop(): void {
      isStopping = true;
      clearTimeout(alarm);
      stopListening();
    },
    /** Gives back the remaining leases. Call after all work has stopped. Never rejects. */
    async close(): Promise<void> {
      leases.close();
      for (const lease of leases.all()) leases.giveBack(lease);
      if (leases.needsPoll()) await inTime(leases.poll(0), LAST_POLL_TIMEOUT).catch(() => undefined);
    },
  };
}

/** Wraps a lease as a delivery. Cycle -1 matches no stored position, so the delivery cannot start a message that has left the scheduler. */
const deliveryOf = (lease: Held): Delivery<Held> => ({
  raw: lease,
  redelivered: lease.redelivered,
  members: [{ messageId: lease.messageId, cycle: -1, attempt: -1, lease: lease.number }],
});
