import { classifyDestinationError, TableError } from '../../db/errors.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { Logger } from '../../runtime/logger.ts';

/** Thrown when the destination stays unavailable for longer than we can wait. The batch is requeued without using up an attempt. */
export class DestinationOutageError extends Error {
  readonly code = 'ENDPUT_OUTAGE';
  override readonly name = 'DestinationOutageError';
}

/** The backoff starts short, because transaction conflicts clear almost immediately. */
const BACKOFF = { shortest: 20, longest: 2_000 };

const isPermanent = (error: unknown): boolean =>
  error instanceof TableError || ['row_refused', 'bug'].includes(classifyDestinationError(error));

/**
 * Retries destination database operations with backoff, for up to `limit` ms. Operations must be idempotent, because the response to a
 * commit can be lost. Rejected rows, programming errors and `TableError`s are not retried.
 */
export function createOutageHold(options: {
  limit: number;
  cutOff: AbortSignal;
  logger: Logger;
  onOutage: (reason: string | undefined) => void;
}) {
  return async function hold<T>(operation: () => Promise<T>): Promise<T> {
    const startedAt = Date.now();
    let hasFailed = false as boolean;
    const onFailure = (error: unknown) => {
      if (isPermanent(error)) throw error;
      hasFailed = true;
      if (classifyDestinationError(error) === 'outage') {
        options.onOutage(`destination: ${reasonOf(error)}`);
        options.logger.warn({ err: error }, 'the destination database is unavailable, holding the batch');
      }
      if (Date.now() - startedAt >= options.limit) throw error;
    };
    try {
      const value = await retry(operation, { stop: options.cutOff, backoff: BACKOFF, onFailure });
      if (hasFailed) options.onOutage(undefined);
      return value;
    } catch (error) {
      if (isPermanent(error)) throw error;
      const message = `the destination database was unavailable for ${Date.now() - startedAt} ms: ${reasonOf(error)}`;
      throw new DestinationOutageError(message, { cause: error });
    }
  };
}
export type OutageHold = ReturnType<typeof createOutageHold>;
