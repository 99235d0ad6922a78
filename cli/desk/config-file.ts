// Opens the config of `desk --config`.
import { destinationIn } from '../../config/database.ts';
import { type Config, environmentOf } from '../../config/define.ts';
import { readPrefix } from '../../db/destination/prefix.ts';
import { relationExists } from '../../db/pool.ts';
import { withDatabase } from '../../desk/plan/look.ts';
import { isOnlyForeign, KindsByName, namesOfForeign } from '../../messages/message-kind.ts';
import { loadConfig } from '../../plugins/preset/load.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { needsOwnQueues } from './config.ts';
import { SETTINGS } from './settings.ts';

/** Rejects with a `ConfigurationError` if the file is missing, is invalid, or gives a desk nothing to do. */
export async function loadDeskConfig(file: string): Promise<Config> {
  const config = await loadConfig(file);
  if (namesOfForeign(config.kinds).length > 0) return config;
  throw new ConfigurationError(
    `${file} has no kind from deadLettersOf. To begin with one, run: order-ingestion desk --take '*' --print-config`,
  );
}

async function prefixOfDatabase(env: NodeJS.ProcessEnv): Promise<string | undefined> {
  const url = destinationIn(env);
  if (url === undefined) return undefined;
  return withDatabase(url, 'desk: checking', async (pool) =>
    (await relationExists(pool, 'ingestion.rabbitmq_prefix')) ? readPrefix(pool) : undefined,
  );
}

/**
 * A config that only has dead letters gets the defaults of the flags for `broker` and `RABBITMQ_PREFIX`, so it declares no queues on a
 * shared broker. If the database has been used with other values, these stay. Rejects if the database is unavailable.
 */
export async function withDeskDefaults(config: Config, given: NodeJS.ProcessEnv): Promise<Config> {
  const { kinds, settings } = config;
  if (!isOnlyForeign(kinds)) return config;
  const env = environmentOf(config, given);
  const { keep, ofTables, broker = await needsOwnQueues(env) } = kinds;
  const prefix = (await prefixOfDatabase(env)) ?? SETTINGS.RABBITMQ_PREFIX;
  return {
    ...config,
    kinds: new KindsByName(kinds, { keep, ofTables, broker }),
    settings: { ...(prefix !== '' && { RABBITMQ_PREFIX: prefix }), ...settings },
  };
}
