import { isError } from '../../runtime/errors.ts';

/**
 * Tracks background promises that aren't awaited individually. The first error is passed to `onFailure` and makes `until` reject. The
 * remaining work keeps running.
 */
export function createActivities(onFailure: (error: Error) => void) {
  let running = 0;
  let failure: Error | undefined;
  let waiting: (() => void)[] = [];
  const onEnd = () => {
    running -= 1;
    const wake = waiting;
    waiting = [];
    for (const one of wake) one();
  };
  const next = () => new Promise<void>((resolve) => waiting.push(resolve));

  return {
    run: (work: Promise<unknown>): void => {
      running += 1;
      work.then(onEnd, (error: unknown) => {
        if (failure === undefined) {
          failure = isError(error) ? error : new Error(String(error));
          onFailure(failure);
        }
        onEnd();
      });
    },
    /** Resolves once `isTrue` returns true. The condition is rechecked each time a tracked promise settles. */
    async until(isTrue: () => boolean): Promise<void> {
      while (failure === undefined && !isTrue()) await next();
      if (failure) throw failure;
    },
    /** Resolves once all work has finished, successfully or not. */
    async ended(): Promise<void> {
      while (running > 0) await next();
    },
    isIdle: () => running === 0,
    hasFailed: () => failure !== undefined,
  };
}
export type Activities = ReturnType<typeof createActivities>;
