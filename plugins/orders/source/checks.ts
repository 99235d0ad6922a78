import { explainConnectionError } from '../../../doctor/connection-errors.ts';
import { targetOf } from '../../../runtime/connection-errors.ts';
import type { SourceChecks } from '../../../doctor/doctor.ts';
import type { Report } from '../../../doctor/finding.ts';
import { checkPostgres } from '../../../doctor/postgres.ts';
import { readConfiguration } from '../../../runtime/configuration.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { sourceSettings } from '../../../runtime/settings.ts';
import { orderSourceSettings } from '../../../config/order-settings.ts';
import { connectToRedis, createRunLease } from './lease.ts';
import { SOURCE_STORE } from './store.ts';

/** An order source needs its own database and Redis. */
export const checksOfSource: SourceChecks = (env, database, logger) => {
  const settings = readConfiguration({ ...sourceSettings, ...orderSourceSettings }, env);
  const own = { ...database, setting: 'SOURCE_DATABASE_URL', url: settings.SOURCE_DATABASE_URL, store: SOURCE_STORE };
  return [
    { subject: 'source database', needs: ['SOURCE_DATABASE_URL'], run: (report) => checkPostgres(report, env, own) },
    { subject: 'Redis', needs: ['REDIS_URL'], run: (report) => checkRedis(report, env, settings, logger) },
  ];
};

/** Checks a source's Redis server. Like the source's health check, it writes a key that expires immediately. */
async function checkRedis(
  report: Report,
  env: NodeJS.ProcessEnv,
  { REDIS_URL: url, SYSTEM: system }: { REDIS_URL: string; SYSTEM: string },
  logger: Logger,
): Promise<void> {
  const redis = connectToRedis(url, system, logger);
  let failure: unknown;
  redis.once('error', (error: unknown) => (failure = error));
  try {
    await createRunLease(redis, system, 1_000).probe();
    const [info, memory] = await Promise.all([redis.info('server'), redis.info('memory')]);
    const valueOf = (name: string) => new RegExp(`^${name}:(.*?)\r?$`, 'm').exec(info + memory)?.[1] ?? '';
    const { address } = targetOf(env, 'REDIS_URL', url, 6379);
    report.ok('connection', `${address} accepts writes (version ${valueOf('redis_version')})`);
    const policy = valueOf('maxmemory_policy');
    if (valueOf('maxmemory') !== '0' && policy.startsWith('allkeys'))
      report.warning(
        'memory',
        `with maxmemory-policy ${policy}, Redis may delete the cursor of a source, which then publishes all rows again: use noeviction`,
      );
  } catch (error) {
    const target = targetOf(env, 'REDIS_URL', url, 6379);
    // Prefer the connection error. The command error only says that there is no connection.
    report.problem('connection', failure ? explainConnectionError(failure, target) : reasonOf(error));
  } finally {
    redis.disconnect();
  }
}
