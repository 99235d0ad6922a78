import type { Config } from '../config/define.ts';
import { loadProjectSettings, printEnvWarnings, withEnvWarnings } from '../config/project-settings.ts';

/**
 * Reads the config and the settings of the project in the current folder. With `isLauncher`, ignores the settings of a system that is already running
 * there.
 */
export async function openProject(
  isLauncher = false,
  { isQuiet = false } = {},
): Promise<{ config: Config; env: NodeJS.ProcessEnv }> {
  // Loaded here, so that --help answers at once.
  const { loadConfig } = await import('../plugins/preset/load.ts');
  const { environmentOf } = await import('../config/define.ts');
  loadProjectSettings(isLauncher, { isQuiet });
  const config = await loadConfig().catch((error: unknown) => {
    // A malformed line in `.env` may be the cause.
    if (isQuiet) printEnvWarnings();
    throw error;
  });
  return { config, env: environmentOf(config, process.env) };
}

/** Like `openProject`, but the warnings about `.env` go to the process's log. */
export async function openProjectForProcess(): ReturnType<typeof openProject> {
  const { config, env } = await openProject(false, { isQuiet: true });
  return { config: withEnvWarnings(config), env };
}
