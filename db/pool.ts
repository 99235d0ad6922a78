import pg from 'pg';
import type { Logger } from '../runtime/logger.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { Client } from './client.ts';
import { requireSession } from './pooler.ts';

export type { Pool, PoolClient } from 'pg';

/** A pool or a single connection. */
export type Database = pg.Pool | pg.ClientBase;

export interface PoolOptions {
  /** Shown in `pg_stat_activity`. */
  name: string;
  logger: Logger;
  max?: number;
  /** Milliseconds. */
  queryTimeout?: number;
  /** Milliseconds after which the server cancels a statement. */
  statementTimeout?: number;
  /** Runs on every new connection before the pool hands it out. */
  prepare?: (client: pg.ClientBase) => unknown;
}

/** The default size of a pool. */
export const CONNECTIONS = 5;

/** Milliseconds that we wait for a connection and, by default, for a query of a pool. */
export const TIMEOUTS = { connection: 5_000, query: 30_000 };

/**
 * Creates a pool whose queries time out, so that a hanging server is handled like one that refuses connections. If the pool changes session settings,
 * it refuses a pooler that shares sessions, because the settings would leak to other applications.
 */
export function createPool(url: string, options: PoolOptions): pg.Pool {
  const { statementTimeout } = options;
  let checking: Promise<unknown> | undefined;
  const checkOnce = (client: pg.ClientBase) =>
    (checking ??= requireSession(client, url).catch((error: unknown) => {
      checking = undefined;
      throw error;
    }));
  const prepare: PoolOptions['prepare'] = async (client) => {
    if (statementTimeout !== undefined || options.prepare) await checkOnce(client);
    // PgBouncer would refuse this as a startup parameter.
    if (statementTimeout !== undefined) await client.query(`set statement_timeout to ${statementTimeout}`);
    await options.prepare?.(client);
  };
  const pool = new pg.Pool({
    Client,
    connectionString: url,
    onConnect: prepare,
    application_name: options.name,
    max: options.max ?? CONNECTIONS,
    connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection),
    query_timeout: options.queryTimeout ?? TIMEOUTS.query,
    keepAlive: true,
  });
  // Emitted when an idle connection breaks. Without a listener, it would end the process. The error refers to the whole client, including
  // its key for canceling queries, so only its message is logged.
  pool.on('error', (error) => options.logger.warn({ reason: error.message }, 'an idle database connection broke'));
  return pool;
}

/** The greatest UUID. A list that is sorted newest first starts below it. */
export const LAST_ID = 'ffffffff-ffff-ffff-ffff-ffffffffffff';

export const rowsOf = async <Row extends pg.QueryResultRow>(
  client: Database,
  query: string | pg.QueryConfig | pg.QueryArrayConfig,
  values?: unknown[],
): Promise<Row[]> => (await client.query<Row>(query, values)).rows;

/** True if the statement returned or changed a row. */
export const hasRow = async (client: Database, text: string, values?: unknown[]): Promise<boolean> =>
  (await client.query(text, values)).rowCount !== 0;

export const relationExists = (client: Database, name: string): Promise<boolean> =>
  hasRow(client, 'select where to_regclass($1) is not null', [name]);

/** Runs `use` on a dedicated connection. If it rejects, the connection may be busy, so it is closed unless `keep` was called. */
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
    // The pool also closes a connection that is broken.
    client.release(!isKept);
  }
}

/** Commits when `work` resolves and rolls back when it rejects. */
export const inTransaction = <T>(pool: pg.Pool, work: (client: pg.PoolClient) => Promise<T>): Promise<T> =>
  withClient(pool, (client, keep) => transactionOn(client, () => work(client), keep));

/** Like `inTransaction`, but on the caller's connection. */
export const transactionOn = <T>(client: pg.ClientBase, work: () => Promise<T>, onRollback?: () => void): Promise<T> =>
  commitAfter(client, () => client.query('begin').then(work), onRollback);

/** Like `transactionOn`, but for `work` that begins the transaction itself. Calls `onRollback` if a rollback has succeeded. */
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

/** Takes a lock that lasts until the transaction of `client` ends. Returns false if another process holds it. */
export const takesLock = (client: pg.ClientBase, name: string): Promise<boolean> =>
  hasRow(client, 'select where pg_try_advisory_xact_lock(hashtextextended($1, 0))', [name]);

/**
 * Writes `items` in order. If the database refuses one, the batch is split in half until that item stands alone. `refusalOf`
 * returns the reason for a refusal, or undefined if the error has another cause, and then the error is rethrown.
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
