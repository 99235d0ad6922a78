import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import pLimit from 'p-limit';
import type { AttemptOutcome } from '../../messages/attempt-record.ts';
import type { DeadLetterReason } from '../../messages/message.ts';
import { inTime } from '../../runtime/abort.ts';
import { isDebugged, isInspectorOpen } from '../../runtime/debugger.ts';
import type { Needs } from '../context.ts';
import type { StartWorker } from './watch.ts';
import { QUARANTINE } from '../../runtime/budgets.ts';

/** The environment variable that marks a quarantine child process. Its value is the lane name. */
export const QUARANTINE_VARIABLE = 'ORDER_INGESTION_QUARANTINE';
/** Holds the child's suspects as JSON, if they come from the scheduler. Otherwise, it reads the lane's quarantine queue. */
export const LEASES_VARIABLE = 'ORDER_INGESTION_QUARANTINE_LEASES';

/** Each child has connections of its own, so the lanes take turns. */
const inTurn = pLimit(QUARANTINE.processes);

/** A report from the child process: the start of a handler, the outcome of an attempt, or an empty object as a heartbeat. */
export interface Report {
  isHandling?: true;
  /** The exit code cannot say this, because a handler may call `process.exit(0)`. */
  isFinished?: true;
  outcome?: AttemptOutcome;
  reason?: DeadLetterReason | undefined;
}

/** The exit code for an ordinary error, as opposed to a crash caused by a message. */
export const EXIT_FAILED = 75;

/** In milliseconds. A child that sends no heartbeat for `HEARTBEAT_TIMEOUT` is considered hung, for example in an infinite loop. */
export const HEARTBEAT_INTERVAL = 1_000;
const HEARTBEAT_TIMEOUT = 60_000;
/** Grace period for the child to requeue its message when the consumer stops, in milliseconds. */
const STOP_TIMEOUT = 1_500;

/** Runs suspects in a child process, so that they can't crash the consumer. The child reruns the current program, which calls `runConsumer` again. */
export const forkedWorker =
  (lane: string, { metrics, logger }: Needs<'metrics' | 'logger'>, leased?: object): StartWorker =>
  ({ onProgress, onEnd }) => {
    let child: ChildProcess | undefined;
    let isStopped = false;

    async function run(): Promise<void> {
      if (isStopped) return;
      logger.info({ lane }, 'starting a process for the messages in the quarantine');
      const [, program = '', ...args] = process.argv;
      // The child inherits `--inspect`, so it needs its own port.
      const execArgv = [...process.execArgv, ...(isInspectorOpen() ? ['--inspect-port=0'] : [])];
      const env = { ...process.env, [QUARANTINE_VARIABLE]: lane, [LEASES_VARIABLE]: leased && JSON.stringify(leased) };
      child = fork(program, args, { execArgv, env });
      const hung = setTimeout(() => isDebugged() || child?.kill('SIGKILL'), HEARTBEAT_TIMEOUT).unref();
      const seen = { end: false, handler: false };
      child.on('message', ({ outcome, reason, isHandling, isFinished }: Report) => {
        hung.refresh();
        if (isFinished) seen.end = true;
        if (isHandling) seen.handler = true;
        if (reason) metrics.deadLetters.inc({ reason });
        if (!outcome) return;
        metrics.attempts.inc({ outcome });
        onProgress();
      });
      const [code, signal] = (await once(child, 'exit').finally(() => clearTimeout(hung))) as unknown[];
      const hasFailed = code === EXIT_FAILED || !seen.handler;
      onEnd({ how: seen.end ? 'finished' : hasFailed ? 'failed' : 'crashed', code, signal });
    }

    const ended = inTurn(run).catch((err: unknown) => onEnd({ how: 'failed', err }));
    return async () => {
      isStopped = true;
      if (child?.kill('SIGTERM')) await inTime(ended, STOP_TIMEOUT);
      child?.kill('SIGKILL');
    };
  };
