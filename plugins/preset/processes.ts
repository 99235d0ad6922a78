// The public functions that take over the process. They import lazily, like `index.ts`.
import { requireBroker } from '../../config/broker.ts';
import { resolvePrefixed } from '../../config/settings.ts';
import { type Config, environmentOf, environmentOfSource } from '../../config/define.ts';
import { forConsumer } from '../../config/start-options.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { checkArguments, optional } from '../../runtime/arguments.ts';
import { requireFullEdition } from '../../runtime/edition.ts';
import { refuseInBundle } from '../../runtime/package-files.ts';
import { adaptConfig, adaptKinds } from './adapt.ts';
import { CONFIG, CONFIG_OR_KINDS, ENV } from './arguments.ts';
import { originOf } from './source.ts';

/**
 * Turns this process into a consumer, like `order-ingestion consumer`. It stops on SIGINT and SIGTERM. If the settings are invalid, it prints
 * the errors and exits with code 1. To isolate a job that may have caused a crash, it starts your program again as a child process.
 *
 * To run a consumer beside other code, use {@link startConsumer} instead.
 *
 * @example
 * ```ts
 * import { runConsumer } from 'order-ingestion';
 *
 * await runConsumer(process.env, config);
 * ```
 */
export async function runConsumer(env: NodeJS.ProcessEnv, config: Config | Kinds): Promise<void> {
  checkArguments('runConsumer', { env: [env, ENV], config: [config, CONFIG_OR_KINDS] });
  const { runConsumer: run } = await import('../../consumer/process.ts');
  if (!('kinds' in config)) return run(resolvePrefixed(env), adaptKinds(config));
  return run(environmentOf(config, env), adaptKinds(config.kinds), config.listeners, forConsumer(config));
}

/**
 * Turns this process into the source that `env.SYSTEM` names. It needs RabbitMQ. It handles signals and exits like {@link runConsumer}.
 *
 * @example
 * ```ts
 * import { runSource } from 'order-ingestion';
 *
 * await runSource({ ...process.env, SYSTEM: 'billing' }, config);
 * ```
 */
export async function runSource(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('runSource', { env: [env, ENV], config: [config, CONFIG] });
  refuseInBundle('runSource');
  requireBroker(config.kinds, 'A source');
  const { runSource: run } = await import('../../apis/source/process.ts');
  const own = environmentOfSource(config, env);
  return run(own, adaptKinds(config.kinds), originOf(config, own.SYSTEM ?? ''), config.warnings);
}

/**
 * Turns this process into the web process, which serves the dashboard, the HTTP API and webhooks. It handles signals and exits like
 * {@link runConsumer}.
 *
 * @example
 * ```ts
 * import { runWeb } from 'order-ingestion';
 *
 * await runWeb(process.env, config);
 * ```
 */
export async function runWeb(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('runWeb', { env: [env, ENV], config: [config, CONFIG] });
  refuseInBundle('runWeb');
  const { runWeb: run } = await import('../../apis/web/process.ts');
  return run(environmentOf(config, env), adaptKinds(config.kinds), config);
}

/**
 * Turns this process into the relay that publishes attempts to Kafka. It needs RabbitMQ and the full edition of the package. It handles
 * signals and exits like {@link runConsumer}.
 *
 * @example
 * ```ts
 * import { runKafkaRelay } from 'order-ingestion';
 *
 * await runKafkaRelay(process.env, config);
 * ```
 */
export async function runKafkaRelay(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('runKafkaRelay', { env: [env, ENV], config: [config, CONFIG] });
  requireFullEdition('Kafka');
  refuseInBundle('runKafkaRelay');
  requireBroker(config.kinds, 'The Kafka relay');
  const { runKafkaRelay: run } = await import('../../kafka-relay/process.ts');
  return run(environmentOf(config, env), config.warnings);
}

/**
 * Runs the whole system on this machine, like `order-ingestion start`. After SIGINT, SIGTERM or SIGHUP, it stops the system and resolves with
 * the exit code.
 *
 * @example
 * ```ts
 * import { start } from 'order-ingestion';
 *
 * process.exitCode = await start(process.env, config);
 * ```
 */
export async function start(env: NodeJS.ProcessEnv, config: Config): Promise<number> {
  checkArguments('start', { env: [env, ENV], config: [config, CONFIG] });
  refuseInBundle('start');
  return (await import('../../local/start.ts')).start(env, adaptConfig(config));
}

/**
 * Stops the system that {@link start} runs on this machine, and keeps its data.
 *
 * @example
 * ```ts
 * import { stop } from 'order-ingestion';
 *
 * await stop(process.env, config);
 * ```
 */
export async function stop(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('stop', { env: [env, ENV], config: [config, optional(CONFIG)] });
  return (await import('../../local/start.ts')).stop(env, () => Promise.resolve(config));
}

/**
 * Stops the system that {@link start} runs on this machine, and deletes its data and logs. It never deletes a database that you have provided.
 *
 * @example
 * ```ts
 * import { clean } from 'order-ingestion';
 *
 * await clean(process.env, config);
 * ```
 */
export async function clean(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  checkArguments('clean', { env: [env, ENV], config: [config, CONFIG] });
  return (await import('../../local/start.ts')).clean(env, config);
}

/**
 * Prints the logs of the system that {@link start} runs on this machine, and follows them until this process is stopped.
 *
 * @example
 * ```ts
 * import { logs } from 'order-ingestion';
 *
 * await logs(process.env);
 * ```
 */
export async function logs(env: NodeJS.ProcessEnv): Promise<void> {
  checkArguments('logs', { env: [env, ENV] });
  return (await import('../../local/screen.ts')).followLogs(resolvePrefixed(env));
}
