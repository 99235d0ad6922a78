import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PoolClient } from 'pg';
import { pino } from 'pino';
import type { Config } from '../config/define.ts';
import { readDotEnv } from '../config/project-settings.ts';
import { prefixedIn } from '../config/settings.ts';
import type { Settings } from '../config/settings.ts';
import { Client, withApplicationParsers } from '../db/client.ts';
import { inTransaction, type Pool } from '../db/pool.ts';
import { createPublisher, type Publisher, sendIn, startConsumer, startWeb } from '../index.ts';
import { InvalidMessageError } from '../messages/failure.ts';
import {
  type AnyKind,
  hasBroker,
  KIND_OR_NAME,
  type Kinds,
  mapKinds,
  NAMED,
  namesOfForeign,
} from '../messages/message-kind.ts';
import { waitingStepOf } from '../messages/waiting.ts';
import { lanesOf } from '../messages/lanes.ts';
import type { When } from '../messages/later.ts';
import { adaptConfig } from '../plugins/preset/adapt.ts';
import { countDown, deadlineSignal } from '../runtime/debugger.ts';
import { refuseMistakes, STRICT_VARIABLE } from '../runtime/options.ts';
import type { ServicesContext } from '../messages/services.ts';
import { SETTING_PREFIX } from '../runtime/configuration.ts';
import type { HostLogger } from '../runtime/logger.ts';
import type { TestServices } from './doubles.ts';
import {
  type OpenTestWait,
  POLL_INTERVAL,
  type TestOutcome,
  type TestQuery,
  waitForOutcome,
  waitForStep,
} from './outcome.ts';
import {
  checkArguments,
  DATE,
  FLAG,
  FUNCTION,
  hasMethods,
  LOGGER,
  MILLISECONDS,
  OBJECT,
  objectWith,
  ofString,
  optional,
  rule,
  STRING,
} from '../runtime/arguments.ts';
import { CONFIG } from '../plugins/preset/arguments.ts';

/** The options of {@link startForTest}. */
export interface TestOptions {
  /** Runs on the empty database before the consumer starts. Create your application's tables here. */
  prepare?: (system: Pick<TestSystem, 'query' | 'env'>) => unknown;
  /**
   * The value of `context.services`: test doubles, or a function that starts the real services on this system's `env`, after
   * `prepare`. It is required if the config has `services`, which a test system never calls. The function can set your application's
   * variables from `env`, and then start it, for example with NestJS's `Test.createTestingModule`. A pool that a file creates on import
   * keeps its usual address.
   */
  services?:
    | TestServices
    | ((context: ServicesContext & Pick<TestSystem, 'env'>) => TestServices | Promise<TestServices>)
    | undefined;
  /**
   * Also starts the web process, which serves the dashboard and the routes of your kinds.
   * @defaultValue `false`
   */
  web?: boolean;
  /** Overrides the config's settings, as in `{ MAX_ATTEMPTS: 2 }`. The addresses of servers cannot be overridden. */
  settings?: Settings;
  /**
   * Keeps the retry delays of the config and its kinds. Otherwise, each is 50 ms, except for those of `RetryLater` and `notYet`.
   * @defaultValue `false`
   */
  keepDelays?: boolean;
  /**
   * Lets schedules create jobs at their times. Otherwise, only `runSchedule` does, so that tests do not depend on the time of day.
   * @defaultValue `false`
   */
  keepSchedules?: boolean;
  /**
   * A pino logger.
   * @defaultValue a logger that writes only errors to stdout
   */
  logger?: HostLogger;
  /**
   * How many milliseconds the consumer and the web process may take to start, once the servers are up.
   * @defaultValue `60_000`
   */
  timeout?: number;
}

