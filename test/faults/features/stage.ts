import { execFile } from 'node:child_process';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pLimit from 'p-limit';
import pg from 'pg';
import { expect, inject, onTestFinished } from 'vitest';
import { nodeProgram } from '../../../local/services/node-program.ts';
import { freePort } from '../../../local/services/ports.ts';
import { createDatabase, queryOnce } from '../../harness/databases.ts';
import { logIn } from '../../harness/desk-login.ts';
import { callManagement } from '../../harness/management.ts';
import { poolerFor, watchPooler } from '../../harness/pgbouncer.ts';
import { asSuperuser, startPostgresPair } from '../../harness/postgres-pair.ts';
import { privatePostgres, privateRabbitmq, type PrivateServer } from '../../harness/private-services.ts';
import type { OurProcess } from '../../harness/processes.ts';
import { PASSWORD } from '../../harness/secret.ts';
import { withUsualSettings } from '../../harness/server-settings.ts';
import { allOrFirstError } from '../../harness/servers.ts';
import { call, createSystem } from '../../harness/system.ts';
import { startTcpProxy, through } from '../../harness/tcp-proxy.ts';
import { type RunningBroker, withChannel } from '../../harness/vhosts.ts';
import type { Pause } from '../checker/history.ts';
import { isWhole } from '../form.ts';
import { despiteOutage } from '../outage.ts';
import { queueOf } from './kinds.ts';
import { type KindPlan, TIMES } from './options.ts';
import { arrange, POOL_SIZE, type Pooled, type Surroundings } from './surroundings.ts';
import type { Deployment, Version } from './versions.ts';

const NEXT_USER = 'next';

const SETTINGS = {
  SOURCE_USERS: `ingestion,${NEXT_USER}`,
  LEASE_TIME: `${TIMES.lease}ms`,
  HANDLER_TIMEOUT: `${TIMES.handlerTimeout}ms`,
  OUTAGE_HOLD: `${TIMES.outageHold}ms`,
  STORE_TIMEOUT: '5m',
  SWEEP_INTERVAL: '1s',
  SWEEP_OVERDUE: '5s',
  DESK_SESSION_TTL: '1h',
  DESK_READING: 'anyone',
  // The test run may name a Kafka server, which processes without a broker refuse.
  KAFKA_URL: '',
  // With this, the broker drops a frozen consumer. On a busy machine, it would also drop the others.
  ...(isWhole && { RABBITMQ_HEARTBEAT: '3' }),
};

const ITEMS = `create table items (tenant text, name text, revision serial, behavior text not null default 'succeeds', primary key (tenant, name))`;

