import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { freePort, freePorts } from '../../local/services/ports.ts';
import { startPostgres } from '../../local/services/postgres.ts';
import { DATA_FOLDER_VARIABLE, type ServiceProcess } from '../../local/services/process.ts';
import { startRabbitmq } from '../../local/services/servers.ts';
import { newPassword } from '../../local/settings.ts';
import { withoutSettings } from '../../test/harness/environment.ts';

export const DATABASE = 'shop';

/** The same for all servers. fsync, synchronous_commit, full_page_writes and autovacuum are on by default. */
const SETTINGS = { shared_buffers: '512MB', max_wal_size: '8GB', checkpoint_timeout: '30min', timezone: 'UTC' };

/** Runs `work` with new servers in a new folder inside `parent`. Kills its processes and deletes its data afterwards. */
export async function withStage<T>(parent: string, work: (stage: Stage) => Promise<T>): Promise<T> {
  const folder = await mkdtemp(join(parent, 'turn-'));
  // The database servers may run as another user.
  await chmod(folder, 0o755);
  const stage = createStage(folder);
  try {
    return await work(stage);
  } finally {
    for (const child of stage.processes.toReversed()) await child.kill();
    await rm(folder, { recursive: true, force: true });
  }
}

function createStage(folder: string) {
  const password = newPassword();
  // The user's settings must not change the results. The folder variable identifies processes that outlive the run.
  const env = { ...withoutSettings(process.env), [DATA_FOLDER_VARIABLE]: folder };
  const processes: ServiceProcess[] = [];
  /** Counts the CPU time of a process, and kills it at the end. */
  const add = <Child extends ServiceProcess>(child: Child): Child => {
    processes.push(child);
    return child;
  };

  /** Repeats `check` every few milliseconds until it resolves with true. Rejects if a process exits, or after `limit` milliseconds. */
  async function until(what: string, check: () => Promise<boolean>, every: number, limit: number): Promise<void> {
    const giveUpAt = Date.now() + limit;
    while (!(await check())) {
      const dead = processes.find((child) => child.hasExited());
      if (dead) throw new Error(`${dead.name} ${await dead.exited}:\n${dead.lastLines()}`);
      if (Date.now() > giveUpAt) throw new Error(`waited ${limit / 1_000} s for ${what}`);
      await sleep(every);
    }
  }

  async function startBroker() {
    const [port = 0, managementPort = 0] = await freePorts(2);
    const { BENCH_RABBITMQ_DIR: serverDir, RABBITMQ_PLUGINS_DIR: pluginsDir } = process.env;
    const place = { folder: join(folder, 'rabbitmq'), port, managementPort, password, env };
    return add(await startRabbitmq({ ...place, serverDir, pluginsDir }));
  }

  /** Starts a PostgreSQL server with an empty database. */
  async function startDatabase(name: string, ownSettings: Record<string, string>) {
    const place = { name, folder: join(folder, name), port: await freePort(), password, env };
    const settings = { ...SETTINGS, ...ownSettings };
    const server = add(await startPostgres({ ...place, databases: [DATABASE], grants: ['postgres'], settings }));
    const url = server.url(DATABASE);
    const connect = async () => {
      const client = new pg.Client(url);
      // The server is killed while its clients are still connected.
      client.on('error', () => undefined);
      await client.connect();
      return client;
    };
    const client = await connect();
    // Logical replication needs a superuser. Parallel workers of our checks would take the CPU from the contender.
    await client.query(
      `set role postgres; alter role session_user superuser; reset role; set max_parallel_workers_per_gather = 0`,
    );
    /** Resolves with the first column of the first row as a number, or with NaN if there is no row. */
    const number = async (text: string, values: unknown[] = []) =>
      Number((await client.query<unknown[]>({ text, values, rowMode: 'array' })).rows[0]?.[0]);
    return { url, urlOf: server.url, port: server.port, pid: server.pid, client, connect, number };
  }

  return { folder, password, env, processes, add, until, startBroker, startDatabase };
}
export type Stage = ReturnType<typeof createStage>;
export type Database = Awaited<ReturnType<Stage['startDatabase']>>;