/** The system that {@link startForTest} has started. */
export interface TestSystem {
  /**
   * The settings of this system. Pass them to the application under test, or to `startSource(config, name, { env })`. `RABBITMQ_URL` is empty
   * with `broker: false`.
   */
  env: Record<string, string> & { DESTINATION_DATABASE_URL: string; RABBITMQ_URL: string };
  /** The URL of the web process, if you have passed `web: true`. */
  url: string | undefined;
  /** The URL of its separate port for webhooks, if `settings` has `INTAKE_PORT: 0`. */
  intakeUrl: string | undefined;
  /** Sends a job, and resolves with its ID. To send invalid data, pass the name of the kind instead of the kind. */
  send(kind: AnyKind | string, data: object, options?: { key?: string } & When): Promise<string>;
  /**
   * Waits until a job has ended, even if your application has sent it. After `timeout` milliseconds (default: 10,000), it rejects with an
   * error that says what the job is waiting for. It rejects at once if the job sleeps or is scheduled beyond the timeout, or if a dead letter
   * blocks its group.
   */
  outcome(messageId: string, options?: { timeout?: number }): Promise<TestOutcome>;
  /**
   * Makes a scheduled or retrying job due, or lets the deadline of its current wait or sleep pass. A test system shortens none of these by
   * itself, except for retry delays. It waits up to `timeout` milliseconds (default: 10,000) for the job to arrive, and rejects if the job has
   * already ended.
   */
  runNow(messageId: string, options?: { timeout?: number }): Promise<void>;
  /** Creates a job of a kind's `schedule`, or of the one that `scheduleIn` has given this `key`, and resolves with its ID. `scheduledAt` defaults to now. */
  runSchedule(kind: AnyKind | string, options?: { scheduledAt?: Date; key?: string }): Promise<string>;
  /** Resolves with the follow-ups that a job has committed so far, in the order in which it has sent them. */
  followUps(messageId: string): Promise<{ messageId: string; kind: string }[]>;
  /** Runs SQL in this system's database, and resolves with the rows. */
  query: TestQuery;
  /** Runs `work` in a transaction of this system's database, for example to call `sendIn`. Commits unless `work` rejects. */
  transaction<Result>(work: (client: PoolClient) => Promise<Result>): Promise<Result>;
  /** Stops the system and deletes its data. You can call it more than once. */
  stop(): Promise<void>;
}

const OPTIONS = objectWith<TestOptions>({
  prepare: optional(FUNCTION),
  services: optional(
    rule(
      'an object, such as { mailer }, or a function that returns one',
      (value) => OBJECT.accepts(value) || FUNCTION.accepts(value),
    ),
  ),
  web: FLAG,
  settings: optional(OBJECT),
  keepDelays: FLAG,
  keepSchedules: FLAG,
  logger: LOGGER,
  timeout: optional(MILLISECONDS),
});
const WAITING = objectWith({ timeout: optional(MILLISECONDS) });
const RUN = objectWith({ scheduledAt: optional(DATE), key: optional(STRING) });
const MESSAGE_ID = ofString(
  rule('the ID that send resolves with', (value) => typeof value === 'string' && /^[\da-f-]{32,36}$/i.test(value)),
  () => 'not a UUID',
);
const SYSTEM = rule('the result of startForTest', (value) => hasMethods(value, 'query'));
const VALUES = optional(rule('an array', Array.isArray));

const SHORT_DELAY = '50ms';
/** In milliseconds. */
const DEFAULT_TIMEOUT = 10_000;

/** Matches config settings that refer to the project's real servers, ports or deployment. */
const DEPLOYMENT_SETTING = /_URLS?$|_PORT$|^OTEL_|^(HTTP_HOST|INTAKE_HOST|LANES|MIGRATE|QUEUE_MEMBERS|LOG_LEVEL)$/;

