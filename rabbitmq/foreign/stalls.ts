// Notices a reader that makes no progress while its queue has messages. We only watch a reader while it wants messages, so it does not
// count as stalled while it waits for its lane, for a hazard to end, or for its turn at an ordered queue.
import { type BrokerConnection, BrokerUnavailableError, replyCodeOf } from '../connection.ts';
import { countQueues } from '../count-queues.ts';
import { describeHazard } from '../hazards/hazard.ts';
import { readQueue } from '../management.ts';
import { inTime } from '../../runtime/abort.ts';
import { setDeadline } from '../../runtime/debugger.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { ReaderContext } from './context.ts';
import type { HazardMonitor } from './hazard-monitor.ts';

/** How long a reader may go without progress, in milliseconds. */
const LIMIT = 30_000;
/** We divide the limit among this many checks. Unlike a single timer, they do not all expire while our process is suspended. */
const CHECKS = 5;
/**
 * After this many checks, we ask a read to end. If it does, the connection is healthy, and the queue's counts show whether another consumer
 * gets the messages.
 */
const CHECKS_TO_INTERRUPT = 3;
/** A large message is still arriving if the connection receives this many bytes between two checks. Heartbeats and counts need far fewer. */
const MOVING_BYTES = 16_384;
/** A reader is stalled if this many reads in a row end without a message. A single one may have lost a race with another instance. */
const EMPTY_READS = 3;
/** The reader of a pattern skips a stalled queue for twice as long after each reconnect, up to this multiple of the limit. */
const LONGEST_SKIP = 120;

interface Options {
  /** Returns true if the reader has reported an error of its own. */
  isFailing: () => boolean;
  /** Set for the queues of a pattern. Their reads must end quickly, and their reader only logs the errors of a single queue. */
  isPattern?: boolean;
  limit?: number;
}

interface Wait {
  /** Returns true if the work has made progress since the previous call. */
  hasMoved?: () => boolean;
  /** Whether the work may take any time while the queue is empty. */
  mayIdle?: boolean;
  /** Asks the work to end. */
  interrupt?: (() => void) | undefined;
}

/** The queue is missing, or closed to our user. */
const isRefusal = (error: unknown): boolean => [403, 404, 405].includes(replyCodeOf(error) ?? 0);

