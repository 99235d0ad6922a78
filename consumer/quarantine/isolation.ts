// Inside an application, suspects share their process with all lanes of all its consumers. A crash ends the whole process, so the state in
// this file belongs to the process, too.
import { pause, unlessAborted } from '../../runtime/abort.ts';

/** The pipeline of a lane. */
interface Neighbor {
  /** While a lane is suspended, it starts no handlers. */
  suspend(isSuspended: boolean): void;
  /** True if none of its handlers and stores is running. */
  isQuiet(): boolean;
}

/** How long a suspect waits for other handlers to end, and how often it checks, in milliseconds. */
const LONGEST_WAIT = 30_000;
const INTERVAL = 20;

const neighbors = new Set<Neighbor>();
let areSuspended = false;
/** Resolves when all queued suspects are done. */
let lastTurn: Promise<unknown> = Promise.resolve();

/** Registers a running lane, and returns a function that removes it again. */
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
 * Runs `work` while no other suspect runs in this process. With `isAlone`, the lanes are suspended as well, so that a crash can only be the
 * fault of this suspect. Resolves with undefined if `stop` is aborted before the work begins.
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
