import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import Type from 'typebox';
import { checkBrokerSettings } from '../config/broker.ts';
import { type Config, environmentOf } from '../config/define.ts';
import { readDotEnv } from '../config/project-settings.ts';
import { settingsFor } from '../config/settings.ts';
import { readConfiguration } from '../runtime/configuration.ts';
import { dataFolder, GIVEN_BY_LAUNCHER, ROOT } from '../runtime/data-folder.ts';
import { appendToEnvFile } from '../runtime/env-file.ts';
import { reasonOf } from '../runtime/errors.ts';
import { type Project, servicesInDocker, servicesOf } from './layout.ts';
import { UserError } from './user-error.ts';

export type Form = 'docker' | 'local';

/** Builds the port setting schemas for the project's sources and programs, with defaults from the config. */
const portsOf = (project: Project) =>
  Object.fromEntries(
    servicesInDocker(project).flatMap(({ variable, port }) =>
      port === undefined ? [] : [[variable, Type.Integer({ default: port, minimum: 0, maximum: 65535 })]],
    ),
  );

/** Lists the settings that the launcher assigns itself. User-supplied values for these are ignored. */
export const assignedSettings = (project: Project): string[] => [
  ...GIVEN_BY_LAUNCHER,
  ...servicesOf(project).shared.flatMap(({ settings = [] }) => settings),
];

/** Builds the launcher's environment. Omits the config's source URLs, because the launcher assigns its own. */
export const launcherEnvironment = (
  { settings }: Pick<Config, 'settings'>,
  given: NodeJS.ProcessEnv,
  SERVERS_PASSWORD: string,
): NodeJS.ProcessEnv => ({ ...environmentOf({ settings, sources: {} }, given), SERVERS_PASSWORD });

/** Parses the settings for the launcher and its child processes. Throws a `ConfigurationError` that lists every invalid setting. */
export function readLauncherSettings(env: NodeJS.ProcessEnv, project: Project) {
  checkBrokerSettings(project.kinds, env);
  const ignored = Object.fromEntries(assignedSettings(project).map((name) => [name, undefined]));
  // Default to a shorter stop timeout than standalone processes use, so that Ctrl-C stops everything within 10 s.
  const STOP_TIMEOUT = env.STOP_TIMEOUT || '3s';
  const schemas = { ...settingsFor(project.kinds), ...portsOf(project) };
  const settings = readConfiguration(schemas, { ...env, ...ignored, STOP_TIMEOUT });
  const all: Readonly<Record<string, string | number>> = settings;
  return {
    ...settings,
    folder: dataFolder(env),
    portOf: (variable: string) => Number(all[variable]),
    textOf: (name: string) => String(all[name]),
  };
}
export type LauncherSettings = ReturnType<typeof readLauncherSettings>;

export const logFolder = (folder: string): string => join(folder, 'logs');

export const newPassword = (): string => randomBytes(12).toString('hex');

/**
 * Returns SERVERS_PASSWORD from the environment or `.env`, generating a password if neither sets it. `savePassword` appends a generated password to
 * `.env`, which Docker Compose also reads, and restricts the file to its owner. It throws a `UserError` if the password cannot be saved.
 */
export function serversPassword(env: NodeJS.ProcessEnv, file = join(ROOT, '.env')) {
  const known = env.SERVERS_PASSWORD || readDotEnv(file).values.SERVERS_PASSWORD;
  const password = known || newPassword();
  const savePassword = () => {
    try {
      appendToEnvFile(file, known ? '' : `SERVERS_PASSWORD=${password}\n`);
    } catch (error) {
      if (known) return;
      throw new UserError(
        `SERVERS_PASSWORD is not set, and a generated one cannot be written to ${file} (${reasonOf(error)}).\n` +
          'Set it yourself: at least 12 letters and digits, and the same value at every start.',
      );
    }
  };
  return { password, savePassword };
}

/** The settings that each mode (local or Docker) ignores, grouped by reason. */
const ignoredOf = (assigned: string[]): Record<Form, [reason: string, ...names: string[]][]> => ({
  local: [
    ['the launcher runs its own servers and assigns names and ports to its processes', ...assigned],
    ['it applies to Docker only; without Docker, a single node of the installed RabbitMQ runs', 'COMPOSE_FILE'],
    ['it applies to Docker only; Prometheus, Grafana and Kafka do not run without it', 'COMPOSE_PROFILES'],
    ['this program runs only in Docker', 'PROMETHEUS_PORT', 'GRAFANA_PORT', 'MONGO_EXPRESS_PORT', 'KAFKA_PORT'],
    ['several web processes run only in Docker; use WEB_PORT for the single one', 'STOREFRONT_PORTS'],
  ],
  docker: [
    ['docker-compose.yml sets it for every container', ...assigned, 'DESTINATION_DATABASE_URL', 'ATTEMPT_LOG_URL'],
    ['processes listen inside their containers, and Docker publishes their ports on 127.0.0.1', 'HTTP_HOST'],
    ['the Compose file sets the port that Prometheus scrapes', 'WEB_METRICS_PORT'],
    ['the attempt log is in MongoDB; use MONGO_PORT', 'ATTEMPT_LOG_PORT'],
    ['the ports of consumers are not published, because several may run', 'CONSUMER_PORT'],
    ['use COMPOSE_PROFILES=kafka, which runs Kafka and the relay that publishes to it', 'KAFKA_URL'],
    ['the secrets of the dead-letter desk are in a Docker volume', 'DESK_SECRETS_FOLDER'],
    ['the RabbitMQ image brings its own plugins', 'RABBITMQ_PLUGINS_DIR'],
  ],
});

export function ignoredSettings(form: Form, env: NodeJS.ProcessEnv, project: Project): string[] {
  const where = form === 'docker' ? 'in Docker' : 'without Docker';
  return ignoredOf(assignedSettings(project))[form].flatMap(([reason, ...names]) =>
    names.filter((name) => env[name]).map((name) => `${name} is set, but has no effect ${where}: ${reason}.`),
  );
}
