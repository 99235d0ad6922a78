import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { readEnvFile } from './env-file.ts';

/** The project root, where commands are run. It contains `ingestion.config.ts` and `.env`. */
export const ROOT = process.cwd();

/** Whether the project is a clone of this repository, which includes the storefront demo. */
export const isDemonstration = (): boolean => existsSync(join(ROOT, 'docker-compose.storefronts.yml'));

/** The absolute path of the data and log folder for local runs. */
export const dataFolder = (env: NodeJS.ProcessEnv): string => resolve(ROOT, env.LOCAL_DIR ? env.LOCAL_DIR : '.local');

/** The file in the data folder where the launcher saves the addresses and passwords of running services. */
export const ADDRESS_FILE = 'running.env';

/** Returns the settings of the locally running services. */
export const readRunningSettings = (env: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  readEnvFile(join(dataFolder(env), ADDRESS_FILE)).values;

/** The subfolder of the data folder that holds the desk's secrets. */
export const DESK_FOLDER = 'desk';

/** The path to the desk's secrets. The launcher and the `desk-user` command must agree on it. */
export const deskFolder = (env: NodeJS.ProcessEnv): string =>
  env.DESK_SECRETS_FOLDER ? env.DESK_SECRETS_FOLDER : join(dataFolder(env), DESK_FOLDER);

/** The launcher sets this variable, because its broker serves one project, and its databases may get other ports at each start. */
export const PRIVATE_BROKER_VARIABLE = 'ORDER_INGESTION_PRIVATE_BROKER';

/** Settings that `local/` and docker-compose.yml always set for the processes they start, overriding any user-supplied values. */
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
