import type { ConsumeMessage } from 'amqplib';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { expectCrash, takeCrashBack } from '../../db/destination/messages/crashes.ts';
import { readPausedLanes } from '../../db/destination/lanes.ts';
import { MAX_BODY_BYTES } from '../../messages/body.ts';
import type { Lane } from '../../messages/lanes.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { HEADERS, readCount } from '../../rabbitmq/headers.ts';
import type { Subscription } from '../../rabbitmq/subscription.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';
import { backoffDelay, pause } from '../../runtime/abort.ts';
import { retry } from '../../runtime/keep-running.ts';
import { type Attempts, type AttemptsContext, createAttempts } from '../pipeline/attempt.ts';
import { receiveChunk } from '../broker/chunks.ts';
import { CLAIM_INTERVAL } from '../claims.ts';
import { type Delivery, type Member, readDelivery } from '../broker/deliveries.ts';
import { finishMessages } from '../pipeline/after-settling.ts';
import { PROBES } from '../pipeline/limiter.ts';
import type { End } from '../pipeline/handlers.ts';
import { createInFlight } from '../pipeline/in-flight.ts';
import type { LeaseKeeper } from '../scheduler/keeper.ts';
import { createSuspectLeases } from '../scheduler/suspects.ts';
import { supersede } from '../tables/supersede.ts';
import { lacksTrust, setAsideUntrusted } from '../broker/untrusted.ts';
import { crashed, CRASHES_ALLOWED } from './crashed.ts';
import { aloneInQuarantine, originalOf } from '../broker/suspects.ts';

/** How long to spend running a quarantined delivery's messages as one batch, in ms. Any that remain are quarantined individually. */
const TIME_FOR_DELIVERY = 2_000;

export interface QuarantineHooks {
  /** Called before each handler starts. */
  onHandler?: () => void;
  /** Wraps the processing of each delivery. A result of false means: requeue the delivery and stop draining the quarantine. */
  guard?: (work: () => Promise<boolean>, mayHaveCrashed: boolean) => Promise<boolean>;
}

interface QuarantineContext extends AttemptsContext, QuarantineHooks {
  lane: Pick<Lane, 'name'>;
  keeper: LeaseKeeper;
  subscription: Pick<Subscription, 'next' | 'acknowledge'>;
  /** Interrupts the backoff between deliveries. Defaults to `cutOff`. */
  stop?: AbortSignal;
}

/** A variant of `Attempts` that runs one message at a time. A message that has crashed the process too often fails without running. */
interface Sequence extends Omit<Attempts, 'run'> {
  run(message: Message, crashes?: number): Promise<End>;
}

/**
 * Runs a lane's quarantined messages one at a time, to find which message crashes the process. Each message's row has a crash counter,
 * which is incremented before the handler starts and reset once the attempt is settled. Resolves when the subscription is closed.
 */
export async function emptyQuarantine(context: QuarantineContext): Promise<void> {
  const { subscription, kinds, publish, events, cutOff, trust, stop = cutOff } = context;
  const guard: NonNullable<QuarantineContext['guard']> = context.guard ?? ((work) => work());
  const suspects = createSuspectLeases(context);
  const attempts = createAttempts(context, suspects.leases);
  /** The number of consecutive handlers that hit an unavailable service. */
  let refusals = 0;
  /** Messages in the current delivery whose handlers have started. */
  let started: Message[] = [];
  const stopClaiming = context.claims?.add(() => started);
  const sequence: Sequence = {
    ...attempts,
    examine(messages) {
      started = [];
      return attempts.examine(messages);
    },
    async run(message, crashes = 0) {
      events.received([message]);
      if (crashes >= CRASHES_ALLOWED) return attempts.run(message, endOf, () => crashed(message, crashes, context));
      context.onHandler?.();
      if (!message.placement) started.push(message);
      const end = await attempts.run(message, endOf);
      if (message.placement) await attempts.overrunOf(message);
      refusals = end && 'unavailable' in end ? refusals + 1 : 0;
      return end;
    },
  };

  async function processDelivery(raw: ConsumeMessage): Promise<boolean> {
    const original = originalOf(raw, trust);
    await attempts.otherKinds.refreshFor([original]);
    const delivery = await suspects.takeOver(readDelivery(original, kinds, trust.sources, attempts.otherKinds.has));
    if (lacksTrust(original, trust)) delivery.members = await setAsideUntrusted(delivery, context);
    const { description } = delivery;
    if (description) {
      await context.hold(() => context.tables.receive([description]));
      return true;
    }
    await receiveChunk(delivery, context);
    if (delivery.members.length > 1) {
      // A redelivery may have crashed the previous quarantine process, so split it into single messages instead of trying them as a batch.
      const rest = raw.fields.redelivered ? delivery.members : await clearInnocent(delivery, sequence, context);
      await suspects.release(rest);
      await publish(rest.map((member) => aloneInQuarantine(member, context)));
      return true;
    }
    // Skip a message whose lease was lost. It will come back in another ticket.
    const isOurs = ({ messageId, lease }: Member) => lease === undefined || !suspects.leases.isLost(messageId);
    let isDone = false;
    while (!isDone && !cutOff.aborted)
      isDone = !delivery.members.some(isOurs) || (await processAlone(delivery, sequence, context));
    if (isDone) await suspects.release([]);
    return isDone;
  }

  try {
    for (;;) {
      const refusalsBefore = refusals;
      const [raw] = await subscription.next(1, 0);
      if (raw === undefined || !(await guard(() => processDelivery(raw), mayHaveCrashed(raw)))) return;
      started = [];
      subscription.acknowledge([raw]);
      // If a service was unavailable, the next message will probably call it too, so back off just like a held lane.
      if (refusals > refusalsBefore) await pause(backoffDelay(refusals, PROBES), stop);
    }
  } finally {
    stopClaiming?.();
    attempts.close();
    suspects.leases.close();
  }
}

