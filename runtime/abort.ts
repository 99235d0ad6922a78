import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Creates a signal that is aborted with the first of the others, until it is released. `AbortSignal.any` cannot be released.
 * In Node 20, its signals stay in memory with everything that their listeners reference for as long as any of the other
 * signals exist, which leaked some kilobytes per batch in the consumer.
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
 * Resolves or rejects like `work`, or rejects with the reason of `signal` as soon as it is aborted. `Promise.race` with one
 * long-lived promise would keep the results of all earlier races in memory until that promise is settled.
 */
export async function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  let onAbort: (() => void) | undefined;
  try {
    return await new Promise<T>((resolve, reject) => {
      onAbort = () => reject(signal.reason instanceof Error ? signal.reason : new Error('aborted'));
      if (signal.aborted) onAbort();
      signal.addEventListener('abort', onAbort, { once: true });
      work.then(resolve, reject);
    });
  } finally {
    if (onAbort) signal.removeEventListener('abort', onAbort);
  }
}

/** Resolves or rejects like `work`, or resolves with undefined after `timeout` milliseconds. */
export async function inTime<T>(work: Promise<T>, timeout: number): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const tooLate = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), timeout);
  });
  try {
    return await Promise.race([work, tooLate]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Shares the result of an expensive `read` among concurrent callers, and then caches it. `lasts` returns the cache lifetime in milliseconds, given
 * how long the read took. `now` is a monotonic clock in milliseconds. Rejects with the error of `read`.
 */
export function shareReading<T>(
  read: () => Promise<T>,
  lasts: (took: number) => number,
  now: () => number = () => performance.now(),
): () => Promise<T> {
  let known: { result: T; until: number } | undefined;
  let running: Promise<T> | undefined;
  const readAnew = async () => {
    const began = now();
    const result = await read();
    const ended = now();
    known = { result, until: ended + lasts(ended - began) };
    return result;
  };
  return () => {
    if (known !== undefined && now() < known.until) return Promise.resolve(known.result);
    running ??= readAnew().finally(() => (running = undefined));
    return running;
  };
}

/** Milliseconds to wait after `failures` consecutive failures. Doubles each time, minus up to 25% of jitter. */
export function backoffDelay(
  failures: number,
  { shortest, longest }: { shortest: number; longest: number },
  random: () => number = Math.random,
): number {
  const full = Math.min(longest, shortest * 2 ** Math.min(failures - 1, 30));
  return Math.round(full * (1 - random() / 4));
}

/** In milliseconds, almost 25 days. Node fires a longer timer at once. */
export const MAX_TIMER = 2 ** 31 - 1;

/** Waits for `milliseconds` or until `signal` is aborted. Never rejects. */
export async function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(Math.min(milliseconds, MAX_TIMER), undefined, { signal }).catch(() => undefined);
  if (milliseconds > MAX_TIMER && !signal.aborted) await pause(milliseconds - MAX_TIMER, signal);
}
