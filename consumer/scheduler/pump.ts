import { LONGEST_AHEAD } from '../../db/destination/scheduler/ahead.ts';
import type { Lane } from '../../messages/lanes.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { NO_GROUP } from '../../messages/placement.ts';
import { inTime } from '../../runtime/abort.ts';
import type { Needs } from '../context.ts';
import type { OtherKinds } from '../other-kinds.ts';
import type { Extension } from '../pipeline/extension.ts';
import { type Feed, idOf, type Member, type Rows, type Work } from '../pipeline/feed.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { RunnerContext } from '../pipeline/runner.ts';
import { isSuspect } from '../quarantine/suspicion.ts';
import { createLookahead } from './ahead.ts';
import { replaceCanceledJobs } from './canceled.ts';
import { POLL_INTERVAL } from './keeper.ts';
import { createLeases, type Held } from './leases.ts';
import { withoutLongJobs } from './long-jobs.ts';
import { createRecheck } from './recheck.ts';
import { createHandOver, type HandOverContext } from './suspects.ts';

export type PumpContext = RunnerContext & Pick<HandOverContext, 'workerFor'> & Needs<'wakeUps' | 'keeper'>;

/** Maximum number of leased batches waiting to be handled or released. */
const BATCHES_AHEAD = 5;
/** The longest delay for the poll timer, in milliseconds. Later work needs no timer, because consumers also check for due work every second. */
const LONGEST_SLEEP = 60_000;
/** Timeout for a lane's final poll at shutdown, in milliseconds. If that poll fails, the next session ends the leases. */
const LAST_POLL_TIMEOUT = 1_500;

/**
 * Feeds a lane's pipeline from the scheduler. Polls run one at a time: after a wake-up, when leases end or need renewal, when the previous
 * poll's `wakeIn` elapses, and when capacity frees up. Lanes that do not use the scheduler never poll.
 */
