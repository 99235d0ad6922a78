// A job is an attempt of a kind with `timeout`. While jobs run, their lane reports their progress, and learns which ones were canceled.
import { REPORT_INTERVAL, reportJobs } from '../../db/destination/scheduler/jobs.ts';
import type { Pool } from '../../db/pool.ts';
import type { Message } from '../../messages/message.ts';
import type { Extension, RunHandler } from '../pipeline/extension.ts';
import { attemptOf, type End, type HandlerOptions, type Job } from '../pipeline/handlers.ts';
import type { Held, Leases } from './leases.ts';

export interface JobsContext extends Pick<HandlerOptions, 'kinds' | 'timeout' | 'logger'> {
  lane: { name: string };
  pool: Pool;
  /** Called once for each job that runs for longer than `HANDLER_TIMEOUT`. */
  onSteady?: (message: Message) => void;
}

interface Running extends Job {
  message: Message;
  lease: Held;
  startedAt: number;
  isSteady: boolean;
  fraction?: number;
  abandoning?: NodeJS.Timeout;
}

export function createJobs({ kinds, lane, pool, timeout, logger, onSteady }: JobsContext, leases: Pick<Leases, 'get'>) {
  const running = new Map<string, Running>();
  let timer: NodeJS.Timeout | undefined;

  async function run(message: Message, lease: Held, next: RunHandler): Promise<End> {
    // The leases of one poll share a signal, but a job must be interrupted on its own.
    if (!lease.lost.signal.aborted) lease.lost = new AbortController();
    const job: Running = {
      ...{ message, lease, startedAt: performance.now(), isSteady: false, canceled: new AbortController() },
      onProgress: (fraction) => (job.fraction = fraction),
    };
    running.set(message.messageId, job);
    reportLater();
    try {
      const end = await next(message);
      if (!job.canceled.signal.aborted) return end;
      // The row has moved on, so this outcome only reaches the listeners. The message is then judged again, which records the cancel.
      return attemptOf(message, { state: 'waiting', delay: 0, error: { kind: 'canceled', message: 'canceled' } });
    } finally {
      clearTimeout(job.abandoning);
      running.delete(message.messageId);
    }
  }

  function reportLater(): void {
    timer ??= setTimeout(() => {
      void report([...running.values()])
        .catch((err: unknown) => logger.debug({ err }, 'the running jobs could not be reported'))
        .finally(() => {
          timer = undefined;
          if (running.size > 0) reportLater();
        });
    }, REPORT_INTERVAL).unref();
  }

  async function report(jobs: readonly Running[]): Promise<void> {
    if (jobs.length === 0) return;
    const reports = jobs.map((job) => {
      const { message, lease, fraction } = job;
      const elapsed = Math.round(performance.now() - job.startedAt);
      if (elapsed > timeout && !job.isSteady) onSteady?.(message);
      job.isSteady = elapsed > timeout;
      return { ...lease, cycle: message.cycle, attempt: message.attempt, elapsed, fraction, isSteady: job.isSteady };
    });
    const canceled = await reportJobs(pool, lane.name, reports);
    for (const job of jobs) {
      const { messageId, kind } = job.message;
      if (!canceled.has(messageId) || job.abandoning || running.get(messageId) !== job) continue;
      logger.info({ message_id: messageId, kind }, 'aborting a job that was canceled or erased');
      job.abandoning = setTimeout(() => job.lease.lost.abort(), timeout);
      job.canceled.abort(Object.assign(new Error('the job was canceled'), { name: 'AbortError', code: 'CANCELED' }));
    }
  }

  const extension: Extension = {
    aroundHandler: (next) => (message) => {
      const lease = message.placement && kinds.get(message.kind)?.timeout && leases.get(message.messageId);
      return lease ? run(message, lease, next) : next(message);
    },
  };
  return {
    extension,
    get: (messageId: string): Job | undefined => running.get(messageId),
    countSteady: (): number => [...running.values()].filter(({ isSteady }) => isSteady).length,
  };
}
