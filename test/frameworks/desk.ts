// The command `desk`, inside the test's worker. A process for each step of each framework would take several times as long.
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { definitionOf } from '../../cli/desk/config.ts';
import type { DeskFlags } from '../../cli/desk/flags.ts';
import { checkPatterns } from '../../cli/desk/patterns.ts';
import { settingsIn } from '../../cli/desk/settings.ts';
import { createWebClient } from '../../cli/api-client/client.ts';
import { defineConfig, startConsumer, startWeb } from '../../index.ts';
import { giveLettersBack } from '../../desk/give-back/give-back.ts';
import { readPlan } from '../../desk/plan/read.ts';
import { addOperator, createEndput } from '../harness/databases.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import type { World } from './world.ts';

export async function openDesk({ url, broker, onTestFinished }: World) {
  const database = await addOperator(await createEndput());
  onTestFinished(database.drop);
  const brokerSettings = { RABBITMQ_URL: url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl };
  const env = {
    ...{ ...brokerSettings, ...OPEN_DESK, WEB_HTTP_PORT: '0' },
    ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url },
  };
  return {
    /** `desk --json` */
    plan: () => readPlan(settingsIn(brokerSettings)),
    /** `desk --take`. Resolves with a client of its API. */
    async take(flags: DeskFlags) {
      await checkPatterns(flags, env);
      const config = defineConfig(definitionOf(flags, {}, false));
      const consumer = await startConsumer(config, { env, logger: silent });
      onTestFinished(() => consumer.stop());
      const web = await startWeb(config, { env, logger: silent });
      onTestFinished(() => web.stop());
      return { ...createWebClient(OPEN_DESK, web.url), stop: () => web.stop().then(() => consumer.stop()) };
    },
    /** `desk --give-back --yes`. Resolves with the letters that stay. */
    giveBack: () =>
      giveLettersBack(settingsIn(env), { databaseUrl: database.url, confirm: () => Promise.resolve(true) }).then(
        (given) => given?.left,
      ),
  };
}
