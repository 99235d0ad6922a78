import { setImmediate } from 'node:timers/promises';

/** In milliseconds. */
const TIME_SLICE = 10;

/** Returns a function to await between the steps of a long computation. It lets other work run once a time slice is over. */
export function createPacer(): () => Promise<void> | undefined {
  let since = performance.now();
  return () =>
    performance.now() - since < TIME_SLICE
      ? undefined
      : setImmediate().then(() => {
          since = performance.now();
        });
}
