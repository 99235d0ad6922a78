// The public API of 'order-ingestion'. Processes are imported lazily, so that a config loads neither HTTP servers nor
// database drivers.
import type { VerifyOptions, VerifyReport } from './apis/verify/command.ts';
import type { RepublishOptions, RepublishReport } from './apis/verify/republish.ts';
import { requireBroker } from './config/broker.ts';
import { type Config, environmentOf, environmentOfSource } from './config/define.ts';
import {
  configFor,
  type ConsumerOptions,
  environmentFor,
  environmentForSource,
  forConsumer,
  type IdleOptions,
  type StartOptions,
} from './config/start-options.ts';
import type { ShortRun } from './consumer/until-idle/run.ts';
import type { StoreSteps } from './plugins/preset/migrate.ts';
import type { Finding } from './doctor/finding.ts';
import type { AnyKind, Kinds } from './messages/message-kind.ts';
import type {
  DeadLettersOptions,
  ImportOptions,
  ImportPreview,
  ImportReport,
} from './plugins/queues/dead-letters/options.ts';
import { adaptConfig, adaptKinds } from './plugins/preset/adapt.ts';
import { originOf } from './plugins/preset/source.ts';
import { configOfList, isList } from './plugins/preset/without-config.ts';
import { requireFullEdition } from './runtime/edition.ts';
import type { ConsumerHandle, HostUser, IdleResult, Running } from './runtime/embedded.ts';
import type { Address, Service } from './runtime/lifecycle.ts';
import { refuseInBundle, requireFilesInBundle } from './runtime/package-files.ts';
import { checkArguments, NAME, optional, STRING, STRINGS } from './runtime/arguments.ts';
import {
  CONFIG,
  CONFIG_OR_KINDS,
  CONFIG_OR_LIST,
  CONSUMER_OPTIONS,
  DESK_OPTIONS,
  ENV,
  FASTIFY,
  IDLE_OPTIONS,
  IMPORT_OPTIONS,
  REPUBLISH_OPTIONS,
  START_OPTIONS,
  VERIFY_OPTIONS,
  WEB_URL,
} from './plugins/preset/arguments.ts';

export * from './client.ts';
export type * from './plugins/preset/inferred/configs.ts';
export { type Channel, type ChannelOptions, slack, webhook, type WebhookChannelOptions } from './messages/channels.ts';
export type { Config, ConfigDefinition, Program, Source } from './config/define.ts';
export { defineConfig } from './plugins/preset/config.ts';
export type { SourceTable } from './messages/source-table.ts';
export { copyOf } from './plugins/preset/kind.ts';
export { kindsOf } from './plugins/preset/adapt.ts';
export type { Listener } from './messages/listener.ts';
export type { Attempt, Message } from './messages/message.ts';
export type { Finding, RepublishOptions, RepublishReport, StoreSteps, VerifyOptions, VerifyReport };
export { orderRow } from './plugins/orders/handler.ts';
export { order } from './plugins/orders/kind.ts';
export type { Order, OrderMessage } from './plugins/orders/message.ts';
export { deadLettersOf } from './plugins/queues/dead-letters/kind.ts';
export type { DeadLettersOptions, ImportOptions, ImportPreview, ImportReport };

export type { HostLogger } from './runtime/logger.ts';
export type { ConsumerOptions, IdleOptions, IdleResult, Running, StartOptions };
export type RunningConsumer = Running & ConsumerHandle;
export type RunningServer = Running & Address;
/** If `INTAKE_PORT` is set, `intake` is the address of the server listening on that port. */
export type RunningWeb = RunningServer & { intake?: Address };

/**
 * Starts a consumer for these kinds on PostgreSQL alone, and resolves once it is consuming. Rejects with a `ConfigurationError` if the
 * database cannot be used. `query` makes the handle a client for `sendIn` and `outcome`. Call `stop` to let your program end.
 */
export function startConsumer(
  kinds: readonly AnyKind[],
  options?: ConsumerOptions,
): Promise<RunningConsumer & { query(text: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[] }> }>;
/**
 * Starts a consumer inside your application, and resolves once it is consuming. Waits for unavailable servers unless `options.signal` is
 * aborted. Rejects with a `ConfigurationError` if the settings are invalid. Your application remains responsible for signal handling and
 * process exit, so call `stop` during shutdown.
 */
