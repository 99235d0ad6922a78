import type { PoolClient } from 'pg';
import type { Failure } from './failure.ts';
import type { Metadata } from './received.ts';
import type { HandlerContext } from './steps.ts';

/**
 * A node-postgres client bound to the transaction that settles the message. You can pass it to an ORM as a client or a pool. It cannot end
 * the transaction, and is unusable once `store` returns.
 */
export type StoreClient = {
  /** Resolves with another client in the same transaction. */
  connect(): Promise<PoolClient>;
  /** A no-op, like `release`. */
  end(): Promise<void>;
} & PoolClient;

export interface StoreContext
  extends
    Metadata,
    Pick<
      HandlerContext,
      'messageId' | 'attempt' | 'isLastAttempt' | 'version' | 'scheduledAt' | 'log' | 'send' | 'services'
    > {
  client: StoreClient;
  /** Aborted after `STORE_TIMEOUT` or on shutdown. The writes are then rolled back. */
  signal: AbortSignal;
}

/**
 * Writes a handler's result to the destination. The writes commit atomically with the message state, so they take effect exactly once.
 * Throwing rolls them back and fails the attempt. The function may be rerun after a rollback, so limit side effects to `client` and `send`.
 */
export type Store<Result> = (result: Result, context: StoreContext) => unknown;

export interface StoreDeadContext extends StoreContext {
  /** The error of the last attempt, as the desk shows it. */
  error: Failure;
}

/** One message of a batch: the arguments that `store` would get for it. */
export interface StoreEntry<Result> {
  result: Result;
  context: StoreContext;
}

export type StoreManyContext = Pick<StoreContext, 'client' | 'signal' | 'services'>;

/**
 * Like `Store`, but writes the results of 1 to 1,000 messages in one call. If the call fails, it is rolled back and repeated for each half
 * of the batch, so do not modify the results. A message only uses up an attempt if it fails in a batch of its own.
 */
export type StoreMany<Result> = (batch: StoreEntry<Result>[], context: StoreManyContext) => unknown;
