// Variables that we don't read, but refuse, because ignoring them could lead to another database or another system.
import { ConfigurationError, SETTING_PREFIX } from '../runtime/configuration.ts';

const OF_DATABASE = { ENDPUT_DATABASE_URL: 'DESTINATION_DATABASE_URL', ENDPUT_PORT: 'DESTINATION_PORT' };

/** Maps each refused name to the setting to write instead. */
export const REFUSED_SETTINGS: ReadonlyMap<string, string> = new Map(
  Object.entries({ ...OF_DATABASE, BALANCE_URL: 'INGESTION_URL' }),
);

const spellingsIn = (env: NodeJS.ProcessEnv, name: string) => [name, SETTING_PREFIX + name].filter((one) => env[one]);

/** Throws a `ConfigurationError` if a refused variable names a database, unless its replacement has the same value. */
export function refuseOtherDatabase(env: NodeJS.ProcessEnv): void {
  const faults = Object.entries(OF_DATABASE).flatMap(([refused, setting]) =>
    spellingsIn(env, refused)
      .filter((name) => env[name] !== env[setting])
      .map(
        (name) =>
          `${name} is no longer read, and ignoring it could lead to another database. Remove it, or rename it to ` +
          `${name.replace(refused, setting)}, which also applies to the command start`,
      ),
  );
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** Throws a `ConfigurationError` if only BALANCE_URL names the web process. Processes don't check this, because an application may use that name. */
export function refuseOtherSystem(env: NodeJS.ProcessEnv): void {
  const [name] = spellingsIn(env, 'BALANCE_URL');
  if (name !== undefined && !env.INGESTION_URL)
    throw new ConfigurationError(
      `${name} is no longer read, and ignoring it could lead to another system. Set INGESTION_URL instead`,
    );
}
