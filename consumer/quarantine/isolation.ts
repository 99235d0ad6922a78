// When consumers are embedded in an application, messages suspected of causing crashes run in the application's own process. A crash would
// take down every lane of every consumer in that process, so they all share the state in this file.
import { pause, unlessAborted } from '../../runtime/abort.ts';

/** A lane's pipeline. */
interface Neighbor {
  /** While a lane is suspended, it starts no handlers. */
  suspend(isSuspended: boolean): void;
  /** True if the lane has no handlers or `store` callbacks running. */
  isQuiet(): boolean;
}

/** A quarantined message waits up to `LONGEST_WAIT` ms for other handlers to finish, checking every `INTERVAL` ms. */
const LONGEST_WAIT = 30_000;
const INTERVAL = 20;

const neighbors = new Set<Neighbor>();
let areSuspended = false;
/** Resolves when all work queued by `isolate` so far has finished. */
let lastTurn: Promise<unknown> = Promise.resolve();

/** Registers a running lane. Returns an unregister function. */
export function addNeighbor(neighbor: Neighbor): () => void {
  neighbors.add(neighbor);
  neighbor.suspend(areSuspended);
  return () => void neighbors.delete(neighbor);
}

function suspendNeighbors(isSuspended: boolean): void {
  areSuspended = isSuspended;
  for (const neighbor of neighbors) neighbor.suspend(isSuspended);
}

/**
 * Runs the work for one quarantined delivery at a time across the process. If `isAlone` is set, also suspends the lanes, so that any crash
 * can be attributed to this delivery. Resolves with undefined if aborted before the work begins.
 */
export async function isolate<T>(work: () => Promise<T>, isAlone: boolean, stop: AbortSignal): Promise<T | undefined> {
  const before = lastTurn;
  const isStopped = () => stop.aborted;
  const turn = async (): Promise<T | undefined> => {
    await unlessAborted(before, stop).catch(() => undefined);
    if (isStopped()) return undefined;
    if (!isAlone) return work();
    suspendNeighbors(true);
    try {
      const until = performance.now() + LONGEST_WAIT;
      while (!isStopped() && performance.now() < until && ![...neighbors].every((one) => one.isQuiet()))
        await pause(INTERVAL, stop);
      return isStopped() ? undefined : await work();
    } finally {
      suspendNeighbors(false);
    }
  };
  const running = turn();
  lastTurn = Promise.allSettled([before, running]).then(() => undefined);
  return running;
}
