import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { inject } from 'vitest';
import { freePorts } from '../../local/services/ports.ts';
import { DATA_FOLDER_VARIABLE, runToEnd } from '../../local/services/process.ts';
import { startPostgres } from '../../local/services/postgres.ts';
import { startRabbitmq } from '../../local/services/servers.ts';
import { startRedis } from '../../plugins/orders/local/redis.ts';
import './end-with-worker.ts';
import { CHEAP_LOGINS, PASSWORD, withSecret } from './secret.ts';

/** The environment of servers. It identifies them, so that the global setup can stop those that a test leaves behind. */
export const surroundings = () => ({ ...process.env, [DATA_FOLDER_VARIABLE]: inject('services').folder });

interface Running {
  stop: () => Promise<void>;
  kill: () => Promise<void>;
  pause: () => void;
  resume: () => void;
}

/** Creates a server's folder before its first start. */
type Fill = (folder: string) => Promise<void>;

/** A server that belongs to one test, which can stop, kill, pause, restart or wipe it. Its address does not change. */
export interface PrivateServer {
  /** Starts or restarts the server with its existing data. Resolves when it is ready. */
  start: () => Promise<void>;
  /** Stops the server cleanly. */
  stop: () => Promise<void>;
  /** Sends SIGKILL to all its processes. */
  kill: () => Promise<void>;
  /** The server stays connected but stops responding until `resume`. */
  pause: () => void;
  resume: () => void;
  /** Deletes its data. The server must not be running. */
  wipe: () => Promise<void>;
  /** Kills the server and deletes its data. */
  remove: () => Promise<void>;
}

/**
 * Starts a PostgreSQL server with these databases. It syncs to disk, so a kill loses no committed data. With the grant `postgres`, its
 * user can `set role postgres`.
 */
export async function privatePostgres(databases: readonly string[] = [], grants: readonly string[] = [], fill?: Fill) {
  const [port = 0] = await freePorts(1);
  const server = await startPrivate(
    'postgres',
    (folder) =>
      startPostgres({
        ...{ name: 'private postgres', folder, port, databases, env: surroundings() },
        password: PASSWORD,
        settings: CHEAP_LOGINS,
        // A test that causes deadlocks sets a long timeout for itself, so that the other side is aborted.
        grants: ['set on parameter deadlock_timeout', ...grants],
      }),
    fill,
  );
  return { ...server, port, url: (database: string) => withSecret(`postgres://127.0.0.1:${port}/${database}`) };
}

/** Starts a Redis server. */
export async function privateRedis() {
  const [port = 0] = await freePorts(1);
  const server = await startPrivate('redis', (folder) =>
    startRedis({ folder, port, password: PASSWORD, persistent: true, env: surroundings() }),
  );
  return { ...server, port, url: withSecret(`redis://127.0.0.1:${port}`) };
}

/**
 * Starts a RabbitMQ node from `serverDir`, see `TestBroker`. On 3.10.8, a queue that is less than two seconds old when the node is
 * killed may be empty after the restart.
 */
export async function privateRabbitmq(serverDir: string, pluginsDir?: string) {
  const [port = 0, managementPort = 0] = await freePorts(2);
  let environment: NodeJS.ProcessEnv = {};
  const server = await startPrivate('rabbitmq', async (folder) => {
    const started = await startRabbitmq({
      ...{ folder, serverDir, port, managementPort, pluginsDir, env: surroundings() },
      password: PASSWORD,
    });
    environment = started.env;
    return started;
  });
  return {
    ...server,
    port,
    /** Runs `rabbitmqctl` on the node. Rejects with its output if it fails. */
    control: (...args: string[]) =>
      runToEnd({ name: 'rabbitmqctl', file: join(serverDir, 'rabbitmqctl'), args, env: environment }),
    url: withSecret(`amqp://127.0.0.1:${port}`),
    managementUrl: withSecret(`http://127.0.0.1:${managementPort}`),
  };
}

/** Starts a server with a new folder inside that of the run. */
export async function startPrivate(name: string, start: (folder: string) => Promise<Running>, fill?: Fill) {
  const folder = await mkdtemp(join(inject('services').folder, `private-${name}-`));
  await chmod(folder, 0o755);
  const data = join(folder, 'server');
  let running: Running | undefined;
  const end = async (how: 'stop' | 'kill') => {
    const ending = running;
    running = undefined;
    await ending?.[how]();
  };
  const server: PrivateServer = {
    start: async () => {
      running ??= await start(data);
    },
    stop: () => end('stop'),
    kill: () => end('kill'),
    pause: () => running?.pause(),
    resume: () => running?.resume(),
    wipe: async () => {
      if (running) throw new Error(`${name} is running: stop or kill it before deleting its data`);
      await rm(data, { recursive: true, force: true });
    },
    remove: async () => {
      await end('kill');
      await rm(folder, { recursive: true, force: true });
    },
  };
  try {
    await fill?.(data);
    await server.start();
  } catch (error) {
    await server.remove();
    throw error;
  }
  return { ...server, folder: data };
}
