import type { Config } from '../config/define.ts';
import { resolvePrefixed } from '../config/settings.ts';
import {
  loadProjectSettings,
  printEnvWarnings,
  warningsOfLocalEnv,
  withEnvWarnings,
} from '../config/project-settings.ts';
import { ROOT } from '../runtime/data-folder.ts';

/** Loads the current project's config and settings. If `isLauncher` is set, ignores settings from an already running system. */
export async function openProject(
  isLauncher = false,
  { isQuiet = false, file }: { isQuiet?: boolean; file?: string | undefined } = {},
): Promise<{ config: Config; env: NodeJS.ProcessEnv }> {
  // Imported lazily to keep --help fast.
  const { loadConfig } = await import('../plugins/preset/load.ts');
  const { environmentOf } = await import('../config/define.ts');
  loadProjectSettings(isLauncher, { isQuiet });
  const config = await loadConfig(file).catch(async (error: unknown) => {
    // Print the suppressed warnings, because a malformed line in `.env` may have caused this error.
    if (isQuiet) printEnvWarnings();
    for (const warning of await warningsOfLocalEnv()) process.stderr.write(`${warning}\n`);
    throw error;
  });
  return { config, env: environmentOf(config, process.env) };
}

/** Like `openProject`, but sends `.env` warnings to the process's log. */
export async function openProjectForProcess(): ReturnType<typeof openProject> {
  const { config, env } = await openProject(false, { isQuiet: true });
  const warnings = [...(await warningsOfLocalEnv()), ...config.warnings];
  return { config: withEnvWarnings({ ...config, warnings }), env };
}

/**
 * Returns the environment for a command that needs only the destination. Such a command must work where the config cannot be loaded, so
 * this loads it only if the settings are not enough to log in.
 */
export async function findDestination(): Promise<NodeJS.ProcessEnv> {
  const { destinationIn, settingOfDatabaseUrl } = await import('../config/database.ts');
  const { findConfig } = await import('../config/toolchain.ts');
  const { onDatabase } = await import('./connection.ts');
  const given = resolvePrefixed(process.env);
  const url = destinationIn(given);
  if (findConfig(ROOT) === undefined) return given;
  if (url && (await onDatabase(url, () => Promise.resolve(true)).catch(() => false))) return given;
  const { env } = await openProject(true, { isQuiet: true });
  return url ? given : { ...given, ...settingOfDatabaseUrl(destinationIn(env)) };
}
