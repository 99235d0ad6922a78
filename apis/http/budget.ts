import { responseTimeout } from '../../runtime/response-timeout.ts';
import { ApiError } from './errors.ts';

/** How long a request may wait, in milliseconds. */
const MAX_WAIT = 30_000;
/** Upper bound on the total memory held by waiting requests, per budget. */
const MAX_HELD_BYTES = 32 * 1024 * 1024;

export const busyError = (): ApiError =>
  new ApiError(503, 'BUSY', 'The server has no memory left for this body. Try again later.');

/** Creates a FIFO semaphore for `size` bytes. A request that exceeds the whole budget runs alone. */
export function createBudget(size: number) {
  const waiting = new Set<{ bytes: number; admit: () => void }>();
  let [used, held] = [0, 0];
  const fits = (bytes: number) => used === 0 || used + bytes <= size;

  function admitWaiting(): void {
    for (const next of waiting) {
      if (!fits(next.bytes)) return;
      next.admit();
    }
  }

  function take(bytes: number): () => void {
    let taken = bytes;
    used += taken;
    return () => {
      used -= taken;
      taken = 0;
      admitWaiting();
    };
  }

  return {
    hasWaiting: (): boolean => waiting.size > 0,
    /** Resolves with a release function, or rejects with a 503 `ApiError`. `holding` is the memory the request uses while it waits. */
    async reserve(bytes: number, holding: number): Promise<() => void> {
      if (waiting.size === 0 && fits(bytes)) return take(bytes);
      if (held + holding > MAX_HELD_BYTES) throw busyError();
      return new Promise((resolve, reject) => {
        const leave = () => {
          clearTimeout(timer);
          waiting.delete(entry);
          held -= holding;
        };
        const admit = () => {
          leave();
          resolve(take(bytes));
        };
        const timer = setTimeout(() => {
          leave();
          reject(busyError());
          admitWaiting();
        }, responseTimeout(MAX_WAIT));
        const entry = { bytes, admit };
        waiting.add(entry);
        held += holding;
      });
    },
  };
}
export type Budget = ReturnType<typeof createBudget>;
