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
  /** Password of user `ingestion`. Replaces the one of the previous start. */
  password: string;
  env?: NodeJS.ProcessEnv;
  onLine?: (line: string) => void;
}

/** A page of a service, for the table of addresses. */
export type Link = readonly [title: string, path: string, note: string];

/** A server or a process with an address. */
export interface Service {
  title: string;
  /** The setting for its port. It identifies the service. */
  variable: string;
  /** The service and its port in the Compose file, such as `rabbitmq:5672`, or empty if the port is not published. */
  container: string;
  /** `host` is where our processes listen. Servers always listen on 127.0.0.1. */
  url: (port: number, password: string, host?: string) => string;
  /** The default port, if the config determines it. 0 selects a free port. */
  port?: number;
  path?: string;
  note?: string;
  links?: readonly Link[];
  asksForLogin?: true;
  /** The settings that tell processes its URL. */
  settings?: readonly string[];
  /** The name of the source, if this is the API of one. */
  system?: string;
}

/** A PostgreSQL server with one database. `name` is that of its data folder, its log file and its Compose service. */
export interface Database extends Service {
  name: string;
  database: string;
}

export const databaseOf = (name: string, database: string, variable: string, settings: string[]): Database => ({
  ...{ name, database, variable, settings, title: `Postgres ${name}`, container: `${name}:5432` },
  url: (port, password) => `postgres://${loginOf(password)}@127.0.0.1:${port}/${database}`,
});

/** Another server that a plugin needs. */
export interface Server extends Service {
  name: string;
  program: Requirement;
  start: (options: ServerOptions) => Promise<Runner>;
  /** For `init --docker`: its service in the Compose file, and the lines that it adds to the environment of a source. */
  compose: { service: string; environment: string };
}

/** The names of the web process, the destination's server and its database. */
export interface Names {
  web: string;
  destination: string;
  database: string;
}

/** The services and links that a plugin adds to `order-ingestion start` and `init --docker`. */
export interface LauncherPart {
  names?: Names;
  /** Replaces the note next to the address of the web process. */
  note?: string;
  /** Pages of the web process. */
  links?: readonly Link[];
  /** Settings that are saved with the addresses of the running system. */
  saved?: readonly string[];
  /** The servers for this plugin's sources: a database for each of them, and shared servers. */
  sources?: {
    databaseOf: (source: string, index: number) => Database;
    servers: readonly Server[];
    links: readonly Link[];
  };
}
