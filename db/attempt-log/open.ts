import type { Share } from '../budget.ts';
import { requireFullEdition } from '../../runtime/edition.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { AttemptLog } from './attempt-log.ts';

/** With a broker, MongoDB is the default, so users may get here without having chosen it. */
export const requireMongodb = (): void =>
  requireFullEdition(
    'MongoDB for the attempt log',
    'set ATTEMPT_LOG_URL to a PostgreSQL database, such as the destination',
  );

/**
 * Connects lazily. `ttl` is in milliseconds. If `migrates` is false, `prepare` rejects while a PostgreSQL log has pending migrations.
 * Rejects with a `RangeError` if the URL scheme is unsupported.
 */
export async function openAttemptLog(
  url: string,
  ttl: number,
  logger: Logger,
  migrates = true,
  share?: Share,
): Promise<AttemptLog> {
  // The longest TTL that MongoDB accepts, 68 years.
  const longest = Math.min(ttl, (2 ** 31 - 1) * 1000);
  // Load only the driver we need, since each one takes up to 17 MB of memory.
  if (/^mongodb(\+srv)?:/.test(url)) {
    requireMongodb();
    const { createMongodbAttemptLog } = await import('./mongodb.ts');
    return createMongodbAttemptLog(url, longest, logger);
  }
  if (/^postgres(ql)?:/.test(url)) {
    const { createPostgresAttemptLog } = await import('./postgres.ts');
    return createPostgresAttemptLog(url, longest, logger, migrates, share);
  }
  throw new RangeError('the URL of the attempt log must begin with mongodb:// or postgres://');
}
