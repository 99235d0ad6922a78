// Implements `desk --take` and `desk --config`.
import { webService } from '../../apis/web/process.ts';
import { destinationIn } from '../../config/database.ts';
import { type Config, environmentOf } from '../../config/define.ts';
import { forConsumer } from '../../config/start-options.ts';
import { consumerService } from '../../consumer/process.ts';
import { requireDatabase } from '../../doctor/before-start.ts';
import { defineConfig } from '../../index.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { adaptKinds } from '../../plugins/preset/adapt.ts';
import { canEnterHome } from '../../desk/plan/look.ts';
import { requireOwnOrigin } from '../../desk/plan/move.ts';
import { queuesOf } from '../../rabbitmq/foreign/queue.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { deskFolder } from '../../runtime/data-folder.ts';
import type { ConsumerHandle } from '../../runtime/embedded.ts';
import { runProcess } from '../../runtime/lifecycle.ts';
import { definitionOf, needsOwnQueues } from './config.ts';
import { withDeskDefaults } from './config-file.ts';
import type { DeskFlags } from './flags.ts';
import { describeLogin } from './login.ts';
import { type CheckedPatterns, checkPatterns, rememberMatches } from './patterns.ts';
import { settingsIn } from './settings.ts';
import { print } from '../output.ts';

export function databaseIn(env: NodeJS.ProcessEnv): Promise<string> {
  if (destinationIn(env)) return requireDatabase(env, {}, { hasBroker: true });
  throw new ConfigurationError(
    'Set DESTINATION_DATABASE_URL, as in postgres://user:password@localhost:5432/app. The letters are stored there',
  );
}

/** Rejects with a `ConfigurationError` if the database belongs to another virtual host, or the virtual host to another database. */
export async function requireOwnBroker(kinds: Kinds, env: NodeJS.ProcessEnv, url: string): Promise<void> {
  for (const { kind, queue } of queuesOf(kinds, 'dead letters')) {
    const { virtualHosts, leave } = queue;
    // With several virtual hosts, each reader checks its own, so that a problem in one does not stop the others.
    if (!virtualHosts || (await canEnterHome(env, virtualHosts, leave))) await requireOwnOrigin(url, kind, env);
  }
}

export async function takeQueues(flags: DeskFlags, given: NodeJS.ProcessEnv): Promise<void> {
  const patterns = await checkPatterns(flags, given);
  const url = await databaseIn(settingsIn(given));
  await runDesk(defineConfig(definitionOf(flags, given, await needsOwnQueues(given))), given, url, patterns);
}

export async function runConfig(config: Config, given: NodeJS.ProcessEnv): Promise<void> {
  const url = await databaseIn(environmentOf(config, given));
  await runDesk(await withDeskDefaults(config, given), given, url, { matched: [], warnings: [] });
}

/** Runs a consumer and a web process in this process, until it is stopped. */
async function runDesk(
  config: Config,
  given: NodeJS.ProcessEnv,
  url: string,
  { matched, warnings }: CheckedPatterns,
): Promise<void> {
  const own = environmentOf(config, given);
  // We check this before the consumer starts. It would mark the wrong virtual host as ours, and then report that the broker has lost its
  // data.
  await requireOwnBroker(config.kinds, own, url);
  // The web process serves the consumer's health, too.
  const env = { ...own, ATTEMPT_LOG_URL: own.ATTEMPT_LOG_URL ?? url, CONSUMER_HTTP_PORT: undefined };
  const kinds = adaptKinds(config.kinds);
  let running: ConsumerHandle | undefined;
  const consumer = consumerService(env, kinds, config.listeners, forConsumer(config));
  const web = webService(env, kinds, { ...config, hasLoginLink: !own.DESK_OPERATOR_PASSWORD, consumer: () => running });
  await runProcess({
    ...web,
    name: 'desk',
    // The web process and the consumer stop one after the other.
    stopTimeout: web.stopTimeout + consumer.stopTimeout,
    async open(host) {
      for (const warning of warnings) host.logger.warn(warning);
      running = await consumer.open({ ...host, isEmbedded: true });
      rememberMatches(url, matched, host);
      const { url: address, loginUrl } = await web.open(host);
      print(loginUrl ? await describeLogin(loginUrl, deskFolder(env), host) : `The desk is at ${address}/`);
    },
  });
}
