import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { AttemptOutcome } from '../messages/attempt-record.ts';
import type { DeadLetterReason } from '../messages/message.ts';
import type { BrokerConnection } from '../rabbitmq/connection.ts';
import { readQueueDepth } from '../rabbitmq/management.ts';
import { quarantineQueue } from '../rabbitmq/topology.ts';
import { inTime } from '../runtime/abort.ts';
import type { Logger } from '../runtime/logger.ts';
import type { ConsumerMetrics } from './metrics.ts';

/** Tells a program that it was started to empty a quarantine. The value is the name of the lane. */
export const QUARANTINE_VARIABLE = 'ORDER_INGESTION_QUARANTINE';

/** What the process reports: the outcome of an attempt, or an empty object as a sign of life. */
export interface Report {
  outcome?: AttemptOutcome;
  reason?: DeadLetterReason | undefined;
}

/** Milliseconds between signs of life, and without one until the process counts as hung, for example in an endless loop. */
export const SIGN_INTERVAL = 1_000;
const PATIENCE = 60_000;
/** Milliseconds that the process gets to return its message when the consumer stops. */
const STOP_PATIENCE = 1_500;

/**
 * Starts a process that empties the quarantine of a lane whenever there are messages in it. It runs the same program as this process, which
 * calls `runConsumer` again. If a message crashes it, this process goes on.
 */
export function watchQuarantine({
  lane,
  publishing,
  metrics,
  logger,
  interval,
}: {
  lane: string;
  publishing: BrokerConnection;
  metrics: ConsumerMetrics;
  logger: Logger;
  interval: number;
}) {
  let child: ChildProcess | undefined;
  let isClosed = false;

  const start = () => {
    const [, program, ...args] = process.argv;
    if (child || isClosed || program === undefined) return;
    logger.info({ lane }, 'starting a process for the messages in the quarantine');
    const started = fork(program, args, { env: { ...process.env, [QUARANTINE_VARIABLE]: lane } });
    child = started;
    let hung: NodeJS.Timeout | undefined;
    const expectSign = () => {
      clearTimeout(hung);
      hung = setTimeout(() => started.kill('SIGKILL'), PATIENCE);
    };
    expectSign();
    started.on('message', ({ outcome, reason }: Report) => {
      expectSign();
      if (outcome) metrics.attempts.inc({ outcome });
      if (reason) metrics.deadLetters.inc({ reason });
    });
    started.on('error', (err) => logger.error({ err }, 'the process for the quarantine could not be started'));
    started.on('exit', (code, signal) => {
      clearTimeout(hung);
      child = undefined;
      if (code === 0 || isClosed) return;
      logger.warn({ lane, code, signal }, 'a message in the quarantine crashed its process');
      start();
    });
  };
  const look = async () => {
    if (!child && (await readQueueDepth(publishing, quarantineQueue(lane)))) start();
  };
  const timer = setInterval(() => void look(), interval);
  void look();

  return {
    onMoved: (deliveries: number): void => {
      metrics.quarantined.inc(deliveries);
      logger.warn({ lane, deliveries }, 'moved deliveries whose consumers had crashed to the quarantine');
      start();
    },
    /** Never rejects. */
    close: async (): Promise<void> => {
      isClosed = true;
      clearInterval(timer);
      if (!child) return;
      const ended = once(child, 'exit');
      child.kill('SIGTERM');
      if ((await inTime(ended, STOP_PATIENCE)) === undefined) child.kill('SIGKILL');
    },
  };
}
