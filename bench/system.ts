import { rmSync } from 'node:fs';
import { chmod, mkdir, mkdtemp } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { DATA_FOLDER_VARIABLE, endProcesses, findLeftovers, type ServiceProcess } from '../local/services/process.ts';
import { startPostgres } from '../local/services/postgres.ts';
import { startRabbitmq } from '../local/services/servers.ts';
import { startRedis } from '../plugins/orders/local/redis.ts';
import { type Program, startProgram, startServer } from '../local/services/node-program.ts';
import { freePorts } from '../local/services/ports.ts';
import { newPassword } from '../local/settings.ts';
import { openConnection } from '../rabbitmq/connection.ts';
import { offersDelayedExchange } from '../rabbitmq/declare.ts';
import { dataFolder } from '../runtime/data-folder.ts';
import { eventually } from '../test/harness/eventually.ts';
import '../test/harness/unpacked-programs.ts';
import { callManagement } from '../test/harness/management.ts';
import { queryOnce } from '../test/harness/query-once.ts';
import { allowVhost } from '../test/harness/secret.ts';
import { withoutSettings } from '../test/harness/environment.ts';
import { readCpu, sum, untilQuiet } from './machine.ts';
import { expectFigures } from './result.ts';

export type OurServer = Awaited<ReturnType<typeof startServer>>;

type BrokerOptions = Pick<Parameters<typeof startRabbitmq>[0], 'morePlugins' | 'maxMessageSize'>;

/** Starts all servers that a system needs. They are stopped and deleted when `work` ends or this process exits. */
export const withServices = <T>(work: (services: Services) => Promise<T>, broker: BrokerOptions = {}): Promise<T> =>
  withFolder(async (folder) => work(await startServices(folder, broker)));

/** Provides a folder for the data of servers. It is deleted, and their processes are killed, when `work` ends or this process exits. */
export async function withFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  // The folder for temporary files may be in memory, where syncing is free.
  const parent = dataFolder(process.env);
  await mkdir(parent, { recursive: true, mode: 0o700 });
  const folder = await mkdtemp(join(parent, 'bench-'));
  const remove = () => rmSync(folder, { recursive: true, force: true, maxRetries: 10, retryDelay: 100 });
  process.once('exit', remove);
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(name, () => process.exit(130));
  // The database servers may run as another user.
  await chmod(folder, 0o755);
  try {
    return await work(folder);
  } finally {
    await endProcesses(await findLeftovers(folder));
    remove();
  }
}

async function startServices(folder: string, broker: BrokerOptions) {
  const [managementPort = 0, ...ports] = await freePorts(7);
  const password = newPassword();
  const common = (name: string) => ({
    ...{ name, folder: join(folder, name), port: ports.pop() ?? 0, password },
    env: { ...process.env, [DATA_FOLDER_VARIABLE]: folder },
  });
  // Each scenario starts with a checkpoint, which needs this role.
  // `lastCommitOf` needs the commit times.
  const settings = { track_commit_timestamp: 'on' };
  const postgres = (name: string) =>
    startPostgres({ ...common(name), databases: [], grants: ['pg_checkpoint'], settings });
  const { BENCH_RABBITMQ_DIR: serverDir, RABBITMQ_PLUGINS_DIR: pluginsDir } = process.env;
  const [databases, redis, rabbitmq] = await Promise.all([
    Promise.all(['db1', 'db2', 'endput', 'attempt_log'].map(postgres)),
    startRedis({ ...common('redis'), persistent: true }),
    startRabbitmq({ ...common('rabbitmq'), serverDir, managementPort, pluginsDir, ...broker }),
  ]);
  const maintenance = databases.map((server) => server.url('postgres'));
  return {
    ...{ folder, databases, redis, rabbitmq },
    all: [...databases, redis, rabbitmq],
    /** Runs a statement on each PostgreSQL server. */
    onEach: (text: string) => Promise.all(maintenance.map((url) => queryOnce(url, text))),
    versions: await readVersions(maintenance[0] ?? '', rabbitmq.url),
    /** The values of RETRY_TRANSPORT that the broker supports. `auto` selects the last one. */
    transports: (await offersDelayedExchange({ url: rabbitmq.url, heartbeat: 10, prefix: '' }))
      ? ['ttl', 'plugin']
      : ['ttl'],
  };
}
export type Services = Awaited<ReturnType<typeof startServices>>;

