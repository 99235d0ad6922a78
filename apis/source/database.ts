import { refuseStandby } from '../../tables/capture/server.ts';
import type { Pool } from '../../db/pool.ts';
import { retry } from '../../runtime/keep-running.ts';
import { CodedError, type Logger, reasonOf } from '../../runtime/logger.ts';
import { isProgrammingError } from '../../runtime/programming-errors.ts';
import { ApiError } from '../http/errors.ts';

const isFatal = (error: unknown): boolean =>
  (error instanceof CodedError && error.code === 'POOLER_SHARES_SESSIONS') || isProgrammingError(error);

/** Prepares the source database. The API already answers meanwhile, so a process may start before its servers. */
export function createSourceDatabase(
  { pool, system, logger }: { pool: Pool; system: string; logger: Logger },
  source: { prepare: () => Promise<unknown> },
) {
  let waitingFor: string | undefined = 'the source database is being prepared';
  return {
    /** Prepares the database, and retries until that succeeds or `signal` is aborted. Rejects only behind a pooler that shares sessions, or with a programming error. */
    async prepare(signal: AbortSignal): Promise<void> {
      const attempt = async () => {
        await refuseStandby(pool);
        await source.prepare();
        waitingFor = undefined;
        logger.info({ system }, 'the source database is ready');
      };
      const onFailure = (error: unknown, failures: number) => {
        if (isFatal(error)) throw error;
        waitingFor = `the source database is not ready: ${reasonOf(error)}`;
        logger.warn({ system, failures }, waitingFor);
      };
      await retry(attempt, { stop: signal, onFailure }).catch((error: unknown) => {
        if (isFatal(error)) throw error;
      });
    },
    /** Throws an `ApiError` (503) with the reason until the database is prepared. */
    requirePrepared(): void {
      if (waitingFor !== undefined) throw new ApiError(503, 'DATABASE_UNAVAILABLE', `${waitingFor}. Try again later.`);
    },
    notReady: async (): Promise<string | undefined> =>
      waitingFor ?? (await refuseStandby(pool).then(() => undefined, reasonOf)),
  };
}
export type SourceDatabase = ReturnType<typeof createSourceDatabase>;
