// Describes what the launcher runs. Plugins import this file, so it must not import anything that starts a process.
import type { Runner } from './supervise.ts';

/** @internal */
declare module '../messages/plugin.ts' {
  interface Plugin {
    /** The servers and addresses that the plugin adds to `start`. */
    launcher?: LauncherPart;
  }
}

/** The user name for every server that we start. */
export const USER = 'ingestion';

export const loginOf = (password: string): string => `${USER}:${encodeURIComponent(password)}`;

/** A program that has to be installed to run a server without Docker. */
export type Requirement = 'redis-server' | 'rabbitmq-server' | 'epmd';

export interface ServerOptions {
  name?: string;
  folder: string;
  port: number;
  /** The `ingestion` user's password. Overwrites any password set by a previous start. */
  password: string;
  env?: NodeJS.ProcessEnv;
  onLine?: (line: string) => void;
}

/** A link to one of a service's pages, shown in the address table. */
export type Link = readonly [title: string, path: string, note: string];

/** Anything that the launcher runs on a port: a server such as RabbitMQ, or one of our Node processes. */
export interface Service {
  title: string;
  /** Replaces the title in the table of addresses. */
  shownAs?: string;
  /** What that table says about a user-provided server, instead of naming its setting. */
  noteIfOwn?: string;
  /** The name of the port setting, which doubles as the service's ID. */
  variable: string;
  /** The service and its port in the Compose file, such as `rabbitmq:5672`, or empty if the port is not published. */
  container: string;
  /** Builds the service's URL. `host` applies only to our Node processes: databases and the broker always listen on 127.0.0.1. */
  url: (port: number, password: string, host?: string) => string;
  /** The default port, if defined by the config. 0 selects a free port. */
  port?: number;
  path?: string;
  note?: string;
  links?: readonly Link[];
  asksForLogin?: true;
  /** The settings that pass this service's URL to our processes. */
  settings?: readonly string[];
  /** The source's name, if this service is a source API. */
  system?: string;
}

/** A PostgreSQL server with one database. `name` is used for the data folder, the log file and the Compose service. */
export interface Database extends Service {
  name: string;
  database: string;
}

export const databaseOf = (name: string, database: string, variable: string, settings: string[]): Database => ({
  ...{ name, database, variable, settings, title: `Postgres ${name}`, container: `${name}:5432` },
  url: (port, password) => `postgres://${loginOf(password)}@127.0.0.1:${port}/${database}`,
});

/** An additional server required by a plugin. */
export interface Server extends Service {
  name: string;
  program: Requirement;
  start: (options: ServerOptions) => Promise<Runner>;
  /** Compose snippets for `init --docker`: the service definition, and extra lines for each source's environment. */
  compose: { service: string; environment: string };
}

/** The names of the web process, the destination server and the destination database. */
export interface Names {
  web: string;
  destination: string;
  database: string;
}

/** The names in a project with orders. Any other project keeps them if its data is already stored under them. */
export const DEMONSTRATION_NAMES: Names = { web: 'storefront', destination: 'endput', database: 'db_postgres_endput' };

/** The services and links that a plugin adds to `order-ingestion start` and `init --docker`. */
export interface LauncherPart {
  names?: Names;
  /** Overrides the note shown next to the web process's address. */
  note?: string;
  /** Links to pages served by the web process. */
  links?: readonly Link[];
  /** Extra settings to save in the running system's address file. */
  saved?: readonly string[];
  /** The servers this plugin's sources need: one database per source, plus any shared servers. */
  sources?: {
    databaseOf: (source: string, index: number) => Database;
    servers: readonly Server[];
    links: readonly Link[];
  };
}
