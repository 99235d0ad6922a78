import pLimit from 'p-limit';
import { createEndputPool } from '../db/endput/pool.ts';
import { isDatabaseError, isTemporary } from '../db/errors.ts';
import type { Pool } from '../db/pool.ts';
import { TransientError } from '../messages/failure.ts';
import { inTime } from '../runtime/abort.ts';
import { type Logger, reasonOf } from '../runtime/logger.ts';
import type { HandlerOptions } from './handlers.ts';
import type { OutageHold } from './outage-hold.ts';

/**
 * Limits concurrent queries of handlers. If hundreds of them waited for a connection at once, their timeouts would look like an
 * outage of the destination.
 */
const QUERIES_AT_ONCE = 5;
/** Milliseconds in which the destination answers unless it is unavailable. */
const ANSWER = 2_000;

/**
 * Handlers query the destination on connections of their lane, so that slow statements do not hold up others. During an outage, their queries
 * wait. A statement that is wrong or too slow fails.
 */
export function openQueries(
  url: string,
  lane: string,
  { pool, hold, logger }: { pool: Pool; hold: OutageHold; logger: Logger },
): Pick<HandlerOptions, 'query' | 'isAnswering'> & { close: () => Promise<void> } {
  const own = createEndputPool(url, { name: `consumer: ${lane}`, max: QUERIES_AT_ONCE, logger });
  const inTurn = pLimit(QUERIES_AT_ONCE);
  const query = <Result extends object>(text: string, values: readonly unknown[], signal: AbortSignal) => {
    // A handler may clean up after its attempt has timed out.
    const isCleanup = signal.aborted;
    return inTurn(async () => {
      if (signal.aborted && !isCleanup) throw new TransientError('the attempt ended before the statement could start');
      const ask = async () => (await own.query<Result>(text, [...values])).rows;
      try {
        return await ask();
      } catch (error) {
        if (!isTemporary(error) || (isTimeout(error) && (await isAnswering(pool)))) throw error;
        return hold(ask);
      }
    });
  };
  return { query, isAnswering: () => isAnswering(pool), close: () => own.end() };
}

const isTimeout = (error: unknown): boolean =>
  isDatabaseError(error, 'query_canceled', 'lock_not_available') || reasonOf(error).includes('Query read timeout');

const isAnswering = async (pool: Pool): Promise<boolean> =>
  (await inTime(pool.query('select 1'), ANSWER).catch(() => undefined)) !== undefined;
