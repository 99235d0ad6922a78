import { join } from 'node:path';
import type { Config } from '../config/define.ts';
import { hasBroker } from '../messages/message-kind.ts';
import { pluginsOf } from '../messages/plugin.ts';
import { IS_LIGHT } from '../runtime/edition.ts';
import { databaseOf, DEMONSTRATION_NAMES, type LauncherPart, loginOf, type Names, type Service } from './service.ts';
import { addressOf } from './services/node-program.ts';

const DOCS = IS_LIGHT ? 'endpoints' : 'Swagger UI';

/** The subset of the config that determines which services run. If `names` is omitted, the default service names are used. */
export interface Project extends Pick<Config, 'kinds' | 'programs'> {
  sources: Readonly<Record<string, { port?: number; attached?: object }>>;
  names?: Names;
  /** Set if the attempt log has no server of its own. */
  logsInDestination?: boolean;
}

const service = (
  title: string,
  variable: string,
  container: string,
  url: Service['url'],
  more: Omit<Service, 'title' | 'variable' | 'container' | 'url'> = {},
): Service => ({ title, variable, container, url, ...more });
const setting = (...settings: string[]) => ({ settings });

const http = (port: number) => `http://127.0.0.1:${port}`;
const ours = (port: number, _password: string, host = '127.0.0.1') => `http://${host}:${port}`;
const amqp = (port: number, password: string) => `amqp://${loginOf(password)}@127.0.0.1:${port}`;
const kafka = (port: number) => `kafka://127.0.0.1:${port}`;
const mongodb = (port: number) => `mongodb://127.0.0.1:${port}/attempt_log`;

const login = { asksForLogin: true } as const;
const health = { path: '/health/ready', note: 'and /metrics' };
const management = { ...login, ...setting('RABBITMQ_MANAGEMENT_URL') };

export const CONSUMER = service('consumer', 'CONSUMER_PORT', '', ours, health);
export const MANAGEMENT = service(
  'RabbitMQ management',
  'RABBITMQ_MANAGEMENT_PORT',
  'rabbitmq:15672',
  http,
  management,
);
export const RABBITMQ = service('RabbitMQ', 'RABBITMQ_PORT', 'rabbitmq:5672', amqp, setting('RABBITMQ_URL'));
const MONGODB = service('attempt log', 'MONGO_PORT', 'mongo:27017', mongodb, {
  note: 'MongoDB',
  ...setting('ATTEMPT_LOG_URL'),
});
export const LOG_IN_POSTGRES = {
  ...databaseOf('attempt_log', 'db_attempt_log', 'ATTEMPT_LOG_PORT', ['ATTEMPT_LOG_URL']),
  ...{ title: 'attempt log', container: '', note: 'PostgreSQL, because mongod is not on the PATH' },
};

const IN_DOCKER = [
  service('Mongo Express', 'MONGO_EXPRESS_PORT', 'mongo-express:8081', http, login),
  service('Kafka', 'KAFKA_PORT', 'kafka:9094', kafka),
  service('Prometheus', 'PROMETHEUS_PORT', 'prometheus:9090', http),
  service('Grafana', 'GRAFANA_PORT', 'grafana:3000', http, { note: 'read-only' }),
];

/** The container port on which the web process receives webhooks (INTAKE_PORT). */
export const INTAKE_IN_DOCKER = 8010;

export const isWeb = ({ variable }: Service): boolean => variable === 'WEB_PORT';

export const launcherPartsOf = ({ kinds }: Pick<Project, 'kinds'>): LauncherPart[] =>
  pluginsOf(kinds).flatMap(({ launcher }) => launcher ?? []);

const NAMES: Names = { web: 'web', destination: 'destination', database: 'destination' };

/**
 * Chooses a project's service names. Prefers any name that already has a data folder or Compose service (as reported by `exists`), so that
 * the project keeps its data across upgrades and plugin changes.
 */
export function chooseNames(project: Pick<Project, 'kinds'>, exists: (name: string) => boolean = () => false): Names {
  const preferred = launcherPartsOf(project).find(({ names }) => names)?.names ?? NAMES;
  const existing = (part: keyof Names) =>
    [preferred, NAMES, DEMONSTRATION_NAMES].find((names) => exists(names[part])) ?? preferred;
  return { ...existing('destination'), web: existing('web').web };
}

