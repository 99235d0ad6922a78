import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseEnv } from 'node:util';
import { overriding } from './released-names.ts';

/** The project's folder, in which commands are run. It contains `ingestion.config.ts` and `.env`. */
export const ROOT = process.cwd();

/** Whether the project is a clone of this repository, whose demonstration has a storefront. */
export const isDemonstration = (): boolean => existsSync(join(ROOT, 'docker-compose.storefronts.yml'));

/** The absolute path of the folder for data and logs when everything runs on this machine. */
export const dataFolder = (env: NodeJS.ProcessEnv): string => resolve(ROOT, env.LOCAL_DIR ? env.LOCAL_DIR : '.local');

/** In this file in the data folder, the launcher saves the addresses and passwords of running services as settings. */
export const ADDRESS_FILE = 'running.env';

const readSettings = (file: string): NodeJS.ProcessEnv =>
  existsSync(file) ? parseEnv(readFileSync(file, 'utf8')) : {};

/**
 * Loads settings from `.env` and then, unless `isLauncher`, from the services that run on this machine. Variables that are already set
 * stay as they are.
 */
export function loadProjectSettings(isLauncher = false): void {
  Object.assign(
    process.env,
    overriding(isLauncher ? readSettings(join(ROOT, '.env')) : readProjectSettings(process.env), process.env),
  );
}

/** Returns the settings in the same files, and leaves `process.env` as it is. `env` may name another data folder. */
export function readProjectSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const own = readSettings(join(ROOT, '.env'));
  return overriding(readRunningSettings({ ...own, ...env }), own);
}

/** Returns only the settings of the services that run on this machine. */
export const readRunningSettings = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  readSettings(join(dataFolder(env), ADDRESS_FILE));

/** Name of the folder for the desk's secrets in the data folder. */
export const DESK_FOLDER = 'desk';

/** The folder for the desk's secrets. The launcher and the command `desk-user` must use the same one. */
export const deskFolder = (env: NodeJS.ProcessEnv): string =>
  env.DESK_SECRETS_FOLDER ? env.DESK_SECRETS_FOLDER : join(dataFolder(env), DESK_FOLDER);

/**
 * Settings that `local/` and docker-compose.yml always set for the processes they start. Values from the user are ignored
 * there.
 */
export const GIVEN_BY_LAUNCHER = [
  'SYSTEM',
  'HTTP_PORT',
  'SOURCE_DATABASE_URL',
  'RABBITMQ_URL',
  'RABBITMQ_MANAGEMENT_URL',
  'QUEUE_MEMBERS',
  'CONSUMER_HTTP_PORT',
  'WEB_HTTP_PORT',
] as const;