/**
 * Starts temporary servers on free ports, and a consumer in the test's process, so your mocks apply to handlers. RabbitMQ must be installed,
 * or unpacked by an earlier `order-ingestion start`, unless the config has `broker: false`. The start takes several seconds, so share a system
 * among the tests of a file. Do not use fake timers.
 *
 * A test system ignores the environment, `.env`, `from.url`, and the config's settings for URLs, ports, lanes, migrations, the log level and
 * tracing. But a pool or a client that your own code creates still connects to its usual server. Listeners and `around` run, but sources,
 * programs and notifications do not.
 *
 * @example
 * ```ts
 * import { expect } from 'vitest';
 * import { startForTest } from 'order-ingestion/testing';
 *
 * const system = await startForTest(config);
 * const id = await system.send(welcome, { to: 'ada@example.com' });
 * expect(await system.outcome(id)).toEqual({ state: 'stored', attempts: 1 });
 * await system.stop();
 * ```
 */
export async function startForTest(config: Config, options: TestOptions = {}): Promise<TestSystem> {
  checkArguments('startForTest', { config: [config, CONFIG], options: [options, OPTIONS] });
  refuseMistakes(config.warnings);
  if (config.services && !options.services)
    throw new TypeError(
      "startForTest: options.services is missing. The config's services would connect to your real servers, so pass test doubles, or a function ({ env, onStop }) => services that uses the addresses in env",
    );
  // Import lazily, so that tests that only use `tryKind` do not pay the load time.
  const [{ default: pg }, { createClosers }, { startPrivateServers }, { readFollowUps }] = await Promise.all([
    import('pg'),
    import('../runtime/lifecycle.ts'),
    import('./private-servers.ts'),
    import('../db/destination/messages/follow-ups.ts'),
  ]);
  const isolated = isolate(adaptConfig(config), options);
  const servers = await startPrivateServers(hasBroker(config.kinds) || namesOfForeign(config.kinds).length > 0);
  // No logging is needed, because `stop` rejects with the first error.
  const closers = createClosers(pino({ level: 'silent' }));
  closers.push('servers', servers.stop);
  countStrict(1);
  closers.push('strict options', () => countStrict(-1));
  let stopping: Promise<void> | undefined;
  const stop = () => (stopping ??= closers.closeAll());
  try {
    const prefix = options.settings?.RABBITMQ_PREFIX ?? isolated.settings.RABBITMQ_PREFIX ?? '';
    const addresses = {
      ...servers.urls,
      ...(prefix !== '' && { RABBITMQ_PREFIX: prefix }),
      DESK_SECRETS_FOLDER: join(servers.folder, 'desk'),
      WEB_HTTP_PORT: '0',
      HTTP_PORT: '0',
    };
    // An application under test that also has a prefixed variable would otherwise still connect to its real server.
    const prefixed = prefixedIn({ ...readDotEnv().values, ...process.env });
    const twins = Object.entries(addresses)
      .filter(([name]) => prefixed.includes(name))
      .map(([name, text]) => [SETTING_PREFIX + name, text] as const);
    const env = { ...Object.fromEntries(twins), ...addresses };
    const pool = new pg.Pool({ Client, connectionString: env.DESTINATION_DATABASE_URL, max: 4 });
    // Ignore errors from idle connections, which break when the server stops. The pool discards those connections.
    pool.on('error', () => undefined);
    closers.push('pool', () => pool.end());
    const query: TestQuery = async (text, values) => {
      checkArguments('system.query', { text: [text, STRING], values: [values, VALUES] });
      return ([await pool.query({ text, types: pg.types }, values)].flat().at(-1)?.rows ?? []) as never[];
    };
    const ownQuery: TestQuery = async (text, values) => (await pool.query(text, values)).rows as never[];
    await options.prepare?.({ query, env });
    const adapted = new Map<AnyKind, AnyKind>();
    for (const kind of isolated.kinds.values()) adapted.set(kind, await forPrivateBroker(kind, env.RABBITMQ_URL));
    const tested = { ...isolated, kinds: mapKinds(isolated.kinds, (kind) => adapted.get(kind) ?? kind), notify: [] };

    const { logger, timeout = 60_000 } = options;
    const own = Object.entries(options.settings ?? {}).filter(([name]) => !(name in env));
    const start = {
      env,
      settings: Object.fromEntries(own),
      signal: deadlineSignal(timeout),
      ...(logger && { logger }),
    };
    const consumer = await startConsumer({ ...tested, services: servicesOf(options, env) }, start);
    closers.push('consumer', () => consumer.stop());
    const web = options.web ? await startWeb(tested, start) : undefined;
    if (web) closers.push('web process', () => web.stop());
    const publisher = hasBroker(config.kinds) ? createPublisher(env.RABBITMQ_URL, { prefix }) : undefined;
    if (publisher) closers.push('publisher', () => publisher.close());
    return {
      ...{ env, url: web?.url, intakeUrl: web?.intake?.url, query, stop },
      async send(kind, data, options = {}) {
        checkArguments('system.send', { kind: [kind, KIND_OR_NAME], options: [options, OBJECT] });
        if (!publisher) return sendToDestination(pool, tested.kinds, kind, data, options);
        return publisher.send(kind as Parameters<Publisher['send']>[0], data, options);
      },
      async transaction(work) {
        checkArguments('system.transaction', { work: [work, FUNCTION] });
        return inTransaction(pool, (client) => withApplicationParsers(client, () => work(client)));
      },
      async runNow(messageId, options = {}) {
        checkArguments('system.runNow', { messageId: [messageId, MESSAGE_ID], options: [options, WAITING] });
        return runNow(pool, tested.kinds, messageId, options.timeout ?? DEFAULT_TIMEOUT);
      },
      async runSchedule(kind, options = {}) {
        checkArguments('system.runSchedule', { kind: [kind, NAMED], options: [options, RUN] });
        const { runSchedule } = await import('./run-schedule.ts');
        const name = typeof kind === 'string' ? kind : kind.name;
        return runSchedule(pool, config.kinds, await lanesIn(pool, config.kinds), name, options);
      },
      async followUps(parentId) {
        checkArguments('system.followUps', { messageId: [parentId, MESSAGE_ID] });
        return (await readFollowUps(pool, parentId)).map(({ messageId, kind }) => ({ messageId, kind }));
      },
      async outcome(messageId, options = {}) {
        checkArguments('system.outcome', { messageId: [messageId, MESSAGE_ID], options: [options, WAITING] });
        return waitForOutcome(ownQuery, messageId, options.timeout ?? DEFAULT_TIMEOUT, () => consumer.notReady());
      },
    };
  } catch (error) {
    // Do not let a cleanup error mask the startup error.
    await stop().catch(() => undefined);
    throw error;
  }
}

