import { setTimeout as sleep } from 'node:timers/promises';
import { checkBrokerSettings, withAttemptLog } from '../../config/broker.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { pluginSourceOf } from '../../messages/plugin.ts';
import { ConfigurationError, readConfiguration } from '../../runtime/configuration.ts';
import { CodedError, reasonOf } from '../../runtime/errors.ts';
import { withoutPassword } from '../../runtime/url-login.ts';
import type { Logger } from '../../runtime/logger.ts';
import { attemptLogSettings, destinationSettings, sourceSettings } from '../../runtime/settings.ts';
import { findLogUrl } from '../../db/attempt-log/choose.ts';
import { LOG_STORE } from '../../db/attempt-log/postgres.ts';
import { migrateCopies } from '../../tables/schema/descriptions.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { destinationStore } from '../../db/destination/prepare.ts';
import { OlderProcessError } from '../../db/destination/upgrade.ts';
import { namesOf, runSteps, type Store, withMigrationClient } from '../../db/migrate.ts';
import { requireColumns } from '../../db/schema/check.ts';

/**
 * How long a migration waits for older processes to stop, in milliseconds. A deploy may only stop them once the migration has ended, so
 * waiting forever could be a deadlock.
 */
const WAIT_FOR_OLDER = 120_000;

interface MigrateOptions {
  env: NodeJS.ProcessEnv;
  kinds: Kinds;
  logger: Logger;
  onStep?: ((name: string) => void) | undefined;
}

/** The migrations of one database. */
export interface StoreSteps {
  /** The name of the database and its URL, without the password. */
  store: string;
  /** The steps, such as `migration 0003_imports`. Empty if the database is up to date. */
  steps: string[];
}

/** A dry run of `runMigrations` that lists the pending steps. On failure, rejects with a `CodedError` that names the store. */
export const planMigrations = ({ env, kinds, logger }: MigrateOptions): Promise<StoreSteps[]> =>
  forEachStore({ env, kinds, logger, isDryRun: true }, (url, { findSteps, schemaFile }) =>
    withMigrationClient(url, { logger }, async (client) => {
      const steps = await findSteps(client);
      if (steps.length === 0) await requireColumns(client, schemaFile);
      return namesOf(steps);
    }),
  );

/**
 * Migrates every store configured in `env`: the destination (including the kinds' tables), the attempt log if it uses PostgreSQL, and any
 * plugin's source database. Waits if another process is migrating, and for up to two minutes while processes of an older format are running. Calls `onStep` before each step. Rejects like `planMigrations`.
 */
export const runMigrations = ({ env, kinds, logger, onStep }: MigrateOptions): Promise<StoreSteps[]> =>
  forEachStore({ env, kinds, logger, onStep, isDryRun: false }, async (url, store) => {
    const deadline = performance.now() + WAIT_FOR_OLDER;
    let reported: string | undefined;
    for (;;) {
      try {
        return await runSteps(url, store, { logger, onStep: onStep ?? ((name) => logger.info(name)) });
      } catch (error) {
        if (error instanceof OlderProcessError && performance.now() < deadline) {
          if (error.message !== reported) logger.warn(error.message);
          reported = error.message;
          await sleep(1_000);
        } else if (error instanceof CodedError && error.code === 'MIGRATIONS_RUNNING')
          logger.warn(`${error.message}: waiting for it`);
        else throw error;
      }
    }
  });

async function forEachStore(
  { env: given, kinds, logger, ...options }: MigrateOptions & Parameters<typeof migrateCopies>[2],
  use: (url: string, store: Store) => Promise<string[]>,
): Promise<StoreSteps[]> {
  checkBrokerSettings(kinds, given);
  const hasDestination = Boolean(given.DESTINATION_DATABASE_URL);
  const env = hasDestination ? withAttemptLog(kinds, given) : given;
  const { SOURCE_DATABASE_URL } = sourceSettings;
  const urls = readConfiguration({ ...destinationSettings, ...attemptLogSettings, SOURCE_DATABASE_URL }, env);
  const source = pluginSourceOf(kinds);
  const stores = [
    { setting: 'DESTINATION_DATABASE_URL', name: 'destination', store: destinationStore(kinds) },
    { setting: 'ATTEMPT_LOG_URL', name: 'attempt log', store: LOG_STORE },
    ...(source ? ([{ setting: 'SOURCE_DATABASE_URL', name: 'source', store: await source.store() }] as const) : []),
  ] as const;
  const log = {
    destinationUrl: urls.DESTINATION_DATABASE_URL,
    attemptLogUrl: urls.ATTEMPT_LOG_URL,
    isLogUrlSet: Boolean(env.ATTEMPT_LOG_URL),
  };
  const configured = stores.filter(
    ({ setting, store }) => Boolean(env[setting]) || (store === LOG_STORE && hasDestination),
  );
  if (configured.length === 0)
    throw new ConfigurationError(`Set ${stores.map(({ setting }) => setting).join(' or ')} to the database to migrate`);
  const results: StoreSteps[] = [];
  let finishDestination: (() => Promise<unknown>) | undefined;
  for (const { setting, name, store } of configured) {
    const url = store === LOG_STORE ? await findLogUrl(log, { logger }) : urls[setting];
    // A MongoDB attempt log needs no migration, because consumers create its indexes.
    if (url.startsWith('mongodb')) continue;
    const place = `${name} ${withoutPassword(url)}`;
    const fail = (error: unknown): never => {
      const code = error instanceof CodedError ? error.code : 'STORE_UNAVAILABLE';
      throw new CodedError(code, `${place} cannot be migrated: ${reasonOf(error)}`, { cause: error });
    };
    const steps = await use(url, store).catch(fail);
    results.push({ store: place, steps });
    if (name === 'destination' && [...kinds.values()].some(({ copying, standsFor }) => copying ?? standsFor))
      finishDestination = async () => {
        const pool = createDestinationPool(url, { name: 'migrations', logger, max: 1 });
        const ofCopies = migrateCopies(pool, kinds, options).finally(() => pool.end());
        steps.push(...(await ofCopies.catch(fail)));
      };
  }
  // Migrate copied tables last, so that a failure there does not block the other stores.
  await finishDestination?.();
  return results;
}
