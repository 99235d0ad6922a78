// Catches a step that writes `await waitFor(...)`, or forgets to return its wait. Its message would continue without waiting.
import { AsyncLocalStorage } from 'node:async_hooks';
import { sharedByCopies } from '../runtime/copies.ts';

/** The waits that a step has created. */
export type WaitUses = object[];

interface Scope {
  now?: WaitUses | undefined;
  later: AsyncLocalStorage<WaitUses>;
  /** The number of running steps that use `later`. */
  followed: number;
  followsAll?: boolean;
}
const scope = sharedByCopies<Scope>('uses of waits', { later: new AsyncLocalStorage(), followed: 0 });

/** From now on, follows every step beyond its first `await`. */
export const watchWholeSteps = (): void => void (scope.followsAll = true);

export function noteWait(wait: object): void {
  const uses = scope.now ?? scope.later.getStore();
  if (uses) uses.push(wait);
  else watchWholeSteps();
}

/** Guesses from its source whether a step creates a wait after an `await`. If a helper or a minifier hides that, its first wait shows it. */
export const mayWaitLate = (step: unknown): boolean =>
  /waitFor|sleepFor/.test(String(step)) && /await|yield|then/.test(String(step));

/** Collects a step's uses. Before Node 24, an active `AsyncLocalStorage` slows down every promise, so only some steps get it. */
export function watchStep(uses: WaitUses, waitsLate: boolean, step: () => unknown): unknown {
  const outer = scope.now;
  scope.now = uses;
  try {
    return waitsLate || scope.followsAll ? follow(uses, step) : step();
  } finally {
    scope.now = outer;
  }
}

async function follow(uses: WaitUses, step: () => unknown): Promise<unknown> {
  scope.followed += 1;
  try {
    return await scope.later.run(uses, step);
  } finally {
    scope.followed -= 1;
    if (scope.followed === 0) scope.later.disable();
  }
}
