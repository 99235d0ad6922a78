import type { Share } from '../../db/budget.ts';
import {
  createUserSessions,
  OpenTransactionError,
  type SessionOptions,
} from '../../db/destination/access/user-sessions.ts';
import { isDatabaseError, isDiskFull, isTemporary } from '../../db/errors.ts';
import type { Pool } from '../../db/pool.ts';
import { InvalidResultError } from '../../messages/failure.ts';
import { inTime } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { Needs } from '../context.ts';
import { DestinationOutageError } from '../outage/hold.ts';
import type { HandlerOptions } from './handlers.ts';

/** The destination counts as unavailable if it does not respond within this many milliseconds. */
const PING_TIMEOUT = 2_000;

/**
 * Handler queries use only their lane's `share` of the connections, so slow statements do not block other lanes. Queries wait out an outage, but
 * invalid or timed-out statements fail. `name` appears in `pg_stat_activity`.
 */
export function openQueries(
  url: string,
  name: string,
  { pool, hold, logger, share }: Needs<'pool' | 'hold' | 'logger'> & { share?: Share },
): Pick<HandlerOptions, 'openSession' | 'isAnswering'> & { close: () => Promise<void> } {
  const sessions = createUserSessions(url, { name, logger, share });
  /** A full database still responds, so this count tells a handler that waits for space from one that is slow. */
  let waitingForSpace = 0;
  const recover: NonNullable<SessionOptions['recover']> = async (error, again) => {
    if (!isTemporary(error)) throw error;
    const isFull = isDiskFull(error);
    if (again && isFull) {
      waitingForSpace += 1;
      return hold(again).finally(() => (waitingForSpace -= 1));
    }
    if (again && !isTimeout(error)) return hold(again);
    if (!isFull && (await isAnswering(pool))) throw error;
    if (again) return hold(again);
    // The statement cannot be retried outside its transaction, so rerun the whole attempt.
    const message = `the destination database became unavailable to a handler: ${reasonOf(error)}`;
    throw new DestinationOutageError(message, { cause: error });
  };
  return {
    openSession(signal) {
      const session = sessions.open({ signal, recover });
      // Do not retry a handler that leaves a transaction open. It would hit the same bug and repeat its side effects.
      const withoutRetry = (error: unknown) => {
        throw error instanceof OpenTransactionError ? new InvalidResultError(error.message) : error;
      };
      return { ...session, finish: () => session.finish().catch(withoutRetry) };
    },
    isAnswering: async () => waitingForSpace === 0 && (await isAnswering(pool)),
    close: sessions.close,
  };
}

const isTimeout = (error: unknown): boolean =>
  isDatabaseError(error, 'query_canceled', 'lock_not_available') || reasonOf(error).includes('Query read timeout');

const isAnswering = async (pool: Pool): Promise<boolean> =>
  (await inTime(pool.query('select 1'), PING_TIMEOUT).catch(() => undefined)) !== undefined;
