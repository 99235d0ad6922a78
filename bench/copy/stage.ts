import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { freePort } from '../../local/services/ports.ts';
import { startPostgres } from '../../local/services/postgres.ts';
import { DATA_FOLDER_VARIABLE, type ServiceProcess } from '../../local/services/process.ts';
import { newPassword } from '../../local/settings.ts';
import { withoutSettings } from '../../test/harness/environment.ts';

export const DATABASE = 'shop';

const TABLE = `
  create table items (
    id bigint primary key, revision integer not null, customer text not null, reference uuid not null,
    total numeric(14, 2), paid boolean, created_at timestamptz not null, details jsonb)`;
const ROWS = `
  insert into items
  select n, 0, 'Customer ' || left(md5(n::text), 8 + n % 24), md5('r' || n)::uuid, nullif(n % 100000, 7) / 100.0, n % 3 = 0,
         timestamptz '2025-01-01' + n * interval '1.000123 s', jsonb_build_object('channel', 'web', 'items', n % 9)
    from generate_series(1, $1::int) n`;

/** The same for all servers. fsync, synchronous_commit, full_page_writes and autovacuum are on by default. */
const SETTINGS = { shared_buffers: '512MB', max_wal_size: '8GB', checkpoint_timeout: '30min', timezone: 'UTC' };

/** Milliseconds after which a wait fails. */
const TIME_LIMIT = 1_800_000;

export type WalLevel = 'replica' | 'logical';

/** Runs one turn with new servers in a new folder inside `parent`. Kills its processes and deletes its data afterwards. */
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

  /** Repeats `check` every few milliseconds until it resolves with true. Rejects if a process exits. */
  async function until(what: string, check: () => Promise<boolean>, every = 50): Promise<void> {
    const giveUpAt = Date.now() + TIME_LIMIT;
    while (!(await check())) {
      const dead = processes.find((child) => child.hasExited());
      if (dead) throw new Error(`${dead.name} ${await dead.exited}:\n${dead.lastLines()}`);
      if (Date.now() > giveUpAt) throw new Error(`waited ${TIME_LIMIT / 60_000} minutes for ${what}`);
      await sleep(every);
    }
  }

  /** Starts a PostgreSQL server whose table `items` has this number of rows. */
  async function startDatabase(name: string, rows: number, walLevel: WalLevel = 'replica') {
    const place = { name, folder: join(folder, name), port: await freePort(), password, env };
    const settings = { ...SETTINGS, wal_level: walLevel };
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
      `set role postgres; alter role session_user superuser; reset role; set max_parallel_workers_per_gather = 0; ${TABLE}`,
    );
    if (rows > 0) {
      await client.query(ROWS, [rows]);
      await client.query('vacuum freeze analyze');
    }
    await client.query('checkpoint');
    /** Resolves with the first column of the first row as a number, or with NaN if there is no row. */
    const number = async (text: string, values: unknown[] = []) =>
      Number((await client.query<unknown[]>({ text, values, rowMode: 'array' })).rows[0]?.[0]);
    return { url, port: server.port, client, connect, number };
  }

  return { folder, password, env, processes, add, until, startDatabase };
}
export type Stage = ReturnType<typeof createStage>;
export type Database = Awaited<ReturnType<Stage['startDatabase']>>;

/** A tool that copies the table `items`. */
export interface Contender {
  title: string;
  /** The level that the tool needs in the source. */
  walLevel: WalLevel;
  /** Downloads what is missing. */
  install?: () => Promise<void>;
  /** Starts everything that can run before the copy. */
  prepare: (stage: Stage, source: Database, destination: Database) => Promise<Copier>;
}

export interface Copier {
  /** Starts the copy. */
  begin: () => Promise<void>;
  /** Resolves with the ID of the process that reads changes from the source. It is suspended while a backlog builds up. */
  findReader: () => Promise<number>;
  /** The processes whose memory counts. Brokers and database servers are left out. */
  workers: readonly ServiceProcess[];
}

/** Resolves with the ID of the process that decodes the log of a source. */
export async function findWalSender({ until }: Stage, source: Database): Promise<number> {
  const read = () => source.number(`select pid from pg_stat_replication where state = 'streaming'`);
  await until('the WAL sender', async () => (await read()) > 0);
  return read();
}
