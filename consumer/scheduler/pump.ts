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
  /** Resolves when the messages have been judged, and those that have to run are in the gate. */
  receive: (deliveries: readonly Delivery<Held>[]) => Promise<void>;
  /** Notes that messages are no longer in flight. */
  done: (messageIds: readonly string[]) => void;
}

/** The batches of leased messages that may be on their way to their handlers, or from there to their release. */
const BATCHES_AHEAD = 5;
/** Milliseconds. A longer timer is unnecessary, because consumers look for work every second. */
const LONGEST_SLEEP = 60_000;
/** Milliseconds for which a lane that ends waits for its last turn. If that fails, the next session makes up for it. */
const LAST_POLL = 1_500;

/**
 * Feeds the pipeline of a lane from its line. A lease is a delivery, and its release the acknowledgment. The pump takes one turn at a time:
 * after a bell, after leases have ended, when they have to be renewed, when the last turn has said so, and when there is room again. A lane
 * that does not use the line never takes one.
 */
export function createPump(context: PumpContext, { limiter, activities, receive, done }: Pipeline) {
  const { lane, pool, hold, wakeUps, keeper, batchSize, isBlocked } = context;
  const leases = createLeases({ lane: lane.name, pool, keeper, onDue: wake });
  /** Leases in the pipeline, and those of them that have not reached the gate yet. */
  let [open, unjudged] = [0, 0];
  let hasRung = false;
  /** True if the last turn might have granted more leases, had there been room. */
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
    hasRung = true;
    wake();
  }

  function wake(): void {
    if (isAwake) return;
    isAwake = true;
    activities.run(keepPolling());
  }

  async function keepPolling(): Promise<void> {
    for (;;) {
      // Leases that end in the same turn of the event loop share a turn of the line.
      await new Promise(setImmediate);
      const surplus = limiter.surplus();
      if (surplus.length > 0) giveBack(limiter.takeBack(new Set(surplus)));
      const hasWork = !isStopping && (hasRung || (wantsRoom && room() > 0));
      if (!hasWork && !leases.needsPoll()) break;
      hasRung = false;
      await hold(pollLane);
    }
    isAwake = false;
  }

  async function pollLane(): Promise<void> {
    const wanted = room();
    const { granted, wakeIn } = await leases.turn(wanted);
    wantsRoom = granted.length >= wanted;
    clearTimeout(alarm);
    if (isStopping) {
      for (const lease of granted) leases.giveBack(lease);
      return;
    }
    if (wakeIn === 0) hasRung = true;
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
    /** Call it when the gate may have room, or leased messages that will not start. */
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
     * Removes the members that name messages under a lease of this lane, unless they bring a version. They would wait for the handler, and
     * their deliveries would use up the prefetch limit meanwhile.
     */
    withoutLeased(delivery: Delivery): Delivery {
      if (open === 0) return delivery;
      const members = delivery.members.filter(({ messageId, message }) => message?.version ?? !leases.get(messageId));
      // A bell may stand for more messages than it names.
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
      if (leases.needsPoll()) await inTime(leases.turn(0), LAST_POLL).catch(() => undefined);
    },
  };
}

/** The position is that of no row, so the member continues nothing if its message has left the line. */
const deliveryOf = (lease: Held): Delivery<Held> => ({
  raw: lease,
  redelivered: lease.redelivered,
  members: [{ messageId: lease.messageId, cycle: -1, attempt: -1, lease: lease.number }],
});
