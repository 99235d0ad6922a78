// Catches a step that writes `await waitFor(...)`, or forgets to return its wait. Its message would continue without waiting.
import { AsyncLocalStorage } from 'node:async_hooks';
import { sharedByCopies } from '../runtime/copies.ts';

/** What a step has done with waits. */
export type WaitUses = { wait: object; isAwaited: boolean }[];

const scope = sharedByCopies<{ now?: WaitUses | undefined; later: AsyncLocalStorage<WaitUses> }>('uses of waits', {
  later: new AsyncLocalStorage(),
});

export const noteWait = (wait: object, isAwaited: boolean): void =>
  void (scope.now ?? scope.later.getStore())?.push({ wait, isAwaited });

/** Collects the uses up to the step's first `await`, or all of them inside `watchWholeSteps`. */
export function watchStep(uses: WaitUses, step: () => unknown): unknown {
  const outer = scope.now;
  scope.now = uses;
  try {
    return scope.later.getStore() ? scope.later.run(uses, step) : step();
  } finally {
    scope.now = outer;
  }
}

/** Only for tests, because before Node 24, an active `AsyncLocalStorage` slows down every promise of the process. */
export const watchWholeSteps = <Result>(work: () => Result): Result => scope.later.run([], work);

/** A step may prepare a wait, and then decide to return something else. */
export const hasLostWait = (uses: WaitUses, result: unknown): boolean =>
  uses.some(({ wait, isAwaited }) => wait !== result && (isAwaited || result === undefined));
