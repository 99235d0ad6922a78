import { quarantineQueue } from '../../rabbitmq/topology.ts';
import { follow } from '../../runtime/abort.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { openLane, openHold, type SharedContext } from '../lane.ts';
import type { HandedOver } from '../scheduler/suspects.ts';
import { forkedWorker } from './fork.ts';
import { isolate } from './isolation.ts';
import { emptyQuarantine, type OpenSuspects, type QuarantineHooks } from './quarantine.ts';
import type { StartWorker } from './watch.ts';

/** Runs suspects until there are no more, or `stop` is aborted. Rejects if a server is unavailable for too long. */
export async function runWorker(
  lane: string,
  shared: SharedContext & QuarantineHooks,
  open: OpenSuspects,
): Promise<void> {
  const closers = createClosers(shared.logger);
  const hold = openHold(shared, closers);
  const opened = openLane(shared, { name: lane, queue: quarantineQueue(lane), concurrency: 1, hold }, closers);
  await emptyQuarantine({ ...shared, ...opened, lane: { name: lane } }, open).finally(() => closers.closeAll());
}

/**
 * Runs suspects in a child process, which gets `leased` instead of `open`. An application must not be started twice, so there they run in
 * this process. A poison message then crashes the application repeatedly, until it is dead-lettered.
 */
export function workerOf(
  lane: string,
  shared: SharedContext & { stop: AbortSignal; isEmbedded: boolean },
  open: OpenSuspects,
  leased?: HandedOver,
): StartWorker {
  if (!shared.isEmbedded && process.argv[1] !== undefined) return forkedWorker(lane, shared, leased);
  return ({ onProgress, onEnd }) => {
    const logger = shared.logger.child({ lane });
    logger.info('running the messages in the quarantine one at a time');
    const closed = new AbortController();
    const { signal: stop, release } = follow(shared.stop, closed.signal);
    const guard: QuarantineHooks['guard'] = async (work, mayHaveCrashed) => {
      const isDone = await isolate(work, mayHaveCrashed, stop);
      if (isDone) onProgress();
      return isDone ?? false;
    };
    const working = runWorker(lane, { ...shared, logger, stop, guard }, open)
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
}
