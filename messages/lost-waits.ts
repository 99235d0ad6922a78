// Catches a step that writes `await waitFor(...)`, or forgets to return its wait. Its message would continue without waiting.
import { AsyncLocalStorage } from 'node:async_hooks';
import { sharedByCopies } from '../runtime/copies.ts';

/** The waits that a step has created or awaited. */
export type WaitUses = object[];

const scope = sharedByCopies('scope of waits', { storage: new AsyncLocalStorage<WaitUses>(), runningSteps: 0 });

export const noteWait = (wait: object): void => void scope.storage.getStore()?.push(wait);

export async function watchStep(uses: WaitUses, step: () => unknown): Promise<unknown> {
  scope.runningSteps += 1;
  try {
    return await scope.storage.run(uses, step);
  } finally {
    scope.runningSteps -= 1;
    // Before Node 24, an active storage slows down every promise in the process.
    if (scope.runningSteps === 0) scope.storage.disable();
  }
}
