// The public API of 'order-ingestion'. Processes are imported lazily, so that a config loads neither HTTP servers nor
// database drivers.
import type { VerifyOptions, VerifyReport } from './apis/verify/command.ts';
import type { RepublishOptions, RepublishReport } from './apis/verify/republish.ts';
import { requireBroker } from './config/broker.ts';
import type { Config } from './config/define.ts';
import { resolvePrefixed } from './config/settings.ts';
import {
  configFor,
  type ConsumerOptions,
  environmentFor,
  environmentForSource,
  forConsumer,
  type IdleOptions,
  type StartOptions,
  hintingAtPrefix,
} from './config/start-options.ts';
import type { ShortRun } from './consumer/until-idle/run.ts';
import type { StoreSteps } from './plugins/preset/migrate.ts';
import type { Finding } from './doctor/finding.ts';
import type { AnyKind } from './messages/message-kind.ts';
import type { DeadLettersOptions } from './plugins/desk/options.ts';
import type { ImportOptions, ImportPreview, ImportReport } from './plugins/queues/importing/options.ts';
import { adaptConfig, adaptKinds } from './plugins/preset/adapt.ts';
import { originOf } from './plugins/preset/source.ts';
import { configOfList, isList } from './plugins/preset/without-config.ts';
import type { ConsumerHandle, DeskHandler, HostUser, IdleResult, Running } from './runtime/embedded.ts';
import type { Address, Service } from './runtime/lifecycle.ts';
import { refuseInBundle } from './runtime/package-files.ts';
import { checkArguments, NAME, STRING } from './runtime/arguments.ts';
import {
  CONFIG,
  CONFIG_OR_LIST,
  CONSUMER_OPTIONS,
  DESK_OPTIONS,
  ENV,
  FASTIFY,
  HANDLER_OPTIONS,
  IDLE_OPTIONS,
  START_OPTIONS,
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
export type { TeamOptions } from './messages/teams.ts';
export type { Listener } from './messages/listener.ts';
export type { Attempt, Message } from './messages/message.ts';
export type { Finding, RepublishOptions, RepublishReport, StoreSteps, VerifyOptions, VerifyReport };
export { orderRow } from './plugins/orders/handler.ts';
export { order } from './plugins/orders/kind.ts';
export type { Order, OrderMessage } from './plugins/orders/message.ts';
export { deadLettersOf } from './plugins/desk/kind.ts';
export type { DeadLettersOptions, ImportOptions, ImportPreview, ImportReport };
export {
  deskUser,
  importQueue,
  migrate,
  planMigrations,
  previewImport,
  republish,
  runDoctor,
  verify,
} from './plugins/preset/commands.ts';
export { clean, logs, runConsumer, runKafkaRelay, runSource, runWeb, start, stop } from './plugins/preset/processes.ts';

export type { HostLogger } from './runtime/logger.ts';
export type { ConsumerOptions, IdleOptions, IdleResult, Running, StartOptions };
/** The handle of a consumer that {@link startConsumer} has started. */
export type RunningConsumer = Running & ConsumerHandle;
/** The handle of a service that listens on a port. */
export type RunningServer = Running & Address;
/** The handle that {@link startWeb} returns. If `INTAKE_PORT` is set, `intake` is the address of the separate port for webhooks. */
export type RunningWeb = RunningServer & { intake?: Address };

/**
 * For scripts and first steps, you can pass a list of kinds instead of a config. The consumer then differs in these ways:
 *
 * - It runs on PostgreSQL alone, keeps data and results for 7 days, and logs only warnings and errors.
 * - If it cannot use the database at the start, it rejects with a {@link ConfigurationError} instead of waiting.
 * - Its handle has `query`, so you can pass it as the client to {@link sendIn} and {@link outcome}. That client opens one more connection,
 *   and does not support transactions.
 */
export function startConsumer(
  kinds: readonly AnyKind[],
  options?: ConsumerOptions,
): Promise<RunningConsumer & { query(text: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[] }> }>;
/**
 * Starts a consumer, which runs your jobs, inside your application. Resolves with a handle once the consumer is ready. Call the handle's
 * `stop` when your application shuts down, because the consumer never handles signals or exits the process.
 *
 * While a server is unavailable or refuses the login, the call keeps waiting. Pass `signal` to limit that time. If a setting is invalid,
 * the call rejects with a {@link ConfigurationError}.
 *
 * @example
 * ```ts
 * import { startConsumer } from 'order-ingestion';
 *
 * const consumer = await startConsumer(config, { signal: AbortSignal.timeout(60_000) });
 * process.once('SIGTERM', () => void consumer.stop());
 * ```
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
 * Runs the jobs that are due, closes its connections, and resolves. Use it under cron or on a serverless platform. The config must have
 * `broker: false`. The command `order-ingestion consumer --until-idle` does the same.
 *
 * A run includes follow-ups, and starts a schedule once if it has become due. Jobs that are not due yet, that are in a paused lane, or that
 * would wait more than 5 seconds for a rate limit or an unavailable service are left to a later run. Runs may overlap.
 *
 * A run also applies `keep`. The jobs of a run that was killed become due after `LEASE_TIME`. A dashboard that keeps running reports
 * `no_consumer` between runs.
 *
 * A failed job does not make the call reject. It rejects with the code `RUN_FAILED` if the database is unavailable for a minute or when the
 * time is up, if a cleanup keeps failing, or if a kind's table accepts no rows.
 *
 * @example
 * ```ts
 * import { consumeUntilIdle } from 'order-ingestion';
 *
 * const { isIdle, attempts } = await consumeUntilIdle(config, { maxTime: '50s' });
 * console.log(`${attempts} attempts`, isIdle ? 'and nothing is due' : 'and the time is up');
 * ```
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
  const env = environmentFor(config, options, { isConsumer: true });
  const own = {
    ...forConsumer(configFor(config, options, { isConsumer: true })),
    services: options.services ?? config.services,
  };
  return hintingAtPrefix(options, () =>
    consumerService(env, adaptKinds(config.kinds), config.listeners, { ...own, shortRun }),
  );
}

async function consumerOfList(kinds: readonly AnyKind[], options: ConsumerOptions) {
  const config = configOfList(kinds);
  const url = await requireDatabase(config, options);
  const { withQuery } = await import('./db/destination/lent-client.ts');
  return withQuery(await consumerOf(config, options), url);
}

const requireDatabase = async (config: Config, options: StartOptions) =>
  (await import('./doctor/before-start.ts')).requireDatabase(environmentFor(config, options), options);

/**
 * Starts a dashboard for a list of kinds, without a config. This dashboard listens on a free port, is always private, and creates no user. Its
 * handle also has `loginUrl`. Anyone who opens that link is an operator until the dashboard stops, so keep it out of shared logs.
 */
export function startWeb(kinds: readonly AnyKind[], options?: StartOptions): Promise<RunningWeb & { loginUrl: string }>;
/**
 * Starts the web process inside your application. It serves the dashboard, the HTTP API and webhooks on its own port, `WEB_HTTP_PORT`. It
 * waits, rejects and stops like {@link startConsumer}.
 *
 * @example
 * ```ts
 * import { startWeb } from 'order-ingestion';
 *
 * const web = await startWeb(config, { settings: { WEB_HTTP_PORT: 8000 } });
 * console.log(`The dashboard is at ${web.url}`);
 * ```
 */
export function startWeb(config: Config, options?: StartOptions): Promise<RunningWeb>;
export async function startWeb(given: Config | readonly AnyKind[], options: StartOptions = {}): Promise<RunningWeb> {
  checkArguments('startWeb', { config: [given, CONFIG_OR_LIST], options: [options, START_OPTIONS] });
  refuseInBundle('startWeb');
  const hasLoginLink = isList(given);
  const config = hasLoginLink ? configOfList(given) : given;
  if (hasLoginLink) await requireDatabase(config, options);
  const { webService } = await import('./apis/web/process.ts');
  const own = { ...configFor(config, options), hasLoginLink };
  const env = environmentFor(config, options);
  return embed(
    hintingAtPrefix(options, () => webService(env, adaptKinds(config.kinds), own)),
    options,
  );
}

export type { DeskHandler, HostUser };
/** The options of {@link deskPlugin}. You can also pass the `prefix` of Fastify. */
export interface DeskOptions extends Pick<StartOptions, 'settings' | 'env' | 'databaseUrl' | 'databasePassword'> {
  /** The result of {@link defineConfig}. */
  config: Config;
  /**
   * Returns the user who has made a request. To refuse the request, return undefined, or throw an error with the `statusCode` 401 or 403.
   * This function replaces passwords, single sign-on and `DESK_READING`, and also protects files and metrics. Only API tokens and webhooks
   * bypass it. For an open live feed, it is called again every 30 seconds.
   *
   * It runs after your application's hooks or middleware. To read fields that they have added, declare `request` with your framework's type.
   */
  authorize(
    this: unknown,
    request: { headers: Record<string, string | string[] | undefined> },
  ): HostUser | undefined | Promise<HostUser | undefined>;
}

/**
 * A Fastify 5 plugin that serves the dashboard inside your application, behind your own login. It logs to `app.log`, and stops with
 * `app.close()`. Your hooks run first. Your parsers, error handler and `onSend` hooks do not apply.
 *
 * Invalid settings make `register` reject with a `ConfigurationError`. Everything else starts in the background, so an outage does not stop
 * your application. Until the dashboard is ready, requests wait up to 10 seconds and then get the status 503.
 *
 * @example
 * ```ts
 * import { deskPlugin, type HostUser } from 'order-ingestion';
 *
 * const sessions = new Map<string, HostUser>(); // stands for the sessions of your application
 * await app.register(deskPlugin, {
 *   prefix: '/ops',
 *   config,
 *   authorize: ({ headers }) => sessions.get(String(headers.cookie)),
 * });
 * ```
 */
export async function deskPlugin(app: object, options: DeskOptions): Promise<void> {
  checkArguments('deskPlugin', { app: [app, FASTIFY], options: [options, DESK_OPTIONS] });
  refuseInBundle('deskPlugin');
  const { mountWeb } = await import('./apis/web/mount.ts');
  // `app` is typed as `object`, so that the package's types do not depend on Fastify's.
  const host = app as Parameters<typeof mountWeb>[0];
  hintingAtPrefix(options, () => mountWeb(host, forMounting({ ...options, logger: host.log })));
}

/** The options of {@link deskHandler}. */
export interface DeskHandlerOptions extends DeskOptions, Pick<StartOptions, 'logger'> {
  /** The whole path of the dashboard on your server, such as `/ops`, whether or not your framework removes it from requests. */
  prefix: string;
}

/**
 * Returns the dashboard as a request handler of Node, for Express, NestJS, Hono and others. It starts and authorizes like
 * {@link deskPlugin}. Pass your server to `attach`, and call `stop` when your application shuts down.
 *
 * @example
 * ```ts
 * import { createServer } from 'node:http';
 * import { deskHandler, type HostUser } from 'order-ingestion';
 *
 * const sessions = new Map<string, HostUser>(); // stands for the sessions of your application
 * const desk = await deskHandler({ prefix: '/', config, authorize: ({ headers }) => sessions.get(String(headers.cookie)) });
 * desk.attach(createServer(desk).listen(3000));
 * ```
 */
export async function deskHandler(options: DeskHandlerOptions): Promise<DeskHandler> {
  checkArguments('deskHandler', { options: [options, HANDLER_OPTIONS] });
  refuseInBundle('deskHandler');
  const { createHandler } = await import('./apis/web/mount.ts');
  return hintingAtPrefix(options, () => createHandler(forMounting(options)));
}

const forMounting = <Options extends DeskOptions>(options: Options) => ({
  ...options,
  config: configFor(adaptConfig(options.config), options),
  env: environmentFor(options.config, options),
});

/**
 * Starts a source, which publishes the changes of a database's tables, inside your application. `name` is its key in the config's `sources`.
 * It needs RabbitMQ. It waits, rejects and stops like {@link startConsumer}.
 *
 * @example
 * ```ts
 * import { startSource } from 'order-ingestion';
 *
 * const source = await startSource(config, 'billing');
 * process.once('SIGTERM', () => void source.stop());
 * ```
 */
export async function startSource(config: Config, name: string, options: StartOptions = {}): Promise<RunningServer> {
  checkArguments('startSource', { config: [config, CONFIG], name: [name, NAME], options: [options, START_OPTIONS] });
  refuseInBundle('startSource');
  requireBroker(config.kinds, 'A source');
  const { sourceService } = await import('./apis/source/process.ts');
  const env = environmentForSource(config, name, options);
  const { warnings } = configFor(config, options);
  const create = () => sourceService(env, adaptKinds(config.kinds), originOf(config, name), warnings);
  return embed(hintingAtPrefix(options, create), options);
}

const embed = async <Handle extends object>(service: Service<Handle>, options: StartOptions) =>
  (await import('./runtime/embedded.ts')).startService(service, options);

/**
 * Asks the web process whether every row of every source is accounted for, like `order-ingestion balance`. While messages are in progress, it
 * keeps asking for up to 30 seconds. `url` defaults to `INGESTION_URL`, or to the web process on this machine.
 *
 * Resolves with the `text` that the command prints, and its exit `code`: 0 if all rows are accounted for, 1 if not, 2 if messages are still in
 * progress, and 3 if it cannot tell, for example because the web process or a source does not respond, or the login is refused.
 *
 * @example
 * ```ts
 * import { balance } from 'order-ingestion';
 *
 * const { code, text } = await balance(process.env, 'http://127.0.0.1:8000');
 * if (code !== 0) console.error(text);
 * ```
 */
export async function balance(env: NodeJS.ProcessEnv, url?: string): Promise<{ code: number; text: string }> {
  checkArguments('balance', { env: [env, ENV], url: [url, WEB_URL] });
  return (await import('./cli/api-client/balance.ts')).askBalance(resolvePrefixed(env), url);
}

/**
 * Writes a new project into `folder`, or adds the missing parts to an existing one, like `order-ingestion init`. Resolves with a text that
 * says what has changed.
 *
 * @example
 * ```ts
 * import { init } from 'order-ingestion';
 *
 * console.log(await init(process.cwd()));
 * ```
 */
export async function init(folder: string): Promise<string> {
  checkArguments('init', { folder: [folder, STRING] });
  refuseInBundle('init');
  return (await import('./cli/init/project.ts')).initProject(folder);
}
