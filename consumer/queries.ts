import {
  createUserSessions,
  OpenTransactionError,
  type SessionOptions,
} from '../db/destination/access/user-sessions.ts';
import { isDatabaseError, isTemporary } from '../db/errors.ts';
import type { Pool } from '../db/pool.ts';
import { InvalidResultError } from '../messages/failure.ts';
import { inTime } from '../runtime/abort.ts';
import { type Logger, reasonOf } from '../runtime/logger.ts';
import type { HandlerOptions } from './handlers.ts';
import { DestinationOutageError, type OutageHold } from './outage/hold.ts';

/** The destination counts as unavailable if it does not respond within this many milliseconds. */
const PING_TIMEOUT = 2_000;

/**
 * Handlers query the destination on connections of their lane, so that slow statements do not hold up others. During an outage, their queries
 * wait. A statement that is wrong or too slow fails. `name` is shown in `pg_stat_activity`.
 */
export function openQueries(
  url: string,
  name: string,
  { pool, hold, logger }: { pool: Pool; hold: OutageHold; logger: Logger },
): Pick<HandlerOptions, 'openSession' | 'isAnswering'> & { close: () => Promise<void> } {
  const sessions = createUserSessions(url, { name, logger });
  const recover: NonNullable<SessionOptions['recover']> = async (error, again) => {
    if (!isTemporary(error)) throw error;
    if (again && !isTimeout(error)) return hold(again);
    if (await isAnswering(pool)) throw error;
    if (again) return hold(again);
    // A statement cannot be repeated without its transaction, so the whole attempt runs again.
    const message = `the destination database became unavailable to a handler: ${reasonOf(error)}`;
    throw new DestinationOutageError(message, { cause: error });
  };
  return {
    openSession(signal) {
      const session = sessions.open({ signal, recover });
      // Another attempt would make the same mistake, and repeat the other effects of the handler.
      const withoutRetry = (error: unknown) => {
        throw error instanceof OpenTransactionError ? new InvalidResultError(error.message) : error;
      };
      return { ...session, finish: () => session.finish().catch(withoutRetry) };
    },
    isAnswering: () => isAnswering(pool),
    close: sessions.close,
  };
}

const isTimeout = (error: unknown): boolean =>
  isDatabaseError(error, 'query_canceled', 'lock_not_available') || reasonOf(error).includes('Query read timeout');

const isAnswering = async (pool: Pool): Promise<boolean> =>
  (await inTime(pool.query('select 1'), PING_TIMEOUT).catch(() => undefined)) !== undefined;
