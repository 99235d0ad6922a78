/** Runs the programs of one contender for one row, with their own database and virtual host. */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePorts } from '../../local/services/ports.ts';
import { startRedis } from '../../plugins/orders/local/redis.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { allowVhost } from '../../test/harness/secret.ts';
import { cpuBetween, readCpu, readPeakMegabytes } from '../machine.ts';
import { expectFigures, perSecond } from '../result.ts';
import { profilingOptions, readVersions } from '../system.ts';
import type { Contender, MessageRow } from './plan.ts';
import type { Stage } from './stage.ts';

/** Starts the servers that all rows of messages share. */
export async function startServers(stage: Stage) {
  const { folder, password, env } = stage;
  const [port = 0] = await freePorts(1);
  const redis = stage.add(await startRedis({ folder: join(folder, 'redis'), port, password, env, persistent: true }));
  // Tracking statements takes CPU time, so only the databases of the idle row turn it on.
  const settings = {
    max_connections: '300',
    shared_preload_libraries: 'pg_stat_statements',
    'pg_stat_statements.track': 'none',
  };
  const [postgres, rabbitmq] = await Promise.all([stage.startDatabase('postgres', settings), stage.startBroker()]);
  await postgres.client.query('create extension pg_stat_statements');
  return { stage, postgres, rabbitmq, redis, versions: await readVersions(postgres.url, rabbitmq.url) };
}
export type Servers = Awaited<ReturnType<typeof startServers>>;

const TABLE = 'create table payments (id int primary key, account text, email text, cents int, position bigserial)';

type Role = 'consumer' | 'web' | 'sender';

export function createSession({ stage, postgres, rabbitmq, redis }: Servers, contender: Contender, row: MessageRow) {
  const name = `${row.name}_${contender}`.replaceAll('-', '_');
  const databaseUrl = postgres.urlOf(name);
  const children = new Map<Role, ChildProcess>();
  const exits: Promise<string>[] = [];
  let hasVhost = false;
  let output = '';
  let sent = 0;

  /** Resolves with the next message of a program. Rejects if any program exits first, which they also do if they are stuck. */
  const replyOf = <Reply>(role: Role) =>
    new Promise<Reply>((resolve, reject) => {
      children.get(role)?.once('message', (reply) => resolve(reply as Reply));
      void Promise.race(exits).then((reason) => reject(new Error(reason)));
    });
  const ask = <Reply>(role: Role, request: object) => {
    children.get(role)?.send(request);
    return replyOf<Reply>(role);
  };

  async function startProgram(role: Role, env: NodeJS.ProcessEnv): Promise<void> {
    const options = { env, cwd: stage.folder, silent: true, execArgv: profilingOptions(`${name}_${role}`) };
    const child = fork(join(import.meta.dirname, 'programs/main.js'), [contender, role, JSON.stringify(row)], options);
    const log = (text: unknown) => (output = (output + String(text)).slice(-3_000));
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', log);
    children.set(role, child.on('error', log));
    exits.push(new Promise((resolve) => child.once('exit', () => resolve(`The ${role} has exited`))));
    await replyOf(role);
  }

  return {
    lastOutput: () => output,

    async start(): Promise<void> {
      await queryOnce(postgres.url, `create database ${name}`);
      await queryOnce(databaseUrl, TABLE);
      if (row.name === 'idle')
        await queryOnce(postgres.url, `alter database ${name} set pg_stat_statements.track = 'top'`);
      if (contender === 'bullmq') {
        const client = new Redis(redis.url);
        await client.flushall().finally(() => client.disconnect());
      } else if ((contender === 'ours' && row.broker !== false) || contender === 'amqplib') {
        await callManagement(rabbitmq.managementUrl, `/vhosts/${name}`, 'PUT');
        hasVhost = true;
        await allowVhost(rabbitmq.managementUrl, name);
      }
      const [consumerPort, webPort] = (await freePorts(2)).map(String);
      const env = {
        ...stage.env,
        DESTINATION_DATABASE_URL: databaseUrl,
        ATTEMPT_LOG_URL: databaseUrl,
        // In a row without a broker, this virtual host does not exist, so nothing can use it unnoticed.
        RABBITMQ_URL: `${rabbitmq.url}/${name}`,
        RABBITMQ_MANAGEMENT_URL: rabbitmq.managementUrl,
        REDIS_URL: redis.url,
        CONSUMER_HTTP_PORT: consumerPort,
        WEB_HTTP_PORT: webPort,
        WEBHOOK_SECRET: stage.password,
      };
      // The consumer creates the queues and tables.
      await startProgram('consumer', env);
      const hasWeb = (row.via === 'http' || row.via === 'webhook') && (contender === 'ours' || contender === 'bullmq');
      await Promise.all([startProgram('sender', env), hasWeb ? startProgram('web', env) : undefined]);
    },

    /** Times `count` messages, from the first send until the last one is completed. The sender waits about `pause` ms before each call. */
    async run(count: number, { pause = 0, isWarmUp = false }) {
      const request = { first: sent, count, pause };
      sent += count;
      const programs = [...children].map(([name, { pid }]) => ({ name, pid }));
      const watched = [...stage.processes, ...programs];
      await ask('consumer', request);
      const before = isWarmUp ? undefined : await readCpu(watched);
      const [{ endedAt, latencies }, { startedAt }] = await Promise.all([
        replyOf<{ endedAt: number; latencies: number[] }>('consumer'),
        ask<{ startedAt: number }>('sender', request),
      ]);
      const { cpu } = cpuBetween(before, before && (await readCpu(watched)), count);
      const megabytes = await readPeakMegabytes(programs);
      return { count, rate: perSecond(count, endedAt - startedAt), latencies, cpu, megabytes };
    },

    /** Rejects unless each message has its row, with the right values and, if required, in the order of its account. */
    async checkRows(): Promise<void> {
      if (!row.writes) return;
      const [found = {}] = await queryOnce<Record<string, number>>(
        databaseUrl,
        `select count(*)::int as stored, count(*) filter (where position < previous)::int as early,
                count(*) filter (where (account, email, cents) = ('account-' || id % 1000, 'user' || id || '@example.com', id % 9999))::int as correct
           from (select *, lag(position) over (partition by account order by id) as previous from payments) p`,
      );
      expectFigures({ stored: sent, correct: sent, ...(row.isOrdered && { early: 0 }) }, found);
    },

    async countStatements(): Promise<number> {
      if ([...children.values()].some((child) => !child.connected)) throw new Error(await Promise.race(exits));
      const text =
        'select sum(calls)::int as calls from pg_stat_statements join pg_database d on d.oid = dbid where datname = $1';
      return (await queryOnce<{ calls: number }>(postgres.url, text, [name]))[0]?.calls ?? NaN;
    },

    /** Ends the programs and deletes their data, so that its cleanup does not slow down the next row. */
    async stop(): Promise<void> {
      // Node writes a profile only if the process exits by itself.
      for (const child of children.values())
        if (process.env.BENCH_PROFILE && child.connected) child.disconnect();
        else child.kill('SIGKILL');
      await Promise.all(exits);
      if (hasVhost) await callManagement(rabbitmq.managementUrl, `/vhosts/${name}`, 'DELETE');
      hasVhost = false;
      await queryOnce(postgres.url, `drop database if exists ${name} with (force)`);
    },
  };
}
export type Session = ReturnType<typeof createSession>;
export type Round = Awaited<ReturnType<Session['run']>>;
