import type pg from 'pg';
import { TEXT_SETTINGS } from '../exact-text.ts';
import { createPool, type Pool, type PoolClient, type PoolOptions, rowsOf, withClient } from '../pool.ts';

/** Ensures that a client's locks are released within 30 seconds of a machine failure, network failure or hang. */
const DEAD_CLIENT_TIMEOUTS =
  'set tcp_keepalives_idle to 10; set tcp_keepalives_interval to 5; set tcp_keepalives_count to 3; set tcp_user_timeout to 25000; ' +
  "set idle_in_transaction_session_timeout to '15s'; set lock_timeout to '20s'";

/** Forces index scans. Before PostgreSQL 18, this inflates the cost of unavoidable sequential scans enough to trigger JIT, so turn JIT off too. */
const BY_INDEX = 'set enable_seqscan to off; set jit to off';

/**
 * The consumer's pool. All its statements are key lookups, so sequential scans are disabled. Otherwise the planner would pick a sequential
 * scan while a table is small and cache that plan until the next ANALYZE, as the table grows by thousands of rows a second. At 100,000
 * rows, we measured 60 µs per row instead of 8.
 */
export const createDestinationPool = (url: string, options: PoolOptions): pg.Pool =>
  createPool(url, { ...options, prepare: (client) => client.query(`${DEAD_CLIENT_TIMEOUTS}; ${BY_INDEX}`) });

/** A pool for user-supplied statements, with default planner settings. */
export const createUserPool = (url: string, options: PoolOptions): pg.Pool =>
  createPool(url, { ...options, prepare: (client) => client.query(DEAD_CLIENT_TIMEOUTS) });

/** A pool for `store` callbacks, which may leave a transaction idle for up to `timeout` ms. */
export const createStorePool = (url: string, options: PoolOptions, timeout: number): pg.Pool =>
  createPool(url, {
    ...options,
    queryTimeout: timeout + 30_000,
    prepare: (client) =>
      client.query(`${DEAD_CLIENT_TIMEOUTS}; set idle_in_transaction_session_timeout to ${timeout + 5_000}`),
  });

/** Allows only nested-loop joins on indexes, so that no statement reads a whole table. */
export const createWebPool = (url: string, options: PoolOptions): pg.Pool =>
  createPool(url, {
    ...options,
    prepare: (client) =>
      client.query(`${DEAD_CLIENT_TIMEOUTS}; ${BY_INDEX}; set enable_hashjoin to off; set enable_mergejoin to off`),
  });

/**
 * A pool for operator commands, which may spend up to a minute counting rows. Do not use it to run operations in the background, because
 * its long timeouts would delay noticing a hung server.
 */
export const createCountingPool = (url: string, options: PoolOptions): pg.Pool =>
  createWebPool(url, { statementTimeout: 60_000, queryTimeout: 120_000, ...options });

/** A pool for `verify`. Formats values the same way as a source connection, and raises an error if row-level security would hide rows. */
export function createVerifyPool(url: string, options: PoolOptions): pg.Pool {
  const settings = {
    ...TEXT_SETTINGS,
    row_security: 'off',
    enable_seqscan: 'off',
    enable_bitmapscan: 'off',
    jit: 'off',
  };
  const sets = Object.entries(settings).map(([name, value]) => `set ${name} to '${value}'`);
  return createPool(url, { ...options, prepare: (client) => client.query([DEAD_CLIENT_TIMEOUTS, ...sets].join('; ')) });
}

/**
 * Takes an advisory lock and runs the callback on the same connection, so writes fail if the lock is lost. If another process holds the
 * lock, skips the callback and resolves with undefined.
 */
export const withSessionLock = <T>(
  pool: Pool,
  key: string,
  use: (client: PoolClient) => Promise<T>,
): Promise<T | undefined> =>
  // On error, `withClient` closes the connection, which releases the lock.
  withClient(pool, async (client) => {
    const text = 'select pg_try_advisory_lock(hashtextextended($1, 0)) as locked';
    if (!(await rowsOf<{ locked: boolean }>(client, text, [key]))[0]?.locked) return undefined;
    const result = await use(client);
    await client.query('select pg_advisory_unlock(hashtextextended($1, 0))', [key]);
    return result;
  });
