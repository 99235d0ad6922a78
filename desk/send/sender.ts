// The task that sends letters back to their services. It lists the backlogs that are due, and works on each under a lock, so that only one
// consumer sends its letters at a time. A backlog that has to wait holds up no other.
import pLimit from 'p-limit';
import { readPausedLanes } from '../../db/destination/lanes.ts';
import { withLock } from '../../db/destination/locks.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { backoffDelay, inTime, unlessAborted } from '../../runtime/abort.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { DeskContext } from '../context.ts';
import { type Backlog, readBacklogs } from '../store/due-sends.ts';
import { readRetryControls } from '../store/retry-controls.ts';
import { createBatchSender, type LargeTurn, LONGEST_RATE_WAIT, type Memory, type Next } from './batch.ts';
import { noteWait } from './waits.ts';

/** How often to look for due sends, in milliseconds. */
const INTERVAL = 250;
/** A backlog that has to wait is tried again after these pauses, in milliseconds. */
const BACKOFF = { shortest: 500, longest: 8_000 };
/** How long a backlog may keep its turn while others wait for one, in milliseconds. */
const TIME_SLICE = 1_000;
/** A kind works on this many backlogs of retries at once, and on as many of redrives. So a redrive never delays a retry. */
const AT_ONCE = 8;
/** How long a shutdown waits for a broker to close our connection, in milliseconds. */
const CLOSE_TIMEOUT = 1_000;

/** A consumer that runs until it is idle waits this many milliseconds for the rate of a redrive. */
const LONGEST_IDLE_WAIT = 5_000;

const IN_OUTAGE = 'the consumer that sends these letters waits for RabbitMQ or another server. Run status to see which';

interface Turn extends Memory {
  isRunning: boolean;
  /** The backlog is left alone until this value of `performance.now()`. */
  notBefore: number;
}

interface OwnBacklog {
  kind: AnyKind;
  backlog: Backlog;
}

const keyOf = ({ operation, queueId }: Backlog): string => `${operation?.id ?? 'retries'} to queue ${queueId}`;