export async function readVersions(postgresUrl: string, rabbitmqUrl: string) {
  const [row] = await queryOnce<{ server_version: string }>(postgresUrl, 'show server_version');
  const connection = await openConnection(rabbitmqUrl, { heartbeat: 10, prefix: '', name: 'bench' });
  await connection.close();
  return { rabbitmq: connection.version, postgres: row?.server_version ?? 'unknown' };
}

/** The options with which Node writes a CPU profile of a process, if BENCH_PROFILE names a folder. */
export function profilingOptions(name: string): string[] {
  const folder = process.env.BENCH_PROFILE;
  return folder === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${resolve(folder, name)}`];
}

/** Used for the database on each server and for the virtual host. */
const NAME = 'bench';

/** Creates an empty system with `settings` for all its processes. Only one can be open at a time. */
export async function openSystem(services: Services, settings: Record<string, string> = {}) {
  const { folder, rabbitmq, redis, databases } = services;
  await services.onEach(`create database ${NAME}`);
  await callManagement(rabbitmq.managementUrl, `/vhosts/${NAME}`, 'PUT');
  await allowVhost(rabbitmq.managementUrl, NAME);
  const client = new Redis(redis.url);
  await client.flushall().finally(() => client.disconnect());
  const [db1 = '', db2 = '', endput = '', attemptLog = ''] = databases.map((server) => server.url(NAME));
  const urls = { rabbitmq: `${rabbitmq.url}/${NAME}`, redis: redis.url, sources: [db1, db2], endput, attemptLog };
  // The user's settings must not change the results. The folder variable identifies processes that outlive the run.
  const shared = {
    ...{ ...withoutSettings(process.env), [DATA_FOLDER_VARIABLE]: folder, LOG_FORMAT: 'json' },
    ...{ RABBITMQ_URL: urls.rabbitmq, RABBITMQ_MANAGEMENT_URL: rabbitmq.managementUrl, REDIS_URL: urls.redis },
    ...{ DESTINATION_DATABASE_URL: endput, ATTEMPT_LOG_URL: attemptLog, DESK_READING: 'anyone', ...settings },
  };
  const inRun = ({ env, ...program }: Program): Program => ({
    ...program,
    nodeOptions: profilingOptions(program.name),
    env: { ...shared, ...env },
  });
  const processes: ServiceProcess[] = [];
  const checkAlive = async () => {
    const dead = [...processes, ...services.all].find((child) => child.hasExited());
    if (dead) throw new Error(`${dead.name} ${await dead.exited}:\n${dead.lastLines()}`);
  };
  const start = async (program: Program): Promise<OurServer> => {
    const server = await startServer(inRun(program));
    processes.push(server);
    await server.ready();
    // A process that is stopped on purpose has not died.
    const stop = () => {
      processes.splice(processes.indexOf(server), 1);
      return server.stop();
    };
    return { ...server, stop };
  };

  return {
    urls,
    checkAlive,
    start,
    /**
     * Starts both source APIs and inserts orders. `positiveShare` of them succeed; the others come last.
     * Resolves with a function that publishes them and resolves with the duration in milliseconds. That function rejects
     * after 5 minutes, which is the timeout of `fetch`.
     */
    async startSources(orders: number, positiveShare: number): Promise<() => Promise<number>> {
      const starting = sharesOf(orders, positiveShare).map(async (rows, index) => {
        const name = `system_${index + 1}`;
        const env = { SYSTEM: name, SOURCE_DATABASE_URL: urls.sources[index] };
        const api = await start({ name, main: 'source', env });
        await call(api, 'POST', '/insert-data', rows);
        return () => call<{ state: string; published: number }>(api, 'POST', '/process/run?wait=true');
      });
      const publishers = await Promise.all(starting);
      return async () => {
        const began = performance.now();
        const runs = await Promise.all(publishers.map((publish) => publish()));
        const finished = runs.filter(({ state }) => state === 'finished').length;
        const published = sum(runs.map((run) => run.published));
        expectFigures({ published: orders, finished: runs.length }, { published, finished });
        return performance.now() - began;
      };
    },
    /** Starts a load generator (see `load.ts`). `said` waits for a word and resolves with its number. */
    async startLoad([which = '', ...args]: string[]) {
      const told = new Map<string, number>();
      const onLine = (line: string) => {
        const [word = '', number] = line.split(' ');
        told.set(word, Number(number));
      };
      const child = await startProgram(
        inRun({ name: which.replace('-', '_'), main: 'bench/load.ts', args: [which, ...args], onLine }),
      );
      processes.push(child);
      const said = async (word: string): Promise<number> => {
        while (!told.has(word)) {
          await checkAlive();
          await sleep(5);
        }
        return told.get(word) ?? 0;
      };
      return { ...child, said };
    },
    lastLines: () => [...processes, rabbitmq].map((child) => `== ${child.name}, last lines\n${tail(child)}`).join('\n'),
    readCpu: () => readCpu([...services.all, ...processes]),
    /** Waits until the servers are idle. */
    async settleDown(): Promise<void> {
      await services.onEach('checkpoint');
      await untilQuiet([...services.all, ...processes]);
    },
    async close(): Promise<void> {
      await Promise.all(processes.splice(0).map((child) => child.stop()));
      await callManagement(rabbitmq.managementUrl, `/vhosts/${NAME}`, 'DELETE');
      // Dropping fails while autovacuum is working on the database.
      await eventually(() => services.onEach(`drop database if exists ${NAME} with (force)`));
    },
  };
}
export type System = Awaited<ReturnType<typeof openSystem>>;

/**
 * When the last change to a table was committed, as the server recorded it (epoch ms). Exact, while a process that reports its own progress
 * is asked too late, and answers late.
 */
export async function lastCommitOf(url: string, table: string): Promise<number> {
  const text = `select extract(epoch from max(pg_xact_commit_timestamp(xmin)))::float8 * 1000 as at from ${table}`;
  return (await queryOnce<{ at: number | null }>(url, text))[0]?.at ?? 0;
}

const tail = (child: ServiceProcess) => child.lastLines().split('\n').slice(-10).join('\n');

export async function readMetrics(our: OurServer): Promise<string> {
  const answer = await fetch(`${our.url}/metrics`, { signal: AbortSignal.timeout(30_000) });
  if (!answer.ok) throw new Error(`/metrics of ${our.name} was answered with ${answer.status}`);
  return answer.text();
}

/** Rejects unless the response is successful. */
export async function call<T>(our: OurServer, method: string, path: string, body?: object, token = ''): Promise<T> {
  const json = body && { 'content-type': 'application/json' };
  const headers = { ...json, ...(token && { authorization: `Bearer ${token}` }) };
  const answer = await fetch(`${our.url}/v0${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${method} ${path} of ${our.name} was answered with ${answer.status}: ${text}`);
  return JSON.parse(text || 'null') as T;
}

/** Divides orders between the two sources. `positiveShare` of them succeed. */
export function sharesOf(orders: number, positiveShare: number) {
  return [Math.ceil(orders / 2), Math.floor(orders / 2)].map((rows) => {
    const positive_inserts = Math.round(rows * positiveShare);
    return { positive_inserts, negative_inserts: rows - positive_inserts };
  });
}
