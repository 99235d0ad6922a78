import { postponeMessages } from '../../db/destination/messages/messages.ts';
import type { Lane } from '../../messages/lanes.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { nextStep } from '../../messages/saved-steps.ts';
import type { Needs } from '../context.ts';
import { createWarningLimit } from '../observers/warnings.ts';
import { DestinationOutageError } from '../outage/hold.ts';
import { addNeighbor } from '../quarantine/isolation.ts';
import type { Activities } from './activities.ts';
import type { Attempts, AttemptsContext, InTurn } from './attempt.ts';
import { type BatchSize, pacedSize } from './batch-size.ts';
import { createCommits } from './commits.ts';
import { idOf } from './feed.ts';
import type { End, Refusal } from './handlers.ts';
import type { InFlight } from './in-flight.ts';
import { createLimiter, type Hold, PROBES } from './limiter.ts';
import { needsStore } from './stores.ts';
import type { NextSteps } from './verdicts.ts';

export interface RunnerContext extends AttemptsContext, Needs<'wakeUps'> {
  lane: Lane;
  batchSize: BatchSize;
  ending?: AbortSignal;
  /** Why `announce` would have to wait now, if it would. A full queue for Kafka counts as an alarm. */
  blockage: () => 'alarm' | 'disconnected' | undefined;
  onHold: (hold: Hold | undefined) => void;
  /** Called once a batch has been settled, published and acknowledged. */
  onSettled: () => void;
}

type Parts = Pick<NextSteps, 'done' | 'again'> & { inFlight: InFlight; activities: Activities };

