import { backoffDelay } from '../../runtime/abort.ts';
import type { Needs } from '../context.ts';

/** Starts a worker for a feed's suspects. Returns a stop function, or undefined if there is nothing to do. */
export type StartWorker = (listeners: {
  /** Called each time the worker finishes a message. */
  onProgress: () => void;
  /** Called once, when the worker exits. Any extra fields are details for the log. */
  onEnd: (end: { how: 'finished' | 'failed' | 'crashed'; [field: string]: unknown }) => void;
}) => (() => Promise<void>) | undefined;

/** Restart delay for a failed worker, in milliseconds. Each new process loads the whole program, which costs about a second of CPU time. */
const BACKOFF = { shortest: 1_000, longest: 60_000 };

export interface WatchContext extends Needs<'metrics' | 'logger'> {
  lane: { name: string };
}

/**
 * Keeps one worker running while a feed has suspects. If a message crashes the worker, the worker restarts immediately, because
 * crashes per message are capped. Any other failure could repeat forever, so it triggers a restart with backoff.
 */
export function watchQuarantine(context: WatchContext, startWorker: StartWorker, backoff = BACKOFF) {
  const { metrics, logger } = context;
  const lane = context.lane.name;
  let stopWorker: ReturnType<StartWorker>;
  let isClosed = false;
  /** Consecutive worker failures. Reset whenever a worker makes progress. */
  let failures = 0;
  let restart: NodeJS.Timeout | undefined;

  const startLater = (details: object): void => {
    failures += 1;
    const delay = backoffDelay(failures, backoff);
    logger.warn(
      { lane, ...details, failures, delay },
      'the worker for the quarantine failed and is started again after a delay',
    );
    restart = setTimeout(() => {
      restart = undefined;
      start();
    }, delay);
  };

  const start = (): void => {
    if (stopWorker || restart || isClosed) return;
    stopWorker = startWorker({
      onProgress: () => (failures = 0),
      onEnd: ({ how, ...details }) => {
        stopWorker = undefined;
        if (isClosed) return;
        if (how === 'finished') failures = 0;
        else if (how === 'failed') startLater(details);
        else {
          logger.warn({ lane, ...details }, 'a message in the quarantine crashed its process');
          start();
        }
      },
    });
  };

  return {
    onMoved: (deliveries: number): void => {
      metrics.quarantined.inc(deliveries);
      logger.warn({ lane, deliveries }, 'moved deliveries whose consumers had crashed to the quarantine');
      start();
    },
    start,
    close: async (): Promise<void> => {
      isClosed = true;
      clearTimeout(restart);
      await stopWorker?.();
    },
  };
}
