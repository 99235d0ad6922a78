// Loads a project's settings from `.env` and from `running.env`, where the `start` command writes the addresses of its servers.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Value } from 'typebox/value';
import { readRunningSettings, ROOT } from '../runtime/data-folder.ts';
import { readEnvFile } from '../runtime/env-file.ts';
import type { Config } from './define.ts';
import { findSetting, resolvePrefixed } from './settings.ts';

export const readDotEnv = (file = join(ROOT, '.env')): { values: NodeJS.ProcessEnv; warnings: string[] } =>
  readEnvFile(file, keepsHash);

/**
 * Whether a # in an unquoted value belongs to it. Node and dotenv, which may read the same file, begin a comment there, as in
 * `MAX_ATTEMPTS=5#default`. So do we, unless the # could be part of a secret.
 */
function keepsHash(name: string, value: string): boolean {
  const setting = findSetting(name);
  if (value.split('#', 1).join().includes('://')) return /#.*@|password=/.test(value);
  return !setting || ('isSecret' in setting && Value.Check(setting, value));
}

/**
 * Warns about unset variables that are in `.env.local`, which Next.js reads but we don't. Most of them only concern the application, so
 * this reports those that the config or its imports mention.
 */
export async function warningsOfLocalEnv(env = process.env, folder = ROOT): Promise<string[]> {
  const unset = Object.keys(readDotEnv(join(folder, '.env.local')).values).filter((name) => env[name] === undefined);
  if (unset.length === 0) return [];
  const [{ listImports }, { findConfig }] = await Promise.all([import('./compile.ts'), import('./toolchain.ts')]);
  const config = join(folder, findConfig(folder) ?? 'ingestion.config.ts');
  const { files } = await listImports([config]).catch(() => ({ files: [config] }));
  const texts = await Promise.all(files.map((file) => readFile(file, 'utf8').catch(() => '')));
  const words = new Set(texts.join('\n').match(/\w+/g));
  return unset
    .filter((name) => words.has(name))
    .map(
      (name) =>
        `your config or its imports use ${name}, but it is only set in .env.local, which we don't read. Move it to .env`,
    );
}

/** Prints a warning to stderr for each suspicious line of `.env`. */
export function printEnvWarnings(): void {
  for (const warning of readDotEnv().warnings) process.stderr.write(`${warning}\n`);
}

/** Adds the warnings about `.env` to the config, so that a process logs them at startup. */
export const withEnvWarnings = (config: Config): Config => ({
  ...config,
  warnings: [...readDotEnv().warnings, ...config.warnings],
});

/**
 * Loads settings from `.env` and, unless `isLauncher` is set, from the locally running services. Never overwrites existing environment
 * variables. If `isQuiet` is set, the caller must report the warnings. Returns the resulting settings.
 */
export function loadProjectSettings(isLauncher = false, { isQuiet = false } = {}): NodeJS.ProcessEnv {
  if (!isQuiet) printEnvWarnings();
  const settings = isLauncher ? readDotEnv().values : readProjectSettings(process.env);
  return resolvePrefixed(Object.assign(process.env, { ...settings, ...process.env }));
}

/** Like `loadProjectSettings`, but returns the settings instead of modifying `process.env`. `env` can override the data folder. */
export function readProjectSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const own = readDotEnv().values;
  return { ...readRunningSettings(resolvePrefixed({ ...own, ...env })), ...own };
}
