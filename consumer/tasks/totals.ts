import { foldUnattended, pluginTotalsOf } from '../../db/destination/totals.ts';
import type { Pool } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { pause } from '../../runtime/abort.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import type { Logger } from '../../runtime/logger.ts';

/** Milliseconds. A failure that needs an operator, such as a missing permission, is logged once a minute. */
const BACKOFF = { shortest: 1_000, longest: 60_000 };

/**
 * Adds the changes of all totals, including those of plugins, to their tables every `interval` ms, so that they do not pile up in a system without a
 * web process. Resolves when `stop` is aborted and never rejects.
 */
export function keepTotalsFolded(options: {
  pool: Pool;
  kinds: Kinds;
  interval: number;
  stop: AbortSignal;
  logger: Logger;
}): Promise<void> {
  const { pool, kinds, interval, stop, logger } = options;
  const session = async (works: () => void) => {
    const ofPlugins = await pluginTotalsOf(kinds);
    for (let hasMore = false; ;) {
      if (!hasMore) await pause(interval, stop);
      if (stop.aborted) return;
      hasMore = await foldUnattended(pool, ofPlugins);
      works();
    }
  };
  return keepRunning(session, {
    stop,
    backoff: BACKOFF,
    onFailure: (err) => logger.warn({ err }, 'adding the latest changes to the totals failed and will be repeated'),
  });
}
