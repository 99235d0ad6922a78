import type { Message } from './message.ts';
import type { Metadata } from './received.ts';
import { nextStep } from './saved-steps.ts';
import type { HandlerContext, Query } from './steps.ts';
import type { StoreClient } from './store.ts';

/** What the config's `around` function learns about the call that it wraps. */
export interface AroundJob
  extends
    Metadata,
    Pick<HandlerContext, 'messageId' | 'attempt' | 'version' | 'scheduledAt' | 'signal' | 'log' | 'services'> {
  /** The name of the kind. */
  kind: string;
  /** The function that `next` calls. Steps and the handlers in `on` count as `handle`. */
  hook: 'handle' | 'onDelete' | 'store' | 'storeMany' | 'storeDeletion' | 'storeDead';
  /** The name of the current step, if the kind has steps. */
  step?: string | undefined;
  /** The job's data, or the key of a deleted row. It is undefined for `storeMany`, because a batch can mix tenants. */
  data: unknown;
  /** The `query` that `handle` or `onDelete` gets, for example to set the tenant for row-level security. */
  query?: Query | undefined;
  /** The `client` that `store`, `storeMany`, `storeDeletion` or `storeDead` gets. */
  client?: StoreClient | undefined;
  /** For `storeMany`, an entry for each job. The batch itself has the `messageId`, `attempt` and `log` of the first job. */
  batch?: readonly AroundJob[] | undefined;
}

/**
 * The config's `around` function, which runs your own code around every handler, step and `store`. It wraps each call separately, so it
 * runs twice for a kind with `handle` and `store`. It does not wrap listeners, copies of tables, or functions such as `title` and `group`.
 *
 * Call `next` exactly once, or the attempt fails. `next()` resolves without a value when the kind's function has ended, or rejects with its
 * error. The attempt waits for that function even if you do not, and fails even if you swallow the error. If you throw another error, that
 * one decides how the attempt fails, so you can turn a library's error into {@link Unavailable}.
 *
 * The timeout of the wrapped function includes the wrapper. It aborts `job.signal`, but does not reject `next()`.
 *
 * @example
 * ```ts
 * import { AsyncLocalStorage } from 'node:async_hooks';
 * import type { Around } from 'order-ingestion/client';
 *
 * const currentJob = new AsyncLocalStorage<string>();
 * export const around: Around = (job, next) => currentJob.run(job.messageId, next);
 * ```
 */
export type Around = (job: AroundJob, next: () => Promise<void>) => unknown;

/** A message, and the context that a kind's function gets for it. */
export interface Subject {
  message: Message;
  context: Omit<AroundJob, 'kind' | 'hook' | 'data'>;
}

/** Runs `work`, which calls a kind's function, inside its span and the config's `around`. Returns its result, or a promise of it. */
export type Wrap = (
  hook: AroundJob['hook'],
  subjects: readonly [Subject, ...Subject[]],
  work: () => unknown,
) => unknown;

/** The step that a message's next attempt runs. Undefined for a deletion, and for a kind without steps. */
export const stepOf = ({ content, progress }: Message): string | undefined =>
  content && 'message' in content && content.kind.steps ? nextStep(content.kind, progress?.results) : undefined;

const BUILT_IN = Symbol.for('order-ingestion: built-in handler');

/** Marks a handler that runs none of the application's code, so that `around` skips it. */
export function markHandlerAsBuiltIn<Kind extends { handle: object }>(kind: Kind): Kind {
  Object.assign(kind.handle, { [BUILT_IN]: true });
  return kind;
}

export const hasBuiltInHandler = (kind: { handle: object; verbatim?: true }): boolean =>
  kind.verbatim ?? BUILT_IN in kind.handle;