/** Starts `ingestion.config.ts` with two consumers, a source and a web process, on servers that may be killed. All end with the test. */
export async function startStage({ serverDir }: RunningBroker, kinds: readonly KindPlan[], surroundings: Surroundings) {
  const [destination, rabbitmq, sourceServer, attemptLog, reports] = await allOrFirstError([
    startPostgresPair(['destination']),
    privateRabbitmq(serverDir),
    privatePostgres(['shop'], ['postgres']),
    createDatabase(),
    mkdtemp(join(inject('services').folder, 'reports-')),
  ] as const);
  const urlsWith = (adapt: (url: string) => string) => ({
    rabbitmq: rabbitmq.url,
    management: rabbitmq.managementUrl,
    redis: '',
    sources: [adapt(sourceServer.url('shop'))] as [string],
    endput: adapt(destination.url('destination')),
    attemptLog: adapt(attemptLog.url),
  });
  /** The surroundings only apply to the system, and not to the test's own statements. */
  const [given, urls] = [urlsWith(String), urlsWith(withUsualSettings)];
  const pooler = surroundings.pooled.length > 0 ? await poolerFor(given.endput, 'transaction', POOL_SIZE) : undefined;
  const destinationOf = (name: Pooled) => (pooler && surroundings.pooled.includes(name) ? pooler : given.endput);
  const proxies = await Promise.all([
    startTcpProxy(rabbitmq.port),
    startTcpProxy(Number(new URL(destinationOf('consumer 0')).port)),
  ]);
  const pools = {
    source: poolOf(urls.sources[0]),
    destination: poolOf(urls.endput),
    attemptLog: poolOf(urls.attemptLog),
  };
  const system = createSystem(
    given,
    {
      ...SETTINGS,
      DESTINATION_CONNECTIONS: String(surroundings.connections),
      REPORTS: reports,
      DRAWN_KINDS: JSON.stringify(kinds),
    },
    'test/faults/features',
  );
  /** Includes those that have ended. */
  const processes: OurProcess[] = [];
  const logs = () => processes.flatMap(({ logLines }) => logLines()).join('\n');
  let isOver = false;
  onTestFinished(async () => {
    isOver = true;
    await writeFile(join(reports, 'processes.log'), logs());
    await system.stop();
    await Promise.all([...Object.values(pools).map((pool) => pool.end()), ...proxies.map((proxy) => proxy.close())]);
    await Promise.all([destination.remove(), rabbitmq.remove(), sourceServer.remove(), attemptLog.drop()]);
  });

  await pools.source.query(ITEMS);
  await arrange(urls.sources[0], surroundings.source);
  await arrange(urls.endput, surroundings.destination);
  await arrange(urls.attemptLog, surroundings.attemptLog);
  await callManagement(urls.management, `/users/${NEXT_USER}`, 'PUT', { password: PASSWORD, tags: 'monitoring' });
  await callManagement(urls.management, `/permissions/%2F/${NEXT_USER}`, 'PUT', {
    configure: '.*',
    write: '.*',
    read: '.*',
  });
  await promisify(execFile)(process.execPath, [
    ...(await nodeProgram('attach')),
    given.sources[0],
    'public.items',
    '--allow-publications',
  ]);
  await withChannel(urls.rabbitmq, async (channel) => {
    for (const { name } of kinds.filter(({ inlet }) => inlet === 'queue'))
      await channel.assertQueue(queueOf(name), { arguments: { 'x-queue-type': 'quorum' } });
  });

  const expectPoolerUndisturbed = pooler === undefined ? undefined : watchPooler(pooler, 500);
  let hasBroker = surroundings.beginsWithBroker;
  const earlyDeaths = new Set<string>();

  /** Restarts a process that a handler has killed, as a supervisor would. */
  async function run(start: () => Promise<OurProcess>) {
    async function supervised(): Promise<OurProcess> {
      const hadBroker = hasBroker;
      try {
        const started = await start();
        processes.push(started);
        void started.exited.then(async (how) => {
          if (how.includes('SIGKILL'))
            await handle.replace(async (current) => (current === started && !isOver ? supervised() : current));
        });
        return started;
      } catch (error) {
        // A process with the previous config is refused once another one uses the broker.
        if (String(error).includes('SIGKILL') || hadBroker !== hasBroker) return supervised();
        throw error;
      }
    }
    const first = await supervised();
    const handle = breakable(first, supervised);
    return { url: first.url, ...handle };
  }
  const [sourcePort, webPort, closedPort] = await Promise.all([freePort(), freePort(), freePort()]);
  const brokerUrl = new URL(urls.rabbitmq);
  let deployedAt = Infinity;
  const brokerAt = (url: string) => ({
    DRAWN_BROKER: String(hasBroker),
    // Only consumers are rolled back.
    DRAWN_VERSION: deployedAt < Infinity ? 'new' : 'old',
    RABBITMQ_URL: hasBroker ? url : `amqp://127.0.0.1:${closedPort}`,
  });
  const direct = () => brokerAt(brokerUrl.href);
  const proxied = () => ({
    ...brokerAt(through(proxies[0], brokerUrl.href)),
    DESTINATION_DATABASE_URL: through(proxies[1], given.endput),
  });
  const startSource = () =>
    run(() => system.startSource(0, { ...direct(), SYSTEM: 'shop', HTTP_PORT: String(sourcePort) }));
  const sourceApis = () => (hasBroker ? `shop=http://127.0.0.1:${sourcePort}` : '');
  let wanted: Deployment = ['old', 'old'];
  const versions: Version[] = [];
  const startConsumer = (n: 0 | 1, env: Record<string, string>) =>
    system.startConsumer({ ...env, DRAWN_VERSION: (versions[n] = wanted[n]) });
  const [web, ...consumers] = await Promise.all([
    run(() =>
      system.startStorefront({
        ...direct(),
        DESTINATION_DATABASE_URL: destinationOf('web'),
        SOURCE_API_URLS: sourceApis(),
        WEB_HTTP_PORT: String(webPort),
      }),
    ),
    run(() => startConsumer(0, proxied())),
    run(() => startConsumer(1, { ...direct(), DESTINATION_DATABASE_URL: destinationOf('consumer 1') })),
  ]);
  let source = hasBroker ? await startSource() : undefined;
  const { token } = await logIn(web);
  const primary = breakable(destination.primary(), () => destination.primary().start().then(destination.primary));

  return {
    urls,
    reports,
    pools,
    proxies,
    processes,
    logs,
    expectPoolerUndisturbed,
    get source() {
      return source ?? expect.unreachable('the source needs the broker');
    },
    /** The messages that may have died in a consumer without a broker. */
    earlyDeaths,
    /** Deploys the config with a broker to one process after the other. */
    async addBroker(): Promise<void> {
      if (hasBroker) return;
      hasBroker = true;
      for (const one of [consumers[0], web, consumers[1]]) await one.restart('stop');
      const dead = `select message_id as id from ingestion.messages where state in ('dead', 'discarded')`;
      for (const { id } of (await despiteOutage(() => pools.destination.query<{ id: string }>(dead))).rows)
        earlyDeaths.add(id);
      source = await startSource();
    },
    /** Consumers get these versions at their next start. Those that nothing has restarted during `meanwhile` are restarted then. */
    async deploy(next: Deployment, meanwhile?: () => Promise<unknown>): Promise<void> {
      [wanted, deployedAt] = [next, Math.min(deployedAt, Date.now())];
      await meanwhile?.();
      await Promise.all(consumers.map((one, n) => one.restartIf(() => versions[n] !== next[n])));
    },
    /** Until this time, only the old version has run. */
    firstDeployAt: () => deployedAt,
    consumers,
    web,
    destination: primary,
    switchOver: () =>
      primary.replace(async () => {
        await destination.switchOver();
        if (pooler) await queryOnce(pooler.replace(/\w+$/, 'pgbouncer'), 'reconnect');
        // The test's own pools would stay on the old primary.
        const own = `select pg_terminate_backend(pid) from pg_stat_activity where datname = 'destination' and application_name = ''`;
        await asSuperuser(destination.first.url('postgres'), own);
        return destination.primary();
      }),
    /** Processes that start from now on log in to the broker as another user. */
    useNextUser: () => void (brokerUrl.username = NEXT_USER),
    rabbitmq: breakable(rabbitmq, () => rabbitmq.start().then(() => rabbitmq)),
    pauses: [] as Pause[],
    /** Sends a request as an operator. Rejects unless it succeeds. */
    desk: async <Body>(method: 'GET' | 'POST', path: string, request?: object): Promise<Body> => {
      const { status, body } = await call(web, method, path, request, token);
      if (status >= 300) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(body)}`);
      return body as Body;
    },
  };
}
export type Stage = Awaited<ReturnType<typeof startStage>>;

/** Connections break when their server is killed. */
const poolOf = (connectionString: string) =>
  new pg.Pool({ connectionString, max: 4 })
    .on('error', () => undefined)
    .on('connect', (client) => client.on('error', () => undefined));

/** Injects faults into a process or a server, one at a time. */
function breakable<Target extends Pick<PrivateServer, 'kill' | 'stop' | 'pause' | 'resume'>>(
  target: Target,
  start: () => Promise<Target>,
) {
  const inTurn = pLimit(1);
  return {
    restart: (how: 'kill' | 'stop', meanwhile?: () => Promise<void>) =>
      inTurn(async () => {
        await target[how]();
        await meanwhile?.();
        return (target = await start());
      }),
    restartIf: (isNeeded: () => boolean) =>
      inTurn(async () => {
        if (!isNeeded()) return;
        await target.stop();
        target = await start();
      }),
    replace: (next: (current: Target) => Promise<Target>) => inTurn(async () => (target = await next(target))),
    freeze: (meanwhile: () => Promise<unknown>) =>
      inTurn(async () => {
        target.pause();
        await meanwhile().finally(target.resume);
      }),
  };
}
