// Detects a rollback in `store` that also undoes statements from outside its nested transaction. The SQL alone cannot show this: two
// transactions that overlap may send the same sequence as two that are nested. The difference is that nested code has awaited the savepoint.
import { createHook, executionAsyncResource } from 'node:async_hooks';
import { savepointsIn } from './statements.ts';

/** The savepoint that stands for a `begin` of `store`. */
export const NESTED_SAVEPOINT = 'ingestion_nested';

/**
 * Bun never calls the hooks, so code that has waited for anything but a statement seems not to have awaited its savepoint. That errs on the
 * safe side: more rollbacks are refused, and none is missed.
 */
export const HAS_HOOKS = process.versions.bun === undefined;

export interface Origin {
  /** Statements are numbered from 1, in the order in which they run. */
  number: number;
  /** The number of the latest statement whose result the sender has awaited, or 0. */
  awaited: number;
  /** Set if the statement was sent on a client from `connect`. */
  client: object | undefined;
}

interface Savepoint {
  name: string;
  number: number;
  /** Set inside a transaction on a client from `connect`. With a real pool, the statements of other clients would survive its rollback. */
  owner: object | undefined;
  /** Whether a statement from outside has run since the savepoint. */
  isShared: boolean;
  /** Whether code inside the savepoint has called `send`. */
  hasSent?: boolean;
}

/** Tracks the savepoints of one `store` call. Call `close` when it ends. */
export function trackSavepoints() {
  const open: Savepoint[] = [];
  let results: ReturnType<typeof followResults> | undefined;
  let count = 0;
  let hasLostWork = false;
  let hasRolledBackSender = false;

  function apply(verb: string, name: string, { number, client }: Origin): void {
    if (verb === 'savepoint') {
      results ??= followResults();
      const owner = name === NESTED_SAVEPOINT || open.at(-1)?.owner === client ? client : undefined;
      open.push({ name, number, owner, isShared: false });
      return;
    }
    const index = open.findLastIndex((one) => one.name === name);
    const found = open[index];
    if (!found) return;
    open.length = verb === 'rollback' ? index + 1 : index;
    if (verb === 'rollback' && found.hasSent) hasRolledBackSender = true;
    if (!found.isShared) return;
    if (verb === 'rollback') hasLostWork = true;
    // The release may have been meant for an earlier savepoint of this name, which would then get the rollback of this one.
    else for (const one of open) one.isShared ||= one.name === name;
  }

  return {
    hasLostWork: () => hasLostWork,
    hasRolledBackSender: () => hasRolledBackSender,
    /** Call this synchronously when `store` calls `send`. */
    noteSend(): void {
      for (const one of open) one.hasSent ||= !HAS_HOOKS || (results?.awaited() ?? 0) >= one.number;
    },
    /** Call this synchronously when `store` sends a statement. */
    originOf: (client: object | undefined): Origin => ({
      number: (count += 1),
      awaited: results?.awaited() ?? 0,
      client,
    }),
    /** `isAborted` means that the transaction only accepts a rollback. */
    beforeStatement(text: string, origin: Origin, isAborted: boolean): void {
      const steps = savepointsIn(text);
      const beginsOrEnds = steps[0]?.name === NESTED_SAVEPOINT;
      for (const one of open) {
        if (one.owner && one.owner !== origin.client) one.isShared = true;
        // A client from `connect` may queue statements behind its only `begin` without awaiting it.
        else if (origin.awaited < one.number)
          one.isShared ||= beginsOrEnds || !one.owner || one !== open.find(({ owner }) => owner === one.owner);
      }
      if (isAborted && steps[0]?.verb !== 'rollback') return;
      for (const { verb, name } of steps) apply(verb, name, origin);
    },
    /** Call this just before `store` gets the statement's result or error. */
    afterStatement: ({ number }: Origin): void => results?.reach(number),
    close: (): void => results?.close(),
  };
}

/**
 * Tracks the latest result that the running code has awaited. A result reaches the microtasks that it triggers, and the promises, timers and
 * requests that they create. `AsyncLocalStorage` cannot do this, because its values never flow back from a function to its caller.
 */
function followResults() {
  const inherited = new WeakMap<object, number>();
  let awaited = 0;
  const reach = (number = 0): void => {
    if (number <= awaited) return;
    // A tick that is queued by a microtask runs after all microtasks.
    if (awaited === 0) process.nextTick(() => (awaited = 0));
    awaited = number;
  };
  // The hook slows down all promises of the process, so it is only enabled from a call's first savepoint to its end.
  const hook = createHook({
    init(_id, _type, _trigger, resource) {
      if (awaited > 0) inherited.set(resource, awaited);
    },
    before: () => reach(inherited.get(executionAsyncResource())),
  }).enable();
  return { awaited: () => awaited, reach, close: (): void => void hook.disable() };
}