/** Converts a process name to its Compose service name. */
const inCompose = (name: string) => name.replaceAll('_', '-');

const apiOf = (system: string, port: number, more: Pick<Service, 'note' | 'links'>): Service =>
  service(`API ${system}`, `API_${system.toUpperCase()}_PORT`, `api-${inCompose(system)}:${port}`, ours, {
    ...{ system, port, path: '/docs' },
    ...more,
  });

/** Returns all of a project's network services. If `hasMongod` is false, the attempt log falls back to PostgreSQL. */
export function servicesOf(project: Project, hasMongod = true) {
  const { names = chooseNames(project), logsInDestination } = project;
  const parts = launcherPartsOf(project);
  const pluginNote = parts.find(({ note }) => note)?.note;
  // The summary uses the words of the guide for jobs, unless a plugin brings its own.
  const isForJobs = !hasBroker(project.kinds) && pluginNote === undefined;
  const web = service(names.web, 'WEB_PORT', `${names.web}:8000`, ours, {
    note: pluginNote ?? `live messages; ${DOCS} at /docs`,
    ...(isForJobs && { shownAs: 'dashboard', note: `your jobs; ${DOCS} at /docs` }),
    links: parts.flatMap(({ links = [] }) => links),
  });
  const intake = pluginsOf(project.kinds).some(({ servesRoutes }) => servesRoutes)
    ? [service('webhooks', 'INTAKE_PORT', `${names.web}:${INTAKE_IN_DOCKER}`, ours, { note: 'serves nothing else' })]
    : [];
  const destination = {
    ...databaseOf(names.destination, names.database, 'DESTINATION_PORT', [
      'DESTINATION_DATABASE_URL',
      ...(logsInDestination ? ['ATTEMPT_LOG_URL'] : []),
    ]),
    ...(isForJobs && { shownAs: 'PostgreSQL', noteIfOwn: 'your database' }),
  };

  const sources = Object.entries(project.sources);
  const ofPlugin = parts.find((part) => part.sources)?.sources;
  const systems = sources
    .filter(([, { attached }]) => !attached)
    .flatMap(([name, { port = 0 }], index) => {
      if (!ofPlugin) return [];
      const api = apiOf(name, port, { note: DOCS, links: ofPlugin.links });
      return { name, api, server: ofPlugin.databaseOf(name, index) };
    });
  const attached = sources.flatMap(([name, { port = 0, attached }]) =>
    attached ? { name, api: apiOf(name, port, { note: 'publishes tables' }) } : [],
  );
  const shared = systems.length > 0 ? (ofPlugin?.servers ?? []) : [];
  const databases = [...systems.map(({ server }) => server), destination];
  const broker = hasBroker(project.kinds) ? [MANAGEMENT, RABBITMQ] : [];
  const attemptLog = hasMongod ? MONGODB : LOG_IN_POSTGRES;
  const programs = Object.entries(project.programs).map(([name, { main, files = {}, ...program }]) => {
    const { portVariable, port, path = '', note = '', urlVariable = '' } = program;
    const more = { port, path, note, ...(urlVariable && setting(urlVariable)) };
    const container = `${inCompose(name)}:${port}`;
    return { name, main, files, service: service(name.replaceAll('_', ' '), portVariable, container, ours, more) };
  });
  return {
    ...{ web, intake, systems, attached, programs, destination, databases, shared, attemptLog },
    /** The processes that listen on a port, except consumers. */
    served: [web, ...[...systems, ...attached].map(({ api }) => api), ...programs.map((program) => program.service)],
    servers: [...broker, ...shared, ...databases, ...(logsInDestination ? [] : [attemptLog])],
  };
}

/** Lists the services whose ports a Compose file may publish, in display order. */
export function servicesInDocker(project: Project): Service[] {
  const { served, intake, servers } = servicesOf(project);
  return [...served, ...intake, ...servers, ...IN_DOCKER];
}

export interface Running {
  service: Service;
  url: string;
  copy?: number;
  /** True if the user supplied this URL. */
  isOwn?: boolean;
}

