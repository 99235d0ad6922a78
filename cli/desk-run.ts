// What `desk` does with --take and with --give-back.
import { createInterface } from 'node:readline/promises';
import { webService } from '../apis/web/process.ts';
import { destinationIn } from '../config/database.ts';
import { environmentOf } from '../config/define.ts';
import { forConsumer } from '../config/start-options.ts';
import { consumerService } from '../consumer/process.ts';
import { requireDatabase } from '../doctor/before-start.ts';
import { defineConfig } from '../index.ts';
import { adaptKinds } from '../plugins/preset/adapt.ts';
import {
  findUnmatched,
  giveLettersBack,
  matchesNothing,
  requireOwnOrigin,
  type Return,
} from '../plugins/preset/desk.ts';
import { brokerOf } from '../rabbitmq/declare.ts';
import { ConfigurationError, readConfiguration } from '../runtime/configuration.ts';
import type { ConsumerHandle } from '../runtime/embedded.ts';
import { runProcess } from '../runtime/lifecycle.ts';
import { rabbitmqSettings } from '../runtime/settings.ts';
import { definitionOf, type DeskFlags } from './desk-config.ts';
import { KIND, settingsIn } from './desk-settings.ts';
import { number, plain } from './desk/text.ts';
import { print } from './output.ts';

function databaseIn(env: NodeJS.ProcessEnv): Promise<string> {
  if (destinationIn(env)) return requireDatabase(env, {}, { hasBroker: true });
  throw new ConfigurationError(
    'Set DESTINATION_DATABASE_URL, as in postgres://user:password@localhost:5432/app. The letters are kept there',
  );
}

/** Runs a consumer and a web process in this process, until it is stopped. */
export async function takeQueues(flags: DeskFlags, given: NodeJS.ProcessEnv): Promise<void> {
  const config = defineConfig(definitionOf(flags, given));
  const unmatched = (await findUnmatched(given, flags.take ?? [])).find((pattern) => pattern !== '*');
  if (unmatched !== undefined) throw new ConfigurationError(`--take: ${plain(matchesNothing(unmatched))}`);
  const own = environmentOf(config, given);
  const url = await databaseIn(own);
  // A consumer would first mark this virtual host as the database's own, and report that the broker has lost its data.
  for (const kind of config.kinds.values())
    await requireOwnOrigin(url, kind, brokerOf(readConfiguration(rabbitmqSettings, own)));
  // The web process serves the consumer's health, too.
  const env = { ...own, ATTEMPT_LOG_URL: own.ATTEMPT_LOG_URL ?? url, CONSUMER_HTTP_PORT: undefined };
  const kinds = adaptKinds(config.kinds);
  let running: ConsumerHandle | undefined;
  const consumer = consumerService(env, kinds, config.listeners, forConsumer(config));
  const web = webService(env, kinds, { ...config, hasLoginLink: !own.DESK_OPERATOR_PASSWORD, consumer: () => running });
  await runProcess({
    ...web,
    name: 'desk',
    // They stop one after the other.
    stopTimeout: web.stopTimeout + consumer.stopTimeout,
    async open(host) {
      running = await consumer.open({ ...host, isEmbedded: true });
      const { url: address, loginUrl } = await web.open(host);
      print(
        loginUrl
          ? `Anyone who opens this link is an operator until the desk stops: ${loginUrl}`
          : `The desk is at ${address}/`,
      );
    },
  });
}

const totalOf = (returns: readonly Return[]) => returns.reduce((sum, { letters }) => sum + letters, 0);
function lineOf({ queue, letters, refusal, warning }: Return): string {
  const remark = refusal === undefined ? warning : `these stay here, because ${refusal}`;
  return plain(`${number(letters).padStart(9)}  ${queue}${remark === undefined ? '' : `: ${remark}`}`);
}

/** Resolves with the exit code. */
export async function giveBack(
  env: NodeJS.ProcessEnv,
  queue: string | undefined,
  isConfirmed: boolean,
): Promise<number> {
  let total = 0;
  async function confirm(returns: readonly Return[], place: string): Promise<boolean> {
    total = totalOf(returns);
    if (queue !== undefined && total === 0)
      throw new ConfigurationError(
        `We hold no letters that we took from queue ${plain(queue)}. Name its dead-letter queue. Without --queue, the command lists those before it asks`,
      );
    print([`Dead and retrying letters: ${number(total)}`, ...returns.map(lineOf)].join('\n'));
    if (returns.every(({ refusal }) => refusal !== undefined)) return true;
    print(`They go to ${plain(place)}.`);
    if (isConfirmed) return true;
    if (!process.stdin.isTTY)
      throw new ConfigurationError('Nothing was changed. To give them back without a question, add --yes');
    const terminal = createInterface({ input: process.stdin, output: process.stdout });
    return /^y(es)?$/i.test((await terminal.question('Give them back? [y/N] ').finally(() => terminal.close())).trim());
  }
  const databaseUrl = await databaseIn(env);
  const left = await giveLettersBack(settingsIn(env), { databaseUrl, deskKind: KIND, queue, confirm });
  if (!left) print('Nothing was changed.');
  else print([`Given back: ${number(total - totalOf(left))}`, ...left.map(lineOf)].join('\n'));
  return left?.length === 0 ? 0 : 1;
}
