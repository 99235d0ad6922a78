import { follow } from '../../runtime/abort.ts';
import type { SharedContext } from '../lane.ts';
import { isolate } from './isolation.ts';
import type { StartWorker } from './watch.ts';
import { runWorker } from './worker.ts';

/**
 * Drains a lane's quarantine queue in-process, because we must not fork the host application. A poison message therefore crashes the
 * application repeatedly, until the message reaches its crash limit and is dead-lettered.
 */
export const embeddedWorker =
  (lane: string, shared: SharedContext & { stop: AbortSignal }): StartWorker =>
  ({ onProgress, onEnd }) => {
    const logger = shared.logger.child({ lane });
    logger.info('running the messages in the quarantine one at a time');
    const closed = new AbortController();
    const { signal: stop, release } = follow(shared.stop, closed.signal);
    const working = runWorker(lane, {
      ...shared,
      logger,
      stop,
      async guard(work, mayHaveCrashed) {
        const isDone = await isolate(work, mayHaveCrashed, stop);
        if (isDone) onProgress();
        return isDone ?? false;
      },
    })
      .finally(release)
      .then(
        () => onEnd({ how: 'finished' }),
        (err: unknown) => onEnd({ how: 'failed', err }),
      );
    return () => {
      closed.abort();
      return working;
    };
  };
