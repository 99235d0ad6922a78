import { backoffDelay, pause } from './abort.ts';

/** The minimum and maximum delay, in milliseconds. */
export interface Backoff {
  shortest: number;
  longest: number;
}

interface Options {
  stop: AbortSignal;
  backoff?: Backoff;
  /** Called on each failure with the error and the consecutive failure count. Throw to stop retrying. */
  onFailure: (error: unknown, failures: number) => void;
}

const BACKOFF: Backoff = { shortest: 250, longest: 5_000 };

/**
 * Runs a session until the signal aborts, restarting it with backoff whenever it ends or fails. The session gets a callback to call once it
 * is healthy, which resets the backoff. If each session is a single poll, the minimum backoff acts as the polling interval. Rejects only if
 * `onFailure` throws. Errors after the abort are ignored.
 */
export async function keepRunning(
  session: (works: () => void) => Promise<void>,
  { stop, backoff = BACKOFF, onFailure }: Options,
): Promise<void> {
  const isStopped = () => stop.aborted;
  for (let failures = 0; !isStopped();) {
    try {
      await session(() => (failures = 0));
    } catch (error) {
      if (isStopped()) return;
      onFailure(error, failures + 1);
    }
    failures += 1;
    await pause(backoffDelay(failures, backoff), stop);
  }
}

/**
 * Retries `operation` with backoff until it succeeds. Always makes at least one attempt. Rejects if `onFailure` throws. If `stop` is
 * aborted, rejects with the last error.
 */
export async function retry<T>(
  operation: () => Promise<T>,
  { stop, backoff = BACKOFF, onFailure }: Options,
): Promise<T> {
  for (let failures = 1; ; failures += 1) {
    try {
      return await operation();
    } catch (error) {
      if (!stop.aborted) {
        onFailure(error, failures);
        await pause(backoffDelay(failures, backoff), stop);
      }
      if (stop.aborted) throw error;
    }
  }
}