/**
 * Resolves once a job waits or sleeps in this step. You can then send the job that it waits for, or call `system.runNow` to let the deadline
 * pass. Rejects if the job ends first, or after `timeout` milliseconds (default: 10,000).
 *
 * @example
 * ```ts
 * import { startForTest, untilWaiting } from 'order-ingestion/testing';
 *
 * const system = await startForTest(config);
 * const id = await system.send('upload', { file: 'march.csv' });
 * await untilWaiting(system, id, 'review');
 * await system.runNow(id); // the wait times out
 * ```
 */
export async function untilWaiting(
  system: TestSystem,
  messageId: string,
  step: string,
  options: { timeout?: number } = {},
): Promise<OpenTestWait> {
  checkArguments('untilWaiting', {
    system: [system, SYSTEM],
    messageId: [messageId, MESSAGE_ID],
    step: [step, STRING],
    options: [options, WAITING],
  });
  return waitForStep(system.query, messageId, step, options.timeout ?? DEFAULT_TIMEOUT);
}

/** The count is in the environment, so that it also reaches the application's own publishers, in any copy of the package. */
function countStrict(change: number): void {
  process.env[STRICT_VARIABLE] = String((Number(process.env[STRICT_VARIABLE]) || 0) + change);
}

const servicesOf = ({ services }: TestOptions, env: TestSystem['env']): Config['services'] =>
  services && ((context) => (typeof services === 'function' ? (services({ ...context, env }) as object) : services));

