// The settings in the files of a project: `.env`, and the addresses of the system that runs on this machine.
import { join } from 'node:path';
import { Value } from 'typebox/value';
import { readRunningSettings, ROOT } from '../runtime/data-folder.ts';
import { readEnvFile } from '../runtime/env-file.js';
import { overriding } from '../runtime/released-names.ts';
import type { Config } from './define.ts';
import { findSetting } from './settings.ts';

export const readDotEnv = (file = join(ROOT, '.env')): { values: NodeJS.ProcessEnv; warnings: string[] } =>
  readEnvFile(file, keepsHash);

/**
 * Whether a # is part of a value. Up to release 1.3.0, every # began a comment, as in `MAX_ATTEMPTS=5#default`. It still does where it cannot be part
 * of a secret.
 */
function keepsHash(name: string, value: string): boolean {
  const setting = findSetting(name);
  if (value.split('#', 1).join().includes('://')) return /#.*@|password=/.test(value);
  return !setting || ('isSecret' in setting && Value.Check(setting, value));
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
 * Loads settings from `.env` and then, unless `isLauncher`, from the services that run on this machine. Variables that are already set
 * stay as they are. With `isQuiet`, the caller has to report the warnings.
 */
export function loadProjectSettings(isLauncher = false, { isQuiet = false } = {}): void {
  if (!isQuiet) printEnvWarnings();
  const settings = isLauncher ? readDotEnv().values : readProjectSettings(process.env);
  Object.assign(process.env, overriding(settings, process.env));
}

/** Like `loadProjectSettings`, but returns the settings instead of changing `process.env`. `env` may name another data folder. */
export function readProjectSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const own = readDotEnv().values;
  return overriding(readRunningSettings({ ...own, ...env }), own);
}