/** Runs the messages in a lane's limiter, and settles their attempts in batches as they finish, so a slow handler only delays its own message. */
export function createRunner(context: RunnerContext, parts: Parts, attempts: () => Attempts) {
  const { inFlight, activities, done, again } = parts;
  const { lane, lanes, kinds, batchSize, blockage, metrics, onHold } = context;
  const { feedOf, isReturned } = inFlight;
  const hasTimeouts = [...lanes.all.values()].some((one) => one.hasTimeouts);
  const handlerOf = ({ kind, progress }: Message) => `${kind} ${nextStep(kinds.get(kind), progress?.results) ?? ''}`;
  const isRationed = (message: Message) => feedOf(message)?.isRationed === true;
  const isReady = (message: Message) => feedOf(message)?.isReady?.(message) !== false;
  const limiter = createLimiter<Message>({ lane, start, handlerOf, bytesOf, isRationed, isReady, onHold });
  context.cutOff.addEventListener('abort', () => limiter.close());
  /** Process one batch at a time during ramp-up, and while nothing can be announced. */
  const isCareful = () => blockage() !== undefined || batchSize.isRising();
  const mayWarn = createWarningLimit();
  let paced = Infinity;
  const batchLimit = () => Math.min(batchSize.limit(), paced);
  const commits = createCommits({
    conclude,
    limit: batchLimit,
    isCareful,
    isDisconnected: () => blockage() === 'disconnected',
    // If a kind upserts by key, batches must commit in order, or an older batch could overwrite a newer row with the same key.
    isSerial: [...kinds.values()].some(({ name, key }) => key && lanes.of(name) === lane.name),
    activities,
  });

  function start(message: Message): void {
    if (isReturned(message.messageId)) {
      drop(message);
      return;
    }
    if (context.wakeUps.takeCancel(message)) {
      activities.run(Promise.resolve(again([message.messageId])));
      limiter.dropped(message);
      return;
    }
    inFlight.noteRunning(message.messageId, message);
    const running = attempts().run(message, onEnd);
    if (running instanceof Promise)
      activities.run(hasTimeouts ? running.catch((error: unknown) => runAgain(message, error)) : running);
  }

  function drop(message: Message): void {
    done([message.messageId]);
    limiter.dropped(message);
  }

  /** Repeats an attempt that an outage has broken off. Ending the session would do that too, but would interrupt all long jobs. */
  function runAgain(message: Message, error: unknown): void {
    if (!(error instanceof DestinationOutageError) || kinds.get(message.kind)?.onDelete) throw error;
    onEnd(message, undefined);
  }

  function onEnd(message: Message, end: End): void {
    if (end === undefined) {
      feedOf(message)?.giveBack(message);
      limiter.dropped(message);
    } else if ('unavailable' in end) {
      inFlight.noteRunning(message.messageId, undefined);
      if (end.holds) {
        setAside(message, end);
        limiter.dropped(message);
      } else if (limiter.unavailable(message, end.unavailable) === 'released') feedOf(message)?.retryLater([message]);
    } else {
      // Queue this attempt first to preserve order, because `limiter.ended` may run the next handler synchronously.
      commits.add(end);
      limiter.noteSent(sentBytesOf(end));
      const overrun = attempts().overrunOf(end.message);
      if (overrun) void overrun.then(() => limiter.ended(message));
      else limiter.ended(message, needsStore(end));
      commits.schedule();
    }
  }

  /** Lets a message wait for a service while its lane continues. The release of its lease holds its group. */
  function setAside(message: Message, { unavailable: service, holds }: Refusal): void {
    const { messageId, kind, settledAt } = message;
    if (holds === 'group') {
      done([messageId]);
      return;
    }
    if (mayWarn(kind))
      context.logger.warn(
        { kind, message_id: messageId, service },
        'postponing a message whose service is unavailable',
      );
    const waited = settledAt ? Date.now() - settledAt.getTime() : 0;
    const delay = Math.min(PROBES.longest, Math.max(PROBES.shortest, waited));
    activities.run(context.hold(() => postponeMessages(context.pool, [message], delay)).then(() => again([messageId])));
  }

  /** Treats `Unavailable` from a `store` like that from a handler. `probe` is set if the lane's probe was in the batch. */
  function afterStores(refused: ReadonlyMap<Message, Refusal>, probe: Message | undefined): void {
    for (const [message, refusal] of refused) {
      inFlight.noteRunning(message.messageId, undefined);
      if (refusal.holds) setAside(message, refusal);
      else {
        // A message with a large body has run as a copy.
        limiter.holdFor(probe?.messageId === message.messageId ? probe : message, refusal.unavailable);
        feedOf(message)?.retryLater([message]);
      }
    }
    if (probe && limiter.probe() === probe) limiter.steady(probe);
  }

  function conclude(batch: readonly Attempt[], inTurn: InTurn): Promise<void> {
    const endTimer = metrics.batchDuration.startTimer();
    const endBatch = batchSize.begin();
    const bytes = batch.reduce((sum, { message }) => sum + bytesOf(message), 0);
    const sent = batch.reduce((sum, attempt) => sum + sentBytesOf(attempt), 0);
    const isPaced = batch.some(({ message }) => message.placement && kinds.get(message.kind)?.store !== undefined);
    const [size, began] = [batch.length, performance.now()];
    const current = limiter.probe();
    const probe = current && batch.some(({ message }) => message.messageId === current.messageId) ? current : undefined;
    const concluding = attempts().conclude(batch, inTurn, (settled, refused) => {
      inFlight.forget(settled);
      afterStores(refused, probe);
      paced = isPaced ? pacedSize(size, performance.now() - began) : paced * 2;
    });
    return concluding.then(async ({ settled, others }) => {
      if (bytes + sent > 0) limiter.free(bytes, sent);
      done(settled);
      if (others.length > 0) await again(others);
      endTimer();
      context.onSettled();
      endBatch();
    });
  }

  return {
    limiter,
    batchLimit,
    isIdle: commits.isIdle,
    ready: () => activities.until(() => !isCareful() || commits.isIdle()),
    dropReturned: (): void => {
      done(limiter.takeBack(new Set(limiter.waiting().filter(({ messageId }) => isReturned(messageId)))).map(idOf));
      commits.schedule();
    },
    close: addNeighbor({
      suspend: limiter.suspend,
      // Waiting for long jobs would only stall the other lanes.
      isQuiet: () => limiter.running() === attempts().countSteadyJobs() && commits.isIdle(),
    }),
  };
}

const bytesOf = ({ largeBytes = 0 }: Message) => largeBytes;

/** Roughly what a follow-up needs besides its body, in bytes. */
const FOLLOW_UP_OVERHEAD = 2_000;
const sentBytesOf = ({ outcome }: Attempt) =>
  outcome.followUps?.reduce((sum, { body }) => sum + body.length + FOLLOW_UP_OVERHEAD, 0) ?? 0;