/** Returns the environment variables that pass these services' URLs to our processes. */
export const settingsOf = (running: readonly Running[]): Record<string, string> =>
  Object.fromEntries(
    running.flatMap(({ service: { settings = [], path = '' }, url }) => settings.map((name) => [name, url + path])),
  );

/** Returns the name of a replica: `consumer`, `consumer_2` and so on. */
export const numbered = (name: string, copy: number): string => (copy === 1 ? name : `${name}_${copy}`);

export interface Ports {
  /** Maps setting names to ports. */
  ports: Readonly<Record<string, number>>;
  consumers: readonly number[];
}

/** Returns the URL of a user-provided replacement for this server, if any. Only the destination and the attempt log can be replaced. */
export function ownUrlOf({ settings = [] }: Service, env: NodeJS.ProcessEnv): string | undefined {
  const setting = settings.find((name) => ['DESTINATION_DATABASE_URL', 'ATTEMPT_LOG_URL'].includes(name));
  return (setting && env[setting]) || undefined;
}

interface Place extends Ports {
  password: string;
  /** The data folder. */
  folder: string;
  hasMongod?: boolean;
}

/** Returns the processes to start and every service's address. `env` may specify user-provided servers and additional source APIs. */
export function layOut(
  project: Project,
  { ports, consumers, password, folder, hasMongod }: Place,
  env: NodeJS.ProcessEnv,
) {
  const { web, intake, systems, attached, programs, servers } = servicesOf(project, hasMongod);
  const portOf = ({ variable }: Service) => ports[variable] ?? 0;
  const at = (service: Service, port = portOf(service), host = env.HTTP_HOST): Running => {
    return { service, url: service.url(port, password, addressOf(host)) };
  };
  const opened = intake
    .filter(({ variable }) => variable in ports)
    .map((service) => at(service, portOf(service), env.INTAKE_HOST || env.HTTP_HOST));
  // The services that our processes connect to.
  const used = [
    ...programs.map(({ service }) => at(service)),
    ...servers.map((service) => {
      const url = ownUrlOf(service, env);
      return url === undefined ? at(service) : { service, url, isOwn: true };
    }),
  ];
  const apis = [...systems, ...attached].map(({ name, api }) => ({ name, ...at(api) }));
  // Our own sources come first, so that they take precedence over an entry with the same name in the user's SOURCE_API_URLS.
  const sources = [...apis.map(({ name, url }) => `${name}=${url}`), env.SOURCE_API_URLS];
  const shared = { ...settingsOf(used), QUEUE_MEMBERS: '1', SOURCE_API_URLS: sources.filter((api) => api).join(',') };

  const our = (name: string, main: string, own: Record<string, string>) => ({
    ...{ name, main, env: { ...shared, ...own } },
    /** Startup does not wait for an optional process, because it depends on a server that we do not run. */
    isOptional: false,
  });
  const processes = [
    our(web.title, 'web', {
      WEB_HTTP_PORT: String(portOf(web)),
      ...(opened.length > 0 && { INTAKE_PORT: String(ports.INTAKE_PORT) }),
    }),
    ...systems.map(({ name, api, server }) => {
      const { url } = at(server);
      return our(name, 'source', { SYSTEM: name, HTTP_PORT: String(portOf(api)), SOURCE_DATABASE_URL: url });
    }),
    ...attached.map(({ name, api }) => ({
      ...our(name, 'source', { SYSTEM: name, HTTP_PORT: String(portOf(api)) }),
      isOptional: true,
    })),
    ...consumers.map((port, index) =>
      our(numbered('consumer', index + 1), 'consumer', { CONSUMER_HTTP_PORT: String(port) }),
    ),
    ...programs.map(({ name, service, main, files }) => {
      const own: Record<string, string> = { [service.variable]: String(portOf(service)) };
      for (const [variable, file] of Object.entries(files)) own[variable] = join(folder, file);
      return { ...our(name, main, own), portName: service.variable };
    }),
    ...(env.KAFKA_URL ? [{ ...our('kafka_relay', 'kafka-relay', {}), isOptional: true }] : []),
  ];
  const copies = consumers.map((port, index) => ({ ...at(CONSUMER, port), copy: index + 1 }));
  return { processes, running: [at(web), ...opened, ...apis, ...copies, ...used] };
}
