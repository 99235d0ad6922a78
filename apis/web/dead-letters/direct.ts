// Redrives dead letters without a web process or the broker. The messages continue in the scheduler, which every consumer serves.
import { withAttemptLog } from '../../../config/broker.ts';
import { findLogUrl } from '../../../db/attempt-log/choose.ts';
import { openAttemptLog } from '../../../db/attempt-log/open.ts';
import { readStates, startOperation } from '../../../db/destination/dead-letters/commands.ts';
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import { locateLanes } from '../../../db/destination/configs.ts';
import type { Pool } from '../../../db/pool.ts';
import { isUuid } from '../../../messages/body.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { createMetricsRegistry } from '../../../runtime/meters.ts';
import { readWebConfiguration } from '../configuration.ts';
import { createWebMetrics } from '../metrics.ts';
import { createSchedulerCounter } from '../scheduler/counts.ts';
import { postgresTransport } from '../transport/postgres.ts';
import { carryOut } from './worker.ts';

/** Resolves with the number of redriven messages. Changes nothing unless all IDs are those of dead letters. */
export async function redriveDirectly(
  ids: readonly string[],
  {
    pool,
    env,
    kinds,
    logger,
    actor,
  }: { pool: Pool; env: NodeJS.ProcessEnv; kinds: Kinds; logger: Logger; actor: string },
): Promise<number> {
  const messageIds = ids.map((id) => id.toLowerCase());
  const states = await readStates(pool, EVERYTHING, messageIds.filter(isUuid));
  const others = messageIds.filter((id) => states.get(id) !== 'dead');
  if (others.length > 0)
    throw new ConfigurationError(
      `Nothing was redriven, because these are not the IDs of dead letters: ${others.join(', ')}`,
    );
  const settings = readWebConfiguration(withAttemptLog(kinds, env));
  const lanes = { ...(await locateLanes(pool, lanesOf(kinds))), schedulesAll: true };
  const attemptLog = await openAttemptLog(
    await findLogUrl(settings, { logger }),
    settings.attemptLogTtl,
    logger,
    settings.migrates,
  );
  try {
    const selection = { scope: EVERYTHING, messageIds };
    const operation = await startOperation(pool, {
      act: 'redrive',
      selection,
      actor,
      comment: null,
      rate: null,
      maxDeadShare: null,
    });
    const shared = { ...settings, pool, kinds, lanes, logger };
    const transport = postgresTransport({ ...shared, attemptLog, readSchedulerCounts: createSchedulerCounter(pool) });
    const metrics = createWebMetrics(createMetricsRegistry({}, { isEmbedded: true }), kinds);
    if (operation) await carryOut(operation.id, { ...shared, transport, metrics });
    return operation?.total ?? 0;
  } finally {
    await attemptLog.close();
  }
}
