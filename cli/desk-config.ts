// The config that the flags of `desk` stand for, as a value and as a file.
import { environmentOf } from '../config/define.ts';
import { loadProjectSettings } from '../config/project-settings.ts';
import { findConfig } from '../config/toolchain.ts';
import { deadLettersOf, defineConfig, slack, webhook } from '../index.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { ROOT } from '../runtime/data-folder.ts';
import { KIND, SETTINGS } from './desk-settings.ts';
import { escapedJson } from './desk/text.ts';
import { openProject } from './project.ts';

export interface DeskFlags {
  take?: string[];
  retry?: string[];
  watch?: string;
  hide?: string[];
  link?: Record<string, string>;
}

const KEEP = { stored: '30d', discarded: '90d' };

const optionsOf = ({ take = [], retry, watch, hide, link }: DeskFlags) => ({
  patterns: take,
  ...(retry && { retries: { attempts: retry.length + 1, delays: retry } }),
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

export const definitionOf = (flags: DeskFlags, env: NodeJS.ProcessEnv) => ({
  kinds: [deadLettersOf(KIND, optionsOf(flags))],
  keep: KEEP,
  notify: channelsIn(env).map(({ channel }) => channel),
  settings: SETTINGS,
});

/** Opens the project that has this kind of dead letters. Without a config, that is the command `desk`. */
export async function openProjectWith(name: string) {
  const ofDesk = () => {
    const config = defineConfig(definitionOf({ take: ['*'] }, {}));
    return { config, env: environmentOf(config, loadProjectSettings()) };
  };
  const hasConfig = findConfig(ROOT) !== undefined;
  const own = hasConfig ? await openProject() : undefined;
  const project = own?.config.kinds.has(name) ? own : ofDesk();
  const kind = project.config.kinds.get(name);
  if (kind?.sendsBack) return { ...project, kind };
  throw new ConfigurationError(
    `${name} is neither a kind from deadLettersOf in your config, nor ${KIND}, the kind of desk`,
  );
}

export function sourceOf(flags: DeskFlags, env: NodeJS.ProcessEnv): string {
  const channels = channelsIn(env);
  return `// Set ATTEMPT_LOG_URL to the value of DESTINATION_DATABASE_URL, and run the commands consumer and web.
import { ${['deadLettersOf', 'defineConfig', ...channels.map(({ name }) => name)].join(', ')} } from 'order-ingestion';

export default defineConfig({
  kinds: [deadLettersOf(${escapedJson(KIND)}, ${escapedJson(optionsOf(flags))})],
  keep: ${escapedJson(KEEP)},
  notify: [${channels.map(({ code }) => code).join(', ')}],
  settings: ${escapedJson(SETTINGS)},
});`;
}
