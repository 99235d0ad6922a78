import { setTimeout as sleep } from 'node:timers/promises';
import { setDeadline } from './debugger.ts';
import { isError } from './errors.ts';

/**
 * Like `AbortSignal.any`, but with a `release` function that detaches the signal. In Node 20, `AbortSignal.any` retains the combined signal
 * and its listeners for as long as any source signal exists. That leaked a few kilobytes per batch in the consumer.
 */
export function follow(...others: readonly AbortSignal[]): { signal: AbortSignal; release: () => void } {
  const controller = new AbortController();
  const onAbort = (event: Event) => controller.abort((event.target as AbortSignal).reason);
  for (const other of others) {
    if (other.aborted) controller.abort(other.reason);
    other.addEventListener('abort', onAbort, { once: true });
  }
  return {
    signal: controller.signal,
    release() {
      for (const other of others) other.removeEventListener('abort', onAbort);
    },
  };
}

/**
 * Awaits `work`, but rejects with the abort reason as soon as `signal` is aborted. Avoids `Promise.race`, because racing against a
 * long-lived promise retains every result until that promise settles.
 */
export async function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  let onAbort: (() => void) | undefined;
  try {
    return await new Promise<T>((resolve, reject) => {
      onAbort = () => reject(isError(signal.reason) ? signal.reason : new Error('aborted'));
      if (signal.aborted) onAbort();
      signal.addEventListener('abort', onAbort, { once: true });
      work.then(resolve, reject);
    });
  } finally {
    if (onAbort) signal.removeEventListener('abort', onAbort);
  }
}

/** Awaits `work`, but resolves with undefined if it takes longer than `timeout` milliseconds. */
export async function inTime<T>(work: Promise<T>, timeout: number): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const tooLate = new Promise<undefined>((resolve) => {
    timer = setDeadline(() => resolve(undefined), timeout);
  });
  try {
    return await Promise.race([work, tooLate]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Wraps an expensive read so that concurrent calls share one run, and caches the result. The `lasts` callback computes the cache TTL from
 * how long the read took. The clock must be monotonic, and all times are in milliseconds. Errors are not cached. A caller that passes
 * `since` gets a result whose read began at that time or later.
 */
export function shareReading<T>(
  read: () => Promise<T>,
  lasts: (took: number) => number,
  now: () => number = () => performance.now(),
): (since?: number) => Promise<T> {
  let latest: { result: Promise<T>; began: number; until: number } | undefined;
  return (since = -Infinity) => {
    const began = now();
    if (latest && latest.began >= since && began < latest.until) return latest.result;
    const mine = { began, until: Infinity, result: (async () => read())() };
    mine.result.then(
      () => (mine.until = now() + lasts(now() - began)),
      () => (mine.until = -Infinity),
    );
    latest = mine;
    return mine.result;
  };
}

/** Returns the exponential backoff for the given number of consecutive failures, in milliseconds. Jitter shortens it by up to 25%. */
export function backoffDelay(
  failures: number,
  { shortest, longest }: { shortest: number; longest: number },
  random: () => number = Math.random,
): number {
  const full = Math.min(longest, shortest * 2 ** Math.min(failures - 1, 30));
  return Math.round(full * (1 - random() / 4));
}

/** The maximum timer delay in milliseconds (almost 25 days). Node fires longer timers immediately. */
export const MAX_TIMER = 2 ** 31 - 1;

/** Waits for `milliseconds` or until `signal` is aborted. Never rejects. */
export async function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(Math.min(milliseconds, MAX_TIMER), undefined, { signal }).catch(() => undefined);
  if (milliseconds > MAX_TIMER && !signal.aborted) await pause(milliseconds - MAX_TIMER, signal);
}