export function startConsumer(config: Config, options?: ConsumerOptions): Promise<RunningConsumer>;
export async function startConsumer(
  given: Config | readonly AnyKind[],
  options: ConsumerOptions = {},
): Promise<RunningConsumer> {
  checkArguments('startConsumer', { config: [given, CONFIG_OR_LIST], options: [options, CONSUMER_OPTIONS] });
  const service = await (isList(given) ? consumerOfList(given, options) : consumerOf(given, options));
  const isUnguarded = process.env.NEXT_RUNTIME !== undefined && !process.env.NEXT_MANUAL_SIG_HANDLE;
  return embed(isUnguarded ? { ...service, warnings: [...service.warnings, NEXT_EXITS] } : service, options);
}

const NEXT_EXITS =
  'Next.js exits on SIGTERM while jobs are running, which counts as a crash. Set NEXT_MANUAL_SIG_HANDLE=true, and await stop() before you exit';

/**
 * Processes the messages that are due, and resolves once it has closed everything. Needs `broker: false`. Rejects with the code `RUN_FAILED`
 * if the destination stays unavailable. Equivalent to `order-ingestion consumer --until-idle`.
 */
export async function consumeUntilIdle(config: Config, options: IdleOptions = {}): Promise<IdleResult> {
  checkArguments('consumeUntilIdle', { config: [config, CONFIG], options: [options, IDLE_OPTIONS] });
  const { createShortRun } = await import('./consumer/until-idle/run.ts');
  const { runToEnd } = await import('./consumer/until-idle/embedded.ts');
  const shortRun = createShortRun(config.kinds, options.maxTime ?? undefined, 'maxTime');
  return runToEnd(shortRun, await consumerOf(config, options, shortRun), options);
}

async function consumerOf(config: Config, options: ConsumerOptions, shortRun?: ShortRun) {
  const { consumerService } = await import('./consumer/process.ts');
  const env = environmentFor(config, options);
  const own = { ...forConsumer(configFor(config, options)), services: options.services ?? config.services };
  return consumerService(env, adaptKinds(config.kinds), config.listeners, { ...own, shortRun });
}

async function consumerOfList(kinds: readonly AnyKind[], options: ConsumerOptions) {
  const config = configOfList(kinds);
  const url = await requireDatabase(config, options);
  const { withQuery } = await import('./db/destination/lent-client.ts');
  return withQuery(await consumerOf(config, options), url);
}

const requireDatabase = async (config: Config, options: StartOptions) =>
  (await import('./doctor/before-start.ts')).requireDatabase(environmentFor(config, options), options);

/** Starts a private dashboard for these kinds on a free port. Anyone who opens `loginUrl` is an operator until it stops. See `startConsumer`. */
export function startWeb(kinds: readonly AnyKind[], options?: StartOptions): Promise<RunningWeb & { loginUrl: string }>;
/** Starts the web process inside your application, on a separate port. See `startConsumer`. */
export function startWeb(config: Config, options?: StartOptions): Promise<RunningWeb>;
export async function startWeb(given: Config | readonly AnyKind[], options: StartOptions = {}): Promise<RunningWeb> {
  checkArguments('startWeb', { config: [given, CONFIG_OR_LIST], options: [options, START_OPTIONS] });
  refuseInBundle('startWeb');
  const hasLoginLink = isList(given);
  const config = hasLoginLink ? configOfList(given) : given;
  if (hasLoginLink) await requireDatabase(config, options);
  const { webService } = await import('./apis/web/process.ts');
  const own = { ...configFor(config, options), hasLoginLink };
  return embed(webService(environmentFor(config, options), adaptKinds(config.kinds), own), options);
}

export type { HostUser };
export interface DeskOptions extends Pick<StartOptions, 'settings' | 'env' | 'databaseUrl' | 'databasePassword'> {
  config: Config;
  /**
   * Returns the authenticated user, or undefined to reject the request. Runs after your application's hooks. To access fields added by
   * those hooks, declare `request` as a `FastifyRequest`.
   */
  authorize(
    this: unknown,
    request: { headers: Record<string, string | string[] | undefined> },
  ): HostUser | undefined | Promise<HostUser | undefined>;
}

/**
 * A Fastify plugin that mounts the web process in your application, under the `prefix` passed to `register`. The web process stops when the
 * application closes. Rejects with a `ConfigurationError` if the settings are invalid.
 */
export async function deskPlugin(app: object, options: DeskOptions): Promise<void> {
  checkArguments('deskPlugin', { app: [app, FASTIFY], options: [options, DESK_OPTIONS] });
  refuseInBundle('deskPlugin');
  const { mountWeb } = await import('./apis/web/mount.ts');
  // `app` is typed as `object`, so that the package's types do not depend on Fastify's.
  mountWeb(app as Parameters<typeof mountWeb>[0], {
    ...options,
    config: configFor(adaptConfig(options.config), options),
    env: environmentFor(options.config, options),
  });
}