const mayHaveCrashed = ({ fields, properties }: ConsumeMessage): boolean =>
  fields.redelivered || readCount(properties.headers, HEADERS.redelivered) > 0;

const endOf = (_message: Message, end: End): End => end;

/**
 * Runs a quarantined delivery's messages in sequence, without counting crashes, and settles them together. Few messages cause a crash, so
 * this is much faster than isolating each one. Resolves with the unfinished messages, which must go through `processAlone`.
 */
async function clearInnocent(delivery: Delivery, sequence: Sequence, context: QuarantineContext): Promise<Member[]> {
  const { pool, hold, lanes, cutOff } = context;
  const named = createInFlight(() => undefined).take([delivery]);
  const { run, finish, newer, accept, claimed } = await sequence.examine(named);
  const missed = await sequence.accept(accept);
  const paused = await hold(() => readPausedLanes(pool));
  const attempts: Attempt[] = [];
  const until = performance.now() + TIME_FOR_DELIVERY;
  // Skip large bodies, which would accumulate in memory until the batch is settled.
  for (const message of run.filter(
    ({ kind, largeBytes = 0 }) => !paused.has(lanes.of(kind)) && largeBytes <= MAX_BODY_BYTES,
  )) {
    if (cutOff.aborted || performance.now() > until) break;
    const end = await sequence.run(message);
    if (end === undefined || 'unavailable' in end) break;
    attempts.push(end);
  }
  const { settled } = await sequence.conclude(attempts);
  await finishMessages(finish, context);
  const left = new Set([
    ...missed,
    ...[...run, ...claimed, ...newer.map(({ row }) => row)].map(({ messageId }) => messageId),
  ]);
  for (const messageId of settled) left.delete(messageId);
  return delivery.members.filter(({ messageId }) => left.has(messageId));
}

/** Resolves with false if the message's row has changed and must be judged again, or if the handler was interrupted. */
async function processAlone(delivery: Delivery, sequence: Sequence, context: QuarantineContext): Promise<boolean> {
  const { pool, hold } = context;
  const { members } = delivery;
  const messageId = members[0]?.messageId ?? '';
  const { run, finish, newer, accept, claimed } = await sequence.examine([{ messageId, members, redelivered: true }]);
  if (claimed.length > 0) return pause(CLAIM_INTERVAL, context.cutOff).then(() => false);
  if (accept.length > 0) return (await sequence.accept(accept)).length === 0;
  if (newer.length > 0) {
    await supersede(newer, context);
    // Judge the message again, which sends a ticket to its lane.
    return false;
  }
  const [message] = run;
  if (message === undefined) {
    await finishMessages(finish, context);
    return true;
  }
  const lane = context.lanes.of(message.kind);
  const { cycle, attempt } = message;
  // Messages in the scheduler need no ticket, because releasing the lease requeues them.
  const due = message.placement ? [] : [{ id: messageId, cycle, attempt, lane, redelivered: true }];
  const returnToLane = () => context.publish(ticketsNow(due, context.trust.user));
  // Messages that merely waited in a paused lane are also quarantined after two consumer crashes. Respect the pause, and return them to the lane.
  if ((await hold(() => readPausedLanes(pool))).has(lane)) {
    if (message.state === 'new' && (await hold(() => insertAllWaiting(pool, [message]))).length === 0) return false;
    await returnToLane();
    return true;
  }
  const crashes = await hold(() => expectCrash(pool, message));
  if (crashes === undefined) return false;
  let isSettled = false;
  try {
    const end = await sequence.run(message, crashes);
    if (end === undefined) return false;
    if ('unavailable' in end) {
      // The handler did not crash, so the message can wait for the service in its lane.
      await returnToLane();
      return true;
    }
    isSettled = (await sequence.conclude([end])).settled.length > 0;
    return isSettled;
  } finally {
    // We raised the message's crash count before running it, but did not crash. Lower the count again, unless settling has already reset
    // it. During an outage, keep trying until shutdown.
    const how = { stop: context.cutOff, onFailure: () => undefined };
    if (!isSettled) await retry(() => takeCrashBack(pool, message), how).catch(() => undefined);
  }
}
