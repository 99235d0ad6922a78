import type { ConsumeMessage } from 'amqplib';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import type { Lane } from '../../messages/lanes.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { nextStep } from '../../messages/steps.ts';
import type { Subscription } from '../../rabbitmq/subscription.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';
import { follow } from '../../runtime/abort.ts';
import { createActivities } from './activities.ts';
import { type AttemptsContext, createAttempts, type InTurn } from './attempt.ts';
import { receiveChunk } from '../broker/chunks.ts';
import { CLAIM_INTERVAL } from '../claims.ts';
import { createCommits } from './commits.ts';
import { LONGEST_WAIT } from '../configuration.ts';
import { type Member, readDelivery } from '../broker/deliveries.ts';
import { finishMessages, ticketsOf } from './after-settling.ts';
import { createLimiter, type Limiter, type Hold } from './limiter.ts';
import type { End } from './handlers.ts';
import { createInFlight, type Named } from './in-flight.ts';
import { replaceCanceledJobs } from '../scheduler/canceled.ts';
import type { Held } from '../scheduler/leases.ts';
import { createPump, type PumpContext } from '../scheduler/pump.ts';
import type { Link } from '../broker/link.ts';
import type { ConsumerMetrics } from '../observers/metrics.ts';
import { DestinationOutageError } from '../outage/hold.ts';
import { addNeighbor } from '../quarantine/isolation.ts';
import { supersede } from '../tables/supersede.ts';
import { lacksTrust, setAsideUntrusted } from '../broker/untrusted.ts';

export interface PipelineContext extends AttemptsContext, PumpContext {
  lane: Lane;
  subscription: Pick<Subscription, 'next' | 'acknowledge' | 'fail'>;
  link?: Pick<Link, 'isLost' | 'isReturned' | 'onLost'>;
  /** How long a partial batch waits for more deliveries, in milliseconds. */
  batchWait: number;
  /** Receives the lane's limiter, so that the caller can pause the lane. */
  onLimiter: (limiter: Limiter<Message>) => void;
  onHold: (hold: Hold | undefined) => void;
  /** Called at startup with a function that counts each delivery's unfinished messages, except those already stored as waiting in the destination. */
  onBacklog?: (count: () => ReadonlyMap<unknown, number>) => void;
  /** Called once a batch has been settled, published and acknowledged. */
  onSettled: () => void;
  metrics: ConsumerMetrics;
}

/**
 * Processes a lane's deliveries and leased messages until the subscription closes. Deliveries are parsed and judged in batches, and
 * handlers start as soon as the limiter allows. Attempts are batched for settling as they finish, so a slow handler only delays its own
 * message. A delivery is acknowledged once all of its messages are done. On failure, finishes as much work as possible, then rejects with a
 * `DestinationOutageError`, a `BrokerUnavailableError`, or the subscription's error.
 */
