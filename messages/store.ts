import type { PoolClient } from 'pg';
import type { Failure } from './failure.ts';
import type { Metadata } from './received.ts';
import type { HandlerContext } from './steps.ts';

/**
 * A node-postgres client in the transaction that finishes the job. Drizzle takes it as its client, and Kysely as its pool. Prisma cannot
 * use it. Await every query, because the client stops working when `store` returns. Cursor and `COPY` streams are not supported.
 *
 * Nested transactions, such as `db.transaction()` or your own `begin`, become savepoints. They share one connection, so do not run them
 * side by side. The job becomes a dead letter if `store` sends `commit` or `rollback` without `begin`, sends `begin` with options, or
 * leaves a transaction open. It also does if a rollback undoes statements from outside its nested transaction, and `store` still returns.
 */
export type StoreClient = {
  /** Resolves with another client in the same transaction, so that a library can use this client as a pool. */
  connect(): Promise<PoolClient>;
  /** Does nothing, like `release`. */
  end(): Promise<void>;
} & PoolClient;

/** The second argument of `store` and `storeDeletion`. */
export interface StoreContext
  extends
    Metadata,
    Pick<
      HandlerContext,
      'messageId' | 'attempt' | 'isLastAttempt' | 'version' | 'scheduledAt' | 'log' | 'send' | 'services'
    > {
  /** The client for your writes, which commit together with the job. */
  client: StoreClient;
  /**
   * Aborts after `STORE_TIMEOUT`, which is 10 seconds by default, or when a stopping consumer cannot wait any longer. The writes are then
   * rolled back.
   */
  signal: AbortSignal;
}

/**
 * A kind's `store` function, which writes to your database in the transaction that marks the job as succeeded. The writes take effect
 * exactly once, but the function may be called again after a rollback. So give it no effects except through `client` and `send`, and do
 * slow work in `handle`.
 *
 * If the function throws, ignores a failed statement or exceeds `STORE_TIMEOUT`, its writes are rolled back, and the next attempt runs
 * `handle` again. Errors have the same effects as in a handler, so a violated constraint is retried. After a deadlock or a lost connection,
 * the function runs again, and only three of these in a row use up an attempt.
 *
 * Up to 50 jobs share a transaction, in any order, and see the same `now()`. One job's failure does not affect the others. Settings, roles
 * and temporary tables are reset after each job, but SQL cursors and advisory locks last until the transaction ends. A job that has to wait
 * for a lock may move to another transaction, which uses no attempt. PostgreSQL logs that as `canceling statement due to lock timeout`.
 *
 * For a source table, the function runs for each version of a row, so use an upsert.
 *
 * @example
 * ```ts
 * import { defineKind, Type } from 'order-ingestion/client';
 *
 * export const credit = defineKind({
 *   name: 'credit',
 *   data: Type.Object({ userId: Type.Integer(), cents: Type.Integer() }),
 *   store: async ({ userId, cents }, { client }) => {
 *     await client.query('update users set cents = cents + $1 where id = $2', [cents, userId]);
 *   },
 * });
 * ```
 */
export type Store<Result> = (result: Result, context: StoreContext) => unknown;

/** The second argument of `storeDead`. */
export interface StoreDeadContext extends StoreContext {
  /** The error of the last attempt, as the dashboard shows it. */
  error: Failure;
}

/** One job in the batch of `storeMany`. */
export interface StoreEntry<Result> {
  /** What the handler has returned, or the job's data if there is no handler. Do not modify it, because a later call may get it again. */
  result: Result;
  /** The context that `store` would get for this job, including `send`. */
  context: StoreContext;
}

/** The second argument of `storeMany`: the `client`, `signal` and `services` of a {@link StoreContext}, which the whole batch shares. */
export type StoreManyContext = Pick<StoreContext, 'client' | 'signal' | 'services'>;

/**
 * A kind's `storeMany` function, which writes the results of 1 to 1,000 jobs in one call. The rules of {@link Store} and `STORE_TIMEOUT`
 * apply to each call. A batch has the jobs of one kind that are ready together, in any order, and at most one job of each ordered group.
 *
 * Batches run concurrently, so sort the rows by key if they can update the same ones. Merge entries with the same key before an upsert,
 * because `on conflict do update` cannot change a row twice.
 *
 * If a call fails, it is rolled back and repeated for each half of the batch, without running the handlers again. A job only uses up an
 * attempt if it fails in a batch of its own. Splitting is slow, so refuse bad data in the schema or in `handle`. If the log says
 * `storeMany failed, splitting the batch` although no attempt fails, check how the function handles several entries.
 *
 * @example
 * ```ts
 * import { defineKind, Type } from 'order-ingestion/client';
 *
 * export const visit = defineKind({
 *   name: 'visit',
 *   data: Type.Object({ page: Type.String() }),
 *   storeMany: async (batch, { client }) => {
 *     const pages = batch.map(({ result }) => result.page);
 *     await client.query('insert into visits (page) select unnest($1::text[])', [pages]);
 *   },
 * });
 * ```
 */
export type StoreMany<Result> = (batch: StoreEntry<Result>[], context: StoreManyContext) => unknown;
