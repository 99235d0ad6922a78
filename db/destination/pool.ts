import type pg from 'pg';
import { TEXT_SETTINGS } from '../exact-text.ts';
import { createPool, type Pool, type PoolClient, type PoolOptions, rowsOf, withClient } from '../pool.ts';

/** Releases the locks of a client within half a minute after its machine fails, its network breaks or its process hangs. */
const DEAD_CLIENT_TIMEOUTS =
  'set tcp_keepalives_idle to 10; set tcp_keepalives_interval to 5; set tcp_keepalives_count to 3; set tcp_user_timeout to 25000; ' +
  "set idle_in_transaction_session_timeout to '15s'; set lock_timeout to '20s'";

/** A plan that needs a disabled scan counts as so expensive that PostgreSQL before 18 would compile it for every execution. */
const BY_INDEX = 'set enable_seqscan to off; set jit to off';

/**
 * A pool for the consumer, whose statements all look up rows by key. Sequential scans are disabled: the planner would choose one
 * while a table is small, and keep that plan until the next ANALYZE while the table grows by thousands of rows a second. Measured
 * at 100,000 rows: 60 µs per row instead of 8.
 */
export const createDestinationPool = (url: string, options: PoolOptions): pg.Pool =>
  createPool(url, { ...options, prepare: (client) => client.query(`${DEAD_CLIENT_TIMEOUTS}; ${BY_INDEX}`) });

/** A pool for user-supplied statements, which are planned as in any other connection. */
export const createUserPool = (url: string, options: PoolOptions): pg.Pool =>
  createPool(url, { ...options, prepare: (client) => client.query(DEAD_CLIENT_TIMEOUTS) });

/** A pool for `store` functions, which may keep a transaction waiting for `timeout` milliseconds. */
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
 * A pool for the commands of operators, which may count rows for up to a minute. Do not use it for the worker, which would wait as long for a server that
 * hangs.
 */
export const createCountingPool = (url: string, options: PoolOptions): pg.Pool =>
  createWebPool(url, { statementTimeout: 60_000, queryTimeout: 120_000, ...options });

/** A pool for `verify`. Values are formatted as in a source, and a policy that would hide rows causes an error. */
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
 * Runs `use` on the connection that holds a lock. If the lock is lost, so is the connection, and writes on it fail. Resolves with
 * undefined without calling `use` if another process holds the lock.
 */
export const withSessionLock = <T>(
  pool: Pool,
  key: string,
  use: (client: PoolClient) => Promise<T>,
): Promise<T | undefined> =>
  // After an error, closing the connection releases the lock.
  withClient(pool, async (client) => {
    const text = 'select pg_try_advisory_lock(hashtextextended($1, 0)) as locked';
    if (!(await rowsOf<{ locked: boolean }>(client, text, [key]))[0]?.locked) return undefined;
    const result = await use(client);
    await client.query('select pg_advisory_unlock(hashtextextended($1, 0))', [key]);
    return result;
  });
