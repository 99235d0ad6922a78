import { responseTimeout } from '../../runtime/response-timeout.ts';
import { ApiError } from './errors.ts';

/** How long a request may wait, in milliseconds. */
const MAX_WAIT = 30_000;
/** The memory that all waiting requests of a budget may hold. */
const MAX_HELD_BYTES = 32 * 1024 * 1024;

export const busyError = (): ApiError =>
  new ApiError(503, 'BUSY', 'The server has no memory left for this body. Try again later.');

/** Shares a number of bytes among requests, in the order of their arrival. A request that needs more than all of them runs alone. */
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
    /** Resolves with a function that frees the bytes. `holding` is the memory that the request holds while it waits. Rejects with an `ApiError` (503). */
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
