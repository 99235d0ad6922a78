import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readEnvFile } from './env-file.js';

/** The project's folder, in which commands are run. It contains `ingestion.config.ts` and `.env`. */
export const ROOT = process.cwd();

/** Whether the project is a clone of this repository, whose demonstration has a storefront. */
export const isDemonstration = (): boolean => existsSync(join(ROOT, 'docker-compose.storefronts.yml'));

/** The absolute path of the folder for data and logs when everything runs on this machine. */
export const dataFolder = (env: NodeJS.ProcessEnv): string => resolve(ROOT, env.LOCAL_DIR ? env.LOCAL_DIR : '.local');

/** The file in the data folder where the launcher saves the addresses and passwords of running services. */
export const ADDRESS_FILE = 'running.env';

/** Returns the settings of the services that run on this machine. */
export const readRunningSettings = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  readEnvFile(join(dataFolder(env), ADDRESS_FILE)).values;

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
