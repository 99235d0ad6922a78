// Chooses the attempt log of a process. ATTEMPT_LOG_URL defaults to MongoDB, except for a destination that has ever run without a broker.
// Its log stays in the destination when it gets one. Otherwise, neither expiry nor erasure would reach the earlier records.
import { reasonOf } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { isProgrammingError } from '../../runtime/programming-errors.ts';
import type { Share } from '../budget.ts';
import { isLogInDestination } from '../destination/budgets.ts';
import { hasRunAlone } from '../destination/status/presence.ts';
import { withMigrationClient } from '../migrate.ts';
import { type AttemptLog, AttemptLogUnavailableError } from './attempt-log.ts';
import { openAttemptLog } from './open.ts';

interface LogSettings {
  destinationUrl: string;
  attemptLogUrl: string;
  isLogUrlSet: boolean;
}

/** Asks the destination only if ATTEMPT_LOG_URL is unset, and rejects with an `AttemptLogUnavailableError` if that fails. */
export async function findLogUrl(settings: LogSettings, options: { logger: Logger; share?: Share }): Promise<string> {
  const { destinationUrl, attemptLogUrl, isLogUrlSet } = settings;
  if (isLogUrlSet) return attemptLogUrl;
  try {
    return (await withMigrationClient(destinationUrl, options, hasRunAlone)) ? destinationUrl : attemptLogUrl;
  } catch (cause) {
    if (isProgrammingError(cause)) throw cause;
    const message = `ATTEMPT_LOG_URL is unset, and its default depends on the destination, which is unavailable: ${reasonOf(cause)}`;
    throw new AttemptLogUnavailableError(message, { cause });
  }
}

/** Connects lazily, so a process can start during an outage. `share` only limits connections to the destination. */
export async function chooseAttemptLog(
  settings: LogSettings & { attemptLogTtl: number; migrates: boolean },
  logger: Logger,
  share: Share,
): Promise<AttemptLog> {
  async function open(): Promise<AttemptLog> {
    const attemptLogUrl = await findLogUrl(settings, { logger, share });
    const own = isLogInDestination({ ...settings, attemptLogUrl }) ? share : undefined;
    return openAttemptLog(attemptLogUrl, settings.attemptLogTtl, logger, settings.migrates, own);
  }
  if (settings.isLogUrlSet) return open();

  let opening: Promise<AttemptLog> | undefined;
  const log = () =>
    (opening ??= open().catch((error: unknown) => {
      opening = undefined;
      throw error;
    }));
  return {
    check: async () => (await log()).check(),
    prepare: async (options) => (await log()).prepare(options),
    write: async (records, texts) => (await log()).write(records, texts),
    attemptsOf: async (id) => (await log()).attemptsOf(id),
    rewrite: async (ids, change) => (await log()).rewrite(ids, change),
    close: async () => (await opening?.catch(() => undefined))?.close(),
  };
}
