import { hasBroker, namesOfForeign } from '../messages/message-kind.ts';
import type { Services } from '../messages/services.ts';
import { ConfigurationError, readConfiguration, SETTING_PREFIX } from '../runtime/configuration.ts';
import type { HostLogger } from '../runtime/logger.ts';
import { suggest } from '../runtime/options.ts';
import { consumerSettings } from '../runtime/settings.ts';
import { type Config, type ConfigDefinition, environmentOf, environmentOfSource, faultsIn } from './define.ts';
import { readProjectSettings, withEnvWarnings } from './project-settings.ts';
import {
  findSetting,
  KNOWN_SETTINGS,
  pinSettings,
  prefixedIn,
  resolvePrefixed,
  unknownSetting,
  withPrefixHints,
} from './settings.ts';
import { bindPassword, type DatabaseOptions, faultsOfDatabaseUrl, settingOfDatabaseUrl } from './database.ts';

/** The options of {@link startWeb} and {@link startSource}. */
export interface StartOptions extends DatabaseOptions {
  /** Settings that override the environment and the config. Unlike those of the config, they may contain secrets. */
  settings?: ConfigDefinition['settings'];
  /**
   * The environment variables to read settings from. If you pass them, `.env` is not read.
   * @defaultValue `process.env`, then `.env`, then the addresses of the servers that `order-ingestion start` runs in the current folder
   */
  env?: NodeJS.ProcessEnv;
  /**
   * A pino logger, such as `app.log` in Fastify. It replaces `LOG_LEVEL` and `LOG_FORMAT`, and each line gets the field `component`.
   * @defaultValue a logger that writes to stdout
   */
  logger?: HostLogger;
  /**
   * Limits how long the start may take, as in `AbortSignal.timeout(30_000)`. If it aborts, the call rejects with the code `START_ABORTED`.
   * It does not stop a process that has started.
   */
  signal?: AbortSignal;
}

/** The options of {@link startConsumer}. */
export interface ConsumerOptions extends StartOptions {
  /**
   * The objects that handlers get as `context.services`. Pass them if your application has already created them. The config's function
   * `services` is then not called.
   */
  services?: Services | undefined;
}

/** The options of {@link consumeUntilIdle}. */
export interface IdleOptions extends ConsumerOptions {
  /**
   * The longest time that the run may take, such as `50s`. No job starts in the last quarter of this time, or in the last `STOP_TIMEOUT` if
   * that is shorter. Jobs that still run at the end are interrupted without using up an attempt, so allow more time than your longest job
   * needs. The time starts after the config is loaded. A database that stops responding can delay the end by `STOP_TIMEOUT`.
   * @defaultValue no limit
   */
  maxTime?: string | undefined;
  /** Ends the run early. Jobs in flight are interrupted if they do not finish in time for `STOP_TIMEOUT`. During the start, the call rejects. */
  signal?: AbortSignal;
}

export const forConsumer = ({ sources, warnings, services, around }: Config) => ({
  around,
  services,
  warnings,
  attached: Object.values(sources).flatMap((source) => source.attached?.tables ?? []),
  sources: Object.keys(sources).filter((name) => sources[name]?.attached),
});

/** Builds the environment for a service embedded in an application. Throws a `ConfigurationError` on unknown settings. */
export function environmentFor(config: Config, options: StartOptions, { isConsumer = false } = {}): NodeJS.ProcessEnv {
  const { files, own, given } = layersOf(options);
  const variables = { ...files, ...own };
  const unused = unusedBy(config, withGiven(variables, given), isConsumer).map((name) => [name, undefined] as const);
  const env = environmentOf(config, withGiven({ ...variables, ...Object.fromEntries(unused) }, given));
  bindPassword(options.databasePassword, env);
  return env;
}

/** Lists the settings whose plain variables cannot be meant for this service, so that the application's values do not stop it. */
function unusedBy({ kinds, settings }: Config, env: NodeJS.ProcessEnv, isConsumer: boolean): string[] {
  const hasPort = !isConsumer || Boolean(env.CONSUMER_HTTP_PORT) || Boolean(settings.CONSUMER_HTTP_PORT);
  // Valid settings of the broker stay, because a project that has just left its broker checks that the queues are empty.
  const ofBroker =
    hasBroker(kinds) || namesOfForeign(kinds).length > 0
      ? []
      : BROKER_NAMES.filter((name) => faultsOfSetting(name, env).length > 0);
  // Only the Kafka relay connects to Kafka, and it is never embedded.
  return ['KAFKA_URL', ...(hasPort ? [] : ['ALLOWED_ORIGINS', 'HTTP_HOST']), ...ofBroker];
}

