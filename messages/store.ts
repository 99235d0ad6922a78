import type { PoolClient } from 'pg';
import type { Metadata } from './received.ts';
import type { HandlerContext } from './steps.ts';

/**
 * A client of node-postgres inside the transaction that settles the message. Pass it to an ORM as its client or as its pool. It cannot end
 * the transaction, and it stops working when `store` has returned.
 */
export type StoreClient = {
  /** Resolves with another client in the same transaction. */
  connect(): Promise<PoolClient>;
  /** Does nothing, like `release`. */
  end(): Promise<void>;
} & PoolClient;

export interface StoreContext
  extends Metadata, Pick<HandlerContext, 'messageId' | 'attempt' | 'version' | 'log' | 'send'> {
  client: StoreClient;
  /** Aborted after `STORE_TIMEOUT` and when the process stops. The writes are then rolled back. */
  signal: AbortSignal;
}

/**
 * Writes the result of a handler to the destination. Its writes are committed together with the state of the message, so they take effect
 * exactly once. If it throws, none of them remain, and the attempt fails. It may run again after a rollback, so it should only use `client` and `send`.
 */
export type Store<Result> = (result: Result, context: StoreContext) => unknown;