/** Returns a config that does not refer to anything outside the test. */
function isolate(config: Config, { keepDelays = false, keepSchedules = false }: TestOptions): Config {
  const kept = Object.entries(config.settings).filter(([name]) => !DEPLOYMENT_SETTING.test(name));
  const settings = {
    ...Object.fromEntries(kept),
    LOG_LEVEL: 'error',
    ...(!keepDelays && { RETRY_DELAYS: SHORT_DELAY }),
  };
  // Clear the ports, or the web process would query the project's real sources.
  const sources = Object.entries(config.sources).map(([name, source]) => [name, { ...source, port: 0 }] as const);
  const withShortDelays = (kind: AnyKind): AnyKind => {
    const { backoff, ...retries } = kind.retries ?? {};
    if (keepDelays || !(backoff ?? retries.delays)) return kind;
    return { ...kind, retries: { ...retries, delays: [SHORT_DELAY] } };
  };
  const kinds = mapKinds(config.kinds, (kind) =>
    withShortDelays(keepSchedules ? kind : { ...kind, schedule: undefined, startsNoRuns: true }),
  );
  return { ...config, settings, sources: Object.fromEntries(sources), kinds, databasePassword: undefined };
}

async function forPrivateBroker(given: AnyKind, rabbitmqUrl: string): Promise<AnyKind> {
  let kind = given.steps ? { ...given, matchesAnySystem: true } : given;
  for (const { forTest } of given.plugins ?? []) kind = (await forTest?.(kind, rabbitmqUrl)) ?? kind;
  return kind;
}

/** Like the publisher, this leaves it to the consumer to refuse invalid data if it gets only the name of a kind. */
async function sendToDestination(pool: Pool, kinds: Kinds, ...[given, data, options]: Parameters<TestSystem['send']>) {
  const { key, ...when } = options ?? {};
  const send = async (kind: object) =>
    (
      await sendIn<object>(pool, kind as never, [data], { ...when, ...(key !== undefined && { key: () => key }) })
    ).join();
  if (typeof given !== 'string') return send(given);
  const kind = kinds.get(given);
  if (!kind) throw new TypeError(`the config has no kind "${given}"`);
  return send(kind).catch((error: unknown) => {
    if (!(error instanceof InvalidMessageError)) throw error;
    return send({ name: kind.name, handle: () => undefined, read: (body: unknown) => body });
  });
}

const lanesIn = async (pool: Pool, kinds: Kinds) =>
  (await import('../db/destination/configs.ts')).locateLanes(pool, lanesOf(kinds));

async function runNow(pool: Pool, kinds: Kinds, messageId: string, timeout: number): Promise<void> {
  const { runMessageNow } = await import('../db/destination/scheduler/later.ts');
  const { readMessages } = await import('../db/destination/messages/messages.ts');
  // `record` is a no-op: the consumer runs in this process, so it cannot have crashed before recording an attempt.
  const context = {
    pool,
    kinds,
    lanes: await lanesIn(pool, kinds),
    maxAttemptsOf: () => 1,
    record: () => Promise.resolve(),
  };
  const timeLeft = countDown(timeout);
  for (;;) {
    // A test ends one wait after another on purpose.
    const message = (await readMessages(pool, [messageId])).get(messageId);
    const outcome = await runMessageNow(messageId, 'test', context, undefined, message && waitingStepOf(message));
    if (outcome === 'due') return;
    if (outcome === 'too_late') throw new Error(`message ${messageId} has already ended`);
    if (timeLeft() < 0) throw new Error(`message ${messageId} was not accepted within ${timeout} ms`);
    await sleep(POLL_INTERVAL);
  }
}