/** Starts the named source inside your application. See `startConsumer`. */
export async function startSource(config: Config, name: string, options: StartOptions = {}): Promise<RunningServer> {
  checkArguments('startSource', { config: [config, CONFIG], name: [name, NAME], options: [options, START_OPTIONS] });
  refuseInBundle('startSource');
  requireBroker(config.kinds, 'A source');
  const { sourceService } = await import('./apis/source/process.ts');
  const env = environmentForSource(config, name, options);
  return embed(
    sourceService(env, adaptKinds(config.kinds), originOf(config, name), configFor(config, options).warnings),
    options,
  );
}

const embed = async <Handle extends object>(service: Service<Handle>, options: StartOptions) =>
  (await import('./runtime/embedded.ts')).startService(service, options);

/**
 * Runs a consumer until it is stopped, using settings from `env` and the config. If the settings are invalid, prints the errors and exits
 * with code 1. Equivalent to `order-ingestion consumer`.
 */
export async function runConsumer(env: NodeJS.ProcessEnv, config: Config | Kinds): Promise<void> {
  checkArguments('runConsumer', { env: [env, ENV], config: [config, CONFIG_OR_KINDS] });
  const { runConsumer: run } = await import('./consumer/process.ts');
  if (!('kinds' in config)) return run(env, adaptKinds(config));
  return run(environmentOf(config, env), adaptKinds(config.kinds), config.listeners, forConsumer(config));
}

/** Runs the API for the source named by `env.SYSTEM`, using the source's `url` and `port` from the config if set. See `runConsumer`. */
export async function runSource(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('runSource', { env: [env, ENV], config: [config, CONFIG] });
  refuseInBundle('runSource');
  requireBroker(config.kinds, 'A source');
  const { runSource: run } = await import('./apis/source/process.ts');
  const own = environmentOfSource(config, env);
  return run(own, adaptKinds(config.kinds), originOf(config, own.SYSTEM ?? ''), config.warnings);
}

/** Runs the web process, which serves the pages, the desk and the HTTP API. See `runConsumer`. */
export async function runWeb(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('runWeb', { env: [env, ENV], config: [config, CONFIG] });
  refuseInBundle('runWeb');
  const { runWeb: run } = await import('./apis/web/process.ts');
  return run(environmentOf(config, env), adaptKinds(config.kinds), config);
}

/** A legacy alias for `runWeb`. */
export const runStorefront = runWeb;

/** Runs the relay that publishes every attempt to Kafka. See `runConsumer`. */
export async function runKafkaRelay(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('runKafkaRelay', { env: [env, ENV], config: [config, CONFIG] });
  requireFullEdition('Kafka');
  refuseInBundle('runKafkaRelay');
  requireBroker(config.kinds, 'The Kafka relay');
  const { runKafkaRelay: run } = await import('./kafka-relay/process.ts');
  return run(environmentOf(config, env), config.warnings);
}

/**
 * Runs read-only checks on the settings and every configured server. Any finding with status `problem` must be fixed. `order-ingestion
 * doctor` prints the same findings.
 */
export async function runDoctor(env: NodeJS.ProcessEnv, config: Config): Promise<Finding[]> {
  checkArguments('runDoctor', { env: [env, ENV], config: [config, CONFIG] });
  const { runDoctor: run } = await import('./doctor/doctor.ts');
  return run(environmentOf(config, env), adaptConfig(config));
}

/**
 * Runs the whole system on this machine until SIGINT, SIGTERM or SIGHUP, as `order-ingestion start` does. Resolves with the exit code.
 */
export async function start(env: NodeJS.ProcessEnv, config: Config): Promise<number> {
  checkArguments('start', { env: [env, ENV], config: [config, CONFIG] });
  refuseInBundle('start');
  return (await import('./local/start.ts')).start(env, adaptConfig(config));
}

/** Stops the locally running system and keeps its data. */
export async function stop(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('stop', { env: [env, ENV], config: [config, optional(CONFIG)] });
  return (await import('./local/start.ts')).stop(env, () => Promise.resolve(config));
}

/** Stops the locally running system and deletes its data and logs. */
export async function clean(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('clean', { env: [env, ENV], config: [config, CONFIG] });
  return (await import('./local/start.ts')).clean(env, config);
}

