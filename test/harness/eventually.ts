import { setTimeout as sleep } from 'node:timers/promises';
import { reusingConnections } from './query-once.ts';

/** In milliseconds. Only failing tests wait for it. `vitest.config.ts` raises it for tests in which processes or servers restart. */
export const LONGEST_WAIT = Number(process.env.TEST_LONGEST_WAIT ?? 30_000);

/**
 * Repeats a check until it passes and resolves with its value. After `timeout` ms it throws the check's last error. Without `interval`,
 * the pauses grow with the time that has passed, so that a short wait ends promptly and a long one leaves the CPU to other processes.
 *
 * A check only reads. If it repeated the action under test, a fault that occurs only the first time would go unnoticed.
 */
export function eventually<T>(check: () => T | Promise<T>, timeout = LONGEST_WAIT, interval?: number): Promise<T> {
  const startedAt = Date.now();
  return reusingConnections(async () => {
    for (;;) {
      try {
        return await check();
      } catch (error) {
        if (Date.now() - startedAt > timeout) throw error;
      }
      await sleep(interval ?? Math.min(250, 25 + (Date.now() - startedAt) / 10));
    }
  });
}
