import type pg from 'pg';
import type { Query } from '../messages/steps.ts';
import { isDebugged } from '../runtime/debugger.ts';
import type { Logger } from '../runtime/logger.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { type Share, soleShare } from './budget.ts';
import { Client } from './client.ts';
import { sourceNeedsSession } from './pooler.ts';
import type { Settings } from './server-settings.ts';
import { applySettings, isShared } from './session.ts';
import { SharedPool } from './shared-pool.ts';

export type { Pool, PoolClient } from 'pg';

export type Database = pg.Pool | pg.ClientBase;

export interface PoolOptions {
  /** Shown in `pg_stat_activity`. */
  name: string;
  logger: Logger;
  /** The pool's share of a budget. Without one, it opens up to `max` connections of its own. */
  share?: Share | undefined;
  max?: number;
  /** Client-side timeout, in milliseconds. */
  queryTimeout?: number;
  /** Server-side timeout, in milliseconds. */
  statementTimeout?: number;
  settings?: Settings;
  /** True if the pool runs a user's statements, which keep the settings of their database. */
  isForUsers?: boolean;
  /** If true, a pooler that shares sessions is refused. */
  isForSource?: boolean;
}

/** The default pool size. */
export const CONNECTIONS = 5;

/** The connection timeout and the default query timeout, in milliseconds. */
export const TIMEOUTS = { connection: 5_000, query: 30_000 };

/** Turns off the timeouts that would keep running at a breakpoint. A statement may also be waiting for a lock of the paused transaction. */
const FOR_BREAKPOINTS = {
  driver: { connectionTimeoutMillis: 0, query_timeout: 0 },
  server: { idle_in_transaction_session_timeout: '0', tcp_user_timeout: '0', lock_timeout: '0' },
};

/** Creates a pool with query timeouts, so that a hung server is treated like an unreachable one. */
export function createPool(url: string, options: PoolOptions): pg.Pool {
  const { name, settings, statementTimeout, queryTimeout = TIMEOUTS.query, isForUsers, logger } = options;
  const share = options.share ?? soleShare(options.max ?? CONNECTIONS);
  const create = () =>
    new Client({
      connectionString: url,
      application_name: name,
      connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection),
      query_timeout: queryTimeout,
      keepAlive: true,
      ...(isDebugged() && FOR_BREAKPOINTS.driver),
    });
  const isInUrl = (parameter: string) => new RegExp(`[?&]${parameter}=`).test(url);
  const adopt = async (client: Client) => {
    if (options.isForSource && isShared(client)) throw sourceNeedsSession();
    const { connectionParameters: driver } = client as unknown as { connectionParameters: pg.ClientConfig };
    if (!isInUrl('query_timeout')) driver.query_timeout = isDebugged() ? 0 : queryTimeout;
    const renamed = driver.application_name !== name && !isInUrl('application_name') && { application_name: name };
    const timeout = statementTimeout !== undefined && { statement_timeout: `${statementTimeout}` };
    const forBreakpoints = isDebugged() && FOR_BREAKPOINTS.server;
    await applySettings(client, { ...settings, ...renamed, ...timeout, ...forBreakpoints }, isForUsers);
  };
  const onIdleError = (error: Error) => logger.warn({ reason: error.message }, 'an idle database connection broke');
  const key = JSON.stringify([url, name, settings, statementTimeout, queryTimeout, isForUsers]);
  return new SharedPool({ key, url, create, adopt, onIdleError }, share);
}

/** The maximum UUID, used as the initial cursor for lists sorted newest first. */
export const LAST_ID = 'ffffffff-ffff-ffff-ffff-ffffffffffff';

export const rowsOf = async <Row extends pg.QueryResultRow>(
  client: Database,
  query: string | pg.QueryConfig | pg.QueryArrayConfig,
  values?: unknown[],
): Promise<Row[]> => (await client.query<Row>(query, values)).rows;

/** Adapts a pool or a client for code that also runs in a handler, which has only `query`. */
export const queryOf =
  (client: Database): Query =>
  (text, values) =>
    rowsOf(client, text, [...values]);

/** True if the statement returned or changed a row. */
export const hasRow = async (client: Database, text: string, values?: unknown[]): Promise<boolean> =>
  (await client.query(text, values)).rowCount !== 0;

export const relationExists = (client: Database, name: string): Promise<boolean> =>
  hasRow(client, 'select where to_regclass($1) is not null', [name]);

/** Runs a callback on a pooled connection. If the callback rejects, the connection may still be busy, so we close it unless `keep()` was called. */
export async function withClient<T>(
  pool: pg.Pool,
  use: (client: pg.PoolClient, keep: () => void) => Promise<T>,
): Promise<T> {
  const client = await pool.connect();
  let isKept = false;
  try {
    const result = await use(client, () => void (isKept = true));
    isKept = true;
    return result;
  } finally {
    // The pool discards broken connections even if `isKept` is true.
    client.release(!isKept);
  }
}

/** Commits when `work` resolves and rolls back when it rejects. */
export const inTransaction = <T>(pool: pg.Pool, work: (client: pg.PoolClient) => Promise<T>): Promise<T> =>
  withClient(pool, (client, keep) => transactionOn(client, () => work(client), keep));

/** Like `inTransaction`, but on the caller's connection. */
export const transactionOn = <T>(client: pg.ClientBase, work: () => Promise<T>, onRollback?: () => void): Promise<T> =>
  commitAfter(client, () => client.query('begin').then(work), onRollback);

/** Like `transactionOn`, but `work` must begin the transaction itself. Calls `onRollback` after a successful rollback. */
export async function commitAfter<T>(
  client: pg.ClientBase,
  work: () => Promise<T>,
  onRollback?: () => void,
): Promise<T> {
  try {
    const result = await work();
    await client.query('commit');
    return result;
  } catch (error) {
    await client.query('rollback').then(onRollback, () => undefined);
    throw error;
  }
}

/** Tries to take a transaction-level advisory lock. Returns false if another process holds it. */
export const takesLock = (client: pg.ClientBase, name: string): Promise<boolean> =>
  hasRow(client, 'select where pg_try_advisory_xact_lock(hashtextextended($1, 0))', [name]);

/**
 * Writes `items` in order, bisecting the batch to isolate any items the database rejects. `refusalOf` maps an error to a rejection reason.
 * If it returns undefined, the error is rethrown.
 */
export async function isolateRefused<T, Reason = string>(
  items: readonly T[],
  write: (items: readonly T[]) => Promise<void>,
  refusalOf: (error: unknown, items: readonly T[]) => Reason | undefined,
): Promise<{ item: T; reason: Reason }[]> {
  const [first] = items;
  if (first === undefined) return [];
  try {
    await write(items);
    return [];
  } catch (error) {
    const reason = refusalOf(error, items);
    if (reason === undefined) throw error;
    if (items.length === 1) return [{ item: first, reason }];
    const middle = Math.ceil(items.length / 2);
    const refusedBefore = await isolateRefused(items.slice(0, middle), write, refusalOf);
    return [...refusedBefore, ...(await isolateRefused(items.slice(middle), write, refusalOf))];
  }
}
