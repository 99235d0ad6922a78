import { ConfigurationError } from '../runtime/configuration.ts';
import type { HostLogger } from '../runtime/logger.ts';
import { suggest } from '../runtime/options.ts';
import { overriding } from '../runtime/released-names.ts';
import { type Config, type ConfigDefinition, environmentOf, environmentOfSource } from './define.ts';
import { readProjectSettings, withEnvWarnings } from './project-settings.ts';
import { findSetting, unknownSetting } from './settings.ts';

/** The options of `startConsumer`, `startWeb` and `startSource`. */
export interface StartOptions {
  /** Settings that take precedence over the environment and the config. Unlike those of the config, they may contain secrets. */
  settings?: ConfigDefinition['settings'];
  /**
   * The environment variables to read. By default, these are the same as for a command: `process.env`, then the file `.env`, then the
   * addresses of the servers that `order-ingestion start` runs in the current folder.
   */
  env?: NodeJS.ProcessEnv;
  /** A pino logger, such as `app.log` in Fastify. By default, log lines go to the standard output. */
  logger?: HostLogger;
  /** Aborts a start that is waiting for a server, for example `AbortSignal.timeout(30_000)`. It has no effect afterwards. */
  signal?: AbortSignal;
}

/** Returns the environment of a service inside an application. Throws a `ConfigurationError` if a setting does not exist. */
export function environmentFor(config: Config, options: StartOptions): NodeJS.ProcessEnv {
  const { files, own } = layersOf(options);
  return environmentOf(config, overriding(files, own));
}

/** Like `environmentFor`, but for one of the sources in the config. */
export function environmentForSource(config: Config, name: string, options: StartOptions): NodeJS.ProcessEnv {
  const source = config.sources[name];
  if (!source) {
    const hint = suggest(name, Object.keys(config.sources), 'Add it to sources');
    throw new ConfigurationError(`the config has no source "${name}". ${hint}`);
  }
  if (source.attached && !source.attached.url)
    throw new ConfigurationError(
      `sources.${name}.url is empty. Set the environment variable from which the config reads it`,
    );
  const { files, own } = layersOf(options);
  // While a system runs on this machine, its address file names the database of each source.
  const database = { ...files, ...own }[`SOURCE_DATABASE_URL_${name.toUpperCase()}`];
  return environmentOfSource(config, {
    ...overriding({ ...files, ...(database && { SOURCE_DATABASE_URL: database }) }, own),
    SYSTEM: name,
  });
}

/** Adds the warnings about `.env` to those of the config, if the service reads that file. */
export const configFor = (config: Config, { env }: StartOptions): Config => (env ? config : withEnvWarnings(config));

function layersOf({ env, settings = {} }: StartOptions): Record<'files' | 'own', NodeJS.ProcessEnv> {
  const faults = Object.keys(settings)
    .filter((name) => !findSetting(name))
    .map(unknownSetting);
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
  const given: Record<string, string | number | undefined> = settings;
  const texts = Object.entries(given).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]]));
  const own = overriding(env ?? process.env, Object.fromEntries(texts) as NodeJS.ProcessEnv);
  return { files: env ? {} : readProjectSettings(own), own };
}
