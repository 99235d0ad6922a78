// A job is an attempt that runs under a lease. While jobs run, their lane reports their progress, and learns which ones were canceled.
import pLimit from 'p-limit';
import { REPORT_INTERVAL, reportJobs } from '../../db/destination/scheduler/jobs.ts';
import type { Pool } from '../../db/pool.ts';
import type { Message } from '../../messages/message.ts';
import type { Extension, RunHandler } from '../pipeline/extension.ts';
import { attemptOf, type End, type HandlerOptions, type Job } from '../pipeline/handlers.ts';
import type { Sampler } from '../sampler.ts';
import type { Held, Leases } from './leases.ts';

export interface JobsContext extends Pick<HandlerOptions, 'kinds' | 'timeout' | 'logger'> {
  lane: { name: string };
  pool: Pool;
  sampler?: Pick<Sampler, 'show'>;
  /** Called once for each job that runs for longer than `HANDLER_TIMEOUT`. */
  onSteady?: (message: Message) => void;
}

/** A job without a `timeout` or progress is only reported once it has run for this many milliseconds, so a short one costs no statement. */
const SHORT = REPORT_INTERVAL / 2;
/** A lane collects progress for this many milliseconds before each write. */
const PROGRESS_DELAY = 150;

interface Running extends Job {
  message: Message;
  lease: Held;
  startedAt: number;
  /** True if its kind has a `timeout`. */
  isLong: boolean;
  isSteady?: boolean;
  isCanceled?: true;
  fraction?: number;
  /** True once the sampler knows that it has progress. */
  isShown?: true;
  abandoning?: NodeJS.Timeout;
}

export function createJobs(context: JobsContext, leases: Pick<Leases, 'get'>) {
  const { kinds, lane, pool, sampler, timeout, logger, onSteady } = context;
  const running = new Map<string, Running>();
  const advanced = new Set<Running>();
  let timer: NodeJS.Timeout | undefined;
  let progressTimer: NodeJS.Timeout | undefined;
  const isRunning = (job: Running) => running.get(job.message.messageId) === job;
  // If two reports overlapped, the older progress could be written last.
  const oneAtATime = pLimit(1);
  const report = (jobs: readonly Running[]) =>
    oneAtATime(() => write(jobs.filter(isRunning))).catch((err: unknown) =>
      logger.debug({ err }, 'the running jobs could not be reported'),
    );

  function run(message: Message, lease: Held, next: RunHandler): End | Promise<End> {
    const isLong = kinds.get(message.kind)?.timeout !== undefined;
    // The leases of one poll share a signal, but a long job must be interrupted on its own.
    if (isLong && !lease.lost.signal.aborted) lease.lost = new AbortController();
    const job: Running = {
      message,
      lease,
      isLong,
      startedAt: performance.now(),
      onProgress: (fraction) => {
        if (fraction === job.fraction) return;
        job.fraction = fraction;
        advanced.add(job);
        reportProgressSoon();
      },
    };
    running.set(message.messageId, job);
    const end = next(message);
    if (end instanceof Promise) return watch(job, end);
    running.delete(message.messageId);
    return end;
  }

  async function watch(job: Running, ending: Promise<End>): Promise<End> {
    reportLater();
    try {
      const end = await ending;
      if (!job.isCanceled) return end;
      // The row has moved on, so this outcome only reaches the listeners. The message is then judged again, which records the cancel.
      return attemptOf(job.message, { state: 'waiting', delay: 0, error: { kind: 'canceled', message: 'canceled' } });
    } finally {
      clearTimeout(job.abandoning);
      running.delete(job.message.messageId);
    }
  }

  function reportLater(): void {
    timer ??= setTimeout(() => {
      const now = performance.now();
      void report([...running.values()].filter(({ isLong, startedAt }) => isLong || now - startedAt > SHORT)).finally(
        () => {
          timer = undefined;
          if (running.size > 0) reportLater();
        },
      );
    }, REPORT_INTERVAL).unref();
  }

  function reportProgressSoon(): void {
    progressTimer ??= setTimeout(() => {
      const jobs = [...advanced].filter(isRunning);
      advanced.clear();
      // View `jobs` only has the progress of the handlers in table `running`.
      const unshown = jobs.filter(({ isShown }) => !isShown);
      for (const job of unshown) job.isShown = true;
      const handlers = unshown.map(({ message, startedAt }) => ({ message, elapsed: performance.now() - startedAt }));
      void Promise.all([report(jobs), handlers.length > 0 ? sampler?.show(handlers) : undefined]).finally(() => {
        progressTimer = undefined;
        if (advanced.size > 0) reportProgressSoon();
      });
    }, PROGRESS_DELAY).unref();
  }

  async function write(jobs: readonly Running[]): Promise<void> {
    if (jobs.length === 0) return;
    const reports = jobs.map((job) => {
      const { message, lease, fraction } = job;
      const elapsed = job.isLong ? Math.round(performance.now() - job.startedAt) : undefined;
      const isSteady = (elapsed ?? 0) > timeout;
      if (isSteady && !job.isSteady) onSteady?.(message);
      job.isSteady = isSteady;
      return { ...lease, cycle: message.cycle, attempt: message.attempt, elapsed, fraction, isSteady };
    });
    const canceled = await reportJobs(pool, lane.name, reports);
    for (const job of jobs) {
      const { messageId, kind } = job.message;
      if (!canceled.has(messageId) || job.isCanceled || !isRunning(job)) continue;
      logger.info({ message_id: messageId, kind }, 'aborting a job that was canceled or erased');
      job.isCanceled = true;
      // Any other handler reaches `HANDLER_TIMEOUT` first.
      if (job.isLong)
        job.abandoning = setTimeout(() => {
          job.isAbandoned = true;
          job.lease.lost.abort();
        }, timeout);
      job.abort?.(Object.assign(new Error('the job was canceled'), { name: 'AbortError', code: 'CANCELED' }));
    }
  }

  const extension: Extension = {
    aroundHandler: (next) => (message) => {
      const lease = message.placement && leases.get(message.messageId);
      return lease ? run(message, lease, next) : next(message);
    },
  };
  return {
    extension,
    get: (messageId: string): Job | undefined => running.get(messageId),
    countSteady: (): number => [...running.values()].filter(({ isSteady }) => isSteady).length,
  };
}
