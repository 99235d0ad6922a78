import type { Config } from '../config/define.ts';
import { loadProjectSettings, printEnvWarnings, withEnvWarnings } from '../config/project-settings.ts';

/**
 * Reads the config and the settings of the project in the current folder. The launcher ignores the settings of services that run there
 * already.
 */
export async function openProject(
  isLauncher = false,
  { isQuiet = false } = {},
): Promise<{ config: Config; env: NodeJS.ProcessEnv }> {
  // Loaded here, so that --help answers at once.
  const [{ loadConfig }, { environmentOf }] = await Promise.all([
    import('../plugins/preset/load.ts'),
    import('../config/define.ts'),
  ]);
  loadProjectSettings(isLauncher, { isQuiet });
  const config = await loadConfig().catch((error: unknown) => {
    // A doubtful line may be the cause.
    if (isQuiet) printEnvWarnings();
    throw error;
  });
  return { config, env: environmentOf(config, process.env) };
}

/** The same for a process with a log, which gets the warnings about `.env`. */
export async function openProjectForProcess(): ReturnType<typeof openProject> {
  const { config, env } = await openProject(false, { isQuiet: true });
  return { config: withEnvWarnings(config), env };
}
