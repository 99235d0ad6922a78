import type pg from 'pg';
import { CodedError, reasonOf } from '../../runtime/logger.ts';
import { isDatabaseError, isTemporary } from '../../db/errors.ts';
import { rowsOf, withClient } from '../../db/pool.ts';
import { runTogether, type Statement } from '../../db/together.ts';

export async function refuseStandby(pool: pg.Pool | pg.ClientBase): Promise<void> {
  const [row] = await askSource<{ standby: boolean }>(pool, 'select pg_is_in_recovery() as standby');
  if (row?.standby === false) return;
  const message =
    'the source database is a standby (in recovery) and does not accept writes: set SOURCE_DATABASE_URL to the primary';
  throw new CodedError('DATABASE_IS_STANDBY', message);
}

/** The source database is unavailable. Every function that queries it rejects with this error if retrying may help. */
export class SourceUnavailableError extends Error {
  readonly code = 'DATABASE_UNAVAILABLE';
  override readonly name = 'SourceUnavailableError';
}

/** Whether a statement was canceled, usually because of `statement_timeout`. */
export const isCanceled = (error: unknown): boolean =>
  error instanceof Error && isDatabaseError(error.cause, 'query_canceled');

export async function onSource<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isTemporary(error)) throw error;
    throw new SourceUnavailableError(`the source database is unavailable: ${reasonOf(error)}`, { cause: error });
  }
}

export const askSource = <Row extends pg.QueryResultRow>(
  database: pg.Pool | pg.ClientBase,
  query: string | pg.QueryConfig,
): Promise<Row[]> => onSource(() => rowsOf<Row>(database, query));

/** Runs statements in one transaction and one round trip. See `runTogether`. */
export const askTogether = (pool: pg.Pool, statements: readonly Statement[]): Promise<number[]> =>
  onSource(() =>
    withClient(pool, (client, keep) =>
      runTogether(client, statements).catch((error: unknown) => {
        if (isDatabaseError(error, 'lock_not_available')) keep();
        throw error;
      }),
    ),
  );
