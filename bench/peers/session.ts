/** Runs the programs of one contender for one row, with their own database and virtual host. */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePorts } from '../../local/services/ports.ts';
import { startRedis } from '../../plugins/orders/local/redis.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { allowVhost } from '../../test/harness/secret.ts';
import { readCpu, readPeakMegabytes, sum } from '../machine.ts';
import { expectFigures } from '../result.ts';
import { profilingOptions, readVersions } from '../system.ts';
import type { Contender, MessageRow } from './plan.ts';
import { type Stage, withStage } from './stage.ts';
import type { Outcome } from './table.ts';

/** Starts the servers that all rows of messages share. */
export async function startServers(stage: Stage) {
  const { folder, password, env } = stage;
  const [port = 0] = await freePorts(1);
  const redis = stage.add(await startRedis({ folder: join(folder, 'redis'), port, password, env, persistent: true }));
  const settings = { max_connections: '300' };
  const [postgres, rabbitmq] = await Promise.all([stage.startDatabase('postgres', settings), stage.startBroker()]);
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

  /** Resolves with a program's reply to a command. Rejects if any program exits first, which they also do if they are stuck. */
  const replyOf = <Reply>(role: Role, command: string) =>
    new Promise<Reply>((resolve, reject) => {
      const onMessage = (message: { command: string; reply: Reply }) => {
        if (message.command !== command) return;
        children.get(role)?.off('message', onMessage);
        resolve(message.reply);
      };
      children.get(role)?.on('message', onMessage);
      void Promise.race(exits).then((reason) => reject(new Error(reason)));
    });
  const ask = <Reply>(role: Role, command: string, request = {}) => {
    children.get(role)?.send({ command, request });
    return replyOf<Reply>(role, command);
  };
  const programs = () => [...children].map(([name, { pid }]) => ({ name, pid }));

  async function startProgram(role: Role, env: NodeJS.ProcessEnv): Promise<void> {
    const options = { env, cwd: stage.folder, silent: true, execArgv: profilingOptions(`${name}_${role}`) };
    const child = fork(join(import.meta.dirname, 'programs/main.js'), [contender, role, JSON.stringify(row)], options);
    const log = (text: unknown) => (output = (output + String(text)).slice(-3_000));
    for (const stream of [child.stdout, child.stderr]) stream?.on('data', log);
    children.set(role, child.on('error', log));
    exits.push(new Promise((resolve) => child.once('exit', () => resolve(`The ${role} has exited`))));
    await replyOf(role, 'start');
  }

  const outcome: Outcome = { contender, figures: {} };
  const session = {
    outcome,
    databaseUrl,

    /** Runs a step, unless an earlier one has failed. A contender that fails drops out of the row, and the others continue. */
    async attempt(step: () => Promise<unknown>): Promise<void> {
      if (outcome.error !== undefined) return;
      try {
        await step();
      } catch (error) {
        outcome.error = `${reasonOf(error)}\n${output}`;
        await session.stop();
      }
    },

    async start(): Promise<void> {
      await queryOnce(postgres.url, `create database ${name}`);
      await queryOnce(databaseUrl, TABLE);
      if (contender === 'bullmq') {
        const client = new Redis(redis.url);
        await client.flushall().finally(() => client.disconnect());
      } else if (contender === 'ours' || contender === 'amqplib') {
        await callManagement(rabbitmq.managementUrl, `/vhosts/${name}`, 'PUT');
        hasVhost = true;
        await allowVhost(rabbitmq.managementUrl, name);
      }
      const [consumerPort, webPort] = (await freePorts(2)).map(String);
      const env = {
        ...stage.env,
        DESTINATION_DATABASE_URL: databaseUrl,
        ATTEMPT_LOG_URL: databaseUrl,
        // Without a broker, this virtual host does not exist, so nothing can use it unnoticed.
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

    /** Prepares the consumer for a round of `count` messages. */
    expect: (count: number) => ask('consumer', 'expect', { first: sent, count }),

    /** Sends the messages of the round, and waits about `pause` ms before each call. All programs report times on the same clock. */
    send(count: number, pause = 0) {
      const first = sent;
      sent += count;
      return ask<{ startedAt: number }>('sender', 'send', { first, count, pause });
    },

    /** Waits until the round is completed. `overtaken` is the most messages of a higher priority that any message started ahead of. */
    finish: () => ask<{ firstAt: number; endedAt: number; overtaken: number }>('consumer', 'finish'),

    /** Resolves with the number of messages handled in this round, and the latencies of those that are in a range of positions. */
    progress: (from: number, to: number) =>
      ask<{ handled: number; latencies: number[] }>('consumer', 'progress', { from, to }),

    /** Stops the consumer, but keeps its process. */
    stopConsumer: () => ask('consumer', 'stop'),
    restartConsumer: () => ask<{ startedAt: number; readyAt: number }>('consumer', 'restart'),

    /** Covers the programs, and only the servers that this contender uses. */
    readCpu: () =>
      readCpu([
        { name: 'postgres', pid: postgres.pid },
        ...(hasVhost ? [rabbitmq] : []),
        ...(contender === 'bullmq' ? [redis] : []),
        ...programs(),
      ]),
    readPeakMegabytes: () => readPeakMegabytes(programs()),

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

    /** Resolves with the number of database transactions that the programs have finished. */
    async countTransactions({ withSender = true } = {}): Promise<number> {
      const roles = [...children.keys()].filter((role) => withSender || role !== 'sender');
      return sum(await Promise.all(roles.map((role) => ask<number>(role, 'countTransactions'))));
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
  return session;
}
export type Session = ReturnType<typeof createSession>;

/** Starts the sessions, runs `work`, and stops them again. */
export async function withSessions(sessions: Session[], work: () => Promise<unknown>): Promise<Outcome[]> {
  try {
    await Promise.all(sessions.map((session) => session.attempt(() => session.start())));
    await work();
    return sessions.map(({ outcome }) => outcome);
  } finally {
    await Promise.all(sessions.map((session) => session.stop()));
  }
}

/** Gives each contender its own PostgreSQL server, so that its CPU time does not include the polling and vacuuming of the others. */
export function withOwnPostgres<T>(
  servers: Servers,
  row: MessageRow,
  work: (sessions: Session[]) => Promise<T>,
): Promise<T> {
  return withStage(servers.stage.folder, async (stage) => {
    const create = async (contender: Contender) =>
      createSession({ ...servers, postgres: await stage.startDatabase(contender, {}) }, contender, row);
    return work(await Promise.all(row.contenders.map(create)));
  });
}
