import { appendFileSync } from 'node:fs';
import { chmod, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort, freePorts } from '../../local/services/ports.ts';
import { startPostgres } from '../../local/services/postgres.ts';
import { findRabbitmq, startRabbitmq } from '../../local/services/servers.ts';
import { startRedis } from '../../plugins/orders/local/redis.ts';
import { openConnection } from '../../rabbitmq/connection.ts';
import { offersDelayedExchange } from '../../rabbitmq/declare.ts';
import { AT_ONCE } from './at-once.ts';
import { CHEAP_LOGINS, PASSWORD } from './secret.ts';
import './unpacked-programs.ts';
import type { RunningBroker } from './vhosts.ts';

/** The servers that every test run needs. */
export interface Servers {
  postgresUrls: string[];
  redisUrl: string;
  /** The installed RabbitMQ. */
  broker: RunningBroker;
}

/** Every server is added to this list as soon as it runs, so that the caller can stop it even if another one fails to start. */
export type Started = { kill: () => Promise<void> }[];

/** Creates a temporary folder for the data and the logs of servers. */
export async function createServersFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'order-ingestion-test-'));
  // The database server may run as another user.
  await chmod(folder, 0o755);
  return folder;
}

/** Starts a PostgreSQL cluster for each test worker, Redis and the installed RabbitMQ. They end with this process at the latest. */
export async function startServers(folder: string, started: Started): Promise<Servers> {
  const installed = findRabbitmq();
  if (installed === undefined) throw new Error('RabbitMQ is not installed. Run make test to see how to install it.');
  const [postgresUrls, redisUrl, broker] = await allOrFirstError([
    allOrFirstError(Array.from({ length: AT_ONCE }, (_, index) => startCluster(`postgres-${index}`, folder, started))),
    startRedisIn(folder, started),
    // Plugins are only compatible with one version.
    startBroker({ name: 'rabbitmq', serverDir: installed, pluginsDir: wantedPlugins() }, folder, started),
  ]);
  return { postgresUrls, redisUrl, broker };
}

export const wantedPlugins = (): string | undefined => process.env.RABBITMQ_PLUGINS_DIR || undefined;

/** Starts the versions of RabbitMQ in TEST_RABBITMQ_DIRS, a list of folders that contain rabbitmq-server. */
export function startOtherBrokers(folder: string, started: Started): Promise<RunningBroker[]> {
  const given = (process.env.TEST_RABBITMQ_DIRS ?? '').split(':').filter((dir) => dir !== '');
  return allOrFirstError(
    given.map((serverDir, index) => startBroker({ name: `rabbitmq-${index + 1}`, serverDir }, folder, started)),
  );
}

async function startCluster(name: string, folder: string, started: Started): Promise<string> {
  const postgres = await startPostgres({
    name,
    folder: join(folder, name),
    port: await freePort(),
    databases: [],
    password: PASSWORD,
    fsync: false,
    // Autovacuum would take locks and change query plans at random moments.
    settings: { ...CHEAP_LOGINS, max_connections: '400', autovacuum: 'off' },
    // Dropping a database has to end its sessions, including those that have not logged in yet.
    grants: ['pg_signal_backend'],
    onLine: logTo(folder, name),
  });
  started.push(postgres);
  return postgres.url('postgres');
}

async function startRedisIn(folder: string, started: Started): Promise<string> {
  const redis = await startRedis({
    folder: join(folder, 'redis'),
    port: await freePort(),
    password: PASSWORD,
    persistent: false,
    onLine: logTo(folder, 'redis'),
  });
  started.push(redis);
  return redis.url;
}

async function startBroker(
  { name, serverDir, pluginsDir }: { name: string; serverDir: string; pluginsDir?: string | undefined },
  folder: string,
  started: Started,
): Promise<RunningBroker> {
  const [port = 0, managementPort = 0] = await freePorts(2);
  const node = await startRabbitmq({
    folder: join(folder, name),
    serverDir,
    port,
    managementPort,
    password: PASSWORD,
    pluginsDir,
    onLine: logTo(folder, name),
  });
  started.push(node);
  const connection = await openConnection(node.url, { heartbeat: 10, prefix: '', name: 'test set-up' });
  await connection.close();
  return {
    available: true,
    series: connection.version.split('.').slice(0, 2).join('.'),
    version: connection.version,
    serverDir,
    pluginsDir,
    url: node.url,
    managementUrl: node.managementUrl,
    hasDelayedExchange: await offersDelayedExchange({ url: node.url, heartbeat: 10, prefix: '' }),
  };
}

/** Like `Promise.all`, but waits for all promises before it rejects, so that everything they started can be stopped. */
export async function allOrFirstError<T extends readonly unknown[]>(starting: {
  [K in keyof T]: Promise<T[K]>;
}): Promise<T> {
  await Promise.allSettled(starting);
  return Promise.all(starting);
}

const logTo = (folder: string, name: string) => (line: string) =>
  appendFileSync(join(folder, `${name}.log`), `${line}\n`);