export async function runPipeline(given: PipelineContext): Promise<void> {
  const { lane, lanes, subscription, kinds, pool, hold, tables, batchSize, isBlocked, events, metrics } = given;
  /** Aborts handlers when the lane can't continue. All unacknowledged deliveries are then requeued. */
  const interruption = new AbortController();
  const cutOff = follow(given.cutOff, interruption.signal);
  const { link } = given;
  const hasTimeouts = [...lanes.all.values()].some((one) => one.hasTimeouts);
  /** A message that the broker has requeued must not start, because another consumer may have received it. */
  const isReturned = (messageId: string): boolean =>
    link !== undefined && inFlight.isOnlyFor(messageId, link.isReturned);
  const context: PipelineContext = { ...given, cutOff: cutOff.signal, isReturned };
  const activities = createActivities((error) => {
    interruption.abort();
    // Unblock `subscription.next`, which could otherwise wait forever for the next delivery.
    subscription.fail(error);
  });
  const inFlight = createInFlight<ConsumeMessage | Held>((finished) => {
    subscription.acknowledge(finished.filter((one) => 'fields' in one));
    pump.release(finished.filter((one) => 'expiries' in one));
  });
  const onChange = () => pump.onLimiterChange();
  const limiter = createLimiter<Message>({ lane, start, handlerOf, bytesOf, isLeased, onChange, onHold: given.onHold });
  const pump = createPump(context, {
    limiter,
    activities,
    receive: (leased) => judgeAndStart(inFlight.take(leased)),
    done,
  });
  const attempts = createAttempts({ ...context, onSteady: limiter.steady }, pump.leases);
  given.onLimiter(limiter);
  given.onBacklog?.(inFlight.countWithoutRows);
  /** Process one batch at a time during ramp-up, and while the broker is blocking publishes. */
  const isCareful = () => isBlocked() || batchSize.isRising();
  const commits = createCommits({
    conclude,
    limit: batchSize.limit,
    isCareful,
    isDisconnected: () => link?.isLost() === true,
    // If a kind upserts by key, batches must commit in order, or an older batch could overwrite a newer row with the same key.
    isSerial: [...kinds.values()].some(({ name, key }) => key && lanes.of(name) === lane.name),
    activities,
  });

  link?.onLost(() => {
    done(limiter.takeBack(new Set(limiter.waiting().filter(({ messageId }) => isReturned(messageId)))).map(idOf));
    commits.schedule();
  });
  const stopClaiming = given.claims?.add(inFlight.running);
  /** Messages that another consumer is running. Their deliveries stay unacknowledged in case that consumer dies. */
  const deferred: Named[] = [];

  /** A separate function, because local variables in the main loop would keep the messages in memory until the next deliveries arrive. */
  async function receive(raw: readonly ConsumeMessage[]): Promise<void> {
    const { otherKinds } = attempts;
    await otherKinds.refreshFor(raw);
    const read = raw.map((delivery) => readDelivery(delivery, kinds, given.trust.sources, otherKinds.has));
    for (const one of read) if (lacksTrust(one.raw, given.trust)) one.members = await setAsideUntrusted(one, context);
    const leased: Member[] = [];
    const deliveries = read.map((delivery) => pump.withoutLeased(delivery, leased));
    if (leased.length > 0) await replaceCanceledJobs(leased, context, otherKinds);
    const descriptions = deliveries.flatMap(({ description }) => description ?? []);
    if (descriptions.length > 0) await hold(() => tables.receive(descriptions));
    for (const delivery of deliveries) if (delivery.chunk) await receiveChunk(delivery, context);
    subscription.acknowledge(deliveries.flatMap((one) => (one.members.length === 0 ? one.raw : [])));
    await judgeAndStart(inFlight.take(deliveries));
  }

  async function judgeAndStart(messages: readonly Named[]): Promise<void> {
    const {
      run,
      claimed,
      finish,
      early,
      newer,
      accept,
      wakeUps,
      stale,
      unknown,
      passedOn = [],
    } = await attempts.examine(messages);
    deferred.push(...claimed.filter(({ messageId }) => !isReturned(messageId)));
    done(claimed.map(idOf).filter(isReturned));
    const isHere = (message: Message) => isLeased(message) || lanes.of(message.kind) === lane.name;
    const [here, elsewhere, blocked]: [Message[], Message[], Message[]] = [[], [], []];
    for (const message of run) (!isHere(message) ? elsewhere : tables.admits(message) ? here : blocked).push(message);
    for (const { state, messageId } of run) if (state === 'waiting') inFlight.noteRow(messageId);
    if (elsewhere.length > 0) activities.run(sendAgain(elsewhere));
    if (blocked.length > 0)
      activities.run(tables.postpone(blocked, hold).then(() => judgeAndStart(inFlight.again(blocked.map(idOf)))));
    if (finish.length > 0) activities.run(finishMessages(finish, context).then(() => done(finish.map(idOf))));
    if (early.length > 0) activities.run(context.publish(ticketsOf(early, context)).then(() => done(early.map(idOf))));
    if (newer.length > 0) activities.run(supersede(newer, context).then(judgeAndStart));
    if (stale.length > 0) {
      metrics.stale.inc(stale.length);
      done(stale);
    }
    if (unknown.length > 0) {
      const some = { messages: unknown.length, message_ids: unknown.slice(0, 10) };
      given.logger.warn(some, 'ignoring tickets for messages that the destination database does not have');
      done(unknown);
    }
    for (const { placement } of [...wakeUps, ...finish]) if (placement) given.wakeUps.wakeUp(placement.lane);
    if (passedOn.some((one) => isLeased(one) && attempts.otherKinds.get(one.kind)?.isServed)) pump.yieldToOthers();
    done([...wakeUps, ...passedOn].map(idOf));
    if (here.length > 0) events.received(here);
    limiter.add(here);
    if (accept.length > 0) await acceptIntoScheduler(accept);
  }

  async function acceptIntoScheduler(messages: readonly Message[]): Promise<void> {
    const missed = await attempts.accept(messages);
    done(messages.map(idOf).filter((id) => !missed.includes(id)));
    if (missed.length > 0) await judgeAndStart(inFlight.again(missed));
  }

  function done(messageIds: readonly string[]): void {
    const again = inFlight.done(messageIds);
    if (again.length > 0) activities.run(judgeAndStart(again));
  }

  /** Requeues messages in their lane for the next attempt. Leased messages need no ticket, because releasing the lease requeues them. */
  async function sendAgain(messages: readonly Message[]): Promise<void> {
    const fresh = messages.filter(({ state }) => state === 'new');
    const inserted = new Set(fresh.length > 0 ? await hold(() => insertAllWaiting(pool, fresh)) : []);
    // If an insert was skipped, another consumer inserted that message first, possibly at an older version.
    const isKnown = ({ state, messageId }: Message) => state === 'new' && !inserted.has(messageId);
    const known = messages.filter(isKnown);
    if (known.length > 0) await judgeAndStart(inFlight.again(known.map(idOf)));
    const sent = messages.filter((message) => !isKnown(message));
    const dueOf = ({ messageId: id, cycle, attempt, kind }: Message) => ({
      id,
      cycle,
      attempt,
      lane: lanes.of(kind),
      redelivered: inFlight.isRedelivered(id),
    });
    await context.publish(ticketsNow(sent.filter((message) => !isLeased(message)).map(dueOf), given.trust.user));
    done(sent.map(idOf));
  }

  function handlerOf({ kind, progress }: Message): string {
    return `${kind} ${nextStep(kinds.get(kind)?.steps ?? [], progress?.results ?? {}) ?? ''}`;
  }

  function start(message: Message): void {
    if (isReturned(message.messageId)) {
      limiter.dropped(message);
      done([message.messageId]);
      return;
    }
    if (!isLeased(message)) inFlight.noteRunning(message.messageId, message);
    const running = attempts.run(message, onEnd);
    if (running instanceof Promise)
      activities.run(hasTimeouts ? running.catch((error: unknown) => runAgain(message, error)) : running);
  }

  /** Repeats an attempt that an outage has broken off. Ending the session would do that too, but would interrupt all long jobs. */
  async function runAgain(message: Message, error: unknown): Promise<void> {
    if (!(error instanceof DestinationOutageError) || kinds.get(message.kind)?.onDelete) throw error;
    limiter.dropped(message);
    if (isLeased(message)) pump.giveBack([message]);
    else await judgeAndStart(inFlight.again([message.messageId]));
  }

  function onEnd(message: Message, end: End): void {
    if (end === undefined || ('unavailable' in end && end.holdsGroup)) {
      // A message without a lease came from the broker, and only gets here when the lane shuts down. The broker will requeue it, so there is nothing to do.
      if (!isLeased(message)) return;
      if (end) done([message.messageId]);
      else pump.giveBack([message]);
      limiter.dropped(message);
      return;
    }
    if ('unavailable' in end) {
      inFlight.noteRunning(message.messageId, undefined);
      if (limiter.unavailable(message, end.unavailable) === 'released') activities.run(sendAgain([message]));
      return;
    }
    // Queue this attempt first to preserve order, because `limiter.ended` may run the next handler synchronously.
    commits.add(end);
    const overrun = attempts.overrunOf(message);
    if (overrun) {
      if (isLeased(message)) pump.keepUntil(message, overrun);
      void overrun.then(() => limiter.ended(message));
    } else limiter.ended(message);
    commits.schedule();
  }

  function conclude(batch: readonly Attempt[], inTurn: InTurn): Promise<void> {
    const endTimer = metrics.batchDuration.startTimer();
    const endBatch = batchSize.begin();
    const bytes = batch.reduce((sum, { message }) => sum + bytesOf(message), 0);
    return attempts.conclude(batch, inTurn, inFlight.forget).then(async ({ settled, others }) => {
      if (bytes > 0) limiter.free(bytes);
      done(settled);
      if (others.length > 0) await judgeAndStart(inFlight.again(others));
      endTimer();
      context.onSettled();
      endBatch();
    });
  }

  /**
   * Counts messages toward the prefetch limit. Omits leased messages and those that another consumer is running. While the lane has free
   * slots, also omits those whose handlers are running.
   */
  const inProgress = () =>
    inFlight.size() - pump.size() - deferred.length - (limiter.running() < lane.concurrency ? limiter.running() : 0);

  let waitedBefore: ReadonlySet<Message> = new Set();
  const returning = setInterval(() => {
    const old = limiter.takeBack(waitedBefore);
    waitedBefore = new Set(limiter.waiting());
    if (old.length > 0) activities.run(sendAgain(old));
  }, LONGEST_WAIT);
  const rejudging = setInterval(() => {
    if (deferred.length > 0) activities.run(judgeAndStart(deferred.splice(0)));
  }, CLAIM_INTERVAL);
  const removeNeighbor = addNeighbor({
    suspend: limiter.suspend,
    // Waiting for long jobs would only stall the other lanes.
    isQuiet: () => limiter.running() === attempts.countSteadyJobs() && commits.isIdle(),
  });

  try {
    for (;;) {
      await activities.until(() => !isCareful() || commits.isIdle());
      const raw = await subscription.next(batchSize.limit(), given.batchWait, inProgress);
      if (raw.length === 0) break;
      await receive(raw);
    }
    limiter.close();
    pump.stop();
    await activities.until(() => activities.isIdle() && commits.isIdle());
  } finally {
    limiter.close();
    pump.stop();
    clearInterval(returning);
    clearInterval(rejudging);
    interruption.abort();
    // Give finished attempts a chance to settle and publish, even after a failure.
    await new Promise(setImmediate);
    await activities.ended();
    await pump.close();
    stopClaiming?.();
    attempts.close();
    removeNeighbor();
    cutOff.release();
  }
}

const idOf = ({ messageId }: { messageId: string }) => messageId;
const bytesOf = ({ largeBytes = 0 }: Message) => largeBytes;
/** Whether a message that is ready to run has a lease. Only the scheduler's messages have a placement, and they never run without a lease. */
const isLeased = ({ placement }: Message) => placement !== undefined;
