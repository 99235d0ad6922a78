import type { Pool } from '../../db/pool.ts';
import type { Lane } from '../../messages/lanes.ts';
import type { Message } from '../../messages/message.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Activities } from '../activities.ts';
import type { BatchSize } from '../batch-size.ts';
import type { Delivery } from '../deliveries.ts';
import type { Limiter } from '../limiter.ts';
import type { OutageHold } from '../outage/hold.ts';
import type { WakeUps } from './wake-ups.ts';
import { type LeaseKeeper, POLL_INTERVAL } from './keeper.ts';
import { createLeases, type Held } from './leases.ts';
import { handOver, isSuspect, type SuspectsContext } from './suspects.ts';

export interface PumpContext extends SuspectsContext {
  lane: Lane;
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
  /** Resolves when the messages have been judged, and those that have to run are in the limiter. */
  receive: (deliveries: readonly Delivery<Held>[]) => Promise<void>;
  /** Notes that messages are no longer in flight. */
  done: (messageIds: readonly string[]) => void;
}

/** How many batches of leased messages may be waiting for a handler or for their release. */
const BATCHES_AHEAD = 5;
/** The longest timer for a poll, in milliseconds. Work that is due later is found by the check that runs every second. */
const LONGEST_SLEEP = 60_000;
/** How long a stopping lane waits for its last poll, in milliseconds. If that poll fails, the next session ends the leases. */
const LAST_POLL_TIMEOUT = 1_500;

/**
 * Feeds a lane's pipeline from the scheduler. A lease is a delivery, and its release is the acknowledgment. The pump runs one poll at a time:
 * after a wake-up, when leases end or need renewal, at the time that the last poll suggested, and when there is room again. A lane that does not
 * use the scheduler never polls.
 */
export function createPump(context: PumpContext, { limiter, activities, receive, done }: Pipeline) {
  const { lane, pool, hold, wakeUps, keeper, batchSize, isBlocked } = context;
  const leases = createLeases({ lane: lane.name, pool, keeper, onDue: wake });
  /** Leases in the pipeline, and those of them that have not reached the limiter yet. */
  let [open, unjudged] = [0, 0];
  let isWakeUpPending = false;
  /** True if the last poll might have granted more leases, had there been room. */
  let wantsRoom = false;
  let isAwake = false;
  /** While a lane ends, it only renews and ends the leases that it has. */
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
      // Leases that end in the same iteration of the event loop share a poll.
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
    const suspects = granted.filter(isSuspect);
    if (suspects.length > 0) activities.run(handOver(suspects, context));
    if (suspects.length < granted.length) activities.run(deliver(granted.filter((lease) => !isSuspect(lease))));
  }

  async function deliver(granted: readonly Held[]): Promise<void> {
    open += granted.length;
    unjudged += granted.length;
    await receive(granted.map(deliveryOf));
    unjudged -= granted.length;
    wake();
  }

  /** Ends the leases of messages whose handlers have not run, or were interrupted. */
  function giveBack(messages: readonly Message[]): void {
    for (const { messageId } of messages) {
      const lease = leases.get(messageId);
      if (lease) leases.giveBack(lease);
    }
    done(messages.map(({ messageId }) => messageId));
  }

  const stopListening = wakeUps.listen(lane.name, wakeUp);
  // An earlier session may have left leases to end.
  if (leases.needsPoll()) wake();

  return {
    leases,
    giveBack,
    /** Call it after postponing messages for other consumers. Otherwise, the timer of this one would take them again before those poll. */
    yieldToOthers: (): void => void (noAlarmUntil = performance.now() + 3 * POLL_INTERVAL),
    /** The number of leases in the pipeline. */
    size: (): number => open,
    /** Call it when the limiter may have room, or leased messages that will not start. */
    onLimiterChange(): void {
      if (wantsRoom || open > 0) wake();
    },
    release(ended: readonly Held[]): void {
      if (ended.length === 0) return;
      open -= ended.length;
      for (const lease of ended) leases.release(lease);
      wake();
    },
    /**
     * Removes the messages that this lane has leased from a delivery, unless they carry a row version. Otherwise, the delivery would wait for
     * their handlers and use up the prefetch limit.
     */
    withoutLeased(delivery: Delivery): Delivery {
      if (open === 0) return delivery;
      const members = delivery.members.filter(({ messageId, message }) => message?.version ?? !leases.get(messageId));
      // A wake-up may stand for more messages than it names.
      if (members.length < delivery.members.length) wakeUp();
      return { ...delivery, members };
    },
    /** Asks for no more leases. */
    stop(): void {
      isStopping = true;
      clearTimeout(alarm);
      stopListening();
    },
    /** Gives back the remaining leases. Call it when nothing is running anymore. Never rejects. */
    async close(): Promise<void> {
      leases.close();
      for (const lease of leases.all()) leases.giveBack(lease);
      if (leases.needsPoll()) await inTime(leases.poll(0), LAST_POLL_TIMEOUT).catch(() => undefined);
    },
  };
}

/** No message is at cycle -1, so this delivery cannot start a message that has left the scheduler. */
const deliveryOf = (lease: Held): Delivery<Held> => ({
  raw: lease,
  redelivered: lease.redelivered,
  members: [{ messageId: lease.messageId, cycle: -1, attempt: -1, lease: lease.number }],
});