export function createStallMonitor(
  { logger, stop, isConsuming, onProblem }: Pick<ReaderContext, 'logger' | 'stop' | 'isConsuming' | 'onProblem'>,
  { isFailing, isPattern = false, limit = LIMIT }: Options,
) {
  const interval = limit / CHECKS;
  const duration = `${limit / 1_000} s`;
  const stalled = new Map<string, { problem: string; drops: number; skipUntil: number }>();
  /** The reads in a row that have ended without a message, although the queue had some. */
  const emptyReads = new Map<string, { count: number; firstAt: number; lastAt: number }>();
  const report = () => onProblem(stalled, [...stalled.values()].map(({ problem }) => problem).join('; ') || undefined);

  /** Whether the reader of a pattern should skip the queue for now, so that the others get their turn. */
  const skips = (queue: string): boolean => performance.now() < (stalled.get(queue)?.skipUntil ?? 0);

  function stalls(queue: string, why: string) {
    const problem = `reading queue ${queue} makes no progress: ${why}`;
    const before = stalled.get(queue);
    const entry = { drops: 0, skipUntil: 0, ...before, problem };
    stalled.set(queue, entry);
    if (before?.problem !== problem) logger.warn(problem);
    report();
    return entry;
  }

  function recovers(queue: string): void {
    emptyReads.delete(queue);
    if (!stalled.delete(queue)) return;
    logger.info(`reading queue ${queue} is no longer stalled`);
    report();
  }

  /** Ends the connection, and returns the error with which its requests fail. */
  function drop(connection: BrokerConnection, queue: string, why: string): Error {
    emptyReads.delete(queue);
    if (!stop.aborted) {
      const entry = stalls(queue, `${why}. We reconnect and try again. If that does not help, check the broker's log`);
      entry.drops += 1;
      entry.skipUntil = performance.now() + limit * Math.min(LONGEST_SKIP, 2 ** entry.drops);
    }
    const error = new BrokerUnavailableError(`queue ${queue} has stalled: ${why}`);
    connection.destroy(error);
    return error;
  }

  /** Resolves with undefined if the broker does not respond. A queue that we may not count is treated as empty. */
  const countsOf = (connection: BrokerConnection, queue: string) =>
    inTime(readQueue(connection, queue), interval).catch((error: unknown) =>
      isRefusal(error) ? { ready: 0, consumers: 0 } : undefined,
    );

  /**
   * Awaits `work`. If it stalls, this drops the connection and rejects, even if `work` never settles. During a shutdown, it gives up after
   * two checks.
   */
  function guard<T>(connection: BrokerConnection, queue: string, work: Promise<T>, wait: Wait = {}): Promise<T> {
    let failed = 0;
    let received = connection.bytesReceived();
    let isSettled = false;

    async function isExpected(): Promise<boolean> {
      const before = received;
      received = connection.bytesReceived();
      if (wait.hasMoved?.() === true || received - before > MOVING_BYTES) return true;
      if (stop.aborted) return false;
      if (!isConsuming()) return true;
      if (!wait.mayIdle || failed >= CHECKS_TO_INTERRUPT) return false;
      const isEmpty = (await countsOf(connection, queue))?.ready === 0;
      if (isEmpty && !isSettled) recovers(queue);
      return isEmpty;
    }

    return new Promise((resolve, reject) => {
      async function check(): Promise<void> {
        const began = performance.now();
        failed = (await isExpected()) ? 0 : Math.max(failed, stop.aborted ? CHECKS - 2 : 0) + 1;
        if (isSettled) return;
        if (failed === CHECKS) {
          reject(drop(connection, queue, `we have waited for RabbitMQ for ${duration}`));
          return;
        }
        if (failed === CHECKS_TO_INTERRUPT) wait.interrupt?.();
        // An unanswered count uses up the interval, but the work needs time to react to an interrupt.
        const spent = failed < CHECKS_TO_INTERRUPT ? performance.now() - began : 0;
        timer = setDeadline(() => void check(), Math.max(1, interval - spent));
      }
      let timer = setDeadline(() => void check(), interval);
      void work.then(resolve, reject).finally(() => {
        isSettled = true;
        clearTimeout(timer);
      });
    });
  }

  /** Notes a read that has ended without a message. Resolves with true if such reads have gone on for too long. */
  async function isStarved(connection: BrokerConnection, queue: string, began: number): Promise<boolean> {
    if (stop.aborted) return false;
    const counts = await countsOf(connection, queue);
    if (!counts) return false;
    // Our subscription has ended, so any consumer is another one. It may be the single active consumer, or have a higher priority.
    if (counts.ready === 0 || counts.consumers > 0) {
      recovers(queue);
      return false;
    }
    const [before, now] = [emptyReads.get(queue), performance.now()];
    const { count, firstAt } = before && began - before.lastAt < limit ? before : { count: 0, firstAt: now };
    emptyReads.set(queue, { count: count + 1, firstAt, lastAt: now });
    return count + 1 >= EMPTY_READS && now - firstAt >= limit;
  }

  /** Returns a hazard monitor whose `look` and `read` reject if they stall. */
  function watch(queue: string, hazardMonitor: HazardMonitor) {
    let hasFailed = false;

    const look: HazardMonitor['look'] = async (connection, reader) => {
      // An inspection during a read needs no guard, because the read has one.
      if (reader) return hazardMonitor.look(connection, reader);
      const outlook = await guard(connection, queue, hazardMonitor.look(connection), { mayIdle: true });
      const { obstacle, counts } = outlook;
      // If the monitor refuses right after a failed read, it is backing off, which counts as a stall. Other obstacles protect another
      // program, and don't count.
      hasFailed &&= obstacle?.verdict === 'refuse' && counts?.ready !== 0;
      if (obstacle && hasFailed && isPattern) stalls(queue, describeHazard(obstacle));
      else if (obstacle || counts?.ready === 0) recovers(queue);
      return outlook;
    };

    /** We call `interrupt` to ask the source of the batches to end. */
    async function read<Batch extends Parameters<Parameters<HazardMonitor['read']>[3]>[0]>(
      connection: BrokerConnection,
      way: Parameters<HazardMonitor['read']>[1],
      batches: AsyncIterable<Batch>,
      store: (batch: Batch) => Promise<void>,
      interrupt?: () => void,
    ): Promise<void> {
      const began = performance.now();
      const progress = { isStoring: false, batches: 0, checked: 0 };
      const hasMoved = () => {
        const hasStored = progress.batches > progress.checked;
        progress.checked = progress.batches;
        return hasStored || progress.isStoring;
      };
      const reading = hazardMonitor.read(connection, way, batches, async (batch) => {
        progress.isStoring = true;
        await store(batch).finally(() => (progress.isStoring = false));
        progress.batches += 1;
        recovers(queue);
      });
      try {
        // A poll that hangs may hold the only message of a queue, which then looks empty.
        await guard(connection, queue, reading, { hasMoved, mayIdle: !isPattern && !way.polls, interrupt });
      } catch (error) {
        hasFailed = !isRefusal(error);
        if (isPattern && !hasFailed && (await isStarved(connection, queue, began))) stalls(queue, reasonOf(error));
        throw error;
      }
      if (progress.batches === 0 && (await isStarved(connection, queue, began)))
        throw drop(connection, queue, `it has messages, but has delivered none for ${duration}`);
    }

    return { ...hazardMonitor, look, read };
  }

  return {
    watch,
    /** Reports a batch that takes too long to store. We keep its connection, because each requeue counts toward a delivery limit. */
    async watchStoring(queue: string, storing: Promise<void>): Promise<void> {
      let failed = 0;
      const check = () => {
        failed = isConsuming() && !isFailing() ? failed + 1 : 0;
        if (failed === CHECKS)
          stalls(queue, `storing has taken more than ${duration}. Look for locks in your database`);
        timer = setDeadline(check, interval);
      };
      let timer = setDeadline(check, interval);
      await storing.finally(() => clearTimeout(timer));
    },
    /** Counts the queues of a pattern, except the skipped ones. Rejects if that stalls. */
    count: (connection: BrokerConnection, queues: readonly string[]) =>
      countQueues(
        connection,
        queues.filter((queue) => !skips(queue)),
        async (queue, counting) => {
          const counts = await guard(connection, queue, counting);
          if (counts.ready === 0) recovers(queue);
          return counts;
        },
      ),
    skips,
    /** Forgets the queues that a pattern no longer reads. */
    keepOnly(queues: ReadonlySet<string>): void {
      for (const queue of [...stalled.keys(), ...emptyReads.keys()]) if (!queues.has(queue)) recovers(queue);
    },
  };
}
export type StallMonitor = ReturnType<typeof createStallMonitor>;
