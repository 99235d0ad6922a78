// Turns the flags of `desk` into a config, either as a value or as the source of a file.
import { destinationIn } from '../../config/database.ts';
import { environmentOf } from '../../config/define.ts';
import { loadProjectSettings } from '../../config/project-settings.ts';
import { findConfig } from '../../config/toolchain.ts';
import { hasServed } from '../../desk/store/origins.ts';
import { isTiedToBroker } from '../../db/destination/recovery/pairing.ts';
import { deadLettersOf, defineConfig, slack, webhook } from '../../index.ts';
import { DESK_KIND } from '../../messages/virtual-hosts.ts';
import { withDatabase } from '../../desk/plan/look.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import type { DeskFlags } from './flags.ts';
import { SETTINGS, settingsIn } from './settings.ts';
import { escapedJson } from '../api-client/text.ts';
import { openProject } from '../project.ts';

const KEEP = { stored: '30d', discarded: '90d' };

const optionsOf = ({ take = [], vhost, leave, retry, noRetry, watch, hide, link }: DeskFlags) => ({
  patterns: take,
  ...(vhost && { virtualHosts: vhost }),
  ...(leave && { leave }),
  ...(retry && { retries: { attempts: retry.length + 1, delays: retry } }),
  ...(noRetry && { retriesByQueue: Object.fromEntries(noRetry.map((pattern) => [pattern, false] as const)) }),
  ...(watch && { watch }),
  ...(hide && { hide }),
  ...(link && { links: link }),
});

/** These addresses are secrets, so they come from the environment instead of flags. */
const channelsIn = (env: NodeJS.ProcessEnv) => [
  ...(env.SLACK_URL ? [{ name: 'slack', channel: slack(env.SLACK_URL), code: 'slack(process.env.SLACK_URL)' }] : []),
  ...(env.WEBHOOK_URL
    ? [
        {
          name: 'webhook',
          channel: webhook(env.WEBHOOK_URL, { secret: env.WEBHOOK_SECRET }),
          code: 'webhook(process.env.WEBHOOK_URL, { secret: process.env.WEBHOOK_SECRET })',
        },
      ]
    : []),
];

/**
 * Whether the desk needs queues of its own. It keeps any that it has declared before, because they may hold messages. The settings for
 * MongoDB and Kafka need such queues, too. Rejects if the database is unavailable.
 */
export async function needsOwnQueues(env: NodeJS.ProcessEnv): Promise<boolean> {
  const { KAFKA_URL, ATTEMPT_LOG_URL } = settingsIn(env);
  if (KAFKA_URL || ATTEMPT_LOG_URL?.startsWith('mongodb')) return true;
  const url = destinationIn(env);
  return url !== undefined && withDatabase(url, 'desk: checking', isTiedToBroker);
}

export const definitionOf = (flags: DeskFlags, env: NodeJS.ProcessEnv, broker: boolean) => ({
  broker,
  kinds: [deadLettersOf(DESK_KIND, optionsOf(flags))],
  ...(flags.team && { teams: flags.team }),
  keep: KEEP,
  notify: channelsIn(env).map(({ channel }) => channel),
  settings: SETTINGS,
});

/** Builds a desk's project for another command, which reports an unavailable database itself. */
export async function openDesk(flags: DeskFlags, given: NodeJS.ProcessEnv) {
  const config = defineConfig(definitionOf(flags, given, await needsOwnQueues(given).catch(() => false)));
  return { config, env: environmentOf(config, given) };
}

/** Opens the project that has this kind of dead letters. If no config has it, this opens the project of the command `desk`. */
export async function openProjectWith(name: string) {
  const hasConfig = findConfig(ROOT) !== undefined;
  const own = hasConfig ? await openProject() : undefined;
  const project = own?.config.kinds.get(name) ? own : await openDesk({ take: ['*'] }, loadProjectSettings());
  const kind = project.config.kinds.get(name);
  if (kind?.sendsBack) return { ...project, kind };
  throw new ConfigurationError(
    `${name} is neither a kind from deadLettersOf in your config, nor ${DESK_KIND}, the kind of desk`,
  );
}

/**
 * Opens the project of the config. If there is no config, and the command `desk` has used the database, this opens the project of that
 * command.
 */
export async function openProjectOrDesk(): ReturnType<typeof openProject> {
  if (findConfig(ROOT) !== undefined) return openProject();
  const env = loadProjectSettings();
  const url = destinationIn(env);
  const isOfDesk =
    url !== undefined && (await withDatabase(url, 'desk: checking', (pool) => hasServed(pool, DESK_KIND)));
  return isOfDesk ? openDesk({ take: ['*'] }, env) : openProject();
}

export async function sourceOf(flags: DeskFlags, env: NodeJS.ProcessEnv): Promise<string> {
  const broker = await needsOwnQueues(env).catch(() => false);
  const channels = channelsIn(env);
  return `// Run it with: order-ingestion desk --config FILE
import { ${['deadLettersOf', 'defineConfig', ...channels.map(({ name }) => name)].join(', ')} } from 'order-ingestion';

export default defineConfig({
  broker: ${String(broker)},
  // The letters of the desk are stored under this name, so keep it.
  kinds: [deadLettersOf(${escapedJson(DESK_KIND)}, ${escapedJson(optionsOf(flags))})],${flags.team ? `\n  teams: ${escapedJson(flags.team)},` : ''}
  keep: ${escapedJson(KEEP)},
  notify: [${channels.map(({ code }) => code).join(', ')}],
  settings: ${escapedJson(SETTINGS)},
});`;
}
