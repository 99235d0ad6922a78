// The timeouts of handlers. Time spent waiting for a connection does not count, because that is not the handler's fault.
import { setMaxListeners } from 'node:events';
import type { Waiting } from '../../db/destination/access/user-sessions.ts';
import { TransientError } from '../../messages/failure.ts';
import { follow, pause } from '../../runtime/abort.ts';
import { setDeadline } from '../../runtime/debugger.ts';

/**
 * Returns a function that acquires a shared deadline. Handlers that start in the same event loop iteration share one timer, because a timer
 * per message would be expensive.
 */
export function createDeadlines(timeout: number, interruptions: readonly AbortSignal[]) {
  setMaxListeners(0, ...interruptions);
  const open = () => {
    const late = new AbortController();
    const timer = setDeadline(() => late.abort(), timeout);
    const { signal, release } = follow(late.signal, ...interruptions);
    const aborted = new Promise<Error>((resolve) => {
      const abort = () => resolve(new TransientError(`no result after ${timeout} ms`));
      signal.addEventListener('abort', abort, { once: true });
    });
    // Reference count: one for the current event loop iteration, plus one per handler.
    let users = 1;
    const leave = () => {
      users -= 1;
      if (users > 0) return;
      clearTimeout(timer);
      release();
    };
    return { signal, aborted, timeout, interruptions, join: () => (users += 1), leave };
  };
  let current: ReturnType<typeof open> | undefined;
  return () => {
    if (!current) {
      const opened = open();
      current = opened;
      setImmediate(() => {
        current = undefined;
        opened.leave();
      });
    }
    current.join();
    return current;
  };
}
export type Deadline = ReturnType<ReturnType<typeof createDeadlines>>;

/** A handler stops waiting this many milliseconds after its deadline, well before the broker would take its delivery back. */
export const LONGEST_OVERTIME = 5 * 60_000;
const SHORTEST_EXTENSION = 50;

/**
 * Call this when a deadline has passed. Resolves once the handler has also had the time that it spent waiting, or has ended. Resolves with
 * true if it is still waiting after `LONGEST_OVERTIME`.
 */
export async function grantOvertime(
  { timeout, interruptions }: Deadline,
  waiting: Waiting,
  { ended, onExtension }: { ended: AbortSignal; onExtension: () => void },
): Promise<boolean> {
  const { signal, release } = follow(ended, ...interruptions);
  const began = performance.now();
  try {
    while (!signal.aborted) {
      const now = performance.now();
      const left = waiting.before + (now - (waiting.since ?? now)) - (now - began);
      if (left <= 0) break;
      if (waiting.since !== undefined && now - began >= LONGEST_OVERTIME) return true;
      onExtension();
      await pause(Math.max(SHORTEST_EXTENSION, Math.min(left, timeout, LONGEST_OVERTIME)), signal);
    }
    return false;
  } finally {
    release();
  }
}