const BROKER_NAMES = [
  ...(['RABBITMQ_URL', 'RABBITMQ_MANAGEMENT_URL', 'RABBITMQ_PREFIX', 'RABBITMQ_HEARTBEAT'] as const),
  ...(['QUEUE_MEMBERS', 'RETRY_TRANSPORT'] as const),
];

const faultsOfSetting = (name: keyof typeof KNOWN_SETTINGS, env: NodeJS.ProcessEnv): string[] =>
  faultsIn(() => readConfiguration({ [name]: KNOWN_SETTINGS[name] }, env));

/** Runs `start`. If that refuses a plain variable, the error also names the prefixed one. */
export function hintingAtPrefix<T>(options: StartOptions, start: () => T): T {
  try {
    return start();
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    const { files, own, given } = layersOf(options);
    const variables = Object.entries({ ...files, ...own }).filter(([name]) => !(name in given));
    const message = withPrefixHints(error.message, Object.fromEntries(variables));
    throw message === error.message ? error : new ConfigurationError(message);
  }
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
  const { files, own, given } = layersOf(options);
  // While the `start` command is running, it provides each source's database URL in `running.env`.
  const database = { ...files, ...own }[`SOURCE_DATABASE_URL_${name.toUpperCase()}`];
  const env = { ...files, ...(database && { SOURCE_DATABASE_URL: database }), ...own };
  return environmentOfSource(config, withGiven(env, { ...given, SYSTEM: name }));
}

/**
 * Adds warnings to the config: about the application's variables that the service would have read, and about `.env`, unless the caller
 * supplied `env`, in which case the file isn't read.
 */
export function configFor(config: Config, options: StartOptions, { isConsumer = false } = {}): Config {
  const { files, own, given } = layersOf(options);
  const isRead = (name: string) =>
    !(name in given) && (isConsumer || !(name in consumerSettings)) && !(options.logger && name.startsWith('LOG_'));
  const ignored = foreignIn({ ...files, ...own })
    .filter(({ name }) => isRead(name))
    .map(
      ({ name, fault }) =>
        `${fault.replace(/\.$/, '')}. The default applies instead. To choose a value, set ${SETTING_PREFIX}${name}`,
    );
  const warned = { ...config, warnings: [...ignored, ...config.warnings] };
  return options.env ? warned : withEnvWarnings(warned);
}

/** Names that an application may well use for itself. Never add a setting that guards access or data, because a typo must not turn it off. */
const COMMON_NAMES = [
  ...(['LOG_LEVEL', 'LOG_FORMAT', 'MIGRATE', 'BATCH_SIZE', 'BATCH_WAIT', 'MAX_ATTEMPTS', 'RETRY_DELAYS'] as const),
  ...(['HANDLER_TIMEOUT', 'STOP_TIMEOUT', 'BREAKPOINTS', 'OTEL_TRACES_SAMPLER', 'OTEL_TRACES_SAMPLER_ARG'] as const),
  'OTEL_EXPORTER_OTLP_ENDPOINT' as const,
];

/** Finds the common names whose values we don't accept, and which therefore belong to the application. */
const foreignIn = (env: NodeJS.ProcessEnv) =>
  COMMON_NAMES.filter((name) => env[name] && !prefixedIn(env).includes(name)).flatMap((name) =>
    faultsOfSetting(name, env).map((fault) => ({ name, fault })),
  );

/** Leaves out the application's own variables, and applies the settings that were `given` in code, which take precedence over all others. */
function withGiven(env: NodeJS.ProcessEnv, given: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const foreign = Object.fromEntries(foreignIn(env).map(({ name }) => [name, undefined]));
  return pinSettings({ ...resolvePrefixed({ ...env, ...foreign }), ...given });
}

function layersOf({
  env,
  settings = {},
  databaseUrl,
}: StartOptions): Record<'files' | 'own' | 'given', NodeJS.ProcessEnv> {
  const faults = Object.keys(settings)
    .filter((name) => !findSetting(name))
    .map(unknownSetting)
    .concat(faultsOfDatabaseUrl(databaseUrl));
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
  const values: Record<string, string | number | undefined> = { ...settings, ...settingOfDatabaseUrl(databaseUrl) };
  const texts = Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]]));
  const given = Object.fromEntries(texts) as NodeJS.ProcessEnv;
  const own = env ?? process.env;
  return { files: env ? {} : readProjectSettings(withGiven(own, given)), own, given };
}