/** Tails the local system's logs until this process is stopped. */
export async function logs(env: NodeJS.ProcessEnv): Promise<void> {
  checkArguments('logs', { env: [env, ENV] });
  return (await import('./local/screen.ts')).followLogs(env);
}

/** Lists the pending migrations for the configured databases, without running them. */
export async function planMigrations(env: NodeJS.ProcessEnv, config: Config): Promise<StoreSteps[]> {
  checkArguments('planMigrations', { env: [env, ENV], config: [config, CONFIG] });
  const { planMigrations: plan } = await import('./plugins/preset/migrate.ts');
  return plan(await forMigrations(env, config));
}

/** Runs pending migrations, like `order-ingestion migrate`, and resolves with the steps applied. Waits if another process is migrating. */
export async function migrate(env: NodeJS.ProcessEnv, config: Config): Promise<StoreSteps[]> {
  checkArguments('migrate', { env: [env, ENV], config: [config, CONFIG] });
  const { runMigrations } = await import('./plugins/preset/migrate.ts');
  return runMigrations(await forMigrations(env, config));
}

async function forMigrations(env: NodeJS.ProcessEnv, config: Config) {
  requireFilesInBundle(config.kinds.values());
  const { createLogger } = await import('./runtime/logger.ts');
  const logger = createLogger('migrate', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
  return { env: environmentOf(config, env), kinds: adaptKinds(config.kinds), logger };
}

/**
 * Checks that every source row is accounted for, by querying the web process at `url` (default: INGESTION_URL). `code` is the exit code of
 * `order-ingestion balance`: 0 if all rows are accounted for, 1 if not, 2 while messages are in progress, 3 if the web process does not respond.
 */
export async function balance(env: NodeJS.ProcessEnv, url?: string): Promise<{ code: number; text: string }> {
  checkArguments('balance', { env: [env, ENV], url: [url, WEB_URL] });
  return (await import('./cli/desk/balance.ts')).askBalance(env, url);
}

/** Compares the rows of source tables with the destination, as `order-ingestion verify` does. */
export async function verify(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: VerifyOptions = {},
): Promise<VerifyReport> {
  checkArguments('verify', { env: [env, ENV], config: [config, CONFIG], options: [options, VERIFY_OPTIONS] });
  return (await import('./apis/verify/command.ts')).runVerify(environmentOf(config, env), config, options);
}

/** Republishes a whole table or a key range, as `order-ingestion republish` does. */
export async function republish(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: RepublishOptions,
): Promise<RepublishReport> {
  checkArguments('republish', { env: [env, ENV], config: [config, CONFIG], options: [options, REPUBLISH_OPTIONS] });
  return (await import('./apis/verify/republish.ts')).runRepublish(environmentOf(config, env), config, options);
}

/** Moves a queue's messages to the destination, like `order-ingestion import-queue`. On failure, unimported messages stay in the queue. */
export async function importQueue(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: ImportOptions,
): Promise<ImportReport> {
  checkArguments('importQueue', { env: [env, ENV], config: [config, CONFIG], options: [options, IMPORT_OPTIONS] });
  const { importQueue: run } = await import('./plugins/queues/dead-letters/import.ts');
  return run(environmentOf(config, env), config.kinds, options);
}

/** A dry run of `importQueue`. Counts the messages and their failure causes without removing anything from the queue. */
export async function previewImport(
  env: NodeJS.ProcessEnv,
  config: Config,
  options: ImportOptions,
): Promise<ImportPreview> {
  checkArguments('previewImport', { env: [env, ENV], config: [config, CONFIG], options: [options, IMPORT_OPTIONS] });
  const { previewImport: run } = await import('./plugins/queues/dead-letters/preview.ts');
  return run(environmentOf(config, env), config.kinds, options);
}

/** Runs an `order-ingestion desk-user` subcommand, such as `['list']`, and prints the result. Resolves with the exit code. */
export async function deskUser(env: NodeJS.ProcessEnv, args: string[]): Promise<number> {
  checkArguments('deskUser', { env: [env, ENV], args: [args, STRINGS] });
  return (await import('./apis/web/access/desk-user.ts')).runDeskUser(env, args);
}

/** Scaffolds a project in `folder`, or adds any missing parts to an existing project. Resolves with a summary of the changes. */
export async function init(folder: string): Promise<string> {
  checkArguments('init', { folder: [folder, STRING] });
  refuseInBundle('init');
  return (await import('./cli/init/project.ts')).initProject(folder);
}