export function createPump(
  { limiter, batchLimit, activities, take, done }: Pipeline,
  context: PumpContext & { otherKinds: OtherKinds },
) {
  const { lane, hold, wakeUps, batchSize, otherKinds } = context;
  const leases = createLeases({ ...context, lane: lane.name, onDue: wake });
  /** `open` counts the leases in the pipeline. `unjudged` counts the subset that has not reached the limiter yet. */
  let [open, unjudged] = [0, 0];
  const quarantine = createHandOver(context, (lease) => {
    leases.giveBack(lease);
    if (!isStopping) wake();
  });
  let isWakeUpPending = false;
  /** True if the last poll used all available capacity, so more work may be waiting. */
  let wantsRoom = false;
  let isAwake = false;
  /** A stopping lane takes no new leases, but still renews and ends its existing ones. */
  let isStopping = false;
  let alarm: NodeJS.Timeout | undefined;
  let noAlarmUntil = 0;

  const lookahead = createLookahead(lane);
  const recheck = createRecheck({ lane: lane.name, pool: context.pool, leases, limiter, activities, takeBack });
  /** False if the last poll that asked for early leases got too few, so that asking again is not worth an extra poll. */
  let wantsAhead = false;

  /** How many leases the pipeline could take if there were enough slots. */
  function capacity(): number {
    if (context.blockage()) return 0;
    const batches = batchSize.isRising() ? 1 : BATCHES_AHEAD;
    return Math.min(batchLimit(), batches * batchLimit() - Math.max(0, open - limiter.running()));
  }

  const room = (): number => Math.max(0, Math.min(capacity(), limiter.room(batchLimit() + unjudged) - unjudged));

  /** How many leases to add to `granting` ones. It waits until half of the early leases are used, because fewer polls cost less. */
  function roomAhead(granting: number): number {
    const wanted = wantsRoom ? lookahead.wanted() : 0;
    const missing = wanted + lane.concurrency - limiter.running() - limiter.waiting().length - unjudged - granting;
    if (wanted === 0 || missing < wanted / 2 || !limiter.isFlowing()) return 0;
    return Math.max(0, Math.min(missing, capacity() - granting));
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
      takeBack(limiter.excess());
      const hasWork = !isStopping && (isWakeUpPending || (wantsRoom && room() > 0) || (wantsAhead && roomAhead(0) > 0));
      if (!hasWork && !leases.needsPoll()) break;
      isWakeUpPending = false;
      await hold(pollLane);
    }
    isAwake = false;
  }

  async function pollLane(): Promise<void> {
    const wanted = room();
    const ahead = roomAhead(wanted);
    const { granted, rows, wakeIn } = await leases.poll(wanted, ahead);
    wantsRoom = granted.length >= wanted;
    if (ahead > 0) wantsAhead = granted.length === wanted + ahead;
    clearTimeout(alarm);
    if (isStopping) {
      for (const lease of granted) leases.giveBackUnused(lease);
      return;
    }
    if (wakeIn === 0) isWakeUpPending = true;
    else if (wakeIn < LONGEST_SLEEP)
      alarm = setTimeout(wakeUp, Math.ceil(Math.max(wakeIn, noAlarmUntil - performance.now())));
    const suspects = await withoutLongJobs(
      granted.filter(({ expiries }) => isSuspect(expiries)),
      context,
    );
    if (suspects.length > 0) quarantine.add(suspects);
    if (suspects.length < granted.length)
      activities.run(
        deliver(
          granted.filter((lease) => !suspects.includes(lease)),
          rows,
        ),
      );
  }

  async function deliver(granted: readonly Held[], rows: Rows | undefined): Promise<void> {
    open += granted.length;
    unjudged += granted.length;
    await take(granted.map(workOf), feed, rows);
    unjudged -= granted.length;
    wake();
    const last = granted.at(-1);
    if (last?.isAhead) setTimeout(takeBackLate, LONGEST_AHEAD, last.confirmed.time).unref();
  }

  /** Long jobs may have taken all slots, so another consumer should get what was leased up to this time. */
  function takeBackLate(time: number): void {
    const isLate = (lease: Held | undefined) => lease?.isAhead === true && lease.confirmed.time <= time;
    if (!isStopping) takeBack(limiter.waiting().filter(({ messageId }) => isLate(leases.get(messageId))));
  }

  /** Gives back the leases of messages that wait in the limiter. */
  function takeBack(messages: readonly Message[]): void {
    if (messages.length > 0) giveBack(limiter.takeBack(new Set(messages)), leases.giveBackUnused);
  }

  /** Gives back the leases for messages whose handlers never ran or were interrupted. */
  function giveBack(messages: readonly Message[], end = leases.giveBack): void {
    for (const { messageId } of messages) {
      const lease = leases.get(messageId);
      if (lease) end(lease);
    }
    done(messages.map(idOf));
  }

  function release(ended: readonly Held[]): void {
    for (const lease of ended) {
      const { overrun } = lease;
      if (overrun) {
        lease.overrun = undefined;
        activities.run(overrun.then(() => release([lease])));
      } else {
        open -= 1;
        leases.release(lease);
      }
    }
    wake();
  }

  const stopListening = wakeUps.listen(lane.name, wakeUp);
  limiter.onChange(() => {
    lookahead.note(limiter.load());
    if (open > 0) recheck.wake();
    if (wantsRoom || open > 0) wake();
  });
  // A previous session may have ended leases without reporting them.
  if (leases.needsPoll()) wake();
  let onStop = (): void => undefined;

  const feed: Feed<Held> = {
    isRationed: true,
    run: () => new Promise((resolve) => (onStop = resolve)),
    belongsHere: () => true,
    isReady: recheck.isReady,
    // A lost lease interrupts its handler instead.
    isReturned: () => false,
    done: release,
    giveBack: (message) => giveBack([message]),
    // The release of a lease queues its message again.
    retryLater: (messages) => done(messages.map(idOf)),
    stop() {
      if (isStopping) return;
      isStopping = true;
      clearTimeout(alarm);
      stopListening();
      activities.run(quarantine.close());
      onStop();
    },
    async close() {
      leases.close();
      await inTime(leases.leave(), LAST_POLL_TIMEOUT).catch(() => undefined);
    },
  };

  const extension: Extension = {
    beforeRunning({ wakeUps: woken, finish, passedOn }) {
      for (const { placement } of [...woken, ...finish]) if (placement) wakeUps.wakeUp(placement.lane);
      // Delay our next timed poll, so that the consumers that have these kinds or steps get the leases first.
      if (passedOn.some(({ placement, kind }) => placement && otherKinds.get(kind)?.isServed !== false))
        noAlarmUntil = performance.now() + 3 * POLL_INTERVAL;
      return undefined;
    },
    afterSettling(settled, unsettled) {
      for (const attempt of settled) {
        const lease = leases.get(attempt.message.messageId);
        if (lease) lease.mayLinger = !holdsUpOthers(attempt, lane);
      }
      // A shutdown may have interrupted their `store`. After a release, they would count as never started, and could be replaced.
      for (const messageId of context.cutOff.aborted ? unsettled : []) {
        const lease = leases.get(messageId);
        if (lease && !lease.overrun) leases.giveBack(lease);
      }
      return undefined;
    },
  };

  /**
   * Removes messages from deliveries if this lane already holds their leases. Otherwise, a delivery would tie up a prefetch slot until
   * their handlers finish. Messages with a version are kept, because they may carry newer content of a source row.
   */
  async function removeLeased(deliveries: readonly Work[]): Promise<void> {
    const isLeased = ({ message, messageId }: Member) => !message?.version && leases.get(messageId) !== undefined;
    const removed = open === 0 ? [] : deliveries.flatMap(({ members }) => members.filter(isLeased));
    if (removed.length === 0) return;
    for (const one of deliveries) one.members = one.members.filter((member) => !isLeased(member));
    // Poll anyway, because a wake-up may cover more messages than it lists.
    wakeUp();
    const withBodies = removed.filter(({ message }) => message);
    if (withBodies.length > 0) await replaceCanceledJobs(withBodies, context);
  }

  const isBusy = (): boolean => isAwake || open > 0 || leases.all().length > 0;
  return { feed, leases, extension, removeLeased, isBusy, isStalled: limiter.isStalled, size: (): number => open };
}
export type Pump = ReturnType<typeof createPump>;

const workOf = (lease: Held): Work<Held> => ({
  raw: lease,
  redelivered: lease.redelivered,
  members: [{ messageId: lease.messageId, hasLease: true }],
});

/** Whether other work waits for the release: the next attempt, a newer version, the group, a shared slot, or a debounce or unique key. */
export const holdsUpOthers = ({ message: { version, placement, content }, outcome }: Attempt, lane: Lane): boolean =>
  outcome.state !== 'stored' ||
  version !== undefined ||
  placement?.group !== NO_GROUP ||
  Number.isFinite(lane.total.concurrency) ||
  (content !== undefined && 'message' in content && content.timing?.debounce !== undefined);