export function senderTask(context: DeskContext): Task & { hasWork: () => Promise<boolean> } {
  const { kinds, pool, logger, stop, cutOff } = context;
  const turns = new Map<string, Turn>();
  const running = new Set<Promise<unknown>>();
  const senders = new Map<string, ReturnType<typeof createBatchSender>>();
  const limitOf = rememberingAll((_name: string) => pLimit(AT_ONCE));
  const ofLargeLetters = { retries: pLimit(1), redrives: pLimit(1) };
  const inLargeTurn: LargeTurn = ({ operation }, work) => ofLargeLetters[operation ? 'redrives' : 'retries'](work);
  let hasConsumed = false;

  function senderOf(kind: AnyKind) {
    const sender = senders.get(kind.name) ?? createBatchSender(kind, context, inLargeTurn);
    senders.set(kind.name, sender);
    return sender;
  }

  /** Resolves with undefined if another consumer has the backlog. */
  function takeTurn(kind: AnyKind, backlog: Backlog, turn: Turn): Promise<Next | undefined> {
    const inTurn = limitOf(`${backlog.operation ? 'redrives' : 'retries'} of ${kind.name}`);
    async function sendBatches(lost: AbortSignal): Promise<Next> {
      const until = performance.now() + TIME_SLICE;
      const mayContinue = () =>
        !stop.aborted &&
        !lost.aborted &&
        (context.isConsuming() || backlog.operation?.isCanceled === true) &&
        (inTurn.pendingCount === 0 || performance.now() < until);
      while (mayContinue()) {
        const next = await senderOf(kind).send(backlog, turn);
        if (next !== 'continue') return next;
        turn.failures = 0;
      }
      return 'rest';
    }
    return inTurn(() =>
      stop.aborted ? undefined : withLock(pool, `sending ${keyOf(backlog)}`, ({ lost }) => sendBatches(lost)),
    );
  }

  function start(kind: AnyKind, backlog: Backlog, turn: Turn): void {
    turn.isRunning = true;
    const working = unlessAborted(takeTurn(kind, backlog, turn), cutOff)
      .catch((err: unknown): Next => {
        if (!stop.aborted) logger.warn({ err, kind: kind.name }, 'sending letters back failed and will be retried');
        return 'back off';
      })
      .then((next) => {
        if (next === 'back off') turn.failures += 1;
        const pause = next === 'back off' ? backoffDelay(turn.failures, BACKOFF) : 0;
        turn.notBefore = performance.now() + (next === 'ask again soon' ? BACKOFF.shortest : pause);
        turn.isRunning = false;
        running.delete(working);
      });
    running.add(working);
  }

  /** Lists the backlogs of the kinds that this consumer serves. */
  async function readOwnBacklogs(): Promise<OwnBacklog[]> {
    const { lanes, configuration } = context;
    const served = lanes.select(configuration.lanes);
    const backlogs = (await readBacklogs(pool)).flatMap((backlog) => {
      const kind = kinds.get(backlog.kind);
      return kind?.sendsBack && served.includes(lanes.of(kind.name)) ? { kind, backlog } : [];
    });
    const keys = new Set(backlogs.map(({ backlog }) => keyOf(backlog)));
    for (const [key, { isRunning }] of turns) if (!isRunning && !keys.has(key)) turns.delete(key);
    return withoutPaused(backlogs);
  }

  /** Leaves out the retries that an operator has paused. These no longer wait for their queue, so the pause does not count as such a wait. */
  async function withoutPaused(backlogs: OwnBacklog[]): Promise<OwnBacklog[]> {
    if (backlogs.every(({ backlog }) => backlog.operation)) return backlogs;
    const controls = await readRetryControls(pool);
    const paused = new Set(controls.flatMap(({ queue, state }) => (state === 'paused' ? queue : [])));
    const isPaused = ({ kind, backlog }: OwnBacklog) =>
      !backlog.operation && paused.has(shownName(backlog.queue, kind));
    for (const { kind, backlog } of backlogs.filter(isPaused)) await noteWait(pool, kind, backlog, undefined);
    return backlogs.filter((one) => !isPaused(one));
  }

  async function runRound() {
    const backlogs = await readOwnBacklogs();
    const dueIn = ({ backlog }: OwnBacklog) => backlog.dueIn - (backlog.operation?.rate ? LONGEST_RATE_WAIT : 0);
    const due = backlogs.filter((one) => dueIn(one) <= 0);
    const paused = due.length > 0 ? await readPausedLanes(pool) : new Set();
    for (const { kind, backlog } of due) {
      const turn = turns.get(keyOf(backlog)) ?? { isRunning: false, notBefore: 0, failures: 0, sightings: 0 };
      turns.set(keyOf(backlog), turn);
      if (turn.isRunning) continue;
      // A cancellation sends nothing, so it waits neither for the broker nor for the end of a pause.
      if (backlog.operation?.isCanceled) start(kind, backlog, turn);
      else if (paused.has(context.lanes.of(kind.name))) continue;
      else if (!context.isConsuming()) await noteWait(pool, kind, backlog, backlog.waitsFor ?? IN_OUTAGE);
      else if (performance.now() >= turn.notBefore) start(kind, backlog, turn);
    }
    const waits = backlogs.map(dueIn).filter((wait) => wait > 0);
    return { nextIn: waits.reduce((shortest, wait) => Math.min(shortest, Math.ceil(wait)), INTERVAL) };
  }

  /** Resolves with true if a backlog is due, unless its lane is paused, or we have found that it has to wait. */
  async function hasWork(): Promise<boolean> {
    const paused = await readPausedLanes(pool);
    return (await readOwnBacklogs()).some(
      ({ kind, backlog }) =>
        backlog.dueIn <= (backlog.operation ? LONGEST_IDLE_WAIT : 0) &&
        !paused.has(context.lanes.of(kind.name)) &&
        !turns.get(keyOf(backlog))?.failures,
    );
  }

  return {
    hasWork,
    name: 'sending letters back',
    interval: INTERVAL,
    maxBackoff: 8 * INTERVAL,
    runOnce(signal) {
      // The tables may not exist until the consumer has started.
      hasConsumed ||= context.isConsuming();
      return hasConsumed ? unlessAborted(runRound(), signal) : undefined;
    },
    async close() {
      await Promise.all(running);
      await inTime(Promise.all([...senders.values()].map((sender) => sender.close())), CLOSE_TIMEOUT);
    },
  };
}
