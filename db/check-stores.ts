import { CodedError, type Logger } from '../runtime/logger.ts';
import { isProgrammingError } from '../runtime/programming-errors.ts';
import type { AttemptLog } from './attempt-log/attempt-log.ts';
import { destinationStore } from './destination/prepare.ts';
import { withMigrationClient } from './migrate.ts';

/**
 * Rejects with a `CodedError` if this release cannot use the destination database or the attempt log, and with any programming error.
 * Call it before either of them is changed. A store that does not respond is skipped: it is checked again before its migrations.
 */
export async function checkStores(destinationUrl: string, attemptLog: AttemptLog, logger: Logger): Promise<void> {
  const checks = await Promise.allSettled([
    withMigrationClient(destinationUrl, { logger }, destinationStore(new Map()).findSteps),
    attemptLog.check(),
  ]);
  for (const check of checks)
    if (check.status === 'rejected' && (check.reason instanceof CodedError || isProgrammingError(check.reason)))
      throw check.reason;
}
