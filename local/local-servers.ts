import { join } from 'node:path';
import { LOG_IN_POSTGRES, MANAGEMENT, ownUrlOf, type Project, RABBITMQ, servicesOf } from './layout.ts';
import type { Launch } from './running.ts';
import type { Database, ServerOptions, Service } from './service.ts';
import { queryStopped, startPostgres } from './services/postgres.ts';
import { findRabbitmq, startMongodb, startRabbitmq } from './services/servers.ts';
import { STORE_QUERY } from './store-check.ts';
import type { Part, Runner } from './supervise.ts';
import { BUDGETS, mostConnections } from '../runtime/budgets.ts';

/**
 * Returns PostgreSQL's `max_connections`: the budgets of our processes, and 64 for everything else, which makes 100 by default. Keep the limit
 * low, because macOS reserves a file descriptor for each allowed connection.
 */
export function connectionsFor(consumers: number, budget?: number): number {
  const most = mostConnections(Math.max(1, consumers), 1, budget ? { consumer: budget, web: budget } : BUDGETS);
  return 64 + most.connections + most.inQuarantine;
}

/** A server to supervise. PostgreSQL servers also have a `check` function, which reads their storage format before they start. */
type ServerPart = Part & { check?: () => Promise<string> };

/** Whether we have to run PostgreSQL, because the user has not supplied all databases. */
export function needsPostgres(project: Project, env: NodeJS.ProcessEnv, hasMongod: boolean): boolean {
  const { databases, servers } = servicesOf(project, hasMongod);
  return [...databases, LOG_IN_POSTGRES].some((one) => servers.includes(one) && ownUrlOf(one, env) === undefined);
}

/** Defines the servers a project needs when running without Docker. `ports` maps setting names to ports. */
export function serverParts(
  { env, settings, screen }: Pick<Launch, 'env' | 'settings' | 'screen'>,
  project: Project,
  ports: Readonly<Record<string, number>>,
  hasMongod: boolean,
): ServerPart[] {
  const { folder, SERVERS_PASSWORD: password, RABBITMQ_PLUGINS_DIR: pluginsDir } = settings;
  const { databases, shared, attemptLog, servers } = servicesOf(project, hasMongod);
  const portOf = ({ variable }: Service) => ports[variable] ?? 0;
  const placeOf = (name: string) => ({ name, folder: join(folder, name), env, onLine: screen.server(name) });
  const part = (name: string, service: Service, start: (options: ServerOptions) => Promise<Runner>): Part => ({
    name,
    start: async (started) => started(await start({ ...placeOf(name), port: portOf(service), password })),
  });
  const max_connections = String(connectionsFor(settings.CONSUMERS, Number(env.DESTINATION_CONNECTIONS)));
  const postgres = (server: Database): ServerPart => {
    const { name, database } = server;
    return {
      ...part(name, server, (options) =>
        startPostgres({ ...options, name, databases: [database], settings: { max_connections } }),
      ),
      check: () => queryStopped(placeOf(name), STORE_QUERY, database),
    };
  };
  const log = hasMongod
    ? part('attempt_log', attemptLog, (options) => startMongodb({ ...options, folder: join(folder, 'mongodb') }))
    : postgres(LOG_IN_POSTGRES);
  const broker = { serverDir: findRabbitmq(env.PATH), managementPort: portOf(MANAGEMENT), pluginsDir };
  const isOurs = (service: Service) => servers.includes(service) && ownUrlOf(service, env) === undefined;
  return [
    ...databases.filter(isOurs).map(postgres),
    ...shared.map((server) => part(server.name, server, server.start)),
    ...(isOurs(RABBITMQ) ? [part('rabbitmq', RABBITMQ, (options) => startRabbitmq({ ...options, ...broker }))] : []),
    ...(isOurs(attemptLog) ? [log] : []),
  ];
}
